/**
 * Runs the lanes that our seat was drawn for, a few at a time, until each has an outcome.
 *
 * A *lane* is the share of a job that one group of seats executes, and a *duty* is our seat's draw
 * for a lane. The replica requests a duty, this file queues it, and `execute.ts` runs it:
 *
 * 1. `program.ts` fetches the job's program and checks that the job may run it.
 * 2. `supply.ts` fetches the items from the disk, from peers, or from an object store.
 *    `item-locations.ts` tracks where items are stored, and `store-access.ts` decides which of those
 *    locations a job may use.
 * 3. `subtask-runner.ts` runs the subtasks on all cores, or on the workers of a fleet (`../fleet-lanes.ts`).
 * 4. `fold.ts` combines their values, and `order-check.ts` detects programs whose result depends on
 *    the order. `outputs.ts` stores the values that seats keep.
 *
 * Lanes that the ledger orders by itself run in `../machines/` and `../tables/`.
 */
import { hex } from '../../../../protocol/bytes.ts';
import { ProtocolError } from '../../../../protocol/errors.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import type { LaneOutcome } from '../../../../protocol/replica/input.ts';
import { rotation } from '../../../base/fair-queue.ts';
import { type LaneDeps, runLane } from './execute.ts';

/** Maximum concurrent lanes per node. Each may hold the hashes of a million items in memory. */
export const laneCountMax = 8;
/**
 * Number of queued lanes above which each additional lane is reported to the operator. The queue is
 * bounded by the limit on open jobs, and the replica holds all of these lanes anyway.
 */
export const waitingLaneCountMax = 4_096;

/** A lane that has not started, and why. */
export type WaitingLane = {
  readonly key: string;
  readonly job: string;
  readonly lane: number;
  readonly reason: string;
};

/** The running and queued lanes. */
export type Duties = {
  readonly execute: (duty: Duty) => void;
  /** Aborts a running lane or removes a queued one, because its outcome is no longer needed. */
  readonly forget: (key: string) => void;
  /** Lanes that are waiting for a free slot. */
  readonly waiting: () => readonly WaitingLane[];
  /** Aborts all lanes; resolves when none is running. */
  readonly stop: () => Promise<void>;
};

export type DutiesDeps = {
  readonly lane: (duty: Duty) => LaneDeps;
  readonly finished: (key: string, outcome: LaneOutcome) => void;
  /** Called with unexpected errors, such as a full disk. */
  readonly failed: (reason: unknown) => void;
  /** Defaults: {@link laneCountMax} and {@link waitingLaneCountMax}. */
  readonly countMax?: number;
  readonly waitingCountMax?: number;
};

type Running = {
  readonly duty: Duty;
  readonly stop: AbortController;
  readonly done: Promise<void>;
};

const scanTurnPrefix = 'scan/';
const turnOf = ({ job, isScan }: Duty): string => (isScan ? scanTurnPrefix : '') + hex(job);

/**
 * Creates an empty lane scheduler. Lanes beyond the concurrency limit are queued, and the least recently
 * served job goes next, so a job with many lanes does not hold up other jobs. Scans get only half of the
 * places, so that no group waits for a whole scan.
 */
export function startDuties({ lane, finished, failed, ...limits }: DutiesDeps): Duties {
  const { countMax = laneCountMax, waitingCountMax = waitingLaneCountMax } = limits;
  const running = new Map<string, Running>();
  /** Aborted lanes that have not finished yet. They occupy a slot until they do. */
  const leaving = new Set<Promise<void>>();
  const waiting = new Map<string, Duty>();
  const order = rotation<Duty>();
  let stopped = false;

  const run = async (duty: Duty, signal: AbortSignal): Promise<void> => {
    let outcome: LaneOutcome;
    try {
      outcome = await runLane(duty, lane(duty), signal);
    } catch (error) {
      // The seat abstains, so that the lane does not keep waiting for it.
      outcome = { kind: 'local', class: 'killed' };
      if (!signal.aborted) failed(error);
    }
    if (signal.aborted) return;
    running.delete(duty.key);
    finished(duty.key, outcome);
  };
  const begin = (duty: Duty): void => {
    waiting.delete(duty.key);
    const stop = new AbortController();
    const done = run(duty, stop.signal).finally(() => {
      leaving.delete(done);
      fill();
    });
    running.set(duty.key, { duty, stop, done });
  };
  const mayStart = (turn: string): boolean =>
    !turn.startsWith(scanTurnPrefix) ||
    2 * [...running.values()].filter(({ duty }) => duty.isScan).length < countMax;
  const fill = (): void => {
    while (!stopped && running.size + leaving.size < countMax) {
      const duty = order.next({ begin: true, turn: mayStart });
      if (duty === null) return;
      begin(duty);
    }
  };
  const forget = (key: string): void => {
    const duty = waiting.get(key);
    if (duty !== undefined) order.drop(turnOf(duty), duty);
    waiting.delete(key);
    const active = running.get(key);
    if (active === undefined) return;
    running.delete(key);
    leaving.add(active.done);
    active.stop.abort();
  };
  return {
    execute: (duty) => {
      if (stopped || waiting.has(duty.key) || running.has(duty.key)) return;
      if (waiting.size >= waitingCountMax)
        failed(new LaneError({ code: 'LANES_FULL', lane: duty.lane, countMax: waitingCountMax }));
      waiting.set(duty.key, duty);
      order.add(turnOf(duty), duty);
      fill();
    },
    forget,
    waiting: () =>
      [...waiting.values()].map(({ key, job, lane: number }, before) => ({
        key,
        job: hex(job),
        lane: number,
        reason:
          `waits for one of ${countMax} places: ${running.size} lanes run` +
          (leaving.size > 0 ? `, ${leaving.size} are being canceled` : '') +
          `, ${before} came before it; jobs take turns`,
      })),
    stop: async () => {
      stopped = true;
      for (const key of [...waiting.keys(), ...running.keys()]) forget(key);
      await Promise.all(leaving);
    },
  };
}

export type LaneErrorDetail = {
  readonly code: 'LANES_FULL';
  readonly lane: number;
  readonly countMax: number;
};

/** A lane that this node may run too late. */
export class LaneError extends ProtocolError<LaneErrorDetail> {
  constructor(detail: LaneErrorDetail) {
    super(
      detail,
      `lane ${detail.lane} may be run too late here: ${detail.countMax} lanes or more wait already; ` +
        'until its turn comes the seat stays silent, and others may be drawn',
    );
  }
}
