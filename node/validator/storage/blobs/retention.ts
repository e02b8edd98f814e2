/** Protects the blobs of open jobs from eviction, and removes old records. */
import { mark } from '../../../../protocol/assert.ts';
import { compareBytes, type Hex, hex, unhex } from '../../../../protocol/bytes.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { type Job, jobId } from '../../../../protocol/job/job.ts';
import type { ChainState } from '../../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { readListStretches } from '../../../../protocol/merkle/blob.ts';
import { cidDigest, isCid, listCid } from '../../../../protocol/merkle/cid.ts';
import { digestBytes, jobLifeMsMax } from '../../../../protocol/params.ts';
import { openJobs } from '../../../../protocol/replica/block-content.ts';
import { immediate, runInSlices } from '../../../base/async.ts';
import type { Bucket, Store, StoreChange } from '../../../base/interfaces.ts';
import { listedSubmissions, readPlaces, readSubmission, type Submission } from '../chain/jobs.ts';
import { pages } from '../chain/records.ts';
import type { BlobHold, Blobs } from './blobs.ts';

/** Pins the blobs of jobs until the jobs end. */
export type JobPins = {
  /** Pins a job's program, item list, local items and item locations, once per job. */
  readonly hold: (job: Job, places?: Uint8Array | null) => Promise<void>;
  /** After a restart, pins the blobs of jobs that are open or may still be included. */
  readonly restore: (
    store: Store,
    submissions: readonly Submission[],
    chain: ChainState,
  ) => Promise<void>;
  /** Releases the blobs of jobs that have ended or can no longer be included. */
  readonly follow: (chain: ChainState) => void;
  /** Releases the blobs of these jobs, even if they could be resubmitted, and waits for all releases. */
  readonly drop: (jobs: ReadonlySet<Hex>) => Promise<void>;
  /** Resolves when all pending releases are done. */
  readonly settled: () => Promise<void>;
};

/** A job, and the roots of its item list and of its list of location pages. */
type HeldJob = {
  readonly job: Job;
  readonly roots: readonly Uint8Array[];
  readonly done: Promise<void>;
};

/** The items of one list, pinned once for all jobs that use it. */
type ListHold = {
  jobs: number;
  /** Items that are not stored locally are not pinned. */
  readonly items: BlobHold;
  /** Serializes the work on this list. */
  work: Promise<void>;
};

/** Number of items that are processed before other tasks get a turn. */
const stretchItemCount = 1_024;

/** Creates an empty set of pins. @see spec/protocol/storage.md B14 */
export function jobPins(blobs: Blobs): JobPins {
  const held = new Map<Hex, HeldJob>();
  const lists = new Map<Hex, ListHold>();
  const releasing = new Set<Promise<void>>();

  const after = (list: ListHold, work: () => Promise<void>): Promise<void> => {
    list.work = list.work.then(work);
    return list.work;
  };
  const takeList = (root: Uint8Array): Promise<void> => {
    blobs.claim(listCid(root));
    const list = lists.get(hex(root)) ?? {
      jobs: 0,
      items: blobs.hold(true),
      work: Promise.resolve(),
    };
    lists.set(hex(root), list);
    list.jobs += 1;
    return after(list, () => pinItems(blobs, root, list.items));
  };
  const take = async ({ program }: Job, roots: HeldJob['roots']): Promise<void> => {
    mark('B14');
    if (isCid(program)) blobs.claim(program);
    await Promise.all(roots.map(takeList));
  };
  const hold: JobPins['hold'] = (job, places = null) => {
    const id = hex(jobId(job));
    const known = held.get(id);
    if (known !== undefined) return known.done;
    const roots = [
      ...(job.input.kind === 'list' ? [job.input.root] : []),
      ...(places !== null && isCid(places) ? [cidDigest(places)] : []),
    ];
    const done = take(job, roots);
    held.set(id, { job, roots, done });
    return done;
  };
  const release = async ({ program }: Job, roots: HeldJob['roots']): Promise<void> => {
    if (isCid(program)) blobs.release(program);
    for (const root of roots) {
      const list = lists.get(hex(root))!;
      list.jobs -= 1;
      if (list.jobs === 0) {
        lists.delete(hex(root));
        await after(list, async () => list.items.release());
      }
      blobs.release(listCid(root));
    }
  };
  const letGo = (id: Hex): void => {
    const { job, roots, done } = held.get(id)!;
    held.delete(id);
    const released = done.then(() => release(job, roots)).finally(() => releasing.delete(released));
    releasing.add(released);
  };
  const settled: JobPins['settled'] = async () => {
    await Promise.all(releasing);
  };
  return {
    hold,
    restore: async (store, submissions, chain) => {
      const { timeMs } = chain.header;
      const holdKept = async (job: Job) => hold(job, await readPlaces(store, jobId(job)));
      for (const id of openJobs(chain)) {
        const submission = await readSubmission(store, unhex(id)!);
        if (submission !== null) await holdKept(submission.signed.job);
      }
      for (const { signed } of submissions)
        if (signed.job.includeByMs + jobLifeMsMax > timeMs) await holdKept(signed.job);
    },
    follow: (chain) => {
      const open = openJobs(chain);
      const cursor = new StateCursor(chain.map);
      for (const [id, { job }] of held) {
        // A job that was never included may be resubmitted, so its blobs are kept for longer.
        const isOver = (): boolean =>
          job.includeByMs + jobLifeMsMax <= chain.header.timeMs ||
          cursor.usedNonce(job.submitter, job.nonce) ||
          cursor.job(unhex(id)!) !== null;
        if (!open.has(id) && isOver()) letGo(id);
      }
    },
    drop: (jobs) => {
      for (const id of held.keys()) if (jobs.has(id)) letGo(id);
      return settled();
    },
    settled,
  };
}

/** Pins the local items of a stored list, with pauses for other tasks. */
async function pinItems(blobs: Blobs, root: Uint8Array, hold: BlobHold): Promise<void> {
  const cid = listCid(root);
  const bytes = await blobs.read(cid).catch(() => null);
  const items = bytes === null ? null : await runInSlices(readListStretches(cid, bytes));
  for (let index = 0; index < (items?.count ?? 0); index++) {
    if (index % stretchItemCount === 0) await immediate();
    hold.add(items!.entry(index));
  }
}

// Removes records that no restart needs: old votes and blocks, and statements about ended jobs.

/** Number of final blocks between two prunings. */
export const pruneStep = 1_024;
/** Number of views below the final one whose records are kept, to investigate disputes. */
const keptViewCount = 8_192;

/** How long a job that was never included is kept after its deadline, in ms of chain time. */
const keptSubmissionMs = 7 * 24 * 3_600_000;

/**
 * Removes votes, certificates, proposals and voted blocks far below the final view, statements
 * about ended jobs, and submissions that expired more than a week ago. They are never needed again:
 * a node votes only above the final view, and an ended job accepts no statements.
 * @returns The number of removed entries.
 */
export async function prune(store: Store, { header, map }: ChainState): Promise<number> {
  const view = Math.max(0, header.view - keptViewCount);

  let removed = 0;
  const remove = async (bucket: Bucket, keys: readonly Uint8Array[]): Promise<void> => {
    if (keys.length === 0) return;
    const changes = keys.map((key): StoreChange => ({ bucket, key, value: null }));
    await store.batch(changes, { durable: false });
    mark('B11');
    removed += keys.length;
  };
  const removeWhere = async (
    bucket: Bucket,
    isOld: (key: Uint8Array) => boolean,
    to?: Uint8Array,
  ) => {
    for await (const page of pages(store, bucket, new Uint8Array(0), to))
      await remove(bucket, page.map(([key]) => key).filter(isOld));
  };
  for (const bucket of ['ballot', 'proposal', 'tree'] as const)
    await removeWhere(bucket, () => true, uint64(view));
  // Vote keys begin with the epoch, so they cannot be selected by a range of views.
  await removeWhere('vote', (key) => compareBytes(key.subarray(8, 16), uint64(view)) < 0);
  const cursor = new StateCursor(map);
  await removeWhere('statement', (key) => cursor.job(key.subarray(0, digestBytes))?.ended != null);
  for await (const { id, key } of expiredSubmissions(store, cursor, header.timeMs)) {
    await remove('submission', [id]);
    for (const bucket of ['name', 'places'] as const)
      if ((await store.get(bucket, id)) !== null) await remove(bucket, [id]);
    await remove('ordered', [key]);
  }
  return removed;
}

/** For each store, the job list key up to which this process has pruned submissions. */
const prunedUpTo = new WeakMap<Store, Uint8Array>();

/** Reads only the part of the time-ordered list that has become a week old since the last pruning. */
async function* expiredSubmissions(store: Store, cursor: StateCursor, timeMs: number) {
  const from = prunedUpTo.get(store) ?? new Uint8Array(0);
  const to = uint64(Math.max(0, timeMs - keptSubmissionMs));
  if (compareBytes(from, to) >= 0) return;
  let firstKept: Uint8Array | null = null;
  for await (const { key, submission } of listedSubmissions(store, from, to)) {
    const { job } = submission.signed;
    const id = jobId(job);
    if (job.includeByMs + keptSubmissionMs >= timeMs) firstKept ??= key;
    else if (cursor.job(id) === null) yield { id, key };
  }
  prunedUpTo.set(store, firstKept ?? to);
}
