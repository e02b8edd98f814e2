/**
 * Output files: lets the items of a job produce more than the 16 MiB that a result can hold.
 *
 * The *keeper* (`programs/runtime/outputs/`) is linked into a program whose result is a listing of files. It
 * hashes each file, and drops the contents from a value that would be too large. A small result is
 * therefore a listing, and a large one has only the SHA-256 and path of each file. The contents are then
 * in the values of the subtasks, which seats store (`node/validator/storage/blobs/kept-outputs.ts`) and serve
 * once the job is settled (`node/validator/runtime/outputs.ts`). None of this is part of the protocol.
 *
 * - This file links the keeper. `../../program/kept-outputs.ts` reads its values and results.
 * - `files.ts` says which files a result has, and where each is written.
 * - `node/client/jobs/fetch-outputs.ts` writes the files to a folder or a store.
 * - `compare.ts` compares a reader's files with them.
 *
 * Readers relink their copy of a program to compare it, so the output of this file and the keeper must
 * never change. Different bytes need a new kind in the section `anwansi.output`.
 */

import { assert } from '../../../protocol/assert.ts';
import { concatBytes, joinBytes } from '../../../protocol/bytes.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { form } from '../../../protocol/wasm/opcodes.ts';
import { readModule } from '../../../protocol/wasm/sections.ts';
import {
  call,
  type Instructions,
  op,
  stub,
  typeCodes,
  unsigned,
} from '../../program/linker/instructions.ts';
import { bodyOf, edited, type OpenedModule, openModule } from '../../program/linker/module.ts';
import {
  customSection,
  encodeExport,
  encodeList,
  encodeModule,
  encodeType,
  readExport,
  sectionIds,
  sectionReader,
  sized,
} from '../../program/linker/sections.ts';
import { outputSection, packOutput, programOutput, takesFiles } from '../../program/output.ts';

const needed = ['anw_alloc', 'anw_map', 'anw_combine', 'anw_render', 'explain_trap'];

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
  const getMessage = [op.globalGet, ...message];
  const passed = (name: string, count: number): Instructions => [
    ...Array.from({ length: count }, (_, at) => [op.localGet, at]).flat(),
    ...call(inner.exported.get(name)!),
  ];
  const links: Readonly<Record<string, Instructions>> = {
    inner_alloc: passed('anw_alloc', 1),
    inner_map: passed('anw_map', 4),
    inner_render: passed('anw_render', 4),
    explain: [op.localGet, 0, op.globalSet, ...message],
  };
  // The keeper's message if it has one, else the program's.
  const explaining = [
    ...getMessage,
    op.i64IsZero,
    op.if,
    typeCodes.i64,
    ...passed('explain_trap', 0),
  ];
  const bodies = [
    ...keeper.imports.map(({ name }) => stub(links[name]!)),
    ...keeper.bodies.map((_, at) => {
      const body = bodyOf(keeper, keeper.importedFunctions + at);
      const { locals, code } = edited(body, ({ kind, index }) => {
        assert(kind !== form.globalIndex && kind !== form.callIndirect, 'the keeper has no stack');
        return kind === form.call ? call(base + index) : undefined;
      });
      return concatBytes(locals, code);
    }),
    stub([...explaining, op.else, ...getMessage, op.end]),
  ];
  const replaced = new Map([...keeper.exported].map(([name, at]) => [name, base + at]));
  replaced.set('explain_trap', base + bodies.length - 1);

  const exports = sectionReader(inner, sectionIds.export)
    .list(readExport)
    .map(([name, kind, index]) => encodeExport([name, kind, replaced.get(name) ?? index]));
  const types = [
    ...keeper.functions.map((type) => inner.types.length + type),
    inner.functions[inner.exported.get('explain_trap')!]!,
  ];
  const messageGlobal = [typeCodes.i64, 1, op.i64Const, 0, op.end];
  const changed = {
    type: encodeList(keeper.types.map(encodeType), sectionReader(inner, sectionIds.type)),
    function: encodeList(types.map(unsigned), sectionReader(inner, sectionIds.function)),
    global: encodeList([messageGlobal], sectionReader(inner, sectionIds.global)),
    export: encodeList(exports),
    code: encodeList(bodies.map(sized), sectionReader(inner, sectionIds.code)),
  };
  const customs = readModule(inner.bytes)
    .customs.filter(({ name }) => name !== outputSection)
    .map(({ name, start, end }) => customSection(name, inner.bytes.subarray(start, end)));
  return joinBytes([encodeModule(changed, inner), ...customs]);
}
