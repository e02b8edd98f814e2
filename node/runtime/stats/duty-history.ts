/**
 * The history of a seat's duties: one row per draw, with its outcome.
 *
 * This folder has what a node records for its operator. None of it affects consensus.
 *
 * - This file derives the rows from final blocks and reads them back in pages. `duty-row.ts` is the
 *   stored format, and `duty-outcome.ts` describes how one draw ended and what it was paid.
 * - `duty-summary.ts` summarizes the latest draws.
 * - `dissent.ts` counts how often each seat and each program has disagreed with accepted results.
 * - `clocks.ts` compares this computer's clock with the clocks of other seats.
 *
 * A row is rewritten whenever its lane changes, so it always shows the latest final state.
 */

import { concatBytes, hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { uint64 } from '../../../protocol/crypto/hash.ts';
import type { LaneState } from '../../../protocol/lane/lane.ts';
import {
  currentWave,
  type LegacyLane,
  type LegacySlot,
  type LegacyWave,
  slotVotes,
} from '../../../protocol/lane/legacy/lane.ts';
import { legacyLaneFuel } from '../../../protocol/lane/legacy/phases.ts';
import type { ChainState, LedgerRules } from '../../../protocol/ledger/chain.ts';
import { jobFaultCode, unlessFault } from '../../../protocol/ledger/item-fault.ts';
import { hidesClaims, type JobRecord, rulesOfLane } from '../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { paidSlots } from '../../../protocol/ledger/jobs/jobs.ts';
import { paidLegacySlots, rulesOfLegacyLane } from '../../../protocol/ledger/legacy/jobs.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { digestBytes } from '../../../protocol/params.ts';
import type { DutyView } from '../../api-schema/duty-view.ts';
import type { Store, StoreChange } from '../../interfaces.ts';
import { dutyRows } from './duty-outcome.ts';
import { type DutyRow, type DutyStatus, dutyRowCodec, lawlessWhy } from './duty-row.ts';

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
    const putHidden = (): void => {
      const unshown = hidden.flatMap((lane, number) =>
        paidSlots(lane, rulesOfLane(id, record, parameters, number)),
      );
      const paid = paidTo(seat, unshown, payments);
      for (const [number, lane] of hidden.entries())
        dutyRows({ id, record, number, lane, paid }, parameters, seat).forEach(put);
    };
    // The job's lanes may trigger the same bug that the ledger has just recovered from.
    if (record.reason === jobFaultCode) unlessFault(putHidden, () => undefined, 'F24');
    else putHidden();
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
        const known = old.hidden(id, number);
        const lane = now.hidden(id, number)!;
        const rowsAt = (one: LaneState) => dutyRows({ ...at, lane: one }, parameters, seat);
        if (known !== lane) putChanged(known === null ? [] : rowsAt(known), rowsAt(lane));
      } else {
        const known = old.lane(id, number);
        const lane = now.lane(id, number)!;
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

// Describes the outcome of one draw of a seat, and its reason.

/** One lane of a job, at one block. */
export type LegacyLaneAt = {
  readonly id: Uint8Array;
  readonly record: JobRecord;
  readonly number: number;
  readonly lane: LegacyLane;
  /** Payments for the slots of the seat; null until the job ends. */
  readonly paid: ReadonlyMap<LegacySlot, bigint> | null;
};

/** The rows of a seat in one lane, one per draw. */
export function legacyDutyRows(
  at: LegacyLaneAt,
  rules: LedgerRules,
  seat: number,
): readonly DutyRow[] {
  const { id, record, number, lane } = at;
  return lane.slots
    .filter((slot) => slot.seat === seat)
    .map((slot) => {
      const [state, why] = statusOf(at, slot);
      const pay = payText(at, slot, rules);
      return {
        job: id,
        lane: number,
        wave: slot.wave,
        seat,
        drawnHeight: lane.waves[slot.wave]!.base + 1,
        state,
        why: pay === null ? why : `${why}; ${pay}`,
        paid: at.paid?.get(slot) ?? 0n,
        closedHeight: lane.closed ?? record.ended,
      };
    });
}

function statusOf(at: LegacyLaneAt, slot: LegacySlot): DutyStatus {
  const { lane, record } = at;
  const wave = lane.waves[slot.wave]!;
  if (slot.equivocated)
    return ['equivocated', 'it committed to two answers, and they exclude each other'];
  if (slot.abstained === 'lawless') return ['abstained', lawlessWhy];
  if (slot.abstained !== null)
    return ['abstained', `it said that it could not run the lane: ${slot.abstained}`];
  if (lane.accepted !== null) return acceptedStatus(lane, slot, wave);
  if (lane.closed !== null || record.ended !== null) return noResultStatus(at, slot, wave);
  return openStatus(lane, slot, wave);
}

/** The state of a slot in a lane that has accepted a result. */
function acceptedStatus(lane: LegacyLane, slot: LegacySlot, wave: LegacyWave): DutyStatus {
  const since = `the lane accepted at height ${lane.closed}`;
  if (slotVotes(slot))
    return slot.claim === lane.accepted
      ? ['counted', `its answer is the one that ${since}`]
      : ['dissenting', `its answer differs from the one that ${since}`];
  const missed = missedStatus(slot, wave);
  if (missed !== null) return missed;
  const due = slot.commit === null ? 'commit' : slot.claim === null ? 'reveal' : 'opening';
  return ['late', `${since}, before its ${due} was ordered: the answers of others were enough`];
}

/** The state of a slot if the lane or its job ended without a result of the lane. */
function noResultStatus(
  { lane, record }: LegacyLaneAt,
  slot: LegacySlot,
  wave: LegacyWave,
): DutyStatus {
  const missed = missedStatus(slot, wave);
  if (missed !== null) return missed;
  const end =
    lane.closed !== null
      ? `the lane ended without a result at height ${lane.closed} (${lane.outcome})`
      : `the job ended at height ${record.ended} before the lane had a result`;
  const why = record.ended === null ? end : `${end}, ${record.reason}`;
  if (slot.opened) return ['opened', `its answer counted as a vote, but ${why}`];
  if (slotVotes(slot)) return ['revealed', `its answer counted as a vote, but ${why}`];
  if (slot.claim !== null) return ['revealed', `it was not asked to open its items: ${why}`];
  if (slot.commit !== null) return ['committed', `its reveal was no longer asked for: ${why}`];
  return ['drawn', `its commit was no longer asked for: ${why}`];
}

/** The step that a seat missed before its deadline; null if it missed none. */
function missedStatus(slot: LegacySlot, wave: LegacyWave): DutyStatus | null {
  if (slot.commit === null)
    return wave.commitClose === null
      ? null
      : [
          'silent',
          `no commit of it was ordered before commits closed at height ${wave.commitClose}`,
        ];
  if (slot.claim === null)
    return wave.revealClose === null
      ? null
      : [
          'silent',
          `it committed, but its reveal was not ordered: reveals ended at height ${wave.revealClose}`,
        ];
  if (slotVotes(slot) || wave.closed === null) return null;
  return ['late', `it had not opened its items when its wave closed at height ${wave.closed}`];
}

/** The state of a slot in an open lane. */
function openStatus(lane: LegacyLane, slot: LegacySlot, wave: LegacyWave): DutyStatus {
  if (slot.commit === null)
    return (
      missedStatus(slot, wave) ?? [
        'drawn',
        `its commit is awaited, until ${clock(wave.commitByMs)} chain time at least`,
      ]
    );
  if (wave.commitClose === null)
    return ['committed', 'its commit is ordered; it reveals once the commits are closed'];
  if (slot.claim === null) {
    if (slot.wave > 0 && wave.closed !== null) return missedStatus(slot, wave)!;
    const overdue = wave.revealClose !== null;
    return [
      'committed',
      overdue
        ? 'its reveal is overdue, and counts as long as the lane is open'
        : `its reveal is awaited, until ${clock(wave.revealByMs)} chain time at least`,
    ];
  }
  if (slot.opened) return ['opened', 'its answer counts as a vote; the lane awaits more'];
  if (slotVotes(slot)) return ['revealed', 'its answer counts as a vote; the lane awaits more'];
  return (
    missedStatus(slot, wave) ?? [
      'revealed',
      `its picked items are to be opened, until ${clock(currentWave(lane).closeMs)} chain time at least`,
    ]
  );
}

/** Why a slot was paid or not; null if that is undecided or does not apply. */
function payText(
  { record, number, lane, paid }: LegacyLaneAt,
  slot: LegacySlot,
  rules: LedgerRules,
): string | null {
  if (paid === null)
    return lane.accepted !== null && slotVotes(slot) && slot.claim === lane.accepted
      ? 'it is paid when the job ends'
      : null;
  const tokens = paid.get(slot);
  const fuel = legacyLaneFuel(lane, rulesOfLegacyLane(record, rules, number));
  if (tokens !== undefined && tokens > 0n) return `paid for ${fuel} units of fuel`;
  if (tokens !== undefined)
    return record.fee === 0n
      ? 'not paid: the job offers no fee'
      : `not paid: ${fuel} units of fuel come to no token here`;
  if (lane.accepted !== null) return 'not paid: a lane pays for the answer that it accepted';
  if (slot.commit === null) return 'not paid: a lane without a result pays for commits';
  return slot.equivocated
    ? 'not paid: two commits prove no work'
    : 'not paid again: a lane pays a seat once';
}

function clock(ms: number): string {
  return `${new Date(ms).toISOString().slice(0, 19)}Z`;
}
