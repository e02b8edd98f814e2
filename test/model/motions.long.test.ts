// Goal: spec/model/motions.qnt keeps its invariants, and motions on the limits behave like it.
// Method: simulate the model with and without weakened rules, replay fresh traces, and plant bugs in the code.
// Needs: quint

import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { checkModel } from './check-model.ts';
import { bugs, model } from './motions.ts';
import { motionsMismatch } from './motions-replay.ts';
import { callWithBug } from './planted-bug.ts';
import { freshTraces, hasQuint } from './quint.ts';

checkModel(model);

// Quint is installed separately.
test.skipIf(!hasQuint)('motions on the limits follow fresh traces (needs Quint)', () => {
  expect(motionsMismatch(freshTraces(model, rounds(200)))).toBeNull();
});

test.each(bugs)('the replay of the stored traces fails if $name', (bug) => {
  expect(callWithBug(bug, 'motions-replay.ts', 'motionsMismatch')).toContain('differs in');
});
