/** Splits a module into its sections, and encodes sections and their entries. */
import { concatBytes, joinBytes, utf8 } from '../../../protocol/bytes.ts';
import { memoryPagesMax } from '../../../protocol/wasm/limits.ts';
import type { ParsedModule } from '../../../protocol/wasm/parse.ts';
import { Reader } from '../../../protocol/wasm/reader.ts';
import { moduleMagic } from '../../../protocol/wasm/sections.ts';
import { constant, op, typeCodes, unsigned } from './instructions.ts';

/** In the order in which a module must have them. Custom sections can be anywhere. */
export const sectionIds = {
  custom: 0,
  type: 1,
  import: 2,
  function: 3,
  table: 4,
  memory: 5,
  global: 6,
  export: 7,
  start: 8,
  element: 9,
  dataCount: 12,
  code: 10,
  data: 11,
} as const;

export const externalKinds = { function: 0, table: 1, memory: 2, global: 3 } as const;

export type ModuleSection = {
  readonly id: number;
  readonly content: Uint8Array;
  /** Where the section is in the module, including its id and its length. */
  readonly start: number;
  readonly end: number;
};

/** The sections of a module, in order. Their content is not validated. */
export function readSections(module: Uint8Array): ModuleSection[] {
  const sections: ModuleSection[] = [];
  for (const reader = new Reader(module, moduleMagic.length); !reader.done; )
    sections.push({
      start: reader.at,
      id: reader.byte(),
      content: readSized(reader),
      end: reader.at,
    });
  return sections;
}

/** A reader for a section. A missing section reads as an empty list. */
export function sectionReader({ bytes, sections }: ParsedModule, id: number): Reader {
  const range = sections.get(id);
  return range === undefined
    ? new Reader(Uint8Array.of(0))
    : new Reader(bytes, range.start, range.end);
}

/** The content of a section, if the module has it. */
export function sectionContent(module: ParsedModule, id: number): Uint8Array | undefined {
  const range = module.sections.get(id);
  return range && module.bytes.subarray(range.start, range.end);
}

export function readSized(reader: Reader): Uint8Array {
  const { bytes, at, end } = reader.part(reader.u32());
  return bytes.subarray(at, end);
}

export type ImportEntry = {
  readonly module: string;
  readonly name: string;
  readonly kind: number;
  /** The index of a function's type; null for other kinds. */
  readonly type: number | null;
};

export function readImport(reader: Reader): ImportEntry {
  const entry = { module: reader.name(), name: reader.name(), kind: reader.byte(), type: null };
  if (entry.kind === externalKinds.function) return { ...entry, type: reader.u32() };
  if (entry.kind === externalKinds.global) reader.skip(2);
  else {
    if (entry.kind === externalKinds.table) reader.byte();
    const hasMaximum = reader.byte() & 1;
    reader.u32();
    if (hasMaximum) reader.u32();
  }
  return entry;
}

export type ExportEntry = readonly [name: string, kind: number, index: number];

export const memoryExport: ExportEntry = ['memory', externalKinds.memory, 0];

export function readExport(reader: Reader): ExportEntry {
  return [reader.name(), reader.byte(), reader.u32()];
}

/** The contents of a module's sections, by their names. */
export type SectionContents = {
  readonly [Name in keyof typeof sectionIds]?: Uint8Array | undefined;
};

/** Writes the sections in the required order. @param base - Has the sections that are not given. */
export function encodeModule(contents: SectionContents, base?: ParsedModule): Uint8Array {
  const sections = Object.entries(sectionIds).flatMap(([name, id]) => {
    const content = contents[name as keyof SectionContents] ?? (base && sectionContent(base, id));
    return content === undefined ? [] : sectionParts(id, content);
  });
  return joinBytes([moduleMagic, ...sections]);
}

/** A section's id and length, followed by the pieces of its content. */
export function sectionParts(id: number, ...content: readonly Uint8Array[]): Uint8Array[] {
  const length = content.reduce((sum, piece) => sum + piece.length, 0);
  return [Uint8Array.of(id, ...unsigned(length)), ...content];
}

export function customSection(name: string, content: Uint8Array): Uint8Array {
  return joinBytes(sectionParts(sectionIds.custom, sized(utf8(name)), content));
}

type EncodedEntry = Uint8Array | readonly number[];

/** A count and its entries. @param before - A list whose entries come first. */
export function encodeList(entries: readonly EncodedEntry[], before?: Reader): Uint8Array {
  const count = Uint8Array.from(unsigned(entries.length + (before?.u32() ?? 0)));
  const kept = before === undefined ? [] : [before.bytes.subarray(before.at, before.end)];
  const added = entries.map((one) => (one instanceof Uint8Array ? one : Uint8Array.from(one)));
  return joinBytes([count, ...kept, ...added]);
}

/** The length of the bytes, then the bytes. */
export function sized(bytes: Uint8Array): Uint8Array {
  return concatBytes(Uint8Array.from(unsigned(bytes.length)), bytes);
}

/** A 32-bit integer as it is stored in memory. */
export function word(value: number): Uint8Array {
  return Uint8Array.of(value, value >> 8, value >> 16, value >> 24);
}

export function encodeType(
  type: Readonly<Record<'parameters' | 'results', EncodedEntry>>,
): number[] {
  const lists = [type.parameters, type.results].flatMap((one) => [...unsigned(one.length), ...one]);
  return [typeCodes.function, ...lists];
}

export function encodeExport([name, kind, index]: ExportEntry): number[] {
  return [...sized(utf8(name)), kind, ...unsigned(index)];
}

/** The memory section of a program: one memory, which can grow to the protocol's limit. */
export function encodeMemory(pages: number): Uint8Array {
  return encodeList([[1, ...unsigned(pages), ...unsigned(memoryPagesMax)]]);
}

/** The table section: one table of functions. */
export function encodeTable(slots: number): Uint8Array {
  return encodeList([[typeCodes.funcref, 0, ...unsigned(slots)]]);
}

/** A mutable i32 global. */
export function encodeGlobal(value: number): number[] {
  return [typeCodes.i32, 1, ...constant(value), op.end];
}

/** A segment that puts functions into the table, starting at a slot. */
export function encodeElements(slot: number, functions: readonly number[]): Uint8Array {
  const offset = Uint8Array.of(0, ...constant(slot), op.end);
  return concatBytes(offset, encodeList(functions.map(unsigned)));
}

export type DataPiece = { readonly at: number; readonly bytes: Uint8Array };

/** A segment that is copied into the memory of each new instance. */
export function encodeData({ at, bytes }: DataPiece): Uint8Array {
  return concatBytes(Uint8Array.of(0, ...constant(at), op.end, ...unsigned(bytes.length)), bytes);
}
