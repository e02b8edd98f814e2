/**
 * Links the published SQLite module and our relocatable module into one module without imports.
 *
 * Our functions, types and table slots are appended after SQLite's, so that none of its indexes change.
 * Both modules use SQLite's stack. Our data is placed in the first block from SQLite's allocator. The
 * initial memory of the result is a snapshot taken after SQLite is initialized and a database is open.
 */
import { assert } from '../../protocol/assert.ts';
import { joinBytes } from '../../protocol/bytes.ts';
import { form } from '../../protocol/wasm/opcodes.ts';
import { type ParsedModule, parseModule } from '../../protocol/wasm/parse.ts';
import { Reader } from '../../protocol/wasm/reader.ts';
import { moduleMagic } from '../../protocol/wasm/sections.ts';
import { Writer } from '../../protocol/wasm/writer.ts';
import { engine as host, type Memory } from '../executor/engine.ts';
import { dataPieces, type LinkableEngine, link, prepareEngine } from '../linker/link.ts';
import { generous, readBody, sectionOf } from '../linker/tree.ts';
import { enginePages, tablesAddress } from './linked-tables.ts';

/** SQLite's stack, which grows down toward its data. The reserve is for leaf functions. */
const stackBytes = 2 ** 19;
const stackReserveBytes = 2 ** 14;

function expect(condition: boolean, what: string): asserts condition {
  assert(condition, `the SQL engine is linked from the expected versions: ${what}`);
}

function leb(value: number, how: 'signed' | 'unsigned' = 'unsigned'): number[] {
  const out = new Writer(8);
  out[how](value);
  return [...out.written];
}

const constant = (value: number): number[] => [0x41, ...leb(value, 'signed')];
const call = (index: number): number[] => [0x10, ...leb(index)];
const storeZero = (parameter: number): number[] => [0x20, parameter, 0x41, 0, 0x36, 2, 0];

/** Code that replaces the imports that SQLite needs. */
const served: Readonly<Record<string, readonly number[]>> = {
  environ_sizes_get: [...storeZero(0), ...storeZero(1), ...constant(0)],
  environ_get: constant(0),
  emscripten_get_heap_max: constant(2 ** 28),
  // `memory.grow` costs a million units of fuel, so grow by at least 128 pages at a time.
  emscripten_resize_heap: [
    ...[0x20, 0, ...constant(65_535), 0x6a, ...constant(16), 0x76, 0x3f, 0, 0x6b, 0x22, 0],
    ...[...constant(128), 0x20, 0, ...constant(128), 0x4b, 0x1b, 0x40, 0, 0x41, 0x7f, 0x47],
  ],
};

/** @param kind - 0 for functions, 3 for globals. */
function importsOf(module: ParsedModule, kind: number): string[] {
  const all = sectionOf(module, 2).list((entry) => {
    entry.name();
    const found = { name: entry.name(), kind: entry.byte() };
    if (found.kind === 1 || found.kind === 3) entry.byte();
    const first = entry.u32();
    if (found.kind === 1 || found.kind === 2) entry.u32();
    if ((found.kind === 1 || found.kind === 2) && first & 1) entry.u32();
    return found;
  });
  return all.filter((one) => one.kind === kind).map(({ name }) => name);
}

function exportsOf(module: ParsedModule): Map<string, number> {
  const all = sectionOf(module, 7).list((one) => [one.name(), one.byte(), one.u32()] as const);
  return new Map(all.filter(([, kind]) => kind === 0).map(([name, , index]) => [name, index]));
}

/** The size of a relocatable module's data, as declared in its first section. */
function dataBytesOf(side: Uint8Array): number {
  const reader = new Reader(side, 9);
  reader.u32();
  expect(reader.name() === 'dylink.0' && reader.byte() === 1, 'a relocatable module');
  reader.u32();
  return reader.u32();
}

/**
 * A reader for the only segment of a section, positioned after its offset, which is an imported base.
 */
function segmentOf(side: ParsedModule, id: number): Reader {
  const reader = sectionOf(side, id);
  expect(reader.u32() === 1 && reader.byte() === 0 && reader.byte() === 0x23, 'one segment');
  reader.skip(2);
  return reader;
}

/** Copies a function body with instructions replaced by `change`, which returns null to keep one. */
function changedBody(
  module: ParsedModule,
  at: number,
  change: (kind: number, start: number) => readonly number[] | null,
): Uint8Array {
  const range = module.bodies[at]!;
  const out = new Writer(range.end - range.start + 64);
  let copied = range.start;
  for (const { kind, start, end } of readBody(module.bytes, module, at).instructions) {
    const code = change(kind, start);
    if (code === null) continue;
    out.copy(module.bytes, copied, start);
    out.op(...code);
    copied = end;
  }
  out.copy(module.bytes, copied, range.end);
  return out.written;
}

/**
 * SQLite's function bodies, with an overflow check on each frame allocation. Nothing else guards the
 * stack.
 */
function guardedBodies(sqlite: ParsedModule, overflow: number): Uint8Array[] {
  const { bytes } = sqlite;
  const pointer = sectionOf(sqlite, 6);
  pointer.skip(4);
  const stackLimit = pointer.u32() - stackBytes + stackReserveBytes;
  expect(stackLimit > stackReserveBytes, 'a stack of 512 KiB');
  const guard = [
    0x24,
    0,
    0x23,
    0,
    ...constant(stackLimit),
    0x49,
    0x04,
    0x40,
    ...call(overflow),
    0x0b,
  ];
  return sqlite.bodies.map(({ start: from, end }, at) => {
    const body = bytes.subarray(from, end);
    // Parsing dominates the linking time, so skip the many bodies without the two bytes of `global.set
    // 0`.
    let set = body.indexOf(0x24);
    while (set >= 0 && body[set + 1] !== 0) set = body.indexOf(0x24, set + 1);
    if (set < 0) return body;
    let isFirst = true;
    return changedBody(sqlite, at, (kind, start) => {
      if (kind !== form.globalIndex || bytes[start] !== 0x24 || !isFirst) return null;
      isFirst = false;
      return guard;
    });
  });
}

function merge(sqlite: ParsedModule, side: ParsedModule, dataAt: number) {
  const offered = exportsOf(sqlite);
  const wanted = importsOf(side, 0).map((name, at) => {
    const theirs = sqlite.types[sqlite.functions[offered.get(name)!]!];
    expect(theirs?.key === side.types[side.functions[at]!]!.key, `an export ${name}`);
    return offered.get(name)!;
  });
  const moved = (index: number): number =>
    wanted[index] ?? sqlite.functions.length + index - wanted.length;
  const exported = new Map([...exportsOf(side)].map(([name, index]) => [name, moved(index)]));
  if (side.start !== null) exported.set('relocate', moved(side.start));

  const table = sectionOf(sqlite, 4);
  table.skip(3);
  const tableAt = table.u32();
  const slots = segmentOf(side, 9).list((entry) => moved(entry.u32()));
  expect(sqlite.globals === 1 && side.globals === side.importedGlobals, 'only a stack pointer');
  const bases: Readonly<Record<string, number>> = { __memory_base: dataAt, __table_base: tableAt };
  const globals = importsOf(side, 3);
  const ours = side.bodies.map((_, at) =>
    changedBody(side, at, (kind, start) => {
      const index = (): number => new Reader(side.bytes, start + 1).u32();
      if (kind === form.call) return call(moved(index()));
      if (kind === form.callIndirect) return [0x11, ...leb(sqlite.types.length + index()), 0];
      if (kind !== form.globalIndex) return null;
      const name = globals[index()]!;
      expect(name === '__stack_pointer' || name in bases, `no import ${name}`);
      return name in bases ? constant(bases[name]!) : [side.bytes[start]!, 0];
    }),
  );
  const bodies = [...guardedBodies(sqlite, exported.get('no_stack')!), ...ours];

  const out = new Writer(2 * sqlite.bytes.length);
  out.copy(moduleMagic);
  const section = (
    id: number,
    entries: readonly Uint8Array[],
    old = sectionOf(sqlite, id),
  ): void => {
    const content = new Writer();
    content.unsigned(old.u32() + entries.length);
    content.copy(old.bytes, old.at, old.end);
    for (const entry of entries) content.copy(entry);
    out.byte(id);
    out.sized(content.written);
  };
  const none = (): Reader => new Reader(Uint8Array.of(0));
  const sized = (bytes: Uint8Array): Uint8Array =>
    joinBytes([Uint8Array.from(leb(bytes.length)), bytes]);
  const types = side.types.map(({ parameters, results }) =>
    joinBytes([Uint8Array.of(0x60), sized(parameters), sized(results)]),
  );
  const signatures = side.functions.slice(wanted.length).map((type) => sqlite.types.length + type);
  const elements = [
    0,
    ...constant(tableAt),
    0x0b,
    ...[slots.length, ...slots].flatMap((one) => leb(one)),
  ];
  section(1, types);
  section(2, []);
  section(
    3,
    signatures.map((type) => Uint8Array.from(leb(type))),
  );
  section(4, [Uint8Array.of(0x70, 0, ...leb(tableAt + slots.length))], none());
  section(6, []);
  section(9, [Uint8Array.from(elements)]);
  section(10, bodies.map(sized), none());
  section(11, []);
  return { bytes: out.written.slice(), exported };
}

/**
 * The entries of SQLite's table with the methods of FTS5, R*Tree, `dbstat`, `sqlite_dbpage`, `sqlite_stmt`
 * and `bytecode`. No query can name these virtual tables.
 */
const unusedSlots = { first: 495, count: 138, of: 640 } as const;

/** Empties the functions that neither the roots nor the table can reach, to leave room for linked tables. */
function pruned(engine: LinkableEngine, roots: readonly number[]): LinkableEngine {
  const { bytes, bodies, stubs } = engine;
  const slots = sectionOf(parseModule(bytes, generous, 'any'), 9).list((segment) => {
    segment.skip(2);
    segment.u32();
    segment.skip(1);
    return segment.list((entry) => entry.u32());
  });
  expect(slots[0]!.length === unusedSlots.of, 'the known table');
  const reached = new Set([
    ...roots,
    ...slots.flat().toSpliced(unusedSlots.first, unusedSlots.count),
  ]);
  for (const index of reached) {
    const code = stubs[index] ?? bodies[index - stubs.length] ?? [];
    // Every byte that could be a call counts as one. That keeps a little more, and saves parsing.
    for (let at = code.indexOf(0x10); at >= 0; at = code.indexOf(0x10, at + 1))
      reached.add(
        code[at + 1]! < 128 ? code[at + 1]! : (code[at + 1]! & 127) | ((code[at + 2]! & 127) << 7),
      );
  }
  expect(stubs.length + bodies.length < 2 ** 14, 'function indexes of two bytes');
  const trap = Uint8Array.of(0, 0x00, 0x0b);
  return {
    ...engine,
    bodies: bodies.map((body, at) => (reached.has(stubs.length + at) ? body : trap)),
  };
}

/** @param isPruned - False for version 1, which was released with all functions of SQLite. */
export function linkEngine(published: Uint8Array, ours: Uint8Array, isPruned = false): Uint8Array {
  const sqlite = parseModule(published, generous, 'any');
  const side = parseModule(ours, generous, 'any');
  const offered = exportsOf(sqlite);
  const imports = importsOf(sqlite, 0);
  const dataBytes = dataBytesOf(ours);

  /** Runs SQLite's constructors in a new instance, and allocates the block for our data. */
  const boot = (engine: LinkableEngine, more: ReadonlyMap<string, number> = new Map()) => {
    const exported = new Map(more)
      .set('construct', offered.get('__wasm_call_ctors')!)
      .set('reserve', offered.get('emscripten_builtin_memalign')!);
    if (sqlite.start !== null) exported.set('start', sqlite.start);
    const module = new host.Module(link(engine, { pages: enginePages, exported }));
    const { exports } = new host.Instance(module, {});
    const run = (name: string, ...values: number[]): number => {
      const found = exports[name];
      return typeof found === 'function' ? Number(found(...values)) : 0;
    };
    run('start');
    run('construct');
    const dataAt = run('reserve', 16, dataBytes);
    return { run, dataAt, memory: new Uint8Array((exports.memory as Memory).buffer) };
  };
  const bodies = sqlite.bodies.map(({ start, end }) => published.subarray(start, end));
  const alone = imports.map((name) => served[name] ?? [0x00]);
  const { dataAt } = boot({ bytes: published, bodies, stubs: alone });

  const { bytes, exported } = merge(sqlite, side, dataAt);
  const refusal = (name: string): number[] => {
    const isZone = name === '_tzset_js' || name === '_localtime_js';
    return [...call(exported.get(isZone ? 'no_time_zone' : 'no_system')!), 0x00];
  };
  const stubs = imports.map((name) => served[name] ?? refusal(name));
  const engine = prepareEngine(bytes, stubs);
  const { run, memory, dataAt: again } = boot(engine, exported);
  expect(dataAt !== 0 && again === dataAt, 'the same block twice');
  const segment = segmentOf(side, 11);
  const { at, end } = segment.part(segment.u32());
  memory.fill(0, dataAt, dataAt + dataBytes).set(ours.subarray(at, end), dataAt);
  run('relocate');
  run('__wasm_call_ctors');
  expect(run('set_up', tablesAddress) < tablesAddress - 2 ** 14, 'a heap below the linked tables');
  const data = dataPieces(memory.subarray(0, tablesAddress));
  const abi = [...exported].filter(([name]) => /^(anw_|explain_trap$)/.test(name));
  const roots = abi.map(([, index]) => index);
  return link(isPruned ? pruned(engine, roots) : engine, {
    pages: enginePages,
    exported: new Map(abi),
    data,
  });
}
