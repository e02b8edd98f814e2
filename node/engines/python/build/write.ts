/** Encodes linked code and the state of its interpreter as a WASI command. */

import { joinBytes, utf8 } from '../../../../protocol/bytes.ts';
import { unsigned } from '../../../program/linker/instructions.ts';
import {
  type DataPiece,
  type ExportEntry,
  encodeElements,
  encodeExport,
  encodeGlobal,
  encodeList,
  encodeMemory,
  encodeModule,
  encodeTable,
  encodeType,
  externalKinds,
  memoryExport,
  sized,
  word,
} from '../../../program/linker/sections.ts';
import { type LinkedCode, segmentNames } from './link.ts';

export type InterpreterState = {
  readonly pages: number;
  readonly data: readonly DataPiece[];
  readonly mutableGlobals: readonly number[];
  /** The standard library, as a zip file. */
  readonly library: Uint8Array;
};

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
  const imported = imports.map(({ module, name }, at) => [
    ...sized(utf8(module)),
    ...sized(utf8(name)),
    externalKinds.function,
    ...unsigned(functions[at]!),
  ]);
  const exports = [
    memoryExport,
    ...[...code.exports].map(([name, at]): ExportEntry => [name, externalKinds.function, at]),
    ...state.mutableGlobals.map((_, at): ExportEntry => [`global ${at}`, externalKinds.global, at]),
  ];
  return encodeModule({
    type: encodeList(code.types.map(encodeType)),
    import: encodeList(imported),
    function: encodeList(functions.slice(imports.length).map(unsigned)),
    table: encodeTable(table.length + 1),
    memory: encodeMemory(state.pages),
    global: encodeList(state.mutableGlobals.map(encodeGlobal)),
    export: encodeList(exports.map(encodeExport)),
    element: encodeList([encodeElements(1, table)]),
    dataCount: Uint8Array.of(segmentNames.length),
    code: encodeList(code.bodies.map(sized)),
    data: encodePassiveData(segmentNames.map((name) => segments[name])),
  });
}

export function encodePassiveData(segments: readonly Uint8Array[]): Uint8Array {
  return encodeList(segments.map((bytes) => joinBytes([Uint8Array.of(1), sized(bytes)])));
}

/** Code cannot ask for the length of a segment, so the length comes first. */
export function withLength(bytes: Uint8Array): Uint8Array {
  return joinBytes([word(bytes.length), bytes]);
}
