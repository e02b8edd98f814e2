/**
 * Keeps the subtask values that contain a job's output files, until the submitter has fetched them.
 *
 * Each value is a pinned blob. One file per job lists the keys and content ids, so that the blobs can be
 * pinned again after a restart.
 */
import { appendFile, readdir, readFile, rm, stat, truncate } from 'node:fs/promises';
import { join } from 'node:path';
import { mark } from '../../../../protocol/assert.ts';
import { concatBytes, type Hex, hex, utf8 } from '../../../../protocol/bytes.ts';
import { isCid } from '../../../../protocol/merkle/cid.ts';
import { cidBytes, digestBytes } from '../../../../protocol/params.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import { makeFolder } from '../../../base/folders.ts';
import type { Blobs } from './blobs.ts';

/** Milliseconds for which a job's outputs are kept, unless another job needs the space. */
export const keptMsMax = 7 * 24 * 3_600_000;
/** Minimum size charged for a value, matching the minimum space that a file takes on disk. */
const countedBytesMin = 4_096;
const recordBytes = digestBytes + cidBytes + 4;

/** Prefix of each blob, so that the value hashes in a lane's leaves do not identify any blob. */
export const outputTag: Uint8Array = utf8('anwansi output 1');

/** The lookup key of a job's value, derived from the value's SHA-256. */
export function outputKey(job: Uint8Array, valueHash: Uint8Array): Uint8Array {
  return nativeSha256(concatBytes(outputTag, job, valueHash));
}

export type KeptOutputs = {
  /** Keeps a value; false if there is no room for it. `store` replaces the `put` of the blobs. */
  readonly put: (
    job: Uint8Array,
    valueHash: Uint8Array,
    value: Uint8Array,
    store?: Blobs['put'],
  ) => Promise<boolean>;
  readonly find: (key: Uint8Array) => { readonly job: Hex; readonly cid: Uint8Array } | null;
  /** Releases the outputs of these jobs, and all expired outputs. */
  readonly prune: (jobs?: readonly Hex[]) => Promise<void>;
};

export type KeptOutputsOptions = {
  /** Created when the first value is stored. */
  readonly directory: string;
  readonly blobs: Pick<Blobs, 'put' | 'pin' | 'release'>;
  /** Limit on the total size of all values. */
  readonly bytesMax: number;
  /** Whether a job is still open. The outputs of open jobs are never evicted. */
  readonly isOpen: (job: Hex) => boolean;
  /** Milliseconds since 1970. */
  readonly now?: () => number;
};

type JobOutputs = { readonly keys: Hex[]; bytes: number; writtenMs: number };

/** @see spec/protocol/outputs.md O4, O5 */
export async function openKeptOutputs(options: KeptOutputsOptions): Promise<KeptOutputs> {
  const { directory, blobs, bytesMax, isOpen, now = Date.now } = options;
  /** Least recently written first. */
  const jobs = new Map<Hex, JobOutputs>();
  const values = new Map<Hex, { readonly job: Hex; readonly cid: Uint8Array }>();
  let total = 0;

  const add = (job: Hex, key: Hex, cid: Uint8Array, bytes: number, writtenMs: number): void => {
    if (values.has(key)) return;
    const own = jobs.get(job) ?? { keys: [], bytes: 0, writtenMs };
    jobs.delete(job);
    jobs.set(job, own);
    own.keys.push(key);
    own.bytes += bytes;
    own.writtenMs = writtenMs;
    total += bytes;
    values.set(key, { job, cid });
    blobs.pin(cid);
  };
  const drop = (job: Hex): Promise<void> => {
    for (const key of jobs.get(job)?.keys ?? []) {
      blobs.release(values.get(key)!.cid);
      values.delete(key);
    }
    total -= jobs.get(job)?.bytes ?? 0;
    jobs.delete(job);
    return rm(join(directory, job), { force: true }).catch(() => undefined);
  };
  /** Evicts nothing unless the evictions would free enough space. */
  const makeRoom = (bytes: number, own: Hex | null): boolean => {
    if (total + bytes <= bytesMax) return true;
    mark('O5');
    const victims: Hex[] = [];
    let excess = total + bytes - bytesMax;
    for (const [job, one] of jobs) {
      if (excess <= 0) break;
      if (job === own || isOpen(job)) continue;
      victims.push(job);
      excess -= one.bytes;
    }
    if (excess > 0) return false;
    for (const job of victims) void drop(job);
    return true;
  };
  const prune: KeptOutputs['prune'] = async (named = []) => {
    const old: Hex[] = [];
    for (const [job, { writtenMs }] of jobs) {
      if (now() - writtenMs <= keptMsMax) break;
      if (!isOpen(job)) old.push(job);
    }
    for (const job of [...named, ...old]) if (jobs.has(job)) await drop(job);
  };

  for (const name of await readdir(directory).catch(() => [])) {
    if (!/^[0-9a-f]{64}$/.test(name)) continue;
    const path = join(directory, name);
    try {
      const [bytes, { mtimeMs }] = [await readFile(path), await stat(path)];
      const whole = bytes.length - (bytes.length % recordBytes);
      if (whole < bytes.length) await truncate(path, whole);
      for (let at = 0; at < whole; at += recordBytes) {
        const key = hex(bytes.subarray(at, at + digestBytes));
        const cid = bytes.subarray(at + digestBytes, at + digestBytes + cidBytes);
        const counted = bytes.readUint32BE(at + recordBytes - 4);
        if (isCid(cid)) add(name as Hex, key, cid, counted, mtimeMs);
      }
    } catch {
      // Other seats have these outputs too.
    }
  }
  for (const [job, one] of [...jobs].sort(([, a], [, b]) => a.writtenMs - b.writtenMs)) {
    jobs.delete(job);
    jobs.set(job, one);
  }
  makeRoom(0, null);

  const put: KeptOutputs['put'] = async (id, valueHash, value, store = blobs.put) => {
    const job = hex(id);
    const key = outputKey(id, valueHash);
    const bytes = Math.max(countedBytesMin, outputTag.length + value.length);
    if (values.has(hex(key))) return true;
    if (!makeRoom(bytes, job)) return false;
    mark('O4');
    // Reserve the space now, because other lanes write concurrently.
    total += bytes;
    try {
      const cid = await store(concatBytes(outputTag, value));
      add(job, hex(key), cid, bytes, now());
      const size = Buffer.alloc(4);
      size.writeUint32BE(bytes);
      await makeFolder(directory, 0o700);
      await appendFile(join(directory, job), concatBytes(key, cid, size), { mode: 0o600 });
      return true;
    } catch {
      return false;
    } finally {
      total -= bytes;
    }
  };
  return { put, find: (key) => values.get(hex(key)) ?? null, prune };
}
