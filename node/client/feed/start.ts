/** Finds the position from which a feed continues after a given version. */
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { TableError } from '../../verifier/tables/error.ts';
import type { VersionName } from '../tables/read/version.ts';
import { type FeedHead, type FeedRecord, type FeedSource, gapError } from './source.ts';

/** `next` is the number of the first record that has not been taken into account. */
export type FeedPosition = VersionName & { readonly next: number };
/** `timeMs` is a time from which the version was current, if the state proof shows one. */
export type ProvedPosition = FeedPosition & {
  readonly timeMs: number | null;
  readonly proof: Uint8Array | null;
};

export function positionOf({ head, timeMs, proof }: FeedHead): ProvedPosition {
  return { version: head.version, root: head.root, next: head.transitions, timeMs, proof };
}

/**
 * Searches the receipts, because a node's journal goes further back than its list of transitions.
 * @returns The first record that `isAfter` accepts, its number `next`, and the record before it. A record is
 * null if there is none. `before` is null too if the node lacks it.
 */
export async function recordsAround(
  source: Pick<FeedSource, 'record'>,
  count: number,
  isAfter: (record: FeedRecord['record']) => boolean,
): Promise<Record<'before' | 'after', FeedRecord | null> & { next: number }> {
  let before: FeedRecord | null = null;
  let after: FeedRecord | null = null;
  let next = 0;
  for (let end = count; next < end; ) {
    const middle = Math.floor((next + end) / 2);
    const found = await source.record(middle);
    if (found !== null && isAfter(found.record)) {
      after = found;
      end = middle;
    } else {
      before = found;
      next = middle + 1;
    }
  }
  return { before, after, next };
}

export async function positionAt(source: FeedSource, version: number): Promise<ProvedPosition> {
  if (!Number.isSafeInteger(version) || version < 0)
    throw new TableError('TABLE_MALFORMED', 'the version must be a whole number');
  const latest = await source.head();
  const { head } = latest;
  if (version > head.version)
    throw new TableError('TABLE_VERSION_UNKNOWN', `the table is at version ${head.version}`);
  const { before, after, next } = await recordsAround(
    source,
    head.transitions,
    (record) => record.version >= version,
  );
  const outcome = before?.record.outcome;
  if (outcome?.kind === 'done' && before!.record.version + 1 === version)
    return {
      version,
      root: outcome.root,
      next,
      timeMs: before!.record.timeMs,
      proof: before!.proof,
    };
  if (after?.record.version === version)
    return { version, root: after.record.root, next, timeMs: null, proof: after.proof };
  if (head.version === version) return positionOf(latest);
  // Both neighbors are known, so the table is empty. If it had format 2, nothing shows its root any more.
  if (before !== null || next === 0)
    return { version, root: emptyTableList.cid, next, timeMs: null, proof: null };
  throw gapError(`a record of version ${version}`);
}
