/** Frees what the snapshot of a transaction's program does not need, because each message pays for every byte. */
import { assert } from '../../../protocol/assert.ts';
import type { Memory } from '../../sandbox/executor/engine.ts';
import type { Bundle } from './bundle.ts';
import { codeRuns } from './own-source.ts';

/** Offsets in the pinned engine's `JSRuntime`, and in its `JSFunctionBytecode`, which is in the list of objects. */
const runtimeField = {
  allocationCount: 16,
  allocatedBytes: 20,
  objects: 80,
  collectionThreshold: 108,
};
const functionField = { kind: 4, link: 8, sourceLength: 72, source: 84 };
const functionKind = 1;
const firstThreshold = 256 * 1024;
/** What the engine counts for each allocation. */
const countedBytes = 8;

export type EngineHeap = {
  readonly c: Readonly<Record<string, (...values: number[]) => number>>;
  readonly memory: Memory;
  readonly runtime: number;
  readonly context: number;
};

/** The engine keeps the source of each function, only for its `toString`. This frees those that `isNeedless`. */
export function dropSources(
  { c, memory, runtime }: EngineHeap,
  isNeedless: (source: string) => boolean,
): void {
  const bytes = Buffer.from(memory.buffer);
  const wordAt = (at: number): number => bytes.readUInt32LE(at);
  const subtract = (at: number, amount: number) => bytes.writeUInt32LE(wordAt(at) - amount, at);
  const head = runtime + runtimeField.objects;
  for (let link = wordAt(head + 4); link !== head; link = wordAt(link + 4)) {
    const start = link - functionField.link;
    const isFunction = (bytes[start + functionField.kind]! & 0xf) === functionKind;
    const source = isFunction ? wordAt(start + functionField.source) : 0;
    if (source === 0) continue;
    const end = source + wordAt(start + functionField.sourceLength);
    assert(bytes.indexOf(0, end) === end, 'a function has the layout that is expected');
    if (!isNeedless(bytes.toString('utf8', source, end))) continue;
    bytes.fill(0, source, end);
    c.free!(source);
    for (const field of [functionField.source, functionField.sourceLength])
      bytes.writeUInt32LE(0, start + field);
    subtract(runtime + runtimeField.allocationCount, 1);
    subtract(runtime + runtimeField.allocatedBytes, countedBytes);
  }
}

/** Returns a test for the functions that only Anwansi's own modules have. */
export function isProvidedBy(bundle: Bundle): (source: string) => boolean {
  const runs = codeRuns(bundle);
  const textOf = (isProvided: boolean): string =>
    runs
      .flatMap((run) =>
        run.isProvided === isProvided ? bundle.code.slice(run.start, run.end) : [],
      )
      .join('');
  const provided = textOf(true);
  const other = textOf(false);
  return (source) => provided.includes(source) && !other.includes(source);
}

/** Frees the objects that only refer to each other. The engine does that when it next creates an object. */
export function collectCycles({ c, memory, runtime, context }: EngineHeap): void {
  const thresholdAt = runtime + runtimeField.collectionThreshold;
  const view = (): DataView => new DataView(memory.buffer);
  const threshold = view().getUint32(thresholdAt, true);
  view().setUint32(thresholdAt, 0, true);
  c.QTS_FreeValuePointer!(context, c.QTS_NewObject!(context));
  assert(view().getUint32(thresholdAt, true) > 0, 'the engine has collected its garbage');
  view().setUint32(thresholdAt, Math.max(threshold, firstThreshold), true);
}
