/** Serializes subtasks into a task for another machine, and converts a task back into subtasks there. */
import { randomUUID } from 'node:crypto';
import { open, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { type Cid, formatCid } from '../../../protocol/merkle/cid.ts';
import { smallBlobBytesMax } from '../../../protocol/params.ts';
import type { FileSource, ItemSource, SubtaskRun } from '../../base/interfaces.ts';
import { blockBytes, type FleetItem, type FleetTask, taskCodec } from './messages.ts';

/** Maximum bytes of small items that are inlined in one task, which saves a request for each. */
const inlineBytesMax = 1024 * 1024;
/** Maximum concurrent blob fetches per task on a worker. */
const fetchCountMax = 4;

export type PackedTask = {
  readonly runs: readonly SubtaskRun[];
  readonly body: Uint8Array;
  /** All blobs that the seat serves to a worker for this task, by content id. */
  readonly blobs: ReadonlyMap<string, FileSource>;
};

/** Reads bytes of a source from an offset. Returns fewer at the end of the source. */
export async function readSource(
  { path, part }: FileSource,
  from: number,
  bytes: number,
): Promise<Uint8Array> {
  const file = await open(path);
  try {
    const length = Math.max(0, Math.min(bytes, (part?.bytes ?? (await file.stat()).size) - from));
    const buffer = Buffer.allocUnsafe(length);
    const { bytesRead } = await file.read(buffer, 0, length, (part?.start ?? 0) + from);
    return buffer.subarray(0, bytesRead);
  } finally {
    await file.close();
  }
}

/**
 * A task contains the program, the items, their order and noise, but none of the seat's keys or salts.
 */
export async function packTask(
  program: Uint8Array,
  runs: readonly SubtaskRun[],
): Promise<PackedTask> {
  const { programPath, parameters, fuel } = runs[0]!;
  const blobs = new Map<string, FileSource>();
  blobs.set(formatCid(program as Cid), { kind: 'file', path: programPath });
  let room = inlineBytesMax;
  // Small items are adjacent in a few files, so cache the last block that was read.
  let near: { path: string; start: number; bytes: Uint8Array } | null = null;
  const packFile = async (source: FileSource): Promise<FleetItem> => {
    const { path, part } = source;
    if (part === undefined || part.bytes > Math.min(room, smallBlobBytesMax)) {
      const cid = source.cid ?? blobCid(await readSource(source, 0, Number.POSITIVE_INFINITY));
      blobs.set(formatCid(cid as Cid), source);
      return { kind: 'blob', cid };
    }
    const { start, bytes } = part;
    if (near?.path !== path || start < near.start || start + bytes > near.start + near.bytes.length)
      near = { path, start, bytes: await readSource({ kind: 'file', path }, start, blockBytes) };
    room -= bytes;
    const from = start - near.start;
    return { kind: 'inline', bytes: new Uint8Array(near.bytes.subarray(from, from + bytes)) };
  };
  const packed: FleetTask['runs'][number][] = [];
  for (const run of runs) {
    const items: FleetItem[] = [];
    for (const item of run.items) {
      const last = items.at(-1);
      if (item.kind === 'stored') items.push(item);
      else if (item.kind === 'file') items.push(await packFile(item));
      else if (last?.kind === 'range' && last.first + last.count === item.index)
        items[items.length - 1] = { ...last, count: last.count + 1 };
      else items.push({ kind: 'range', first: item.index, count: 1 });
    }
    packed.push({
      items,
      plan: new Uint8Array(Int32Array.from(run.plan).buffer),
      noise: run.noise ?? null,
    });
  }
  return { runs, blobs, body: taskCodec.encode({ program, parameters, fuel, runs: packed }) };
}

/**
 * Calls `use` with the subtasks of a task, once their program and items are in files.
 * @param bring - Fetches a blob from the seat, and returns its path.
 */
export async function withSubtasks<T>(
  task: FleetTask,
  scratch: string,
  bring: (cid: Uint8Array) => Promise<string>,
  use: (runs: readonly SubtaskRun[]) => Promise<T>,
): Promise<T> {
  const programPath = await bring(task.program);
  const path = join(scratch, randomUUID());
  const inline: Uint8Array[] = [];
  const wanted: { kind: 'file'; path: string; cid: Uint8Array }[] = [];
  let end = 0;
  const sourcesOf = (item: FleetItem): ItemSource | ItemSource[] => {
    switch (item.kind) {
      case 'range':
        return Array.from({ length: item.count }, (_, at) => ({
          kind: 'generated',
          index: item.first + at,
        }));
      case 'inline': {
        const part = { start: end, bytes: item.bytes.length };
        end += part.bytes;
        inline.push(item.bytes);
        return { kind: 'file', path, part };
      }
      case 'blob':
        wanted.push({ kind: 'file', path: '', cid: item.cid });
        return wanted.at(-1)!;
      case 'stored':
        return item;
    }
  };
  const runs = task.runs.map(({ items, plan, noise }) => ({
    ...(noise && { noise }),
    programPath,
    parameters: task.parameters,
    fuel: task.fuel,
    items: items.flatMap(sourcesOf),
    plan: new Int32Array(new Uint8Array(plan).buffer),
  }));
  const next = wanted.values();
  const fetcher = async (): Promise<void> => {
    for (const source of next) source.path = await bring(source.cid);
  };
  await Promise.all(Array.from({ length: Math.min(wanted.length, fetchCountMax) }, fetcher));
  if (inline.length === 0) return use(runs);
  try {
    await writeFile(path, Buffer.concat(inline));
    return await use(runs);
  } finally {
    await rm(path, { force: true });
  }
}
