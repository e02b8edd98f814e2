/** Pays the seats that ran the turns of machines, or a group of orders. */

import { mark, present } from '../assert.ts';
import { builtInAddress } from '../crypto/built-in-addresses.ts';
import { pricingOf } from './contract-calls.ts';
import { seatsOf } from './epochs/epoch-change.ts';
import { rulesOfLane } from './job-record.ts';
import { type EndedJob, endedLanes } from './jobs/end.ts';
import { paidSlots } from './jobs/jobs.ts';
import type { TaskLedger } from './tasks/store.ts';

/** The keys of the seats that a settled turn pays. */
export function earnersOf({ cursor, rules }: TaskLedger, ended: EndedJob): readonly Uint8Array[] {
  const { id, record } = ended;
  const lane = present(endedLanes(ended)[0], 'the lane of a task');
  const worked = paidSlots(lane, rulesOfLane(id, record, rules.genesis.parameters, 0));
  const seats = seatsOf(cursor, record.plan!, rules);
  return (worked.length > 0 ? worked : lane.slots).map(({ seat }) => seats[seat]!.publicKey);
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
