/** Identifies the unnamed imports and exports of the published JavaScript engine. */

import { readFile } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { pathToFileURL } from 'node:url';
import { assert } from '../../../protocol/assert.ts';
import { parseModule } from '../../../protocol/wasm/parse.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';
import { type LinkableEngine, prepareEngine } from '../../program/linker/link.ts';
import { importNames, openModule } from '../../program/linker/module.ts';
import { type DataPiece, sectionIds, word } from '../../program/linker/sections.ts';
import { generous } from '../../program/linker/tree.ts';
import { type Exports, engine as host } from '../../sandbox/executor/engine.ts';
import { type EngineLibraryName, openLibrary, withLibrary } from './libraries.ts';
import { withPromiseWatch } from './promises.ts';
import { withReadImport } from './read-rows.ts';

/** QuickJS as WebAssembly, with the C functions through which quickjs-emscripten calls it. */
const enginePackage = '@jitl/quickjs-wasmfile-release-sync';

/**
 * The C stack sits between the engine's data and its heap. The published engine has a 5 MiB stack, and
 * every call of a program would pay for each of its pages.
 */
const publishedStackBytes = 5 * 2 ** 20;
const defaultStackBytes = 2 ** 19;
/** Each transaction starts from a copy of the whole memory, which is faster if that fits the processor's cache. */
const transactionStackBytes = 2 ** 18;
const stackAlignment = 16;

/** The engine, ready to be linked to a program. */
export type OpenedEngine = {
  readonly linkable: LinkableEngine;
  /** Indexes of its functions, by their C names. */
  readonly functions: ReadonlyMap<string, number>;
  /** Where its stack ends and its heap begins. */
  readonly heapAt: number;
  readonly stackBytes: number;
  /** The constants of each linked library, which lie below the stack. */
  readonly libraryData: ReadonlyMap<EngineLibraryName, DataPiece>;
};

export type EngineFeatures = {
  /** Makes the engine's host function call the import of transactions. */
  readonly readsRows: boolean;
  readonly libraries: readonly EngineLibraryName[];
};

/** Stubs that replace imports. */
const trap = [0x00];
const nothing: readonly number[] = [];
/** `f64.const 0` */
const zero = [0x44, 0, 0, 0, 0, 0, 0, 0, 0];
/** Sets the `tm_gmtoff` field of its second argument to 0, so that all times are in UTC. */
const localTime = [0x20, 1, 0x41, 0, 0x36, 2, 36];
/** `memory.grow` costs a million units whatever it adds, so grow by at least 128 pages at once. */
const grow = [
  // pages missing = (bytes + 65535 >> 16) - memory.size
  ...[0x20, 0, 0x41, 0xff, 0xff, 0x03, 0x6a, 0x41, 16, 0x76, 0x3f, 0, 0x6b, 0x22, 0],
  // max(pages missing, 128)
  ...[0x41, 0x80, 0x01, 0x20, 0, 0x41, 0x80, 0x01, 0x4b, 0x1b],
  // memory.grow(pages) != -1
  ...[0x40, 0, 0x41, 0x7f, 0x47],
];

type Loaded = Readonly<Record<string, (...values: (number | string)[]) => number>>;

const opened = new Map<string, Promise<OpenedEngine>>();

/** @throws Error if the package is missing or is not the expected version. */
export function openEngine(features: EngineFeatures): Promise<OpenedEngine> {
  const key = `${features.readsRows} ${features.libraries}`;
  if (!opened.has(key)) opened.set(key, readEngine(features));
  return opened.get(key)!;
}

async function readEngine({ readsRows, libraries }: EngineFeatures): Promise<OpenedEngine> {
  const require = createRequire(import.meta.url);
  const bytes = new Uint8Array(await readFile(require.resolve(`${enginePackage}/wasm`)));
  const module = new host.Module(bytes);
  const names = importNames(openModule(bytes), 'function');
  /** The imports that have been called since this list was last cleared. */
  let called: string[] = [];
  const recording = Object.fromEntries(
    names.map((name) => {
      const record = (): number => {
        called.push(name);
        return 0;
      };
      return [name, record];
    }),
  );
  const loader = pathToFileURL(require.resolve(`${enginePackage}/emscripten-module`)).href;
  const { default: load } = await import(loader);
  const loaded: Loaded = await load({
    instantiateWasm(
      theirs: { readonly a: object },
      receive: (instance: { readonly exports: Exports }) => void,
    ) {
      receive(new host.Instance(module, { a: { ...theirs.a, ...recording } }));
    },
  });
  // The WebAssembly JavaScript API specifies that an exported function's name is its index.
  const functions = new Map<string, number>();
  for (const [name, value] of Object.entries(loaded))
    if (/^_(QTS_|malloc$|free$)/.test(name)) functions.set(name.slice(1), Number(value.name));
  const importsOf = (call: () => unknown): string[] => {
    called = [];
    call();
    return [...new Set(called)];
  };
  const context = loaded._QTS_NewContext!(loaded._QTS_NewRuntime!(), 0);
  const evaluate = evaluator(loaded, context);
  const [resize] = importsOf(() => loaded._malloc!(2 ** 30));
  const [clock] = importsOf(() => evaluate('Date.now()'));
  const [zone, local] = importsOf(() => evaluate('new Date(0).getTimezoneOffset()'));
  const stubs = new Map([
    [resize, grow],
    [clock, zero],
    [zone, nothing],
    [local, localTime],
  ]);
  assert(stubs.size === 4 && !stubs.has(undefined), 'the engine is the version that is expected');
  const stackBytes = readsRows ? transactionStackBytes : defaultStackBytes;
  const linked = await Promise.all(libraries.map(openLibrary));
  const roomFor = (data: Uint8Array): number =>
    stackAlignment * Math.ceil(data.length / stackAlignment);
  const dataBytes = linked.reduce((sum, { data }) => sum + roomFor(data), 0);
  const { smaller, heapAt } = shrinkStack(bytes, dataBytes + stackBytes);
  const code = names.map((name) => stubs.get(name) ?? trap);
  const prepared = prepareEngine(smaller, code);
  const plain = withPromiseWatch(prepared, functions);
  let linkable = readsRows ? withReadImport(plain, functions) : plain;
  let dataAt = heapAt - stackBytes - dataBytes;
  const libraryData = new Map<EngineLibraryName, DataPiece>();
  for (const library of linked) {
    linkable = withLibrary(linkable, functions, library, dataAt);
    libraryData.set(library.name, { at: dataAt, bytes: library.data });
    dataAt += roomFor(library.data);
  }
  return { linkable, functions, heapAt, stackBytes, libraryData };
}

/** Returns a function that evaluates a script in the engine, as started by its own loader. */
function evaluator(loaded: Loaded, context: number) {
  const call = loaded.cwrap as unknown as (
    name: string,
    result: string,
    types: readonly string[],
  ) => (...values: (number | string)[]) => number;
  const types = ['number', 'string', 'number', 'string', 'number', 'number'];
  const run = call('QTS_Eval', 'number', types);
  return (source: string): number => run(context, source, source.length, 'probe.js', 0, 0);
}

/**
 * Shrinks the engine's stack. The address where the stack ends and the heap begins occurs three times.
 */
function shrinkStack(
  bytes: Uint8Array,
  stackBytes: number,
): { smaller: Uint8Array; heapAt: number } {
  const changed = Buffer.from(bytes);
  const { sections } = parseModule(changed, generous, 'any');
  // The first global is the stack pointer: a count, its type, mutable, i32.const, the address.
  const global = new Reader(changed, sections.get(6)!.start + 4, sections.get(6)!.end);
  const before = global.u32();
  const after = before - publishedStackBytes + stackBytes;
  const constant = (value: number) => [
    ...[0x41, (value & 0x7f) | 0x80, ((value >> 7) & 0x7f) | 0x80],
    ...[((value >> 14) & 0x7f) | 0x80, value >> 21],
  ];
  const replace = (section: number, from: ArrayLike<number>, to: ArrayLike<number>): void => {
    const { start, end } = sections.get(section)!;
    const part = changed.subarray(start, end);
    const at = part.indexOf(Uint8Array.from(from));
    const again = part.indexOf(Uint8Array.from(from), at + 1);
    assert(at !== -1 && again === -1, 'the stack of the engine lies where it is expected');
    part.set(to, at);
  };
  replace(sectionIds.global, constant(before), constant(after));
  replace(sectionIds.code, constant(before), constant(after));
  replace(sectionIds.data, word(before), word(after));
  return { smaller: new Uint8Array(changed), heapAt: after };
}
