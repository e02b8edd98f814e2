// Goal: the table ledger behaves like spec/model/table.qnt.
// Method: replay stored traces of the model, and compare the states after every step.

import { expect, test } from 'vitest';
import { storedTraces } from './stored-traces.ts';
import { type TableTrace, tableMismatch } from './table-replay.ts';

const traces = storedTraces<TableTrace>('table');

test('the table ledger follows the stored traces', () => {
  expect(tableMismatch(traces)).toBeNull();
});

test('the replay fails at a step whose state was changed', () => {
  const trace = structuredClone(traces[0]!);
  trace[3]!.state.table.rows.a++;
  expect(tableMismatch([trace])).toContain('step 3 differs in rows');
});
