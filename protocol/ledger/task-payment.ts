/** Pays the seats that ran the turns of machines, or a group of orders. */

import { mark, present } from '../assert.ts';
import { builtInAddress } from '../crypto/built-in-addresses.ts';
import { pricingOf } from './contract-calls.ts';
import { seatsOf } from './epochs/epoch-change.ts';
import { laneKindOf, rulesOfLane } from './job-record.ts';
import { type EndedJob, endedLanes } from './jobs/end.ts';
import { paidSlots } from './jobs/jobs.ts';
import type { TaskLedger } from './tasks/store.ts';

/** The distinct seats that voted for the value of a settled task of one lane, and those that it pays. */
export function votersOf(
  { rules }: TaskLedger,
  ended: EndedJob,
): { readonly voterCount: number; readonly paid: readonly { readonly seat: number }[] } {
  const { id, record, certified } = ended;
  if (laneKindOf(record) === 'certified') {
    const { slots } = present(certified?.[0], 'the lane of a task');
    const voters = slots.filter(({ verdict }) => verdict === 'agreed');
    return { voterCount: voters.length, paid: voters.filter(({ isPaid }) => isPaid) };
  }
  const lane = present(endedLanes(ended)[0], 'the lane of a task');
  const voters = paidSlots(lane, rulesOfLane(id, record, rules.genesis.parameters, 0));
  return { voterCount: voters.length, paid: voters.length > 0 ? voters : lane.slots };
}

/** The keys of the seats that a settled turn pays. */
export function earnersOf(ledger: TaskLedger, ended: EndedJob): readonly Uint8Array[] {
  const seats = seatsOf(ledger.cursor, ended.record.plan!, ledger.rules);
  return votersOf(ledger, ended).paid.map(({ seat }) => seats[seat]!.publicKey);
}

/** @see spec/protocol/machine.md U22 */
export function payTurn(
  { rules, credit }: TaskLedger,
  keys: readonly Uint8Array[],
  tokens: bigint,
): void {
  mark('U22');
  if (keys.length === 0) {
    credit(builtInAddress('null'), tokens);
    return;
  }
  const shares = pricingOf(rules).share(tokens, keys.length);
  for (const [place, key] of keys.entries()) credit(key, shares[place]!);
}
