// Goal: spec/model/table.qnt keeps its invariants, and the table ledger behaves like it.
// Method: simulate the model with and without weakened rules, replay fresh traces, and plant bugs in the code.
// Needs: quint

import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { checkModel } from './check-model.ts';
import { callWithBug } from './planted-bug.ts';
import { freshTraces, hasQuint } from './quint.ts';
import { bugs, model } from './table.ts';
import { tableMismatch } from './table-replay.ts';

checkModel(model);

// Quint is installed separately.
test.skipIf(!hasQuint)('the table ledger follows fresh traces (needs Quint)', () => {
  expect(tableMismatch(freshTraces(model, rounds(80)))).toBeNull();
});

test.each(bugs)('the replay of the stored traces fails if $name', (bug) => {
  expect(callWithBug(bug, 'table-replay.ts', 'tableMismatch')).toContain('differs in');
});
