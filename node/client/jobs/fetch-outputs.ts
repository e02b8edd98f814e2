/** Writes the files of a verified result to a folder or a store, skipping files that are already there. */
import { type Hex, hex } from '../../../protocol/bytes.ts';
import { subtaskItems } from '../../../protocol/job/split.ts';
import type { Receipt } from '../../../protocol/receipt/job/receipt.ts';
import { backoffMs, mapLimit, poll } from '../../base/async.ts';
import { digestOf, type FileSink, type OutputFile } from '../../engines/outputs/files.ts';
import { isWholeValue, keptFiles } from '../../program/kept-outputs.ts';
import { nullIfNotFound } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { type Retrier, retryWhileDown } from '../http/retry.ts';

export type OutputSource = {
  readonly job: Hex;
  readonly receipt: Pick<Receipt, 'job' | 'lanes'>;
  readonly node: Pick<Client, 'output'>;
  readonly retryPolicy: Retrier;
  /** Milliseconds that seats may take to learn that the job is settled. */
  readonly lagMs?: number;
};

export type FileDelivery = {
  /** Number of files that were already present. */
  readonly present: number;
  /** Files that no seat provided. */
  readonly missing: readonly OutputFile[];
  /** How many of the missing files no seat ever had, because their subtask's output was too large. */
  readonly overflowed: number;
  /** Why files could not be written, one reason for each. */
  readonly refusals: readonly string[];
};

/** Number of values fetched concurrently. Each takes up to 16 MiB of memory. */
const fetchedAtOnce = 3;
const defaultLagMs = 10_000;
/** A seat usually learns that within milliseconds, so the first retries come quickly. */
const retryMs = (misses: number): number => backoffMs(misses, 10, 500);

/**
 * Each file is checked against its hash in the result before it is written.
 * @param source - Null if there is no node to fetch from. Only a listing is written then.
 * @param done - Called with the number of files that are in place so far.
 * @throws errors of the node and of the sink; the signal's reason
 */
export async function deliver(
  files: readonly OutputFile[],
  sink: FileSink,
  source: OutputSource | null,
  done: (count: number) => void = () => {},
): Promise<FileDelivery> {
  const wanted = new Map<string, OutputFile>();
  const refusals: string[] = [];
  let present = 0;
  let written = 0;
  let overflowed = 0;
  const inTurn = async <T>(some: readonly T[], width: number, work: (one: T) => Promise<void>) => {
    await mapLimit(some, width, work, { signal: source?.retryPolicy.signal });
  };
  const write = async (file: OutputFile, bytes: Uint8Array): Promise<void> => {
    const refusal = await sink.write(file, bytes);
    if (refusal === null) done(present + ++written);
    else refusals.push(refusal);
  };
  await inTurn(files, sink.width, async (file) => {
    if (await sink.has(file)) done(++present + written);
    else if (file.bytes !== null) await write(file, file.bytes);
    else wanted.set(file.path, file);
  });
  const unpack = (value: Uint8Array): Promise<void> =>
    inTurn([...keptFiles(value)], sink.width, async ({ path, bytes }) => {
      const file = wanted.get(path);
      if (file === undefined || bytes === null || digestOf(bytes) !== file.digest) return;
      wanted.delete(path);
      await write(file, bytes);
    });
  if (source !== null && wanted.size > 0) {
    for (const { value } of source.receipt.lanes) if (value !== null) await unpack(value);
    const fetchValue = valueFetcher(source);
    await inTurn(subtasksWith(wanted, source.receipt), fetchedAtOnce, async ([hash, count]) => {
      const value = await fetchValue(hash);
      if (value !== null && isWholeValue(value)) await unpack(value);
      else if (value !== null) overflowed += count;
    });
  }
  return { present, missing: [...wanted.values()], overflowed, refusals };
}

/** For each subtask that has wanted files: the hash of its value, and the number of those files. */
function subtasksWith(
  wanted: ReadonlyMap<string, OutputFile>,
  { job: { job }, lanes }: OutputSource['receipt'],
): (readonly [Hex, number])[] {
  const counts = new Map<number, number>();
  for (const { value } of lanes)
    for (const { item, path } of value === null ? [] : keptFiles(value))
      if (wanted.has(path)) counts.set(item, (counts.get(item) ?? 0) + 1);
  return lanes.flatMap(({ leaves }) =>
    leaves.flatMap(({ subtask, result }) => {
      const { first, end } = subtaskItems(job.input.items, job.subtasks, subtask);
      let count = 0;
      for (let item = first; item < end; item++) count += counts.get(item) ?? 0;
      return result.ok && count > 0 ? [[hex(result.valueHash), count] as const] : [];
    }),
  );
}

/** Returns a function that fetches a value from the node, or returns null if no seat provides it. */
export function valueFetcher({
  job,
  node,
  retryPolicy,
  lagMs = defaultLagMs,
}: Omit<OutputSource, 'receipt'>): (hash: Hex) => Promise<Uint8Array | null> {
  const { signal } = retryPolicy;
  let until: number | null = null;
  const attempt = async (hash: Hex): Promise<Uint8Array | null | undefined> => {
    const ask = () => node.output(job, hash, { signal });
    const value = await retryWhileDown(ask, retryPolicy).catch(nullIfNotFound);
    if (value !== null && digestOf(value) === hash) return value;
    // All values share one waiting time, which starts at the first miss.
    until ??= performance.now() + lagMs;
    return performance.now() >= until ? null : undefined;
  };
  return (hash: Hex) => poll(() => attempt(hash), { intervalMs: retryMs, signal });
}
