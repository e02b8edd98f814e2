/**
 * The history of a seat's duties: one row per draw, with its outcome.
 *
 * This folder has what a node records for its operator. None of it affects consensus.
 *
 * - This file derives the rows from final blocks and reads them back in pages. `duty-row.ts` is the
 *   stored format, and `duty-outcome.ts` describes how one draw ended and what it was paid
 *   (`legacy/` under rules 1).
 * - `duty-summary.ts` summarizes the latest draws.
 * - `dissent.ts` counts how often each seat and each program has disagreed with accepted results.
 * - `clocks.ts` compares this computer's clock with the clocks of other seats.
 *
 * A row is rewritten whenever its lane changes, so it always shows the latest final state.
 */

import { concatBytes, hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import type { LaneState } from '../../../../protocol/lane/lane.ts';
import type { LegacyLane } from '../../../../protocol/lane/legacy/lane.ts';
import type { ChainState, LedgerRules } from '../../../../protocol/ledger/chain.ts';
import { jobFaultCode, unlessFault } from '../../../../protocol/ledger/item-fault.ts';
import {
  hidesClaims,
  type JobRecord,
  rulesOfLane,
} from '../../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../../protocol/ledger/jobs/end.ts';
import { paidSlots } from '../../../../protocol/ledger/jobs/jobs.ts';
import { laneEntry } from '../../../../protocol/ledger/jobs/lane-entry.ts';
import { legacyLaneEntry, paidLegacySlots } from '../../../../protocol/ledger/legacy/jobs.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { digestBytes } from '../../../../protocol/params.ts';
import type { DutyView } from '../../../api-schema/duty-view.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { dutyRows } from './duty-outcome.ts';
import { type DutyRow, dutyRowCodec } from './duty-row.ts';
import { legacyDutyRows } from './legacy/duty-outcome.ts';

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
  for (const { id, record, lanes, hidden, payments } of ended) {
    if (!isOf(record)) continue;
    const shown = paidTo(seat, lanes.flatMap(paidLegacySlots), payments);
    for (const [number, lane] of lanes.entries())
      legacyDutyRows({ id, record, number, lane, paid: shown }, rules, seat).forEach(put);
    const putRows = (): void => {
      const slots = hidden.flatMap((lane, number) =>
        paidSlots(lane, rulesOfLane(id, record, parameters, number)),
      );
      const paid = paidTo(seat, slots, payments);
      for (const [number, lane] of hidden.entries())
        dutyRows({ id, record, number, lane, paid }, parameters, seat).forEach(put);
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
    for (let number = 0; number < (record.plan?.lanes ?? 0); number++) {
      const at = { id, record, number, paid: null };
      // An unchanged lane is the same object and can be skipped.
      if (hidesClaims(record)) {
        const known = laneEntry(old, id, number).get();
        const lane = laneEntry(now, id, number).existing();
        const rowsAt = (one: LaneState) => dutyRows({ ...at, lane: one }, parameters, seat);
        if (known !== lane) putChanged(known === null ? [] : rowsAt(known), rowsAt(lane));
      } else {
        const known = legacyLaneEntry(old, id, number).get();
        const lane = legacyLaneEntry(now, id, number).existing();
        const rowsAt = (one: LegacyLane) => legacyDutyRows({ ...at, lane: one }, rules, seat);
        if (known !== lane) putChanged(known === null ? [] : rowsAt(known), rowsAt(lane));
      }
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
  paidLegacySlots: readonly S[],
  payments: EndedJob['payments'],
): ReadonlyMap<S, bigint> {
  const slots = paidLegacySlots.filter((slot) => slot.seat === seat);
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
