/** The entry point of the sandbox process: runs tasks one after another. */
import { hash } from 'node:crypto';
import { setFlagsFromString } from 'node:v8';
import { recent } from '../../../protocol/lru.ts';
import { largeRewriterVersion } from '../../../protocol/params.ts';
import { limitBytes } from '../../../protocol/wasm/admit.ts';
import { folderMemo } from '../../base/cache/entries.ts';
import { installMemo } from '../../base/cache/memo.ts';
import { closeShared, read, withItem } from './child-files.ts';
import { engine, type Module } from './engine.ts';
import { examineEngine } from './engine-vectors.ts';
import { closeInheritedFiles } from './inherited-files.ts';
import { HostFailure } from './instance.ts';
import { type OpenedProgram, openProgram } from './program.ts';
import { localFailure, runTask, type TaskHost } from './run-task.ts';
import {
  type ChildMessage,
  type ItemSlice,
  itemAt,
  type ParentMessage,
  type Task,
  type TaskResult,
} from './task.ts';

closeInheritedFiles();
// Without `eval`, this is the only way to a module that our code does not pass on. Some modules can write
// files despite the permission model, such as `node:v8` with the engine's flags for tracing.
Reflect.deleteProperty(process, 'getBuiltinModule');

const [cacheFolder, codeVersion] = process.argv.slice(2);
if (cacheFolder && codeVersion)
  installMemo({ ...folderMemo(cacheFolder, codeVersion), write: () => {} });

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

function limitProgram(bytes: number): void {
  limitBytes(bytes, largeRewriterVersion);
}

const host: TaskHost = {
  programAt,
  withItem,
  // For short data, a string is three times as fast as a Buffer of its own.
  sha256: (bytes) => Buffer.from(hash('sha256', bytes, 'binary'), 'binary'),
  step,
  workedNs: () => {
    const { user, system } = process.cpuUsage();
    return BigInt(user + system) * 1_000n;
  },
};

/** Loaded on demand, because most children never run a machine. */
let turns: Promise<typeof import('./turn.ts')> | undefined;

/** Loaded on demand, for the same reason. */
let transactions: Promise<typeof import('./child-transactions.ts')> | undefined;

/** Apart from those, because it needs packages. If they are unreadable, the parent answers the reads. */
let reading: Promise<typeof import('./stored-rows.ts')> | undefined;

async function attempt(task: Task, parts: readonly ItemSlice[]): Promise<TaskResult> {
  try {
    if (task.kind === 'machine') {
      turns ??= import('./turn.ts').catch((error: Error) => {
        throw new HostFailure('unavailable', `cannot load what a turn needs: ${error.message}`);
      });
      return (await turns).runMachineTask(task, host);
    }
    if (task.kind === 'transact') {
      transactions ??= import('./child-transactions.ts');
      const stored =
        task.stored &&
        (await (reading ??= import('./stored-rows.ts'))).storedRows(
          task.stored,
          task.task.separator,
          step,
        );
      return (await transactions).runInChild(task, host, stored);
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

let parts: ItemSlice[] = [];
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
