/**
 * Deletes the blobs of forgotten and expired jobs, unless something else uses them.
 *
 * A sweep works out everything from the rows of `blob-uses.ts`, and removes rows only after their blobs.
 * So the next sweep finishes one that was interrupted.
 * @see spec/protocol/storage.md B34
 */

import { mark } from '../../../../protocol/assert.ts';
import { type Hex, hex, unhex } from '../../../../protocol/bytes.ts';
import { type Cid, cidDigest, formatCid, listCid } from '../../../../protocol/merkle/cid.ts';
import { immediate } from '../../../base/async.ts';
import type { Store } from '../../../base/interfaces.ts';
import { isList } from './blob-files.ts';
import { firstUse, readUses, type UseRow, useCidCountMax } from './blob-uses.ts';
import type { Blobs } from './blobs.ts';
import type { BusyReason } from './erase.ts';
import { uploadMsMax } from './quota.ts';

const dayMs = 24 * 3_600_000;
/** For this long, the blobs of a forgotten job are deleted again if they come back. */
const forgottenMs = 30 * dayMs;
const namedUserCountMax = 8;
/** The kinds of rows that keep a blob. */
const userKinds = ['data-put', 'earlier', 'job'] as const;

export type SweepDeps = {
  readonly store: Store;
  readonly blobs: Blobs;
  readonly nowMs: number;
  /** The retention time. Without one, only forgotten jobs are deleted. */
  readonly keepMs: number | undefined;
  readonly isOpen: (job: Hex) => boolean;
  /** Releases what else the node holds for these jobs. */
  readonly release: (jobs: ReadonlySet<Hex>) => Promise<void>;
  /** Erases the blobs, except those that got a new user during the sweep. */
  readonly erase: (names: Set<string>) => ReturnType<Blobs['erase']>;
  /** Removes a row, unless it was written or relied on during the sweep. */
  readonly drop: (row: UseRow) => Promise<void>;
};

export type KeptFor = {
  readonly why: (typeof userKinds)[number] | BusyReason;
  readonly job: Hex | null;
};

export type SweepOutcome = {
  /** The blobs that were due but remain, by name. */
  readonly kept: ReadonlyMap<string, readonly KeptFor[]>;
  readonly hasExpired: boolean;
};

export async function sweepBlobs(deps: SweepDeps): Promise<SweepOutcome> {
  const { store, blobs, nowMs, keepMs = Infinity } = deps;
  mark('B34');
  const forgotten = new Map<Hex, UseRow>();
  for await (const row of readUses(store, 'forgotten')) forgotten.set(row.id, row);
  const due = new Set([...forgotten.keys(), ...(await expiredJobs(deps))]);
  for (const job of due) if (deps.isOpen(job)) due.delete(job);
  await deps.release(due);

  // A retention time also covers blobs without a user, such as the upload of a job that never came.
  const doomed =
    keepMs === Infinity
      ? new Set<string>()
      : await blobs.storedNames(nowMs - Math.max(keepMs, uploadMsMax));
  for (const name of (await blobsOfJobs(deps, due)).keys()) doomed.add(name);
  const isLive = ({ kind, id, atMs }: UseRow): boolean =>
    kind === 'job' ? !due.has(id) : kind === 'data-put' || atMs + keepMs > nowMs;
  const kept = await usersOf(store, doomed, isLive);
  for (const name of kept.keys()) doomed.delete(name);
  const uploads = await uploadsOfOthers(deps, doomed, due);
  for (const name of uploads.keys()) doomed.delete(name);
  const busy = new Map([...uploads, ...(await deps.erase(doomed))]);
  for (const [name, why] of busy) kept.set(name, [{ why, job: null }]);

  const busyLists = await entriesAmong(store, busy);
  const isBusy = (name: string): boolean => busy.has(name) || busyLists.has(name);
  for (const job of due) {
    const marked = forgotten.get(job);
    if (marked !== undefined && marked.atMs + forgottenMs > nowMs) continue;
    const rows: UseRow[] = [];
    for await (const row of readUses(store, 'job', unhex(job)!)) rows.push(row);
    if (rows.some(({ cids }) => cids.map(formatCid).some(isBusy))) continue;
    for (const row of marked ? [...rows, marked] : rows) await deps.drop(row);
  }
  for await (const row of readUses(store, 'earlier')) if (!isLive(row)) await deps.drop(row);
  await dropEvicted(deps, due);
  return { kept, hasExpired: [...due].some((job) => !forgotten.has(job)) };
}

/** Those of the blobs that were recently uploaded by a submitter who has no due job over them. */
async function uploadsOfOthers(
  deps: SweepDeps,
  names: ReadonlySet<string>,
  due: ReadonlySet<Hex>,
): Promise<ReadonlyMap<string, BusyReason>> {
  const { store, nowMs, drop } = deps;
  const uploaded = new Map<Hex, string[]>();
  for await (const row of readUses(store, 'upload')) {
    const found = uploaded.get(row.id) ?? [];
    if (row.atMs + uploadMsMax <= nowMs) await drop(row);
    else if (found.push(...row.cids.map(formatCid).filter((name) => names.has(name))) > 0)
      uploaded.set(row.id, found);
  }
  const submitters = new Map<Hex, Hex>();
  for (const job of uploaded.size === 0 ? [] : due) {
    const row = await firstUse(store, 'job', unhex(job)!);
    if (row !== null) submitters.set(job, hex(row.submitter));
  }
  const kept = new Map<string, BusyReason>();
  for (const [submitter, found] of uploaded) {
    const own = await blobsOfJobs(
      deps,
      [...due].filter((job) => submitters.get(job) === submitter),
    );
    for (const name of found) if (!own.has(name)) kept.set(name, 'upload');
  }
  return kept;
}

/** A job's last row is written when it ends. */
async function expiredJobs({ store, nowMs, keepMs }: SweepDeps): Promise<ReadonlySet<Hex>> {
  const expired = new Set<Hex>();
  if (keepMs === undefined) return expired;
  let recent: Hex | null = null;
  for await (const { id, atMs } of readUses(store, 'job')) {
    if (atMs + keepMs > nowMs) recent = id;
    if (id === recent) expired.delete(id);
    else expired.add(id);
  }
  return expired;
}

/** The size of each stored blob that these jobs use, by name. */
export async function blobsOfJobs(
  { store, blobs }: Pick<SweepDeps, 'store' | 'blobs'>,
  jobs: Iterable<Hex>,
): Promise<ReadonlyMap<string, number>> {
  const found = new Map<string, number>();
  const add = ({ cids }: UseRow): void => {
    for (const cid of cids) {
      const bytes = blobs.storedBytes(cid);
      if (bytes !== null) found.set(formatCid(cid), bytes);
    }
  };
  const roots = new Set<Hex>();
  for (const job of jobs)
    for await (const row of readUses(store, 'job', unhex(job)!)) {
      add(row);
      for (const list of row.cids.filter(isList)) roots.add(hex(cidDigest(list)));
    }
  for (const root of roots) for await (const row of readUses(store, 'list', unhex(root)!)) add(row);
  return found;
}

/** The recorded lists that contain some of these blobs, by name, each with those entries. */
async function entriesAmong(
  store: Store,
  names: Pick<ReadonlySet<string>, 'has' | 'size'>,
): Promise<ReadonlyMap<string, readonly string[]>> {
  const lists = new Map<string, string[]>();
  if (names.size === 0) return lists;
  for await (const { id, cids } of readUses(store, 'list')) {
    const list = formatCid(listCid(unhex(id)!));
    const entries = lists.get(list) ?? [];
    if (entries.push(...cids.map(formatCid).filter((name) => names.has(name))) > 0)
      lists.set(list, entries);
  }
  return lists;
}

/** Many jobs can share one long list, so its entries inherit the users of the list once. */
async function usersOf(
  store: Store,
  names: ReadonlySet<string>,
  isLive: (row: UseRow) => boolean,
): Promise<Map<string, readonly KeptFor[]>> {
  const users = new Map<string, readonly KeptFor[]>();
  const add = (name: string, more: readonly KeptFor[]): void => {
    const known = users.get(name) ?? [];
    const others = more.filter(
      ({ why, job }) => !known.some((one) => one.why === why && one.job === job),
    );
    users.set(name, known.length === 0 ? more : [...known, ...others].slice(0, namedUserCountMax));
  };
  const lists = await entriesAmong(store, names);
  for (const why of names.size === 0 ? [] : userKinds)
    for await (const row of readUses(store, why))
      for (const name of isLive(row) ? row.cids.map(formatCid) : [])
        if (names.has(name) || lists.has(name))
          add(name, [{ why, job: why === 'job' ? row.id : null }]);
  for (const [list, entries] of lists)
    for (const [at, name] of users.has(list) ? entries.entries() : []) {
      if (at % useCidCountMax === 0) await immediate();
      add(name, users.get(list)!);
    }
  return users;
}

/** Removes the old rows whose blobs are all gone. */
async function dropEvicted(
  { store, blobs, nowMs, isOpen, drop }: SweepDeps,
  due: ReadonlySet<Hex>,
): Promise<void> {
  const isStored = (cid: Uint8Array): boolean => blobs.storedBytes(cid) !== null;
  const lists = new Set<Hex>();
  const isNeeded = (cid: Cid): boolean =>
    isStored(cid) || (isList(cid) && lists.has(hex(cidDigest(cid))));
  for (const kind of ['list', ...userKinds] as const)
    for await (const row of readUses(store, kind)) {
      const isActive =
        kind === 'list' ? isStored(listCid(unhex(row.id)!)) : isOpen(row.id) || due.has(row.id);
      if (!isActive && row.atMs + dayMs < nowMs && !row.cids.some(isNeeded)) await drop(row);
      else if (kind === 'list') lists.add(row.id);
    }
}
