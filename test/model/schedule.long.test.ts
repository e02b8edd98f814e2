// Goal: spec/model/schedule.qnt keeps its invariants, and the schedule and scans behave like it.
// Method: simulate the model with and without weakened rules, replay fresh traces, and plant bugs in the code.
// Needs: quint

import { expect, test } from 'vitest';
import { rounds } from '../support/effort.ts';
import { checkModel } from './check-model.ts';
import { callWithBug } from './planted-bug.ts';
import { freshTraces, hasQuint } from './quint.ts';
import { bugs, model } from './schedule.ts';
import { scheduleMismatch } from './schedule-replay.ts';

checkModel(model);

// Quint is installed separately.
test.skipIf(!hasQuint)('the schedule and scans follow fresh traces (needs Quint)', () => {
  expect(scheduleMismatch(freshTraces(model, rounds(100)))).toBeNull();
});

test.each(bugs)('the replay of the stored traces fails if $name', (bug) => {
  expect(callWithBug(bug, 'schedule-replay.ts', 'scheduleMismatch')).toContain('differs in');
});
