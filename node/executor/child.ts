/** The entry point of the sandbox process: runs tasks one after another. */
import { hash } from 'node:crypto';
import { closeSync, fstatSync, openSync, readSync } from 'node:fs';
import { setFlagsFromString } from 'node:v8';
import { recent } from '../../protocol/lru.ts';
import { itemBytesMax, largeRewriterVersion } from '../../protocol/params.ts';
import { limitBytes } from '../../protocol/wasm/admit.ts';
import { folderMemo } from '../cache/entries.ts';
import { installMemo } from '../cache/memo.ts';
import { engine, type Module } from './engine.ts';
import { examineEngine } from './engine-vectors.ts';
import { closeInheritedFiles } from './inherited-files.ts';
import { type CallResult, HostFailure } from './instance.ts';
import { type Item, type OpenedProgram, openProgram } from './program.ts';
import { localFailure, runTask, type TaskHost } from './run-task.ts';
import {
  type ChildMessage,
  type ItemPart,
  itemAt,
  type ParentMessage,
  type Task,
  type TaskItem,
  type TaskResult,
} from './task.ts';

closeInheritedFiles();

const [cacheFolder, codeVersion] = process.argv.slice(2);
if (cacheFolder && codeVersion) installMemo({ ...folderMemo(cacheFolder, codeVersion), write: () => {} });

/** Maximum number of programs that stay open. */
const programCountMax = 8;
/** Number of cached paths: a few for each program and embedded node. */
const pathCountMax = 1_024;

/** Open programs, keyed by hash because the client and each embedded node have their own file. */
const programs = recent<OpenedProgram>(programCountMax);
/** Hashes by path. A path always refers to the same program. */
const digests = recent<string>(pathCountMax);
let lastStepMs = 0;
let stepIntervalMs = 5;

const unreadable = (reason: string): HostFailure => new HostFailure('killed', reason);

/** The program at a path. The most recently used programs stay open. */
function programAt(path: string): OpenedProgram {
  const known = programs.get(digests.get(path) ?? '');
  if (known !== undefined) return known;
  const bytes = read(path, limitProgram, (size, readInto) => {
    const target = new Uint8Array(size);
    readInto(target);
    return target;
  });
  const digest = hash('sha256', bytes);
  const opened = programs.get(digest) ?? openProgram(bytes, compileBaseline);
  programs.set(digest, opened);
  digests.set(path, digest);
  step();
  return opened;
}

/** Whether the optimizing compiler is switched off, so that this process should be replaced. */
let isBaseline = false;

/** An empty custom section, so that the engine does not reuse code that it has cached. */
const marked = [0x00, 0x02, 0x01, 0x62];

/** Compiles without the optimizing compiler, and switches it off for the whole process. */
function compileBaseline(bytes: Uint8Array): Module {
  isBaseline = true;
  setFlagsFromString('--liftoff');
  setFlagsFromString('--liftoff-only');
  const copy = new Uint8Array(bytes.length + marked.length);
  copy.set(bytes);
  copy.set(marked, bytes.length);
  return new engine.Module(copy);
}

/** Opens a file and passes its size and a read function to `use`. `limit` may reject the size. */
function read<T>(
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

/** Files with many items, which stay open until the end of the task. */
const shared = new Map<string, number>();
const sharedCountMax = 64;

function sharedFile(path: string): number {
  const known = shared.get(path);
  if (known !== undefined) return known;
  if (shared.size >= sharedCountMax) closeShared();
  const file = opened(path);
  shared.set(path, file);
  return file;
}

function closeShared(): void {
  for (const file of shared.values()) closeSync(file);
  shared.clear();
}

const sha256 = (bytes: Uint8Array): Uint8Array => hash('sha256', bytes, 'buffer');

/** Reports progress to the parent, at most once per interval. */
function step(): void {
  const now = performance.now();
  if (now - lastStepMs < stepIntervalMs) return;
  lastStepMs = now;
  send({ kind: 'step' });
}

function send(message: ChildMessage): void {
  process.send?.(message);
}

/** Passes an item to `use`: the index of a generated one, or its bytes. */
function withItem(item: TaskItem, use: (item: Item) => CallResult): CallResult {
  if (typeof item === 'bigint') return use(item);
  if (typeof item !== 'string') {
    const { path, start, bytes } = item;
    return use({ bytes, readInto: (target) => readAt(sharedFile(path), path, start, target) });
  }
  return read(item, limitItem, (bytes, readInto) => use({ bytes, readInto }));
}

function limitProgram(bytes: number): void {
  limitBytes(bytes, largeRewriterVersion);
}

function limitItem(bytes: number, path: string): void {
  if (bytes > itemBytesMax)
    throw unreadable(`${path} has ${bytes} bytes, more than ${itemBytesMax}`);
}

const host: TaskHost = {
  programAt,
  withItem,
  sha256,
  step,
  workedNs: () => {
    const { user, system } = process.cpuUsage();
    return BigInt(user + system) * 1_000n;
  },
};

/** Loaded on demand, because most children never run a machine. */
let turns: Promise<typeof import('./turn.ts')> | undefined;

async function attempt(task: Task, parts: readonly ItemPart[]): Promise<TaskResult> {
  try {
    if (task.kind === 'machine') {
      turns ??= import('./turn.ts').catch((error: Error) => {
        throw new HostFailure('unavailable', `cannot load what a turn needs: ${error.message}`);
      });
      return (await turns).runMachineTask(task, host);
    }
    if (task.kind === 'examine') return { kind: 'examined', report: examineEngine(task.vectors) };
    const count = parts.reduce((sum, { indices }) => sum + indices.length, 0);
    return runTask(task, { count, at: (place) => itemAt(parts, place) }, host);
  } catch (error) {
    return localFailure(error);
  }
}

let lastReading = { bytes: 0, atMs: Number.NEGATIVE_INFINITY };

/** Cached for 100 ms, because querying the operating system costs as much as a small task. */
function residentBytes(): number {
  const atMs = performance.now();
  if (atMs - lastReading.atMs > 100) lastReading = { bytes: process.memoryUsage.rss(), atMs };
  return lastReading.bytes;
}

let parts: ItemPart[] = [];
process.on('message', async (message: ParentMessage) => {
  if (message.kind === 'items') {
    parts.push(message.part);
    step();
    return;
  }
  [lastStepMs, stepIntervalMs] = [performance.now(), message.stepMs];
  const result = await attempt(message.task, parts);
  parts = [];
  closeShared();
  send({ kind: 'end', result, residentBytes: residentBytes(), worn: isBaseline });
});
process.on('disconnect', () => process.exit(0));
send({ kind: 'ready' });
