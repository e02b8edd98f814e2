/** Brings the files of a verified result to a folder or a store: those that are not there yet. */
import { type Hex, hex } from '../../protocol/brand.ts';
import { subtaskItems } from '../../protocol/job/split.ts';
import type { Receipt } from '../../protocol/receipt/receipt.ts';
import { eachOf, wait } from '../async.ts';
import { digestOf, type FileSink, type OutputFile } from '../outputs/files.ts';
import { ApiError } from '../program/error.ts';
import { isWholeValue, keptFiles } from '../program/kept-outputs.ts';
import type { Client } from './http.ts';
import { type Retrier, retryWhileDown } from './retry.ts';

export type OutputSource = {
  readonly job: Hex;
  readonly receipt: Pick<Receipt, 'job' | 'lanes'>;
  readonly node: Pick<Client, 'output'>;
  readonly patience: Retrier;
  /** Milliseconds that seats may take to learn that the job is settled. */
  readonly lagMs?: number;
};

export type FileDelivery = {
  /** Files that were there before. */
  readonly present: number;
  /** Files that no seat gave. */
  readonly missing: readonly OutputFile[];
  /** Of these, how many no seat ever had, because their subtask put out too much. */
  readonly overflowed: number;
  /** Why files could not be written, one reason for each. */
  readonly refusals: readonly string[];
};

/** Values of 16 MiB at most that are held. */
const fetchedAtOnce = 3;
const defaultLagMs = 10_000;
const retryMs = 500;

/**
 * Each file is checked against its hash in the result before it is written.
 * @param source - Null where there is no node to ask: only a listing is written then.
 * @param done - Told of the number of files that are in their place.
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
  const inTurn = <T>(some: readonly T[], width: number, work: (one: T) => Promise<void>) =>
    eachOf(some, width, work, source?.patience.signal);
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

/** The hash of the value of each subtask that has wanted files, and their number. */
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

/** Asks the node for values; null for one that nobody gives. */
function valueFetcher({ job, node, patience, lagMs = defaultLagMs }: OutputSource) {
  const { signal } = patience;
  let until: number | null = null;
  return async (hash: Hex): Promise<Uint8Array | null> => {
    for (;;) {
      try {
        const value = await retryWhileDown(() => node.output(job, hash, { signal }), patience);
        if (digestOf(value) === hash) return value;
      } catch (error) {
        if (!(error instanceof ApiError && error.detail.status === 404)) throw error;
      }
      until ??= performance.now() + lagMs;
      if (performance.now() >= until) return null;
      await wait(retryMs, signal);
    }
  };
}
