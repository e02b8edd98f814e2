/** The duties of our seat: requests executions of drawn lanes, and handles their outcomes. */

import { saltInput } from '../algebra/execution-order.ts';
import { mark } from '../assert.ts';
import { hex, sameBytes } from '../bytes.ts';
import { paysCombines } from '../job/paid-fuel.ts';
import { type Statement, statementKinds } from '../job/statement.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { machinePrice } from '../ledger/contract-calls.ts';
import { seatsOf } from '../ledger/epochs/epoch-change.ts';
import { featuresOfJob, hasLedgerValue, type JobRecord } from '../ledger/job-record.ts';
import { machineStore } from '../ledger/machines/store.ts';
import { type LaneRef, StateCursor } from '../ledger/state.ts';
import { openJobs } from './block-content.ts';
import { seatIndex } from './epoch.ts';
import {
  joinExecution,
  leaveExecution,
  startExecution,
  startWaitingExecutions,
} from './executions.ts';
import type { OpenWave } from './lane-handler.ts';
import { laneHandlerOf } from './lane-kinds.ts';
import { signAndPublish } from './own-statements.ts';
import type { DutyState, ReplicaState } from './state.ts';

/** Minimum and maximum time to look for one blob, in milliseconds. */
const fetchTimeoutMs = { min: 1_000, max: 120_000 };

/** The key of a duty. Two draws of one lane have different keys, even if they are on different forks. */
export function dutyKey(drawId: Uint8Array, job: Uint8Array, lane: number): string {
  return `${hex(drawId)}/${hex(job)}/${lane}`;
}

/** Heights whose beacons drew the waves that are open at a block. A restart needs these beacons. */
export function openDrawHeights(chain: ChainState): readonly number[] {
  const heights = new Set<number>();
  for (const { base } of openDraws(chain, openLanes(chain))) heights.add(base + 1);
  return [...heights].sort((a, b) => a - b);
}

/** The keys of the duties about which a public key can still sign statements. */
export function openDutyKeys(
  chain: ChainState,
  rules: LedgerRules,
  publicKey: Uint8Array,
): ReadonlySet<string> {
  const cursor = new StateCursor(chain.map);
  const keys = new Set<string>();
  for (const { ref, record, drawId, seats } of openDraws(chain, openLanes(chain))) {
    const holders = seatsOf(cursor, record.plan!, rules);
    if (seats.some((seat) => sameBytes(holders[seat]!.publicKey, publicKey)))
      keys.add(dutyKey(drawId, ref.job, ref.lane));
  }
  return keys;
}

type OpenDraw = OpenWave & { readonly ref: LaneRef; readonly record: JobRecord };

export function* openLanes(chain: ChainState): Generator<LaneRef> {
  const cursor = new StateCursor(chain.map);
  for (const job of cursor.open())
    for (let lane = 0; lane < (cursor.job(job)!.plan?.lanes ?? 0); lane++) yield { job, lane };
}

function* openDraws(chain: ChainState, refs: Iterable<LaneRef>): Generator<OpenDraw> {
  const cursor = new StateCursor(chain.map);
  const { timeMs } = chain.header;
  for (const ref of refs) {
    const record = cursor.job(ref.job)!;
    // A block can end a job for which it drew more seats. The lane no longer exists in that case.
    if (record.ended !== null) continue;
    for (const wave of laneHandlerOf(record).openWaves(cursor, ref, timeMs))
      yield { ref, record, ...wave };
  }
}

/**
 * Starts the duties that a block drew for our seat. Execution may begin before the block is final, but
 * nothing about the duty is signed until then.
 * @param beacons - Beacons of earlier blocks, by height, for draws that the block only inherited.
 * @see spec/protocol/replica.md R46
 */
export function startDuties(
  state: ReplicaState,
  chain: ChainState,
  beacons: ReadonlyMap<number, Uint8Array> | null = null,
): void {
  const { keys, ledger, fence } = state.rules;
  const { height, timeMs, beacon: own } = chain.header;
  if (keys === null || openJobs(chain).size === 0) return;
  const cursor = new StateCursor(chain.map);
  const refs = beacons === null ? cursor.drawn() : openLanes(chain);
  for (const { ref, record, wave, base, drawId, ...draw } of openDraws(chain, refs)) {
    const drawnHeight = base + 1;
    const beacon = drawnHeight === height ? own : beacons?.get(drawnHeight);
    if (beacon === undefined) continue;
    // A job keeps the seat set that it was drawn from, even if the current epoch has other seats.
    const seats = seatsOf(cursor, record.plan!, ledger);
    const seat = seatIndex(seats, keys);
    if (seat === null || !draw.seats.includes(seat)) continue;
    if (fence !== null && drawnHeight <= fence.height) {
      // A second execution can end differently, and would then contradict a lost statement.
      mark('Y63');
      continue;
    }
    const { job, lane } = ref;
    const key = dutyKey(drawId, job, lane);
    const signed = state.jobs.get(hex(job));
    if (state.duties.has(key) || signed === undefined) continue;
    mark('R46');
    const remainingMs = Math.max(draw.fetchUntilMs - timeMs, fetchTimeoutMs.min);
    const duty = {
      key,
      signed,
      job,
      lane,
      lanes: record.plan!.lanes,
      wave,
      seat,
      partners: draw.seats.filter((one) => one !== seat).map((one) => seats[one]!.publicKey),
      drawId,
      beacon,
      saltKey: keys.keyedHash(saltInput(drawId, job, lane)),
      fetchTimeoutMs: Math.min(remainingMs, fetchTimeoutMs.max),
      ...(featuresOfJob(record).paidCombines && !paysCombines(signed.job)
        ? { isRationed: true as const }
        : {}),
      ...(hasLedgerValue(record) || isTableStep(cursor, job)
        ? { task: { map: chain.map, price: machinePrice(ledger) } }
        : {}),
    };
    const earlier = draw.earlier.flatMap((id) => state.duties.get(dutyKey(id, job, lane)) ?? []);
    const execution = joinExecution(duty, earlier);
    state.duties.set(key, { duty, drawnHeight, execution });
    // A commit from before a restart must be revealed in time.
    const hasCommitted = state.said.has(`commit/${key}`);
    if (wave === 0 || hasCommitted) startExecution(state, execution);
  }
  startWaitingExecutions(state);
}

function isTableStep(cursor: StateCursor, job: Uint8Array): boolean {
  return machineStore(cursor).task(job).get()?.kind === 'step';
}

/**
 * Sends the statements that are due for each duty, according to the final chain.
 * @param about - Only duties about this lane; null for all.
 * @see spec/protocol/replica.md R47, R53
 */
export function followDuties(state: ReplicaState, about: LaneRef | null = null): void {
  if (state.duties.size === 0) return;
  const cursor = new StateCursor(state.final.map);
  for (const held of [...state.duties.values()]) {
    const { duty, drawnHeight } = held;
    if (drawnHeight > state.final.header.height) continue;
    if (about !== null && !(about.lane === duty.lane && sameBytes(about.job, duty.job))) continue;
    if (!followDuty(state, held, cursor)) dropDuty(state, held);
  }
  startWaitingExecutions(state);
}

/** Sends the statements that are due for a duty. Returns whether the duty continues. */
function followDuty(state: ReplicaState, held: DutyState, cursor: StateCursor): boolean {
  const { duty } = held;
  const record = cursor.job(duty.job);
  const lane = record && laneHandlerOf(record).read(cursor, duty);
  // The lane closed, or our fork lost: the final chain is past the draw's height and lacks this draw.
  const wave = lane?.outcome === 'open' ? lane.waves[duty.wave] : undefined;
  if (record === null || wave === undefined || !sameBytes(wave.drawId, duty.drawId)) {
    mark('R47');
    return false;
  }
  const say = (statement: Statement): void => signAndPublish(state, duty.key, statement);
  return laneHandlerOf(record).follow(state, held, { cursor, record }, say);
}

function dropDuty(state: ReplicaState, { duty: { key }, execution }: DutyState): void {
  state.duties.delete(key);
  for (const kind of statementKinds) state.said.delete(`${kind}/${key}`);
  leaveExecution(state, execution);
}
