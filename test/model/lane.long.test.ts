// Goal: spec/model/lane.qnt keeps its invariants, and the lane logic behaves like it.
// Method: simulate the model with and without weakened rules, replay fresh traces, and plant bugs in the code.
// Needs: quint

import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { checkModel } from './check-model.ts';
import { bugs, model } from './lane.ts';
import { laneMismatch } from './lane-replay.ts';
import { callWithBug } from './planted-bug.ts';
import { freshTraces, hasQuint } from './quint.ts';

checkModel(model);

// Quint is installed separately.
test.skipIf(!hasQuint)('the lane logic follows fresh traces (needs Quint)', () => {
  expect(laneMismatch(freshTraces(model, rounds(300)))).toBeNull();
});

test.each(Object.values(bugs))('the replay of the stored traces fails if $name', (bug) => {
  expect(callWithBug(bug, 'lane-replay.ts', 'laneMismatch')).toContain('differs in');
});
