/** Deletes the jobs of old groups and, if the operator has limited the history, all old blocks and jobs. */

import { mark } from '../../../../protocol/assert.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { ProtocolError } from '../../../../protocol/errors.ts';
import { type Job, signedJobCodec } from '../../../../protocol/job/job.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import { headerHash } from '../../../../protocol/ledger/header.ts';
import { recordCodec } from '../../../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { taskStore } from '../../../../protocol/ledger/tasks/store.ts';
import type { StateMap } from '../../../../protocol/merkle/map.ts';
import { sealedBlockCodec } from '../../../../protocol/replica/wire.ts';
import { firstHeightOf, firstNeededHeight } from '../../../../protocol/snapshot/recent-blocks.ts';
import type { Bucket, Store, StoreChange } from '../../../base/interfaces.ts';
import { obsoleteHistory } from './history.ts';
import { readEnded, submissionOf } from './jobs.ts';
import { keyAfterPrefix, pages, readBlock, readUint64 } from './records.ts';
import { groupJobsBefore, tableJobKeys } from './table-jobs.ts';

/** The answer may be in a part of the history that this node does not have. */
export class HistoryError extends ProtocolError<{
  code: 'HISTORY_NOT_KEPT';
  historyStart: number;
}> {
  constructor(what: string, historyStart: number) {
    super(
      { code: 'HISTORY_NOT_KEPT', historyStart },
      `this node cannot look up ${what}, because its history starts at height ${historyStart}`,
    );
  }
}

const startKey = Uint8Array.of(255);
const everything = new Uint8Array(0);
/** Rows per step. Blocks can be large, and votes wait for the same database. */
const stepRowCount = 64;

/** The height from which the store has every block, and every job that ended in those blocks. */
export async function readHistoryStart(store: Store): Promise<number> {
  const bytes = await store.get('meta', startKey);
  return bytes === null ? 1 : readUint64(bytes);
}

export function historyStartChange(height: number): StoreChange {
  return { bucket: 'meta', key: startKey, value: uint64(height) };
}

export type PruneOptions = {
  /** Milliseconds of chain time to keep. */
  readonly keepMs: number;
  /** A block that must be kept for another reason, with all later ones. */
  readonly firstServedHeight: () => number;
  /** Called with the new start of the history, before anything below it is deleted. */
  readonly startMoved: (height: number) => void;
  readonly signal: AbortSignal;
};

/**
 * Deletes what is older than the limit, except for the blocks that newer receipts and snapshots need.
 * Every step leaves a valid store, and the next call finishes an interrupted one.
 * @see spec/protocol/sync.md Y17
 */
export async function pruneHistory(
  store: Store,
  chain: ChainState,
  options: PruneOptions,
): Promise<void> {
  mark('Y17');
  const limitMs = chain.header.timeMs - options.keepMs;
  const start = await firstHeightSince(store, limitMs, chain.header.height);
  if (start <= 1) return;
  if (start > (await readHistoryStart(store))) {
    await store.batch([historyStartChange(start)], { durable: true });
    options.startMoved(start);
  }
  const remove: Remove = async (rows) => {
    options.signal.throwIfAborted();
    if (rows.length > 0) await removeRows(store, rows);
  };
  const neededByJobs = await pruneJobs(store, chain, { start, limitMs }, remove);
  const first = Math.min(
    start,
    neededByJobs,
    firstNeededHeight(chain),
    options.firstServedHeight(),
  );
  for await (const page of pages(store, 'block', everything, uint64(first), stepRowCount))
    await remove(
      page.flatMap(([key, value]): StoredRow[] => [
        ['block', key],
        ['certificate', key],
        ['overrun', key],
        ['height', headerHash(sealedBlockCodec.decode(value).header)],
      ]),
    );
  for await (const keys of obsoleteHistory(store, first))
    await remove(keys.map((key) => ['history', key]));
  const firstMs = (await readBlock(store, first))?.header.timeMs ?? 0;
  for (const [bucket, end] of [
    ['duty', first],
    ['ordered', firstMs],
  ] as const)
    for await (const page of pages(store, bucket, everything, uint64(end)))
      await remove(page.map(([key]) => [bucket, key]));
  // LevelDB frees deleted rows only when it rewrites their range, and no new row is ever in these ranges.
  for (const bucket of ['block', 'certificate', 'duty'] as const)
    await store.compact?.(bucket, everything, uint64(first));
}

/** How long a node can show who computed a group. Those proofs would be a third of a busy archive. */
export const groupJobKeptMs = 30 * 86_400_000;
/** After a jump of chain time, a month of groups can be due at once. Each pruning takes this many. */
const prunedGroupCountMax = 16_384;

/**
 * Deletes the jobs of old groups, even in an archive. Their orders and certificates stay in the blocks.
 * @see spec/protocol/storage.md B48
 */
export async function pruneGroupJobs(
  store: Store,
  { timeMs, map }: { readonly timeMs: number; readonly map: StateMap },
): Promise<void> {
  let count = 0;
  for await (const id of groupJobsBefore(store, timeMs - groupJobKeptMs)) {
    if (++count > prunedGroupCountMax) return;
    // After a long outage, a job can be this old and still be running.
    if (new StateCursor(map).job(id) !== null) continue;
    mark('B48');
    await removeRows(store, await jobRows(store, id));
  }
}

type StoredRow = readonly [Bucket, Uint8Array];
type Remove = (rows: readonly StoredRow[]) => Promise<void>;

function removeRows(store: Store, rows: readonly StoredRow[]): Promise<void> {
  const changes = rows.map(([bucket, key]) => ({ bucket, key, value: null }));
  return store.batch(changes, { durable: false });
}

/** The height after the last stored block that is older than a time. The history may have gaps. */
async function firstHeightSince(store: Store, timeMs: number, top: number): Promise<number> {
  let low = 1;
  let high = top;
  while (low < high) {
    const middle = Math.floor((low + high) / 2);
    const [row] = await store.range('block', { from: uint64(middle), limit: 1 });
    if (sealedBlockCodec.decode(row![1]).header.timeMs < timeMs) low = middle + 1;
    else high = middle;
  }
  return low;
}

/** Deletes the jobs that ended below `start`. Returns the lowest block that the other jobs need. */
async function pruneJobs(
  store: Store,
  { map, header }: ChainState,
  { start, limitMs }: { readonly start: number; readonly limitMs: number },
  remove: Remove,
): Promise<number> {
  let first = header.height;
  // A job without a record may be in a block above the final one. The ledger's own jobs have serial
  // numbers instead of deadlines.
  const nextSerial = taskStore(new StateCursor(map)).counts().next;
  const isExpired = ({ includeByMs, nonce }: Job): boolean =>
    includeByMs === 0 ? nonce < nextSerial : includeByMs < limitMs;
  for await (const page of pages(store, 'job', everything, undefined, stepRowCount)) {
    const cursor = new StateCursor(map);
    const rows: StoredRow[] = [];
    for (const [id, value] of page) {
      const end = await readEnded(store, id);
      const record = end === null ? cursor.job(id) : recordCodec.decode(end.record);
      const isOld =
        record === null
          ? isExpired(signedJobCodec.decode(value).job)
          : (record.ended ?? Infinity) < start;
      if (isOld) rows.push(...(await jobRows(store, id)));
      else if (record !== null) first = Math.min(first, firstHeightOf(record));
    }
    await remove(rows);
  }
  for await (const page of pages(store, 'submission', everything, undefined, stepRowCount))
    for (const [id, value] of page)
      if (isExpired(submissionOf(value).signed.job) && (await store.get('job', id)) === null)
        await remove(await jobRows(store, id));
  return first;
}

async function jobRows(store: Store, id: Uint8Array): Promise<readonly StoredRow[]> {
  const byId = ['job', 'ended', 'submission', 'name', 'places'] as const;
  const rows = byId.map((bucket): StoredRow => [bucket, id]);
  for (const bucket of ['log', 'statement'] as const)
    for (const [key] of await store.range(bucket, { from: id, to: keyAfterPrefix(id) }))
      rows.push([bucket, key]);
  for (const key of await tableJobKeys(store, id)) rows.push(['tableJob', key]);
  return rows;
}
