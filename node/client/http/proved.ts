/**
 * What a client has verified so far. No later read may be older, so the client reads its own writes.
 *
 * All sessions of a client, and all nodes of its list, share one such state. It has a time, because a change of
 * a table's settings makes no version. It also has versions, because chain time can step back when an epoch
 * ends (Q29). A table that is deleted and created again continues to count its versions.
 */
import { hex } from '../../../protocol/bytes.ts';
import { type Recent, recent } from '../../../protocol/lru.ts';
import { type AwakeTimer, awakeTimer, backoffMs, retry } from '../../base/async.ts';
import type { BlockSighting } from './block-age.ts';
import { isBehind } from './error.ts';

export type ProvedState = {
  /** The time of the latest verified block. */
  timeMs: number;
  sighting: BlockSighting | null;
  /** The highest proved version of each table, by its address. */
  readonly versions: Recent<number>;
};

/** What an answer shows. A report of a node may lack either part, which is then not compared. */
export type AnswerPoint = {
  readonly timeMs?: number | undefined;
  readonly version?: number | undefined;
};

export type Recency = {
  /** Replaces the client's limit on the age of the proving block. */
  readonly maxAgeMs?: number | undefined;
  readonly minVersion?: number | undefined;
  /** The read names this version, so it needs no later one. */
  readonly at?: number | undefined;
};

/** For a read that claims nothing about the present, such as one that only prepares a write. */
export const anyAge: Recency = { maxAgeMs: Infinity };

/** The time alone protects the tables that a client has not used for longest. */
const tableCountMax = 4_096;
/** How long a read waits for nodes that are behind, and its pauses meanwhile. */
const catchUpMs = { all: 10_000, firstPause: 100, longestPause: 1_000 };

export function nothingProved(): ProvedState {
  return { timeMs: 0, sighting: null, versions: recent(tableCountMax) };
}

export function noteVersion({ versions }: ProvedState, table: Uint8Array, version: number): void {
  versions.set(hex(table), Math.max(version, versions.get(hex(table)) ?? 0));
}

/** Says why an answer is too old, or returns null. */
export type LagCheck = (found: AnswerPoint) => string | null;

/** The bounds are fixed now, because concurrent writes keep advancing the state, and a read need not include those. */
export function lagCheck(
  proved: ProvedState,
  table: Uint8Array | null,
  { minVersion = 0, at }: Recency,
): LagCheck {
  const provedVersion = (table && proved.versions.get(hex(table))) ?? 0;
  const neededVersion = Math.max(minVersion, Math.min(provedVersion, at ?? Infinity));
  const neededMs = at === undefined ? proved.timeMs : 0;
  return ({ version = Infinity, timeMs = Infinity }) => {
    if (version < neededVersion) return `serves version ${version}, but ${neededVersion} is needed`;
    return timeMs < neededMs
      ? 'serves an earlier block than this client has already verified'
      : null;
  };
}

/** Repeats a read for a while if it fails with CLIENT_NODE_BEHIND. */
export function retryWhileBehind<T>(
  read: () => Promise<T>,
  signal: AbortSignal | undefined,
): Promise<T> {
  let timer: AwakeTimer | undefined;
  const delayMs = (error: unknown, failures: number): number | null => {
    if (!isBehind(error)) return null;
    timer ??= awakeTimer(catchUpMs.all);
    return timer.isOver()
      ? null
      : backoffMs(failures, catchUpMs.firstPause, catchUpMs.longestPause);
  };
  return retry(read, { delayMs, signal }).finally(() => timer?.clear());
}
