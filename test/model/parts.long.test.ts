// Goal: spec/model/parts.qnt keeps its invariants, and groups in parts behave like it.
// Method: simulate the model with and without weakened rules, replay fresh traces, and plant bugs in the code.
// Needs: quint

import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { checkModel } from './check-model.ts';
import { bugs, model } from './parts.ts';
import { partsMismatch } from './parts-replay.ts';
import { callWithBug } from './planted-bug.ts';
import { freshTraces, hasQuint } from './quint.ts';

checkModel(model);

// Quint is installed separately.
test.skipIf(!hasQuint)('groups in parts follow fresh traces (needs Quint)', () => {
  expect(partsMismatch(freshTraces(model, rounds(200)))).toBeNull();
});

test.each(bugs)('the replay of the stored traces fails if $name', (bug) => {
  expect(callWithBug(bug, 'parts-replay.ts', 'partsMismatch')).toContain('differs in');
});
