// Goal: the switch of the rules behaves like spec/model/upgrade.qnt.
// Method: replay stored traces of the model, and compare the rules and the jobs after every step.

import { expect, test } from 'vitest';
import { storedTraces } from './stored-traces.ts';
import { type UpgradeTrace, upgradeMismatch } from './upgrade-replay.ts';

const traces = storedTraces<UpgradeTrace>('upgrade');

test('the switch of the rules follows the stored traces', () => {
  expect(upgradeMismatch(traces)).toBeNull();
});

test('the replay fails at a step whose state was changed', () => {
  const trace = structuredClone(traces[0]!);
  trace[1]!.state.ledger.balance++;
  expect(upgradeMismatch([trace])).toContain('step 1 differs in balance');
});
