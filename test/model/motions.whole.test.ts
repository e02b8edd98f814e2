// Goal: motions on the limits behave like spec/model/motions.qnt.
// Method: replay stored traces of the model, and compare the limits and votes after every step.

import { expect, test } from 'vitest';
import { type MotionsTrace, motionsMismatch } from './motions-replay.ts';
import { storedTraces } from './stored-traces.ts';

const traces = storedTraces<MotionsTrace>('motions');

test('motions on the limits follow the stored traces', () => {
  expect(motionsMismatch(traces)).toBeNull();
});

test('the replay fails at a step whose state was changed', () => {
  const trace = structuredClone(traces[0]!);
  trace[1]!.state.ledger.limits.issued++;
  expect(motionsMismatch([trace])).toContain('step 1 differs in limits');
});
