/** Pays the seats that ran the turns of machines, or a group of orders. */

import { mark, present } from '../assert.ts';
import { builtInAddress } from '../crypto/built-in-addresses.ts';
import { pricingOf } from './contract-calls.ts';
import { seatsOf } from './epochs/epoch-change.ts';
import { hasPartLanes, laneKindOf, rulesOfLane } from './job-record.ts';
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

/** The accounts among which a settled task divides its payment. */
export function earnersOf(ledger: TaskLedger, ended: EndedJob): readonly Uint8Array[] {
  const seats = seatsOf(ledger.cursor, ended.record.plan!, ledger.rules);
  const keyOf = ({ seat }: { readonly seat: number }): Uint8Array => seats[seat]!.publicKey;
  if (!hasPartLanes(ended.record)) return votersOf(ledger, ended).paid.map(keyOf);
  // Every lane has the same number of shares, so that leaving out its certificate gains nothing.
  mark('PT12');
  const { perLane } = ended.record.plan!;
  return present(ended.certified, 'the lanes of a group').flatMap(({ slots }) => {
    const paid = slots.filter(({ isPaid }) => isPaid).map(keyOf);
    return Array.from({ length: perLane }, (_, at) => paid[at] ?? builtInAddress('null'));
  });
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
