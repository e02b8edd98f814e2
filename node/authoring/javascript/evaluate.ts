/** Evaluates a bundle in the engine, and returns a snapshot of the engine's memory. */
import { readFile } from 'node:fs/promises';
import { assert } from '../../../protocol/assert.ts';
import { unlessThrown } from '../../../protocol/errors.ts';
import { tableRewriterVersion } from '../../../protocol/params.ts';
import { depthExport, fuelExport } from '../../../protocol/wasm/abi.ts';
import { depthLimit } from '../../../protocol/wasm/outcome.ts';
import { link, pageBytes } from '../../program/linker/link.ts';
import { type Global, engine as host, type Memory } from '../../sandbox/executor/engine.ts';
import { programImports } from '../../sandbox/executor/read-import.ts';
import { rewriteProgram } from '../../sandbox/executor/rewrite.ts';
import { buildFailed } from '../languages/compiler.ts';
import { type Bundle, isDefinition } from './bundle.ts';
import { definitionSizeAdvice, outlineScript } from './definition-module.ts';
import type { OpenedEngine } from './engine.ts';
import { clearFreeMemory } from './free-memory.ts';
import { type GlueAddresses, stackReserveBytes } from './glue.ts';
import { type EngineLibraryName, libraries } from './libraries.ts';
import { promiseWatch } from './promises.ts';
import { cryptoModule } from './provided-modules.ts';
import { runtimeFolder } from './runtime-files.ts';
import { runtimeScript } from './runtime-script.ts';
import { collectCycles, dropSources, isProvidedBy } from './trim-heap.ts';

/**
 * `now` is evaluated during the build, and `later` during calls. If both are set, `now` provides
 * combine and render.
 */
export type Scripts = { readonly now: Bundle | null; readonly later: Bundle | null };

export type ScriptSetting = {
  readonly entry: string;
  /** Whether `map` gets rows with named cells. */
  readonly takesRows: boolean;
  /** Whether an item is a file with its path. */
  readonly takesFiles: boolean;
  /** Whether it is the program of a table that has a `step`, and one that has `transact`. */
  readonly steps: boolean;
  readonly transacts: boolean;
  /** Whether the author encodes items and decodes values. */
  readonly encodes: boolean;
  readonly polyfills: string;
  /** The globals that the script uses, and the subset whose absence a `catch` must not hide. */
  readonly used: readonly string[];
  readonly needed: readonly string[];
};

export type Evaluated = {
  readonly memory: Uint8Array;
  readonly addresses: GlueAddresses;
  /** The used globals that do not exist, each with a reason or an empty string. */
  readonly missing: Readonly<Record<string, string>>;
  readonly warnings: readonly string[];
  /** The fuel that it took to parse `now` and run its top-level statements. */
  readonly startFuel: bigint;
  /** The JSON of the outline, if `now` is a definition. */
  readonly outline: string | null;
};

/** Fuel for the top-level statements: a few seconds of work. */
const evaluationFuel = 2n ** 34n;
/** Fuel to find a source line. */
const placeFuel = 2n ** 28n;

/**
 * Free pages available to a call. Each costs 2,000 units of fuel at the start of every call, but
 * adding any number of pages during a call costs a million.
 */
const sparePages = 16;
/** A transaction needs less, and its host clears them for each message. */
const transactionSparePages = 7;
/** What a transaction can allocate without adding pages, however much the top-level statements have used. */
const transactionFreeBytes = 128 * 1024;

/** The enabled language features, as the bit flags of `QTS_NewContext`. */
const intrinsics = [
  'BaseObjects',
  'Date',
  'Eval',
  'StringNormalize',
  'RegExp',
  'RegExpCompiler',
  'JSON',
  'Proxy',
  'MapSet',
  'TypedArrays',
  'Promise',
  'BigInt',
].reduce((flags, _, bit) => flags | (1 << bit), 0);

/** The names of the scripts in the engine's stack traces. */
const nowTitle = 'program.js';
const laterTitle = 'later.js';

const tableCalls = ['transact', 'log', 'render', 'connect', 'explain', 'where'];

const prelude = new URL('prelude.js', runtimeFolder);

type EngineFunction = (...values: number[]) => number;

/** Starts the engine with a fuel limit, and gives access to the strings in its memory. */
function instantiate({ linkable, functions, heapAt }: OpenedEngine) {
  const spare = linkable.imported === undefined ? sparePages : transactionSparePages;
  const pages = Math.ceil(heapAt / pageBytes) + spare;
  const linked = rewriteProgram(
    link(linkable, { pages, exported: functions }),
    tableRewriterVersion,
  );
  assert(linked.kind === 'ok', 'the engine is within the limits of programs');
  const { exports } = new host.Instance(new host.Module(linked.bytes), programImports);
  const c = exports as Readonly<Record<string, EngineFunction>>;
  const memory = exports.memory as Memory;
  const fuel = exports[fuelExport] as Global;
  const depth = exports[depthExport] as Global;
  const refuel = (amount = evaluationFuel): void => {
    fuel.value = amount;
    depth.value = depthLimit;
  };
  refuel();

  const keepText = (text: string): { readonly at: number; readonly length: number } => {
    const bytes = Buffer.from(`${text}\0`);
    const at = c.malloc!(bytes.length);
    new Uint8Array(memory.buffer).set(bytes, at);
    return { at, length: bytes.length - 1 };
  };
  const withText = <T>(text: string, use: (at: number, length: number) => T): T => {
    const { at, length } = keepText(text);
    const made = use(at, length);
    // Freed memory is part of the program too, and takes no space if it is zeroed.
    new Uint8Array(memory.buffer).fill(0, at, at + length);
    c.free!(at);
    return made;
  };
  const readText = (at: number): string => {
    const bytes = new Uint8Array(memory.buffer);
    return Buffer.from(bytes.subarray(at, bytes.indexOf(0, at))).toString();
  };
  const fuelLeft = (): bigint => BigInt(fuel.value);
  return { c, memory, refuel, fuelLeft, keepText, withText, readText };
}

/** Creates a context in a new engine, and gives access to its values, which are addresses. */
function openContext(engine: OpenedEngine) {
  const instance = instantiate(engine);
  const { c, memory, withText } = instance;
  const runtime = c.QTS_NewRuntime!();
  c.QTS_RuntimeSetMaxStackSize!(runtime, engine.stackBytes - stackReserveBytes);
  const context = c.QTS_NewContext!(runtime, intrinsics);
  const operands = c.malloc!(12);
  const nothing = c.QTS_GetUndefined!();
  const newText = (text: string) => withText(text, (at) => c.QTS_NewString!(context, at));
  const property = (object: number, name: string) => {
    const key = newText(name);
    const value = c.QTS_GetProp!(context, object, key);
    c.QTS_FreeValuePointer!(context, key);
    return value;
  };
  /** Calls a function of the prelude. Returns its result and its exception, if any. */
  const call = (value: number, ...given: readonly number[]): readonly [number, number] => {
    const view = new DataView(memory.buffer);
    for (const [at, one] of given.entries()) view.setUint32(operands + 4 * at, one, true);
    const result = c.QTS_Call!(context, value, nothing, given.length, operands);
    return [result, c.QTS_ResolveException!(context, result)];
  };
  const run = (name: string, source: string, isModule: boolean): readonly [number, number] => {
    const result = withText(source, (at, length) =>
      withText(name, (title) => c.QTS_Eval!(context, at, length, title, 0, Number(isModule))),
    );
    return [result, c.QTS_ResolveException!(context, result)];
  };
  return { ...instance, runtime, context, operands, nothing, newText, property, call, run };
}

type ScriptContext = ReturnType<typeof openContext>;

/** Evaluates the runtime, and returns the object with its functions. Every allocation shows in a program's id. */
async function loadRuntime(
  { c, memory, context, withText, property, call, run }: ScriptContext,
  { libraryData }: OpenedEngine,
  { polyfills, steps, transacts, takesFiles, encodes }: ScriptSetting,
): Promise<number> {
  for (const { at, bytes } of libraryData.values()) new Uint8Array(memory.buffer).set(bytes, at);
  // Run these before the prelude removes `Math.random`, which polyfills use to name their own keys.
  assert(run('polyfills.js', polyfills, false)[1] === 0, 'the polyfills are right');
  const [plainKit, broken] = run('prelude.js', await readFile(prelude, 'utf8'), false);
  assert(broken === 0, 'the prelude is right');
  const extended = async (name: string, ...given: readonly number[]) =>
    call(run(name, await readFile(new URL(name, prelude), 'utf8'), false)[0], ...given)[0];
  const extension = takesFiles ? 'files.js' : encodes ? 'noise.js' : null;
  const inner = extension === null ? plainKit : await extended(extension, plainKit);
  const hostFunction = (name: string, reference: number): number =>
    withText(name, (at) => c.QTS_NewFunction!(context, at, 1, 0, reference));
  const read = transacts ? [hostFunction('read', 1)] : [];
  const [script] = run('runtime.js', await runtimeScript({ steps, transacts }), false);
  const compiled = (name: string, library: EngineLibraryName): number[] =>
    libraryData.has(library) ? [hostFunction(name, libraries[library].reference)] : [];
  const given = [...compiled('encode', 'encoder'), ...read, ...compiled('native', 'native')];
  const [extend] = call(script, ...given);
  const flag = c.QTS_NewArrayBuffer!(context, promiseWatch.flagAt, 1);
  const [kit, thrown] = call(extend, inner, flag);
  assert(thrown === 0, 'the runtime is right');
  // Each of the two functions holds a copy of the runtime's source.
  for (const value of [script, extend]) c.QTS_FreeValuePointer!(context, value);
  const listener = property(kit, 'promiseError');
  new DataView(memory.buffer).setUint32(promiseWatch.listenerAt, listener, true);
  if (libraryData.has('crypto')) {
    const provide = `(compiled) => { globalThis[Symbol.for('${cryptoModule}')] = compiled; }`;
    call(run('crypto.js', provide, false)[0], hostFunction('compiled', libraries.crypto.reference));
  }
  return kit;
}

/** An engine that is ready to evaluate these scripts. */
async function prepared(engine: OpenedEngine, { now, later }: Scripts, setting: ScriptSetting) {
  const opened = openContext(engine);
  const { c, context, readText, newText, property, call } = opened;
  const kit = await loadRuntime(opened, engine, setting);
  // The program's code contains these addresses. If they do not depend on the author's script, two versions of a
  // table's program have the same code, and a host finds the second in its cache of rewritten code.
  const early = new Map(
    (setting.transacts ? tableCalls : []).map((name) => [name, property(kit, name)]),
  );
  if (setting.transacts) dropSources(opened, () => true);
  const textOf = (name: string, ...given: readonly number[]): string =>
    readText(c.QTS_GetString!(context, call(property(kit, name), ...given)[0]));
  const places = Object.entries({ [nowTitle]: now, [laterTitle]: later }).flatMap(([title, one]) =>
    one === null ? [] : [[title, { files: one.files, pieces: one.pieces }]],
  );
  const { entry, takesRows, needed } = setting;
  const told = { entry, takesRows, needed, places: Object.fromEntries(places) };
  const prepare = property(kit, 'prepare');
  const toldText = newText(JSON.stringify(told));
  call(prepare, toldText);
  c.QTS_FreeValuePointer!(context, toldText);
  return { ...opened, kit, early, textOf };
}

/** Where a script's top-level statements are after this much fuel; empty if it is still being parsed. */
export async function placeAfter(
  fuel: bigint,
  engine: OpenedEngine,
  script: Bundle,
  setting: ScriptSetting,
): Promise<string> {
  const { refuel, run, textOf } = await prepared(engine, { now: script, later: null }, setting);

  refuel(fuel);
  unlessThrown(host.RuntimeError, () => run(nowTitle, script.code, true));
  refuel(placeFuel);
  // The engine may have been stopped in its allocator.
  return unlessThrown(host.RuntimeError, () => textOf('where')) ?? '';
}

/**
 * Each transaction is a call of its own, and pays for the whole snapshot. The engine adds 8 MiB at once, so a
 * script that outgrows its first pages would otherwise need a new instance for each message.
 */
function fittedSnapshot(image: Uint8Array, heapAt: number): Uint8Array {
  const { end, usedBytes } = clearFreeMemory(image, heapAt);
  const bytes = Math.max(
    end,
    heapAt + usedBytes + transactionFreeBytes,
    heapAt + transactionSparePages * pageBytes,
  );
  const fitted = new Uint8Array(pageBytes * Math.ceil(bytes / pageBytes));
  fitted.set(image.subarray(0, fitted.length));
  return fitted;
}

/** Call this after the snapshot is taken, so that the program has neither the code nor its garbage. */
async function outlineOfModule(
  { c, context, readText, property, call, run }: ScriptContext,
  author: number,
  orFail: (result: readonly [number, number]) => number,
): Promise<string> {
  const describe = property(orFail(run('outline.js', await outlineScript(), true)), 'describe');
  return readText(c.QTS_GetString!(context, orFail(call(describe, author))));
}

/** @throws AuthoringError PROGRAM_BUILD_FAILED with the error that the author's code threw */
export async function evaluate(
  engine: OpenedEngine,
  { now, later }: Scripts,
  setting: ScriptSetting,
): Promise<Evaluated> {
  const { entry, steps, transacts, encodes, used } = setting;
  const { heapAt, stackBytes } = engine;
  const ready = await prepared(engine, { now, later }, setting);
  const { c, memory, runtime, context, nothing, operands, kit } = ready;
  const { refuel, fuelLeft, keepText, newText, property, call, run, textOf } = ready;
  const failed = (reason: string) => buildFailed(`the evaluation of ${entry}`, reason);
  /** Returns the result, or throws the author's exception as a build error. */
  const orFail = ([value, thrown]: readonly [number, number]): number => {
    if (thrown === 0) return value;
    throw failed(textOf('explain', thrown));
  };
  const fuelBefore = fuelLeft();
  let hidden = '';
  let author = nothing;
  try {
    if (now !== null) {
      author = orFail(run(nowTitle, now.code, true));
      hidden = textOf('hidden');
      orFail(call(property(kit, 'connect'), author));
    }
  } catch (error) {
    if (!(error instanceof host.RuntimeError)) throw error;
    const isEndless = fuelLeft() < 0n;
    refuel();
    const where = textOf('where');
    const advice = isDefinition(now!) ? `; ${definitionSizeAdvice}` : '';
    throw failed(
      isEndless
        ? `a top-level statement did not end within ${evaluationFuel} units of fuel, ${where} or below${advice}`
        : `${error.message} ${where}`,
    );
  }
  const startFuel = fuelBefore - fuelLeft();
  const warnings = hidden === '' ? [] : [`a top-level catch hid this error: ${hidden}`];
  if (c.QTS_IsJobPending!(runtime) !== 0)
    warnings.push('the top-level statements leave asynchronous work, which never runs');
  const missing = JSON.parse(textOf('missing', newText(JSON.stringify(used))));
  const generates = later?.exports.includes('count') ?? textOf('generates') === 'true';
  const calls = transacts
    ? ['transact', 'log', ...(steps ? ['render'] : [])]
    : ['map', 'combine', 'render'];
  const names = [...calls, 'connect', 'explain', 'where'];
  if (encodes) names.push('seed', 'encode', 'decode');
  const entries = [...names, ...(generates ? ['count'] : [])].map(
    (name) => [name, ready.early.get(name) ?? property(kit, name)] as const,
  );
  const script =
    later === null
      ? null
      : {
          ...keepText(later.code),
          title: keepText(laterTitle).at,
          callers: [
            'map',
            'count',
            'encode',
            'decode',
            ...(now === null ? ['combine', 'render', 'transact'] : []),
          ],
        };
  if (transacts && now !== null) {
    refuel();
    collectCycles(ready);
    dropSources(ready, isProvidedBy(now));
  }
  const image = new Uint8Array(memory.buffer).slice();
  // Clear the leftovers of earlier calls from the stack.
  image.fill(0, heapAt - stackBytes, heapAt);
  return {
    memory: transacts ? fittedSnapshot(image, heapAt) : image,
    addresses: { runtime, context, nothing, operands, functions: new Map(entries), script },
    missing,
    warnings,
    startFuel,
    outline:
      now !== null && isDefinition(now) ? await outlineOfModule(ready, author, orFail) : null,
  };
}
