/**
 * The history of a seat's duties: one row per draw, with its outcome.
 *
 * This folder has what a node records for its operator. None of it affects consensus.
 *
 * A row is rewritten whenever its lane changes, so it always shows the latest final state.
 */

import { concatBytes, hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import type { ChainState, LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { jobFaultCode, unlessFault } from '../../../../protocol/ledger/item-fault.ts';
import type { JobRecord } from '../../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../../protocol/ledger/jobs/end.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { digestBytes } from '../../../../protocol/params.ts';
import type { DutyView } from '../../../api-schema/duty-view.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { type DutyRow, dutyRowCodec } from './duty-row.ts';
import { observeEndedLanes, observeLane, observeRunningLanes } from './lane-kinds.ts';

/** Maximum number of rows per page. */
export const dutyPageMax = 1_000;
const keyBytes = 4 * 8 + digestBytes;

/** A range of final blocks: the state before and after it, and the jobs that ended in it. */
export type FinalStretch = {
  readonly before: ChainState;
  readonly ended: readonly EndedJob[];
  readonly chain: ChainState;
};

/**
 * The rows of a seat that a range of final blocks changed, each with its latest state. This is a pure
 * function: the rows do not depend on how a range is divided.
 * @param isOf - Whether `seat` is our seat in a given job. Our seat number can differ between epochs.
 */
export function dutyChanges(
  { before, ended, chain }: FinalStretch,
  rules: LedgerRules,
  seat: number,
  isOf: (record: JobRecord) => boolean = () => true,
): readonly StoreChange[] {
  const changes: StoreChange[] = [];
  const put = (row: DutyRow): void => {
    changes.push({ bucket: 'duty', key: dutyKey(row), value: dutyRowCodec.encode(row) });
  };
  const { parameters } = rules.genesis;
  for (const job of ended) {
    const { record, payments } = job;
    if (!isOf(record)) continue;
    const putRows = (): void => {
      const lanes = observeEndedLanes(job);
      const slots = lanes.flatMap((lane) => lane.paidSlots(parameters));
      const paid = paidTo(seat, slots, payments);
      for (const lane of lanes) lane.dutyRows(parameters, seat, paid).forEach(put);
    };
    // The job's lanes may trigger the same bug that the ledger has just recovered from.
    if (record.reason === jobFaultCode) unlessFault(putRows, () => undefined, 'F24');
    else putRows();
  }
  const old = new StateCursor(before.map);
  const putChanged = (known: readonly DutyRow[], rows: readonly DutyRow[]): void => {
    for (const [index, row] of rows.entries()) {
      const same = known[index];
      if (same === undefined || !sameRow(same, row)) put(row);
    }
  };
  const now = new StateCursor(chain.map);
  for (const id of now.open()) {
    const record = now.job(id)!;
    if (!isOf(record)) continue;
    for (const [number, lane] of observeRunningLanes(now, id, record).entries()) {
      const known = observeLane(old, { id, record, number });
      if (known?.state === lane.state) continue;
      const knownRows = known?.dutyRows(parameters, seat, null) ?? [];
      putChanged(knownRows, lane.dutyRows(parameters, seat, null));
    }
  }
  return changes;
}

/**
 * The payment for each paid slot of a seat. Contracts pay a seat in the order of its lanes; any
 * payments beyond one per lane are added to the last.
 */
function paidTo<S extends { readonly seat: number }>(
  seat: number,
  paidSlots: readonly S[],
  payments: EndedJob['payments'],
): ReadonlyMap<S, bigint> {
  const slots = paidSlots.filter((slot) => slot.seat === seat);
  const paid = new Map(slots.map((slot) => [slot, 0n]));
  for (const [index, { tokens }] of payments.filter((one) => one.seat === seat).entries()) {
    const slot = slots[Math.min(index, slots.length - 1)];
    // Without a slot, the payment was not for a duty.
    if (slot !== undefined) paid.set(slot, paid.get(slot)! + tokens);
  }
  return paid;
}

function sameRow(a: DutyRow, b: DutyRow): boolean {
  return sameBytes(dutyRowCodec.encode(a), dutyRowCodec.encode(b));
}

/** Sorts rows by the height of their draw, so that reading backwards gives the newest first. */
function dutyKey({ drawnHeight, job, lane, wave, seat }: DutyRow): Uint8Array {
  return concatBytes(uint64(drawnHeight), job, uint64(lane), uint64(wave), uint64(seat));
}

/**
 * One page of the history, newest draws first.
 * @param cursor - `next` of the previous page; null for the first page.
 * @throws RangeError for an invalid cursor, or a limit outside 1 to {@link dutyPageMax}
 */
export async function readDuties(
  store: Store,
  cursor: string | null,
  limit: number,
): Promise<{ data: DutyView[]; next: string | null }> {
  const to = cursor === null ? null : unhex(cursor);
  if (cursor !== null && to?.length !== keyBytes)
    throw new RangeError('expected a cursor from an earlier page');
  if (!Number.isSafeInteger(limit) || limit < 1 || limit > dutyPageMax)
    throw new RangeError(`a page has 1 to ${dutyPageMax} duties`);
  const found = await store.range('duty', {
    ...(to === null ? {} : { to }),
    limit: limit + 1,
    reverse: true,
  });
  const page = found.slice(0, limit);
  return {
    data: page.map(([, value]) => dutyView(dutyRowCodec.decode(value))),
    next: found.length > limit ? hex(page.at(-1)![0]) : null,
  };
}

function dutyView({ job, paid, ...rest }: DutyRow): DutyView {
  return { job: hex(job), ...rest, paid: String(paid) };
}
