/** Stores the jobs that were submitted to this node, and lists all jobs by time. */
import { mark } from '../../../../protocol/assert.ts';
import {
  compareBytes,
  concatBytes,
  type Hex,
  hex,
  unhex,
  utf8,
} from '../../../../protocol/bytes.ts';
import { codec } from '../../../../protocol/codec/codec.ts';
import { bytesUpTo, struct } from '../../../../protocol/codec/schema.ts';
import { uint64 } from '../../../../protocol/crypto/hash.ts';
import { jobId, type SignedJob, signedJobCodec } from '../../../../protocol/job/job.ts';
import { jobsIn, statementsIn } from '../../../../protocol/ledger/block.ts';
import { recordCodec } from '../../../../protocol/ledger/job-record.ts';
import type { EndedJob, ProvedEnd } from '../../../../protocol/ledger/jobs/end.ts';
import { mapProofShape } from '../../../../protocol/merkle/proof.ts';
import { digestBytes } from '../../../../protocol/params.ts';
import type { SealedBlock } from '../../../../protocol/replica/wire.ts';
import type { Store, StoreChange } from '../../../base/interfaces.ts';
import { pages, readUint64 } from './records.ts';

/** A job that was submitted to this node, stored durably before it was acknowledged. */
export type Submission = {
  readonly signed: SignedJob;
  /** `cancelled`: this node no longer announces it. The chain may still have included it. */
  readonly state: 'pending' | 'cancelled';
  /** Milliseconds since 1970 by this machine's clock. */
  readonly at: number;
};

/** One page of jobs, newest first. `next` is the cursor of the next page, or null at the end. */
export type JobPage = { readonly ids: readonly Uint8Array[]; readonly next: string | null };

const states = ['pending', 'cancelled'] as const;
/** Kinds of entries in the list by time: submitted to this node, or included in a block. */
const entryKinds = { submitted: 0, ordered: 1 } as const;
const noValue = new Uint8Array(0);
/** Maximum number of jobs per page. */
const pageCountMax = 1_000;

/**
 * The list key of a job; newer jobs sort last. It contains the kind of the entry, because a job may
 * be submitted and included within the same millisecond.
 */
export function placeKey(ms: number, id: Uint8Array, kind: keyof typeof entryKinds): Uint8Array {
  return concatBytes(uint64(ms), id, Uint8Array.of(entryKinds[kind]));
}

const placeKeyBytes = 8 + digestBytes + 1;

/** The job id in a list key. */
function idOf(key: Uint8Array): Uint8Array {
  return key.slice(8, 8 + digestBytes);
}

/** The rows of a submission: state, time, job. Must be durable before it is acknowledged. */
export function submissionChanges({ signed, state, at }: Submission): readonly StoreChange[] {
  const id = jobId(signed.job);
  const head = concatBytes(Uint8Array.of(states.indexOf(state)), uint64(at));
  const value = concatBytes(head, signedJobCodec.encode(signed));
  return [
    { bucket: 'submission', key: id, value },
    { bucket: 'ordered', key: placeKey(at, id, 'submitted'), value: noValue },
  ];
}

/** The row for the name of a job. Only this node stores it; it is not part of the job. */
export function jobNameChange(id: Uint8Array, name: string): StoreChange {
  return { bucket: 'name', key: id, value: utf8(name) };
}

/** The name that was given to a job at submission; null without one. */
export async function readJobName(store: Store, id: Uint8Array): Promise<string | null> {
  const bytes = await store.get('name', id);
  return bytes === null ? null : new TextDecoder().decode(bytes);
}

/** The row for the store locations of a job's items, which are also not part of the job. */
export function placesChange(id: Uint8Array, places: Uint8Array): StoreChange {
  return { bucket: 'places', key: id, value: places };
}

/** The content id of a job's item locations; null if none are known. */
export function readPlaces(store: Store, id: Uint8Array): Promise<Uint8Array | null> {
  return store.get('places', id);
}

/** The rows that list the jobs of newly final blocks. */
export function orderedChanges(blocks: readonly SealedBlock[]): readonly StoreChange[] {
  return blocks.flatMap(({ header, items }) =>
    jobsIn(items).map(({ id }): StoreChange => {
      const key = placeKey(header.timeMs, id, 'ordered');
      return { bucket: 'ordered', key, value: noValue };
    }),
  );
}

/** The submission with an id; null if the job was not submitted to this node. */
export async function readSubmission(store: Store, id: Uint8Array): Promise<Submission | null> {
  const bytes = await store.get('submission', id);
  return bytes === null ? null : submissionOf(bytes);
}

/** Decodes the row of a submission. */
export function submissionOf(bytes: Uint8Array): Submission {
  return {
    state: states[bytes[0]!] ?? 'pending',
    at: readUint64(bytes.subarray(1)),
    signed: signedJobCodec.decode(bytes.subarray(9)),
  };
}

/** The submissions between two keys of the time-ordered list, oldest first. */
export async function* listedSubmissions(
  store: Store,
  from: Uint8Array,
  to?: Uint8Array,
): AsyncGenerator<{ readonly key: Uint8Array; readonly submission: Submission }> {
  // Reads in pages, because the list contains the jobs of all submitters.
  for await (const page of pages(store, 'ordered', from, to))
    for (const [key] of page) {
      if (key.at(-1) !== entryKinds.submitted) continue;
      const submission = await readSubmission(store, idOf(key));
      if (submission !== null) yield { key, submission };
    }
}

/** Submissions since a time by this machine's clock, oldest first. */
export async function readSubmissionsSince(store: Store, ms: number): Promise<Submission[]> {
  const found: Submission[] = [];
  for await (const { submission } of listedSubmissions(store, uint64(Math.max(0, ms))))
    found.push(submission);
  return found;
}

/** A job that was included in a block or submitted to this node. */
export async function readSignedJob(store: Store, id: Uint8Array): Promise<SignedJob | null> {
  const bytes = await store.get('job', id);
  if (bytes !== null) return signedJobCodec.decode(bytes);
  return (await readSubmission(store, id))?.signed ?? null;
}

/** Jobs, newest first. @throws RangeError for an invalid cursor */
export async function readJobs(
  store: Store,
  cursor: string | null,
  limit: number,
): Promise<JobPage> {
  const to = cursor === null ? null : unhex(cursor);
  if (cursor !== null && to?.length !== placeKeyBytes)
    throw new RangeError('expected a cursor from an earlier page');
  const count = Math.min(Math.max(1, limit), pageCountMax);
  const page = await store.range('ordered', {
    reverse: true,
    limit: count,
    ...(to === null ? {} : { to }),
  });
  const ids: Uint8Array[] = [];
  for (const [key] of page) {
    const id = idOf(key);
    // A job that was submitted here and included later is listed once, at its submission.
    const again = key.at(-1) === entryKinds.ordered && (await store.get('submission', id)) !== null;
    if (!again && !ids.some((other) => compareBytes(other, id) === 0)) ids.push(id);
  }
  const last = page.at(-1);
  return { ids, next: page.length < count || last === undefined ? null : hex(last[0]) };
}

// An index of the heights at which statements about a job were included.

/** The rows of newly final blocks: one per job and height, without a value. */
export function jobLogChanges(blocks: readonly SealedBlock[]): readonly StoreChange[] {
  return blocks.flatMap(({ header, items }) => {
    const jobs = new Map<Hex, Uint8Array>();
    for (const { signed } of statementsIn(items))
      jobs.set(hex(signed.statement.job), signed.statement.job);
    return [...jobs.values()].map(
      (job): StoreChange => ({
        bucket: 'log',
        key: concatBytes(job, uint64(header.height)),
        value: new Uint8Array(),
      }),
    );
  });
}

/** Heights from `first` to `last` with statements about a job, in ascending order. */
export async function readJobLog(
  store: Pick<Store, 'range'>,
  job: Uint8Array,
  first: number,
  last: number,
): Promise<readonly number[]> {
  const from = concatBytes(job, uint64(first));
  const to = concatBytes(job, uint64(last + 1));
  const rows = await store.range('log', { from, to });
  return rows.map(([key]) => readUint64(key.subarray(digestBytes)));
}

// Records of ended jobs. On a network of version 2, they leave the state after a while.

const provedEndCodec = codec(
  'proved end',
  recordCodec.bytesMax + 16_384,
  struct({ record: bytesUpTo(recordCodec.bytesMax), proof: mapProofShape }),
);

/** The rows for jobs that ended in newly final blocks. @see spec/protocol/storage.md B18 */
export function endedChanges(ended: readonly EndedJob[]): readonly StoreChange[] {
  return ended.flatMap(({ id, end }): StoreChange[] => {
    if (end === undefined) return [];
    mark('B18');
    return [{ bucket: 'ended', key: id, value: provedEndCodec.encode(end) }];
  });
}

/** The record of an ended job with its proof; null if the record must be read from the state. */
export async function readEnded(
  store: Pick<Store, 'get'>,
  id: Uint8Array,
): Promise<ProvedEnd | null> {
  const bytes = await store.get('ended', id);
  return bytes === null ? null : provedEndCodec.decode(bytes);
}
