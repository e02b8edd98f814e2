/** Parses a whole WebAssembly module for the rewriter: its sections and where its code is. */
import { mark } from '../assert.ts';
import { reservedPrefix } from './abi.ts';
import { ProgramError } from './error.ts';
import { firstImport, readImportType, shownName } from './imports.ts';
import { engineLimits, type InstrumentLimits } from './limits.ts';
import { Reader } from './reader.ts';
import {
  exportKinds,
  limit,
  moduleMagic,
  readLimits,
  readValueType,
  sectionPlaces,
  unsupported,
} from './sections.ts';

/** Which imports the rewriter allows: none for programs, `read` for those of tables, any for tests of engines. */
export type ImportRule = 'none' | 'read' | 'any';

/** A function type: its value types as the bytes of the binary format. */
export type Signature = {
  readonly parameters: Uint8Array;
  readonly results: Uint8Array;
  /** Equal for two types if and only if they are the same. */
  readonly key: string;
};

/** A part of the module: `bytes[start..end)`. */
export type Range = { readonly start: number; readonly end: number };

/**
 * What the rewriter needs to know about a module. Function indexes start with the imported
 * functions.
 */
export type ParsedModule = {
  readonly bytes: Uint8Array;
  /** The contents of its sections, by number, without custom sections. */
  readonly sections: ReadonlyMap<number, Range>;
  readonly types: readonly Signature[];
  /** Index of the type of each function. */
  readonly functions: readonly number[];
  readonly importedFunctions: number;
  readonly bodies: readonly Range[];
  readonly tables: number;
  readonly globals: number;
  readonly importedGlobals: number;
  readonly elements: number;
  /** Number of data segments that the code may reference. */
  readonly dataSegments: number;
  /** Pages that the memory may grow to; null without a memory. */
  readonly pagesMax: number | null;
  readonly exports: number;
  readonly start: number | null;
  /** Whether any function type or global uses vectors. */
  readonly vectors: boolean;
  /**
   * 1 for each function that can be called indirectly or from outside: in a table, export or
   * `ref.func`.
   */
  readonly escaping: Uint8Array;
};

type ModuleDraft = { -readonly [K in keyof ParsedModule]: ParsedModule[K] } & {
  readonly limits: InstrumentLimits;
  readonly functions: number[];
  tableElements: number;
};

/** @throws {@link ProgramError} if the module is malformed, not allowed or exceeds a limit. */
export function parseModule(
  bytes: Uint8Array,
  limits: InstrumentLimits,
  imports: ImportRule,
): ParsedModule {
  if (bytes.length > limits.moduleBytes)
    limit(limits.moduleBytes, 'the module', limits.moduleBytes);
  const reader = new Reader(bytes);
  for (const byte of moduleMagic) if (reader.byte() !== byte) reader.malformed('no module header');
  const sections = new Map<number, Range>();
  const draft = emptyDraft(bytes, limits, sections);
  let place = 0;
  while (!reader.done) {
    const offset = reader.at;
    const id = reader.byte();
    const section = reader.part(reader.u32());
    if (id === 0) {
      section.name();
      mark('X61');
      continue;
    }
    const next = sectionPlaces[id] ?? unsupported(offset, `section ${id}`);
    if (next <= place) reader.malformed(`section ${id} is out of order`);
    place = next;
    sections.set(id, { start: section.at, end: section.end });
    if (id === 2 && imports !== 'any') refuseImports(section, offset, imports);
    readSection(draft, id, section);
    section.finish();
  }
  finish(draft, reader);
  return draft;
}

function emptyDraft(
  bytes: Uint8Array,
  limits: InstrumentLimits,
  sections: ParsedModule['sections'],
): ModuleDraft {
  return {
    bytes,
    limits,
    sections,
    types: [],
    functions: [],
    importedFunctions: 0,
    bodies: [],
    tables: 0,
    globals: 0,
    importedGlobals: 0,
    elements: 0,
    dataSegments: 0,
    pagesMax: null,
    exports: 0,
    start: null,
    vectors: false,
    escaping: new Uint8Array(0),
    tableElements: 0,
  };
}

function refuseImports(section: Reader, offset: number, rule: ImportRule): void {
  const { at } = section;
  const reason = firstImport(section);
  section.at = at;
  const isAllowed = rule === 'read' && readImportType(section) !== null;
  if (reason !== null && !isAllowed) {
    mark('X36');
    throw new ProgramError('PROGRAM_IMPORTS', offset, reason);
  }
  section.at = at;
}

function readSection(draft: ModuleDraft, id: number, section: Reader): void {
  switch (id) {
    case 1:
      readTypeSection(draft, section);
      break;
    case 2:
      section.each((reader) => readImport(draft, reader));
      break;
    case 3:
      readFunctions(draft, section);
      break;
    case 4:
      section.each((reader) => readTable(draft, reader));
      break;
    case 5:
      section.each((reader) => readMemory(draft, reader));
      break;
    case 6:
      section.each((reader) => readGlobal(draft, reader));
      break;
    case 7:
      draft.exports = section.each((reader) => readExport(draft, reader));
      break;
    case 8:
      draft.start = readEscaping(draft, section);
      break;
    case 9:
      draft.elements = section.each((reader) => readElements(draft, reader));
      break;
    case 10:
      draft.bodies = section.list((reader) => readBody(draft, reader));
      break;
    case 11:
      section.each((reader) => readData(draft, reader));
      break;
    default:
      draft.dataSegments = section.u32();
  }
}

function readGlobal(draft: ModuleDraft, reader: Reader): void {
  readGlobalType(draft, reader);
  readConstant(draft, reader);
  draft.globals += 1;
}

function countDefinitions(reader: Reader, count: number): void {
  // Leaves room for what the rewriter adds: a clone and a type for each function, and two globals.
  const max = engineLimits.definitions / 2 - 2;
  if (count > max) limit(reader.at, `${count} definitions of one kind`, max);
}

function readTypeSection(draft: ModuleDraft, section: Reader): void {
  const offset = section.at;
  const max = Math.min(draft.limits.types, engineLimits.definitions / 2);
  const count = section.count();
  if (count > max) limit(offset, `${count} types`, max);
  section.at = offset;
  draft.types = section.list((reader) => readSignature(draft, reader));
}

function readGlobalType(draft: ModuleDraft, reader: Reader): void {
  if (readValueType(reader) === 'v') draft.vectors = true;
  if (reader.byte() > 1) reader.malformed('a global has an invalid mutability flag');
}

/** The index of a function that can be called indirectly or from outside. */
function readEscaping(draft: ModuleDraft, reader: Reader): number {
  // All functions are known here: imports and the function section come before any reference.
  const { functions } = draft;
  if (draft.escaping.length < functions.length) draft.escaping = new Uint8Array(functions.length);
  const index = reader.index(functions.length, 'function');
  draft.escaping[index] = 1;
  return index;
}

function readTypes(draft: ModuleDraft, reader: Reader): Uint8Array {
  const { arity } = draft.limits;
  const offset = reader.at;
  const count = reader.u32();
  if (count > arity) limit(offset, `${count} parameters or results`, arity);
  const { at } = reader;
  for (let i = 0; i < count; i++) if (readValueType(reader) === 'v') draft.vectors = true;
  return reader.bytes.subarray(at, reader.at);
}

function readSignature(draft: ModuleDraft, reader: Reader): Signature {
  const offset = reader.at;
  const form = reader.byte();
  if (form !== 0x60) unsupported(offset, `type form 0x${form.toString(16)}`);
  const parameters = readTypes(draft, reader);
  const results = readTypes(draft, reader);
  return { parameters, results, key: `${parameters.join()}>${results.join()}` };
}

function readImport(draft: ModuleDraft, reader: Reader): void {
  reader.name();
  reader.name();
  const offset = reader.at;
  switch (reader.byte()) {
    case 0:
      draft.functions.push(readTypeIndex(draft, reader));
      draft.importedFunctions += 1;
      countDefinitions(reader, draft.functions.length);
      break;
    case 1:
      readTable(draft, reader);
      break;
    case 2:
      readMemory(draft, reader);
      break;
    case 3:
      readGlobalType(draft, reader);
      draft.globals += 1;
      draft.importedGlobals += 1;
      break;
    default:
      unsupported(offset, 'an import that is not a function, table, memory or global');
  }
}

function readTypeIndex(draft: ModuleDraft, reader: Reader): number {
  const index = reader.u32();
  if (index >= draft.types.length) reader.malformed(`type ${index} does not exist`);
  return index;
}

function readFunctions(draft: ModuleDraft, section: Reader): void {
  const offset = section.at;
  const { functions } = draft.limits;
  const count = section.count();
  if (count > functions) limit(offset, `${count} functions`, functions);
  for (let i = 0; i < count; i++) draft.functions.push(readTypeIndex(draft, section));
  countDefinitions(section, draft.functions.length);
}

function readTable(draft: ModuleDraft, reader: Reader): void {
  const offset = reader.at;
  if (readValueType(reader) !== 'r') reader.malformed('a table must hold references');
  draft.tables += 1;
  draft.tableElements += readLimits(reader).min;
  const { tableElements } = draft.limits;
  if (draft.tableElements > tableElements)
    limit(offset, `${draft.tableElements} table elements`, tableElements);
}

function readMemory(draft: ModuleDraft, reader: Reader): void {
  const offset = reader.at;
  const { min, max } = readLimits(reader);
  if (draft.pagesMax !== null) unsupported(offset, 'a second memory');
  const pages = Math.min(draft.limits.memoryPages, engineLimits.memoryPages);
  if (min > pages) limit(offset, `${min} pages of memory`, pages);
  draft.pagesMax = Math.min(max ?? engineLimits.memoryPages, pages);
}

/** A constant expression of WebAssembly 2.0: one instruction and its end. */
function readConstant(draft: ModuleDraft, reader: Reader): void {
  for (;;) {
    const offset = reader.at;
    const opcode = reader.byte();
    if (opcode === 0x0b) return;
    if (opcode === 0x41) reader.skipInteger(5);
    else if (opcode === 0x42) reader.skipInteger(10);
    else if (opcode === 0x43) reader.skip(4);
    else if (opcode === 0x44) reader.skip(8);
    else if (opcode === 0x23) reader.index(draft.globals, 'global');
    else if (opcode === 0xd0) readValueType(reader);
    else if (opcode === 0xd2) readEscaping(draft, reader);
    else if (opcode === 0xfd && reader.u32() === 12) reader.skip(16);
    else {
      mark('X37');
      unsupported(offset, `the instruction 0x${opcode.toString(16)} in a constant`);
    }
  }
}

function readExport(draft: ModuleDraft, reader: Reader): void {
  const offset = reader.at;
  const name = reader.name();
  if (name.startsWith(reservedPrefix)) {
    mark('X38');
    const reason = `the export ${shownName(name)} has a reserved name; rename it`;
    throw new ProgramError('PROGRAM_UNKNOWN_EXPORT', offset, reason);
  }
  const kind = reader.byte();
  if (exportKinds[kind] === undefined) unsupported(offset, `export kind ${kind}`);
  if (kind === 0) readEscaping(draft, reader);
  else if (kind === 1) reader.index(draft.tables, 'table');
  else if (kind === 2) reader.index(draft.pagesMax === null ? 0 : 1, 'memory');
  else reader.index(draft.globals, 'global');
}

function readElements(draft: ModuleDraft, reader: Reader): void {
  const flags = reader.u32();
  if (flags > 7) reader.malformed(`element segment of kind ${flags}`);
  const passive = flags & 1;
  const explicit = flags & 2;
  const expressions = flags & 4;
  if (passive === 0) {
    if (explicit !== 0) reader.index(draft.tables, 'table');
    else if (draft.tables === 0) reader.malformed('elements without a table');
    readConstant(draft, reader);
  }
  if (passive !== 0 || explicit !== 0) {
    if (expressions !== 0) readValueType(reader);
    else if (reader.byte() !== 0) reader.malformed('an element must be a function');
  }
  reader.each((entry) => {
    if (expressions !== 0) readConstant(draft, entry);
    else readEscaping(draft, entry);
  });
}

function readBody(draft: ModuleDraft, reader: Reader): Range {
  const offset = reader.at;
  const { at, end } = reader.part(reader.u32());
  const max = Math.min(draft.limits.functionBytes, engineLimits.functionBytes);
  if (end - at > max) limit(offset, `${end - at} bytes in one function`, max);
  return { start: at, end };
}

function readData(draft: ModuleDraft, reader: Reader): void {
  const flags = reader.u32();
  if (flags > 2) reader.malformed(`data segment of kind ${flags}`);
  if (flags === 2 && reader.u32() !== 0) reader.malformed('data of a second memory');
  if (flags !== 1) readConstant(draft, reader);
  reader.skip(reader.u32());
}

function finish(draft: ModuleDraft, reader: Reader): void {
  const { functions, importedFunctions, bodies } = draft;
  if (bodies.length !== functions.length - importedFunctions)
    reader.malformed(`${functions.length - importedFunctions} functions, ${bodies.length} bodies`);
  countDefinitions(reader, draft.globals);
  if (draft.exports > engineLimits.exports - 3)
    limit(reader.at, `${draft.exports} exports`, engineLimits.exports - 3);
  if (draft.escaping.length < functions.length) draft.escaping = new Uint8Array(functions.length);
}
