// Goal: the lane logic behaves like spec/model/lane.qnt.
// Method: replay stored traces of the model, and compare the states after every step.

import { expect, test } from 'vitest';
import { type LaneTrace, laneMismatch } from './lane-replay.ts';
import { storedTraces } from './stored-traces.ts';

const traces = storedTraces<LaneTrace>('lane');

test('the lane logic follows the stored traces', () => {
  expect(laneMismatch(traces)).toBeNull();
});

test('the replay fails at a step whose state was changed', () => {
  const trace = structuredClone(traces[0]!);
  trace[3]!.state.lane.waves[0]!.due++;
  expect(laneMismatch([trace])).toContain('step 3 differs in waves');
});
