// Goal: groups in parts behave like spec/model/parts.qnt.
// Method: replay stored traces of the model, and compare the group after every step.

import { expect, test } from 'vitest';
import { type PartsTrace, partsMismatch } from './parts-replay.ts';
import { storedTraces } from './stored-traces.ts';

const traces = storedTraces<PartsTrace>('parts');

test('groups in parts follow the stored traces', () => {
  expect(partsMismatch(traces)).toBeNull();
});

test('the replay fails at a step whose state was changed', () => {
  const trace = structuredClone(traces[0]!);
  trace[1]!.state.ledger.counts[0]!++;
  expect(partsMismatch([trace])).toContain('step 1 differs in counts');
});
