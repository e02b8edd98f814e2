// Goal: the schedule and scans behave like spec/model/schedule.qnt.
// Method: replay stored traces of the model, and compare the states after every step.

import { expect, test } from 'vitest';
import { type ScheduleTrace, scheduleMismatch } from './schedule-replay.ts';
import { storedTraces } from './stored-traces.ts';

const traces = storedTraces<ScheduleTrace>('schedule');

test('the schedule and scans follow the stored traces', () => {
  expect(scheduleMismatch(traces)).toBeNull();
});

test('the replay fails at a step whose state was changed', () => {
  const trace = structuredClone(traces[0]!);
  trace[1]!.state.table.balance++;
  expect(scheduleMismatch([trace])).toContain('step 1 differs in balance');
});
