/**
 * Records which blobs each job uses, and sweeps at startup, at intervals and on request.
 *
 * `../storage/blobs/sweep.ts` decides what is deleted, and `forget.ts` handles the requests of submitters.
 */

import { type Hex, hex } from '../../../protocol/bytes.ts';
import type { Job } from '../../../protocol/job/job.ts';
import { hasLedgerValue } from '../../../protocol/ledger/job-record.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { readListStretches } from '../../../protocol/merkle/blob.ts';
import {
  type Cid,
  cidDigest,
  formatCid,
  isCid,
  listCid,
  parseCid,
} from '../../../protocol/merkle/cid.ts';
import { runInSlices, turns } from '../../base/async.ts';
import type { Store, StoreChange } from '../../base/interfaces.ts';
import { nameBlob } from '../../base/name-blob.ts';
import { isList } from '../storage/blobs/blob-files.ts';
import { type BlobUser, firstUse, useChanges, useCidCountMax } from '../storage/blobs/blob-uses.ts';
import type { Blobs } from '../storage/blobs/blobs.ts';
import {
  blobsOfJobs,
  type SweepDeps,
  type SweepOutcome,
  sweepBlobs,
} from '../storage/blobs/sweep.ts';
import type { LaneDeps } from './lanes/execute.ts';

/** The pause between sweeps is a share of the retention time, within these limits. */
const pause = { share: 1 / 24, msMin: 1_000, msMax: 3_600_000 };

/** Any peer can repeat a request, and each report holds the names of its jobs' blobs. */
const reportCountMax = 4;

/** `before` has the sizes of the jobs' blobs. */
export type SweptJobs = SweepOutcome & { readonly before: ReadonlyMap<string, number> };

export type JobData = {
  /** Records a use of blobs. Call it before they are stored. */
  readonly note: (user: BlobUser, cids: readonly Uint8Array[]) => Promise<void>;
  /** Records the entries of a list of blobs, once it is stored. Does nothing for any other blob. */
  readonly noteEntries: (cid: Uint8Array) => Promise<void>;
  /** Resolves after a sweep that begins later than this call. */
  readonly sweep: () => Promise<SweepOutcome>;
  /** Sweeps for a report on these jobs. Null if too many reports are in progress. */
  readonly sweepFor: (jobs: readonly Hex[]) => Promise<SweptJobs | null>;
  /** Call it before any blob is stored, and `start` once all that are needed are pinned. */
  readonly restore: (host: SweepHost) => Promise<void>;
  readonly start: () => void;
  readonly stop: () => Promise<void>;
};

export type SweepHost = Pick<SweepDeps, 'keepMs' | 'isOpen' | 'release'> & {
  readonly expired: () => void;
  readonly failed: (reason: unknown) => void;
};

export function createJobData(store: Store, blobs: Blobs, now: () => number = Date.now): JobData {
  const { exclusive, settled } = turns();
  const stopped = new AbortController();
  let reports = 0;
  let host: SweepHost;
  let timer: NodeJS.Timeout | undefined;
  let next: Promise<SweepOutcome> | null = null;
  /** During a sweep: the blobs and rows that were noted since it began, and the blobs that it is erasing. */
  let running: { readonly noted: Set<string>; doomed?: Set<string> } | null = null;

  const write = (user: BlobUser, cids: readonly Uint8Array[]): Promise<void> =>
    exclusive('rows', async () => {
      const changes = useChanges(user, cids, now());
      // Every job over a list would write the same rows again.
      if (user.kind !== 'list' || (await store.get('use', changes[0]!.key)) === null)
        await store.batch(changes, {
          durable: user.kind === 'data-put' || user.kind === 'forgotten',
        });
      if (running === null) return;
      for (const name of [
        ...changes.map(({ key }) => hex(key)),
        ...cids.filter(isCid).map(formatCid),
      ]) {
        running.noted.add(name);
        running.doomed?.delete(name);
      }
    });
  const sweepNow = async (): Promise<SweepOutcome> => {
    next = null;
    const noted = new Set<string>();
    running = { noted };
    const outcome = await sweepBlobs({
      ...host,
      blobs,
      store: {
        ...store,
        range: (...given) => {
          stopped.signal.throwIfAborted();
          return store.range(...given);
        },
      },
      nowMs: now(),
      erase: (doomed) => {
        for (const name of noted) doomed.delete(name);
        running = { noted, doomed };
        return blobs.erase(doomed);
      },
      drop: ({ key }) =>
        exclusive('rows', async () => {
          if (!noted.has(hex(key)))
            await store.batch([{ bucket: 'use', key, value: null }], { durable: false });
        }),
    }).finally(() => {
      running = null;
    });
    if (outcome.hasExpired) host.expired();
    return outcome;
  };
  const sweep: JobData['sweep'] = () => (next ??= exclusive('sweep', sweepNow));
  const sweepForever = async (): Promise<void> => {
    await sweep().catch((reason: unknown) => stopped.signal.aborted || host.failed(reason));
    const ms = Math.min(
      Math.max((host.keepMs ?? Infinity) * pause.share, pause.msMin),
      pause.msMax,
    );
    if (!stopped.signal.aborted) timer = setTimeout(sweepForever, ms).unref();
  };
  return {
    note: write,
    noteEntries: async (cid) => {
      if (!isCid(cid) || !isList(cid)) return;
      const bytes = await blobs.read(cid).catch(() => null);
      const entries = bytes && (await runInSlices(readListStretches(cid, bytes)));
      for (let first = 0; entries !== null && first < entries.count; first += useCidCountMax) {
        const length = Math.min(useCidCountMax, entries.count - first);
        await write(
          { kind: 'list', id: cidDigest(cid) },
          Array.from({ length }, (_, at) => entries.entry(first + at)),
        );
      }
    },
    sweep,
    sweepFor: async (jobs) => {
      if (reports === reportCountMax) return sweep().then(() => null);
      reports += 1;
      try {
        return { before: await blobsOfJobs({ store, blobs }, jobs), ...(await sweep()) };
      } finally {
        reports -= 1;
      }
    },
    restore: async (given) => {
      host = given;
      if ((await firstUse(store, 'started')) === null) {
        // Any of them may be from `data put`, so no submitter may delete them.
        const earlier = [...(await blobs.storedNames())].map((name) => parseCid(name)!);
        const changes = [
          ...useChanges({ kind: 'earlier' }, earlier, now()),
          ...useChanges({ kind: 'started' }, [], now()),
        ];
        await store.batch(changes, { durable: false });
      }
    },
    start: () => void sweepForever(),
    stop: async () => {
      stopped.abort();
      clearTimeout(timer);
      await settled(null);
    },
  };
}

/** Records a job's program and input, and the locations of its items. */
export async function noteJob(
  data: JobData,
  id: Uint8Array,
  { submitter, program, input }: Job,
  places: Uint8Array | null,
): Promise<void> {
  const lists = [
    ...(input.kind === 'list' ? [listCid(input.root)] : []),
    ...(places ? [places] : []),
  ];
  await data.note({ kind: 'job', id, submitter }, [program, ...lists]);
  for (const cid of lists) await data.noteEntries(cid);
}

/** The rows that date the end of jobs. They name the results, which any node may fetch for a receipt. */
export function endedUseChanges(
  ended: readonly Pick<EndedJob, 'id' | 'record'>[],
  atMs: number,
): readonly StoreChange[] {
  return ended.flatMap(({ id, record }) => {
    if (hasLedgerValue(record)) return [];
    const { submitter, lanes } = record;
    const results = lanes.flatMap(({ claim }) =>
      claim ? [listCid(claim.laneRoot), ...(claim.valueCid ? [claim.valueCid] : [])] : [],
    );
    return useChanges({ kind: 'job', id, submitter }, results, atMs);
  });
}

/** Wraps the parts of a lane, so that it cannot fetch or store a blob without a record. */
export function withRecordedUses(lane: LaneDeps, data: JobData, user: BlobUser): LaneDeps {
  const putAs: Blobs['putAs'] = async (cid, ...rest) => {
    await data.note(user, [cid]);
    await lane.blobs.putAs(cid, ...rest);
  };
  const put = async (bytes: Uint8Array): Promise<Cid> => {
    const named = nameBlob(bytes);
    await putAs(named.cid, bytes, named);
    return named.cid;
  };
  const { outputs } = lane;
  return {
    ...lane,
    blobs: { ...lane.blobs, put, putAs },
    ...(outputs && { outputs: { put: (job, hash, value) => outputs.put(job, hash, value, put) } }),
    fetch: async (cid, bytesMax, signal, absentMsMax, isItem) => {
      // The rows of the item list cover its items.
      if (!isItem) await data.note(user, [cid]);
      await lane.fetch(cid, bytesMax, signal, absentMsMax, isItem);
      if (!isItem) await data.noteEntries(cid);
    },
  };
}
