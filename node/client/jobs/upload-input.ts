/** Cuts an input into items and uploads them, without holding all of it in memory. */

import type { Cid } from '../../../protocol/merkle/cid.ts';
import { smallBlobBytesMax } from '../../../protocol/params.ts';
import type { Files, StoredPlace } from '../../base/interfaces.ts';
import type { InputOf, JobInput, ReadInput } from '../../program/input.ts';
import { type JobItems, measuredCountMax } from '../../program/measure.ts';
import type { Gateway } from './gateway.ts';
import { itemUploads } from './item-uploads.ts';

/** The items of an input, by content id. */
export type ItemList = CutInput & {
  /** CID of the list. Its digest is the input root of the job. */
  readonly list: Cid;
};

/** An input whose items the node already has, or can locate through the `places` blob. */
export type SuppliedInput = ItemList & {
  readonly places?: Cid | undefined;
  /** The content of that blob: where each item is stored, or null if it was uploaded. */
  readonly locations?: readonly (StoredPlace | null)[] | undefined;
  /** Whether the input has further items, which other jobs run. */
  readonly isPart: boolean;
};

/** An input that was read to its end. */
export type CutInput = ReadInput & {
  /** Content ids of the items. The ids of the first items may still be missing. */
  readonly cids: readonly Cid[];
  /** Index of the largest item. */
  readonly largest: number;
  /** Byte offset of each item in the data that was read, followed by the end offset. */
  readonly starts: readonly number[];
  /** Returns an item that is available locally, so that measuring it needs no download. */
  readonly held: (index: number) => Promise<Uint8Array | undefined>;
  /** Line of the file in which each item begins. */
  readonly lines: readonly number[];
  /** The file of each item, if the input has several files. */
  readonly paths: readonly (string | undefined)[];
};

/** How many bytes of the first items are kept in memory. */
const firstBytesMax = 8 * 1024 * 1024;

/**
 * Cuts a file into items and uploads them. Memory holds only the items of one chunk and those that
 * are being uploaded.
 * @param meanwhile - Runs while the first items are uploaded. They stay in memory anyway, so they are
 *   uploaded last.
 * @throws ClientError, InputError, errors of the gateway and of `meanwhile`
 */
export async function storeInput(
  input: JobInput,
  job: InputOf,
  gateway: Gateway,
  meanwhile: (read: CutInput) => Promise<unknown> = async () => undefined,
): Promise<ItemList> {
  const { signal = new AbortController().signal } = job;
  const cids: Cid[] = [];
  const starts: number[] = [];
  const lines: number[] = [];
  const paths: (string | undefined)[] = [];
  const first: Uint8Array[] = [];
  let largest = 0;
  let largestBytes = 0;
  let end = 0;
  const uploads = itemUploads(gateway, signal);
  const upload = (index: number, bytes: Uint8Array): Promise<void> =>
    uploads.add(bytes, (cid) => {
      cids[index] = cid;
    });
  const postponed: number[] = [];
  let cut: CutInput;
  let beside: Promise<unknown> = Promise.resolve();
  try {
    const read = await input.read(job, async ({ bytes, line, start, file }) => {
      if (bytes.length > largestBytes) [largest, largestBytes] = [starts.length, bytes.length];
      const isSmall = bytes.length <= smallBlobBytesMax;
      lines.push(line);
      paths.push(file);
      starts.push(start);
      end = start + bytes.length;
      if (starts.length <= measuredCountMax && end <= firstBytesMax) first.push(bytes);
      if (!isSmall && first.length === starts.length) return void postponed.push(first.length - 1);
      await upload(starts.length - 1, bytes);
    });
    await uploads.finish();
    const held = async (index: number) => first[index];
    cut = { ...read, cids, largest, starts: [...starts, end], lines, paths, held };
    beside = meanwhile(cut);
    beside.catch(() => undefined); // Awaited below.
    for (const at of postponed) await upload(at, first[at]!);
  } finally {
    // Wait even after a failure, so that no upload outlives this call.
    await Promise.allSettled([uploads.settled(), beside]);
  }
  await uploads.finish();
  await beside;
  return { ...cut, list: await gateway.putList(cids, signal) };
}

/** The items of a stored input, or those that the program generates. */
export async function jobItems(
  list: CutInput | null,
  { gateway, files }: { readonly gateway: Gateway; readonly files: Files },
  signal: AbortSignal,
  count: () => Promise<number>,
): Promise<JobItems> {
  if (list === null) {
    const source = (index: number) => ({ kind: 'generated', index }) as const;
    return { count: await count(), bytes: null, largest: null, source };
  }
  const { cids, bytes, largest, starts, lines, paths, isReformed } = list;
  const source = async (index: number) => {
    const held = await list.held(index);
    const path = held === undefined ? gateway.file(cids[index]!, signal) : files.write(held);
    return { kind: 'file', path: await path } as const;
  };
  const start = (index: number): number => starts[index]!;
  const size = (index: number): number => starts[index + 1]! - starts[index]!;
  const line = (index: number): number => lines[index]!;
  const file = (index: number) => paths[index];
  return { count: lines.length, bytes, largest, source, start, size, line, file, isReformed };
}
