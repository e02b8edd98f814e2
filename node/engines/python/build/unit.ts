/** Parses Emscripten's main and side modules, which use features that programs may not have. */

import { assert } from '../../../../protocol/assert.ts';
import { Reader } from '../../../../protocol/wasm/reader.ts';
import { op } from '../../../program/linker/instructions.ts';
import {
  externalKinds,
  readExport,
  readImport,
  readSections,
  readSized,
  sectionIds,
} from '../../../program/linker/sections.ts';

export type UnitType = {
  readonly parameters: readonly number[];
  readonly results: readonly number[];
  /** Equal for equal types. */
  readonly key: string;
};
export type UnitImport = { readonly module: string; readonly name: string };
/** A constant expression: a number, plus the value of an imported global if there is one. */
export type UnitConstant = { readonly offset: number; readonly global: number | null };

export type Unit = {
  /** What a side module needs: bytes of memory, and slots in the function table. */
  memoryBytes: number;
  slots: number;
  start: number | null;
  types: UnitType[];
  /** The type of each function, starting with the imported ones. */
  readonly functions: UnitType[];
  readonly imports: UnitImport[];
  readonly importedGlobals: UnitImport[];
  globals: { readonly isMutable: boolean; readonly value: UnitConstant }[];
  readonly exportedFunctions: Map<string, number>;
  readonly exportedGlobals: Map<string, number>;
  elements: { readonly at: UnitConstant; readonly functions: readonly number[] }[];
  data: { readonly at: UnitConstant; readonly bytes: Uint8Array }[];
  bodies: Uint8Array[];
};

export function readSigned(reader: Reader): number {
  let value = 0;
  for (let shift = 7; ; shift += 7) {
    const byte = reader.byte();
    value |= (byte & 0x7f) << (shift - 7);
    if (byte < 0x80) return shift < 32 && byte & 0x40 ? value | (-1 << shift) : value;
  }
}

export function readUnit(bytes: Uint8Array): Unit {
  const unit: Unit = {
    memoryBytes: 0,
    slots: 0,
    start: null,
    types: [],
    functions: [],
    imports: [],
    importedGlobals: [],
    globals: [],
    exportedFunctions: new Map(),
    exportedGlobals: new Map(),
    elements: [],
    data: [],
    bodies: [],
  };
  for (const { id, content } of readSections(bytes)) readSection(unit, id, new Reader(content));
  return unit;
}

function readSection(unit: Unit, id: number, reader: Reader): void {
  const indexes = (): number[] => reader.list(() => reader.u32());
  switch (id) {
    case sectionIds.custom:
      if (reader.name() === 'dylink.0' && reader.byte() === 1) {
        const needs = reader.part(reader.u32());
        unit.memoryBytes = needs.u32();
        needs.u32();
        unit.slots = needs.u32();
      }
      break;
    case sectionIds.type:
      unit.types = reader.list(() => {
        reader.byte();
        const parameters = [...readSized(reader)];
        const results = [...readSized(reader)];
        return { parameters, results, key: `${parameters}>${results}` };
      });
      break;
    case sectionIds.import:
      for (const { module, name, kind, type } of reader.list(readImport)) {
        if (kind === externalKinds.global) unit.importedGlobals.push({ module, name });
        if (type === null) continue;
        unit.functions.push(unit.types[type]!);
        unit.imports.push({ module, name });
      }
      break;
    case sectionIds.function:
      for (const type of indexes()) unit.functions.push(unit.types[type]!);
      break;
    case sectionIds.global:
      unit.globals = reader.list(() => {
        reader.byte();
        return { isMutable: reader.byte() === 1, value: readConstant(reader) };
      });
      break;
    case sectionIds.export:
      for (const [name, kind, index] of reader.list(readExport)) {
        if (kind === externalKinds.function) unit.exportedFunctions.set(name, index);
        if (kind === externalKinds.global) unit.exportedGlobals.set(name, index);
      }
      break;
    case sectionIds.start:
      unit.start = reader.u32();
      break;
    case sectionIds.element:
      unit.elements = reader.list(() => ({ at: readOffset(reader), functions: indexes() }));
      break;
    case sectionIds.code:
      unit.bodies = reader.list(readSized);
      break;
    case sectionIds.data:
      unit.data = reader.list(() => ({ at: readOffset(reader), bytes: readSized(reader) }));
      break;
  }
}

function readOffset(reader: Reader): UnitConstant {
  assert(reader.u32() === 0, 'a segment is active');
  return readConstant(reader);
}

function readConstant(reader: Reader): UnitConstant {
  let offset = 0;
  let global: number | null = null;
  for (let opcode = reader.byte(); opcode !== op.end; opcode = reader.byte()) {
    if (opcode === op.i32Const) offset += readSigned(reader);
    else if (opcode === op.globalGet) global = reader.u32();
    else assert(opcode === op.add, 'a constant is a sum');
  }
  return { offset, global };
}
