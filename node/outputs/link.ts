/**
 * Output files: lets the items of a job produce more than the 16 MiB that a result can hold.
 *
 * The *keeper* (`programs/runtime/outputs/`) is linked into a program whose result is a listing of files. It
 * hashes each file, and drops the contents from a value that would be too large. A small result is
 * therefore a listing, and a large one has only the SHA-256 and path of each file. The contents are then
 * in the values of the subtasks, which seats store (`../storage/kept-outputs.ts`) and serve once the job
 * is settled (`../runtime/outputs.ts`). None of this is part of the protocol.
 *
 * - This file links the keeper. `../program/kept-outputs.ts` reads its values and results.
 * - `files.ts` says which files a result has, and where each is written.
 * - `../client/jobs/fetch-outputs.ts` writes the files to a folder, or to a store (`store.ts`).
 * - `compare.ts` compares a reader's files with them.
 *
 * Readers relink their copy of a program to compare it, so the output of this file and the keeper must
 * never change. Different bytes need a new kind in the section `anwansi.output`.
 */
import { assert } from '../../protocol/assert.ts';
import { concatBytes, utf8 } from '../../protocol/bytes.ts';
import { ProgramError } from '../../protocol/wasm/error.ts';
import { form } from '../../protocol/wasm/opcodes.ts';
import { moduleMagic, readModule } from '../../protocol/wasm/sections.ts';
import { Writer } from '../../protocol/wasm/writer.ts';
import { sectionOf } from '../linker/tree.ts';
import { outputSection, packOutput, programOutput, takesFiles } from '../program/output.ts';
import {
  bodyOf,
  call,
  edited,
  type Instructions,
  type OpenedModule,
  openModule,
  unsigned,
} from '../wasi/module.ts';

const i64 = 0x7e;
const end = 0x0b;
const needed = ['anw_alloc', 'anw_map', 'anw_combine', 'anw_render', 'explain_trap'];
/** The sections of a module, in their order. */
const sectionIds = [1, 2, 3, 4, 5, 6, 7, 8, 9, 12, 10, 11];

/** Links the keeper into a program that turns each file into a listing. Other programs are unchanged. */
export function withKeeper(program: Uint8Array, keeper: Uint8Array): Uint8Array {
  if (programOutput(program) !== 'files' || !takesFiles(program)) return program;
  try {
    const inner = openModule(program);
    if (inner.imports.length > 0 || !needed.every((name) => inner.exported.has(name)))
      return program;
    return packOutput(assemble(inner, openModule(keeper)), 'kept');
  } catch (error) {
    if (error instanceof ProgramError) return program;
    throw error;
  }
}

/** Prepares a reader's copy of a program for comparison with the program that ran. */
export function keptLike(ran: Uint8Array, copy: Uint8Array, keeper: Uint8Array): Uint8Array {
  return programOutput(ran) === 'kept' ? withKeeper(copy, keeper) : copy;
}

function assemble(inner: OpenedModule, keeper: OpenedModule): Uint8Array {
  const base = inner.functions.length;
  const message = unsigned(inner.globals);
  const passed = (name: string, count: number): Instructions => [
    ...Array.from({ length: count }, (_, at) => [0x20, at]).flat(),
    ...call(inner.exported.get(name)!),
  ];
  const links: Readonly<Record<string, Instructions>> = {
    inner_alloc: passed('anw_alloc', 1),
    inner_map: passed('anw_map', 4),
    inner_render: passed('anw_render', 4),
    explain: [0x20, 0, 0x24, ...message],
  };
  // The keeper's message if it has one, else the program's.
  const explaining = [0x23, ...message, 0x50, 0x04, i64, ...passed('explain_trap', 0)];
  const bodies = [
    ...keeper.imports.map(({ name }) => Uint8Array.of(0, ...links[name]!, end)),
    ...keeper.bodies.map((_, at) => {
      const body = bodyOf(keeper, keeper.importedFunctions + at);
      const { locals, code } = edited(body, ({ kind, index }) => {
        assert(kind !== form.globalIndex && kind !== form.callIndirect, 'the keeper has no stack');
        return kind === form.call ? call(base + index) : undefined;
      });
      return concatBytes(locals, code);
    }),
    Uint8Array.of(0, ...explaining, 0x05, 0x23, ...message, end, end),
  ];
  const replaced = new Map([...keeper.exported].map(([name, at]) => [name, base + at]));
  replaced.set('explain_trap', base + bodies.length - 1);

  /** A section with entries appended. */
  const longer = (id: number, entries: readonly Instructions[]): Uint8Array => {
    const old = sectionOf(inner, id);
    const count = Uint8Array.from(unsigned(old.u32() + entries.length));
    return concatBytes(count, old.bytes.subarray(old.at, old.end), Uint8Array.from(entries.flat()));
  };
  const sized = (bytes: Uint8Array): Instructions => [...unsigned(bytes.length), ...bytes];
  const exports = sectionOf(inner, 7).list((one) => {
    const name = one.name();
    const kind = one.byte();
    const index = one.u32();
    return [...sized(utf8(name)), kind, ...unsigned(replaced.get(name) ?? index)];
  });
  const types = [
    ...keeper.functions.map((type) => inner.types.length + type),
    inner.functions[inner.exported.get('explain_trap')!]!,
  ];
  const signatures = keeper.types.map((one) => [
    ...[0x60, ...sized(one.parameters), ...sized(one.results)],
  ]);
  const changed: Readonly<Record<number, Uint8Array>> = {
    1: longer(1, signatures),
    3: longer(3, types.map(unsigned)),
    6: longer(6, [[i64, 1, 0x42, 0, end]]),
    7: Uint8Array.from([...unsigned(exports.length), ...exports.flat()]),
    10: longer(10, bodies.map(sized)),
  };

  const out = new Writer(inner.bytes.length + keeper.bytes.length);
  out.copy(moduleMagic);
  for (const id of sectionIds) {
    const range = inner.sections.get(id);
    const content = changed[id] ?? (range && inner.bytes.subarray(range.start, range.end));
    if (content === undefined) continue;
    out.byte(id);
    out.sized(content);
  }
  for (const { name, start, end: last } of readModule(inner.bytes).customs) {
    if (name === outputSection) continue;
    out.byte(0);
    out.sized(concatBytes(Uint8Array.from(sized(utf8(name))), inner.bytes.subarray(start, last)));
  }
  return out.written;
}
