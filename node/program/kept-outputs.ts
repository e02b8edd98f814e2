/** The values and results of a program whose outputs are kept by the seats (programs/runtime/outputs/keeper.c). */
import { mark } from '../../protocol/assert.ts';
import { type Hex, hex, utf8 } from '../../protocol/bytes.ts';
import { subtaskItems } from '../../protocol/job/split.ts';
import { subtaskCountMax } from '../../protocol/params.ts';
import { utf8Text } from '../base/text.ts';
import type { JobItems, Measured } from './measure.ts';
import { programOutput } from './output.ts';

/** A file identified by its SHA-256. Its path is untrusted. */
export type SummedFile = { readonly path: string; readonly digest: Hex };

/** A file in a value, and the item that produced it. */
export type KeptFile = SummedFile & { readonly item: number; readonly bytes: Uint8Array | null };

/** Whether a value includes the contents of its files, and not only their hashes. */
export function isWholeValue(value: Uint8Array): boolean {
  mark('O2');
  return value[0] !== 0;
}

/** Size of a file's header: the item, the size, the digest and the length of the path. */
const headBytes = 4 + 4 + 32 + 4;

/** Yields the files of a value, up to the first truncated entry. Only a result proves them. */
export function* keptFiles(value: Uint8Array): Generator<KeptFile, void, undefined> {
  mark('O1');
  const view = new DataView(value.buffer, value.byteOffset, value.length);
  const isWhole = isWholeValue(value);
  for (let at = 1; at + headBytes <= value.length; ) {
    const start = at + headBytes + view.getUint32(at + 40, true);
    const end = start + (isWhole ? view.getUint32(at + 4, true) : 0);
    const path = utf8Text(value.subarray(at + headBytes, start));
    if (end > value.length) return;
    const item = view.getUint32(at, true);
    const digest = hex(value.subarray(at + 8, at + 40));
    if (path !== null)
      yield { item, path, digest, bytes: isWhole ? value.subarray(start, end) : null };
    at = end;
  }
}

/** Parses a result in the format of `sha256sum`; null for any other result. */
export function summedFiles(result: Uint8Array): SummedFile[] | null {
  mark('O3');
  if (result[0] === 0x3d || result.at(-1) !== 0x0a) return null;
  const files: SummedFile[] = [];
  for (const line of utf8Text(result)?.slice(0, -1).split('\n') ?? ['']) {
    if (!/^[0-9a-f]{64} {2}./s.test(line)) return null;
    files.push({ digest: line.slice(0, 64) as Hex, path: line.slice(66) });
  }
  return files;
}

/** The size in bytes of a result in that format with these paths. */
export function summedBytes(paths: readonly string[]): number {
  return paths.reduce((sum, path) => sum + 67 + utf8(path).length, 0);
}

/** Kept low, because in a left fold each subtask costs a copy of the result so far. */
export const growingSubtasks = 64;
/** Target output size of a subtask with several items. Above four times this, its files are lost. */
const subtaskBytesMax = 4 * 1024 * 1024;

/** The fewest subtasks that have room for their outputs; null if the program's outputs are not kept. */
export function keptSubtasks(
  program: Uint8Array,
  { count, size }: Pick<JobItems, 'count' | 'size'>,
  { items: tried }: Pick<Measured, 'items'>,
): number | null {
  if (size === undefined || programOutput(program) !== 'kept') return null;
  const made = tried.map(({ valueBytes = 0 }) => valueBytes);
  const read = tried.reduce((sum, { bytes }) => sum + (bytes ?? 0), 0);
  // The items that were not measured may be the ones with large outputs.
  const factor = Math.max(1, made.reduce((sum, bytes) => sum + bytes, 0) / Math.max(read, 1));
  const median = made.toSorted((a, b) => a - b)[(made.length - 1) >> 1] ?? 0;
  const before = new Float64Array(count + 1);
  for (let at = 0; at < count; at++)
    before[at + 1] = before[at]! + Math.max(median, factor * size(at));
  const hasRoom = (subtasks: number): boolean =>
    Array.from({ length: subtasks }, (_, at) => subtaskItems(count, subtasks, at)).every(
      ({ first, end }) => end === first + 1 || before[end]! - before[first]! <= subtaskBytesMax,
    );
  const most = Math.min(count, subtaskCountMax);
  let subtasks = growingSubtasks;
  while (subtasks < most && !hasRoom(subtasks)) subtasks *= 2;
  return Math.min(subtasks, most);
}
