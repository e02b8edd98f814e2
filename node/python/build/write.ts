/** Encodes linked code and the state of its interpreter as a WASI command. */
import { joinBytes, utf8 } from '../../../protocol/bytes.ts';
import { memoryPagesMax } from '../../../protocol/wasm/limits.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { Writer } from '../../../protocol/wasm/writer.ts';
import type { DataPiece } from '../../linker/link.ts';
import { constant, unsigned } from '../../wasi/module.ts';
import { type LinkedCode, segmentNames } from './link.ts';
import { op, typeCodes } from './opcodes.ts';
import { externalKinds, sectionIds } from './unit.ts';

export type InterpreterState = {
  readonly pages: number;
  readonly data: readonly DataPiece[];
  readonly mutableGlobals: readonly number[];
  /** The standard library, as a zip file. */
  readonly library: Uint8Array;
};

export type ExportEntry = readonly [name: string, kind: number, index: number];

/** All data is passive, so a call that only combines results copies none of it. */
export function writeCommand(code: LinkedCode, state: InterpreterState): Uint8Array {
  const { imports, functions, table } = code;
  const segments = {
    snapshot: joinBytes([
      ...state.data.flatMap(({ at, bytes }) => [word(at), withLength(bytes)]),
      new Uint8Array(8),
    ]),
    library: withLength(state.library),
    archive: withLength(new Uint8Array()),
  };
  const types = encodeList(code.types, (out, { parameters, results }) =>
    out.op(typeCodes.function, parameters.length, ...parameters, results.length, ...results),
  );
  const imported = encodeList([...imports.entries()], (out, [at, { module, name }]) => {
    out.sized(utf8(module));
    out.sized(utf8(name));
    out.op(externalKinds.function, ...unsigned(functions[at]!));
  });
  const globals = encodeList(state.mutableGlobals, (out, value) =>
    out.op(typeCodes.i32, 1, ...constant(value), op.end),
  );
  const exports = encodeExports([
    ['memory', externalKinds.memory, 0],
    ...[...code.exports].map(([name, at]): ExportEntry => [name, externalKinds.function, at]),
    ...state.mutableGlobals.map((_, at): ExportEntry => [`global ${at}`, externalKinds.global, at]),
  ]);
  const elements = joinBytes([Uint8Array.of(1, 0, ...constant(1), op.end), encodeIndexes(table)]);
  return encodeModule([
    [sectionIds.type, types],
    [sectionIds.import, imported],
    [sectionIds.function, encodeIndexes(functions.slice(imports.length))],
    [sectionIds.table, Uint8Array.of(1, typeCodes.funcref, 0, ...unsigned(table.length + 1))],
    [sectionIds.memory, Uint8Array.of(1, 1, ...unsigned(state.pages), ...unsigned(memoryPagesMax))],
    [sectionIds.global, globals],
    [sectionIds.export, exports],
    [sectionIds.element, elements],
    [sectionIds.dataCount, Uint8Array.of(segmentNames.length)],
    [sectionIds.code, encodeList(code.bodies, (out, body) => out.sized(body))],
    [sectionIds.data, encodeSegments(segmentNames.map((name) => segments[name]))],
  ]);
}

export function encodeModule(sections: Iterable<readonly [number, Uint8Array]>): Uint8Array {
  const parts = [...sections].flatMap(([id, content]) => [
    Uint8Array.of(id, ...unsigned(content.length)),
    content,
  ]);
  return joinBytes([moduleMagic, ...parts]);
}

export function encodeList<T>(
  entries: readonly T[],
  write: (out: Writer, entry: T) => void,
): Uint8Array {
  const out = new Writer();
  out.unsigned(entries.length);
  for (const entry of entries) write(out, entry);
  return out.written;
}

export function encodeIndexes(indexes: readonly number[]): Uint8Array {
  return encodeList(indexes, (out, index) => out.unsigned(index));
}

export function encodeExports(exports: readonly ExportEntry[]): Uint8Array {
  return encodeList(exports, (out, [name, kind, index]) => {
    out.sized(utf8(name));
    out.op(kind, ...unsigned(index));
  });
}

export function encodeSegments(segments: readonly Uint8Array[]): Uint8Array {
  return encodeList(segments, (out, bytes) => {
    out.byte(1);
    out.sized(bytes);
  });
}

/** Code cannot ask for the length of a segment, so the length comes first. */
export function withLength(bytes: Uint8Array): Uint8Array {
  return joinBytes([word(bytes.length), bytes]);
}

function word(value: number): Uint8Array {
  return Uint8Array.of(value, value >> 8, value >> 16, value >> 24);
}
