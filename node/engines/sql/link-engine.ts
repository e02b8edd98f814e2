/**
 * Links the published SQLite module and our relocatable module into one module without imports.
 *
 * Our functions, types and table slots are appended after SQLite's, so that none of its indexes change.
 * Both modules use SQLite's stack. Our data is placed in the first block from SQLite's allocator. The
 * initial memory of the result is a snapshot taken after SQLite is initialized and a database is open.
 */

import { assert } from '../../../protocol/assert.ts';
import { concatBytes } from '../../../protocol/bytes.ts';
import { form } from '../../../protocol/wasm/opcodes.ts';
import type { ParsedModule } from '../../../protocol/wasm/parse.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';
import {
  call,
  constant,
  type Instructions,
  op,
  stub,
  typeCodes,
  unsigned,
} from '../../program/linker/instructions.ts';
import { dataPieces, type LinkableEngine, link, prepareEngine } from '../../program/linker/link.ts';
import {
  bodyOf,
  edited,
  importNames,
  type OpenedModule,
  openModule,
  type Reference,
} from '../../program/linker/module.ts';
import {
  encodeElements,
  encodeList,
  encodeModule,
  encodeTable,
  encodeType,
  readSized,
  sectionIds,
  sectionReader,
  sized,
} from '../../program/linker/sections.ts';
import { compileModule, engine as host, type Memory } from '../../sandbox/executor/engine.ts';
import { enginePages, tablesAddress } from './linked-tables.ts';

/** SQLite's stack, which grows down toward its data. The reserve is for leaf functions. */
const stackBytes = 2 ** 19;
const stackReserveBytes = 2 ** 14;

function expect(condition: boolean, what: string): asserts condition {
  assert(condition, `the SQL engine is linked from the expected versions: ${what}`);
}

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
  const reader = sectionReader(side, id);
  expect(
    reader.u32() === 1 && reader.byte() === 0 && reader.byte() === op.globalGet,
    'one segment',
  );
  reader.skip(2);
  return reader;
}

/** Copies a function body, with each instruction replaced for which `change` returns code. */
function changedBody(
  module: ParsedModule,
  at: number,
  change: (reference: Reference) => Instructions | undefined,
): Uint8Array {
  const { locals, code } = edited(bodyOf(module, module.importedFunctions + at), change);
  return concatBytes(locals, code);
}

/**
 * SQLite's function bodies, with an overflow check on each frame allocation. Nothing else guards the
 * stack.
 */
function guardedBodies(sqlite: ParsedModule, overflow: number): Uint8Array[] {
  const { bytes } = sqlite;
  const pointer = sectionReader(sqlite, sectionIds.global);
  pointer.skip(4);
  const stackLimit = pointer.u32() - stackBytes + stackReserveBytes;
  expect(stackLimit > stackReserveBytes, 'a stack of 512 KiB');
  const isBeyond = [op.globalGet, 0, ...constant(stackLimit), op.lessThan];
  const ifBeyond = [...isBeyond, op.if, typeCodes.emptyBlock, ...call(overflow), op.end];
  return sqlite.bodies.map(({ start: from, end }, at) => {
    const body = bytes.subarray(from, end);
    // Parsing dominates the linking time, so skip the many bodies without the two bytes of `global.set
    // 0`.
    let set = body.indexOf(op.globalSet);
    while (set >= 0 && body[set + 1] !== 0) set = body.indexOf(op.globalSet, set + 1);
    if (set < 0) return body;
    let isFirst = true;
    return changedBody(sqlite, at, ({ code }) => {
      if (code[0] !== op.globalSet || !isFirst) return undefined;
      isFirst = false;
      return [op.globalSet, 0, ...ifBeyond];
    });
  });
}

function merge(sqlite: OpenedModule, side: OpenedModule, dataAt: number) {
  const offered = sqlite.exported;
  const wanted = importNames(side, 'function').map((name, at) => {
    const theirs = sqlite.types[sqlite.functions[offered.get(name)!]!];
    expect(theirs?.key === side.types[side.functions[at]!]!.key, `an export ${name}`);
    return offered.get(name)!;
  });
  const moved = (index: number): number =>
    wanted[index] ?? sqlite.functions.length + index - wanted.length;
  const exported = new Map([...side.exported].map(([name, index]) => [name, moved(index)]));
  if (side.start !== null) exported.set('relocate', moved(side.start));

  const table = sectionReader(sqlite, sectionIds.table);
  table.skip(3);
  const tableAt = table.u32();
  const slots = segmentOf(side, sectionIds.element).list((entry) => moved(entry.u32()));
  expect(sqlite.globals === 1 && side.globals === side.importedGlobals, 'only a stack pointer');
  const bases: Readonly<Record<string, number>> = { __memory_base: dataAt, __table_base: tableAt };
  const globals = importNames(side, 'global');
  const ours = side.bodies.map((_, at) =>
    changedBody(side, at, ({ kind, index, code }) => {
      if (kind === form.call) return call(moved(index));
      if (kind === form.callIndirect)
        return [op.callIndirect, ...unsigned(sqlite.types.length + index), 0];
      if (kind !== form.globalIndex) return undefined;
      const name = globals[index]!;
      expect(name === '__stack_pointer' || name in bases, `no import ${name}`);
      return name in bases ? constant(bases[name]!) : [code[0]!, 0];
    }),
  );
  const bodies = [...guardedBodies(sqlite, exported.get('no_stack')!), ...ours];

  const types = side.functions.slice(wanted.length).map((type) => sqlite.types.length + type);
  const old = (id: number): Reader => sectionReader(sqlite, id);
  const bytes = encodeModule({
    type: encodeList(side.types.map(encodeType), old(sectionIds.type)),
    import: encodeList([], old(sectionIds.import)),
    function: encodeList(types.map(unsigned), old(sectionIds.function)),
    table: encodeTable(tableAt + slots.length),
    global: encodeList([], old(sectionIds.global)),
    element: encodeList([encodeElements(tableAt, slots)], old(sectionIds.element)),
    code: encodeList(bodies.map(sized)),
    data: encodeList([], old(sectionIds.data)),
  });
  return { bytes, exported };
}

/**
 * The entries of SQLite's table with the methods of FTS5, R*Tree, `dbstat`, `sqlite_dbpage`, `sqlite_stmt`
 * and `bytecode`. No query can name these virtual tables.
 */
const unusedSlots = { first: 495, count: 138, of: 640 } as const;

/** Empties the functions that neither the roots nor the table can reach, to leave room for linked tables. */
function pruned(engine: LinkableEngine, roots: readonly number[]): LinkableEngine {
  const { bytes, bodies, stubs } = engine;
  const slots = sectionReader(openModule(bytes), sectionIds.element).list((segment) => {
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
    for (let at = code.indexOf(op.call); at >= 0; at = code.indexOf(op.call, at + 1))
      reached.add(
        code[at + 1]! < 128 ? code[at + 1]! : (code[at + 1]! & 127) | ((code[at + 2]! & 127) << 7),
      );
  }
  expect(stubs.length + bodies.length < 2 ** 14, 'function indexes of two bytes');
  const trap = stub([op.unreachable]);
  return {
    ...engine,
    bodies: bodies.map((body, at) => (reached.has(stubs.length + at) ? body : trap)),
  };
}

/** @param isPruned - False for version 1, which was released with all functions of SQLite. */
export function linkEngine(published: Uint8Array, ours: Uint8Array, isPruned = false): Uint8Array {
  const sqlite = openModule(published);
  const side = openModule(ours);
  const offered = sqlite.exported;
  const imports = importNames(sqlite, 'function');
  const dataBytes = dataBytesOf(ours);

  /** Runs SQLite's constructors in a new instance, and allocates the block for our data. */
  const boot = (engine: LinkableEngine, more: ReadonlyMap<string, number> = new Map()) => {
    const exported = new Map(more)
      .set('construct', offered.get('__wasm_call_ctors')!)
      .set('reserve', offered.get('emscripten_builtin_memalign')!);
    if (sqlite.start !== null) exported.set('start', sqlite.start);
    const module = compileModule(link(engine, { pages: enginePages, exported }));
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
  const alone = imports.map((name) => served[name] ?? [op.unreachable]);
  const { dataAt } = boot({ bytes: published, bodies, stubs: alone });

  const { bytes, exported } = merge(sqlite, side, dataAt);
  const refusal = (name: string): number[] => {
    const isZone = name === '_tzset_js' || name === '_localtime_js';
    return [...call(exported.get(isZone ? 'no_time_zone' : 'no_system')!), op.unreachable];
  };
  const stubs = imports.map((name) => served[name] ?? refusal(name));
  const engine = prepareEngine(bytes, stubs);
  const { run, memory, dataAt: again } = boot(engine, exported);
  expect(dataAt !== 0 && again === dataAt, 'the same block twice');
  memory
    .fill(0, dataAt, dataAt + dataBytes)
    .set(readSized(segmentOf(side, sectionIds.data)), dataAt);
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
