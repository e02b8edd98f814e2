/** Reads programs, items and the files of tables in the sandbox process. */
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { itemBytesMax } from '../../../protocol/params.ts';
import { type CallResult, HostFailure } from './instance.ts';
import type { Item } from './program.ts';
import type { TaskItem } from './task.ts';

const unreadable = (reason: string): HostFailure => new HostFailure('killed', reason);

/** Opens a file and passes its size and a read function to `use`. `limit` may reject the size. */
export function read<T>(
  path: string,
  limit: (bytes: number, path: string) => void,
  use: (bytes: number, readInto: (target: Uint8Array) => void) => T,
): T {
  const file = opened(path);
  try {
    const { size } = fstatSync(file);
    limit(size, path);
    return use(size, (target) => readAt(file, path, 0, target));
  } finally {
    closeSync(file);
  }
}

function opened(path: string): number {
  try {
    return openSync(path, 'r');
  } catch (error) {
    throw unreadable(`cannot read ${path}: ${(error as Error).message}`);
  }
}

function readAt(file: number, path: string, start: number, target: Uint8Array): void {
  for (let at = 0; at < target.length; ) {
    const count = readSync(file, target, at, target.length - at, start + at);
    if (count === 0) throw unreadable(`${path} was truncated while it was read`);
    at += count;
  }
}

/** A file with many items. A *window* is a part of it that was read ahead, by its start. */
type SharedFile = { readonly file: number; readonly windows: Map<number, Uint8Array> };

/** They stay open until the end of the task. */
const shared = new Map<string, SharedFile>();
const sharedCountMax = 64;
/** For items up to this size, a system call each would cost more than running a simple program. */
const tinyBytesMax = 1_024;
const windowBytes = 32_768;
const windowCountMax = 40;

function sharedFile(path: string): SharedFile {
  if (!shared.has(path)) {
    if (shared.size >= sharedCountMax) closeShared();
    shared.set(path, { file: opened(path), windows: new Map() });
  }
  return shared.get(path)!;
}

export function closeShared(): void {
  for (const { file } of shared.values()) closeSync(file);
  shared.clear();
}

/** Fills `target` from a file that stays open until the end of the task. */
export function readShared(path: string, start: number, target: Uint8Array): void {
  readAt(sharedFile(path).file, path, start, target);
}

function readPart(path: string, start: number, target: Uint8Array): void {
  const isFirst = !shared.has(path);
  const { file, windows } = sharedFile(path);
  const offset = start % windowBytes;
  let window = windows.get(start - offset);
  if (!window && !isFirst && target.length <= tinyBytesMax && windows.size < windowCountMax) {
    const buffer = new Uint8Array(windowBytes);
    window = buffer.subarray(0, readSync(file, buffer, 0, windowBytes, start - offset));
    windows.set(start - offset, window);
  }
  const end = offset + target.length;
  if (window !== undefined && end <= window.length) target.set(window.subarray(offset, end));
  else readAt(file, path, start, target);
}

/** Passes an item to `use`: the index of a generated one, or its bytes. */
export function withItem(item: TaskItem, use: (item: Item) => CallResult): CallResult {
  if (typeof item === 'bigint') return use(item);
  if (typeof item !== 'string') {
    const { path, start, bytes } = item;
    return use({ bytes, readInto: (target) => readPart(path, start, target) });
  }
  return read(item, limitItem, (bytes, readInto) => use({ bytes, readInto }));
}

function limitItem(bytes: number, path: string): void {
  if (bytes > itemBytesMax)
    throw unreadable(`${path} has ${bytes} bytes, more than ${itemBytesMax}`);
}
