/**
 * Follows a table: yields each version in order, with its orders and the rows that it changed.
 *
 * The follower keeps a copy of the rows. It takes the table's *records* by their numbers, which are
 * consecutive, so a node cannot leave one out. It runs each completed transition again, and must arrive at
 * the root in the record's receipt. It also repeats each scan (`scans.ts`).
 * A node can only stall the feed, which the time of its head reveals, or withhold the rows of a scan that
 * began before the feed, which the feed reports.
 *
 * Failed transitions make no version. A deletion makes one without a record (Z57), and so does creating
 * the table again in format 2 (Z112).
 */

import { sameBytes } from '../../../protocol/bytes.ts';
import { wait } from '../../base/async.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { wrongAnswer } from '../tables/read/read.ts';
import type { TableSession } from '../tables/session.ts';
import { emptyVersion } from './format-replica.ts';
import {
  netChanges,
  programLoader,
  type ReplayDeps,
  type ReplayedVersion,
  replayRecord,
} from './replay.ts';
import { type BuiltVersion, Replica, type TrieReplicaMaker } from './replica.ts';
import { ScanChecker, uncheckedText } from './scans.ts';
import { type FeedHead, type FeedRecord, type FeedSource, gapError, isGap } from './source.ts';
import { type FeedPosition, type ProvedPosition, positionOf } from './start.ts';

/** Milliseconds between two looks at a quiet table. */
const idleMs = 400;
/** A node that has just started may need a moment to get something from its peers. */
const gapRetries = { count: 3, ms: 1_000 };

/** The `next` of a position whose records the node does not have. */
export const unknownRecord = -1;

/** `proof` is a state proof that names the root. A deletion has none, and no time. */
export type FeedVersion = FeedPosition &
  Omit<ReplayedVersion, 'kind'> & {
    readonly kind: ReplayedVersion['kind'] | 'delete' | 'snapshot';
    readonly timeMs: number | null;
    readonly proof: Uint8Array | null;
  };

export type FeedOptions = {
  /** The last version that the caller has, with its rows if it has them. */
  readonly after?: (FeedPosition & { readonly built?: BuiltVersion | undefined }) | undefined;
  /** Without `after`, the feed begins with a snapshot of this version. Default: the latest. */
  readonly snapshot?: ProvedPosition | undefined;
  /** Keeps the rows of format 2 elsewhere than in memory. Read a version's changes before you take the next. */
  readonly makeTries?: TrieReplicaMaker | undefined;
  /** Replaces the versions that the node no longer has with one snapshot of the net changes. */
  readonly skipGaps?: boolean | undefined;
  /** Ends the feed at the version that is the latest when it begins. */
  readonly once?: boolean | undefined;
  /** Called with each proved head, before its versions are yielded. */
  readonly onHead?: ((head: FeedHead) => unknown) | undefined;
  /** Called when the last version that was yielded is that of this head. */
  readonly onCurrent?: ((head: FeedHead) => unknown) | undefined;
};

export async function* followFeed(
  session: TableSession,
  table: Uint8Array,
  source: FeedSource,
  options: FeedOptions,
): AsyncGenerator<FeedVersion & { readonly separator: string | null }> {
  const { signal } = session;
  const replica = new Replica(source, options.after?.built, options.makeTries);
  const programs = programLoader(session, source);
  const scans = new ScanChecker(source);
  const deps = { table, source, replica, scans, sandboxFor: programs.sandboxFor };
  let position: FeedPosition | undefined = options.after;
  let skips = position === undefined;
  /** The chain time at which the node last lacked something. */
  let gapTimeMs: number | undefined;
  try {
    for (let gapCount = 0; ; ) {
      const latest = await source.head({ mustBeCurrent: options.once });
      await options.onHead?.(latest);
      const before = position;
      try {
        while (skips || isBehind(position!, latest)) {
          const step = skips
            ? await snapshotStep(
                replica,
                position,
                (!position && options.snapshot) || positionOf(latest),
              )
            : await nextStep(deps, position!, latest);
          // This can fail, so the position must not have moved yet.
          const separator = step.kind === 'failed' ? null : await replica.separatorAt(step);
          skips = false;
          gapCount = 0;
          position = { version: step.version, root: step.root, next: step.next };
          if (step.kind === 'failed') continue;
          if (step.uncheckedScan) session.advise?.(`version ${step.version} ${uncheckedText}`);
          yield { ...step, separator };
          await replica.keepOnly(position);
        }
      } catch (error) {
        if (!isGap(error)) throw error;
        // While the network makes no blocks, the validators that have the data may be the ones that are down.
        const isHalted = latest.timeMs === gapTimeMs;
        gapTimeMs = latest.timeMs;
        if (options.once || !isHalted) gapCount++;
        const isLasting = gapCount > gapRetries.count;
        if (isLasting && (skips || !options.skipGaps || latest.head.version <= position!.version))
          throw error;
        if (isLasting) gapCount = 0;
        skips ||= isLasting;
        await wait(gapRetries.ms, signal);
        continue;
      }
      if (position!.version === latest.head.version) await options.onCurrent?.(latest);
      if (options.once) return;
      if (position === before) await wait(idleMs, signal);
    }
  } finally {
    await programs.close();
  }
}

function isBehind({ version, next }: FeedPosition, { head }: FeedHead): boolean {
  return next < head.transitions || version < head.version;
}

async function snapshotStep(
  replica: Replica,
  from: FeedPosition | undefined,
  to: ProvedPosition,
): Promise<FeedVersion> {
  if (from !== undefined && to.version <= from.version)
    throw wrongAnswer('a head that is older than an earlier one');
  const changes = await replica.compare(from ?? emptyVersion, to);
  return { ...to, kind: 'snapshot', orders: [], changes };
}

/** Returns only a position if the next record is that of a failed transition. */
async function nextStep(
  deps: ReplayDeps,
  position: FeedPosition,
  { head }: FeedHead,
): Promise<FeedVersion | (FeedPosition & { readonly kind: 'failed' })> {
  const { version, root, next } = position;
  if (next === unknownRecord) throw gapError(`a record of version ${version}`);
  const found: FeedRecord | null = next < head.transitions ? await deps.source.record(next) : null;
  if (found === null && next < head.transitions) throw gapError(`the record of transition ${next}`);
  // Between two consecutive records, all new versions are empty. Only the last one has a known root.
  const later = found?.record ?? head;
  if (later.version > version) {
    const { root: emptyRoot } = later.version === version + 1 ? later : emptyVersion;
    const deleted = { version: version + 1, root: emptyRoot, next };
    if (!(await deps.replica.isEmpty(deleted)))
      throw wrongAnswer(`a version ${later.version} that has rows, but no transition`);
    return { ...deleted, kind: 'delete', timeMs: null, proof: null, orders: [], changes: [] };
  }
  const { record, proof } = found!;
  if (record.version !== version || !sameBytes(record.root, root))
    throw new TableError(
      'TABLE_ANSWER_WRONG',
      `transition ${next} does not continue from version ${version} as it is known here`,
    );
  const { outcome, timeMs } = record;
  if (outcome.kind === 'failed') return { ...position, kind: 'failed', next: next + 1 };
  const made = await replayRecord(deps, record, outcome.root);
  // An edit has no messages. For any other transition, a node could otherwise hide who sent what.
  if (made === null && !record.isEdit)
    throw gapError(`the input or the program of transition ${next}`);
  const known = made ?? (await netChanges(deps.replica, record, outcome.root));
  return { ...known, version: version + 1, root: outcome.root, next: next + 1, timeMs, proof };
}
