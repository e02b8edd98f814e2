// Goal: spec/model/upgrade.qnt keeps its invariants, and the switch of the rules behaves like it.
// Method: simulate the model with and without weakened rules, replay fresh traces, and plant bugs in the code.
// Needs: quint

import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { checkModel } from './check-model.ts';
import { callWithBug } from './planted-bug.ts';
import { freshTraces, hasQuint } from './quint.ts';
import { bugs, model } from './upgrade.ts';
import { upgradeMismatch } from './upgrade-replay.ts';

checkModel(model);

// Quint is installed separately.
test.skipIf(!hasQuint)('the switch of the rules follows fresh traces (needs Quint)', () => {
  expect(upgradeMismatch(freshTraces(model, rounds(300)))).toBeNull();
});

test.each(bugs)('the replay of the stored traces fails if $name', (bug) => {
  expect(callWithBug(bug, 'upgrade-replay.ts', 'upgradeMismatch')).toContain('differs in');
});
