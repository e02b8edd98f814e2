/** Parses the outline of a WebAssembly module: sections and types, not instructions. */
import { mark } from '../assert.ts';
import type { FunctionType } from './abi.ts';
import { ProgramError } from './error.ts';
import { firstImport, readImportType } from './imports.ts';
import { Reader } from './reader.ts';

/**
 * Limits: functions of a program, bytes of one body, locals of one function, elements of all
 * tables.
 */
export const functionCountMax = 20_000;
export const functionBytesMax = 256 * 1024;
export const localCountMax = 4_096;
export const tableElementCountMax = 65_536;

/** The outline limits that depend on the rewriter version. */
export type OutlineLimits = {
  readonly functions: number;
  readonly functionBytes: number;
  readonly tableElements: number;
};

/** Limits of rewriter 2. Compilers emit about 300 bytes per function, and Go puts each in a table. */
export const largeOutlineLimits: OutlineLimits = {
  functions: 100_000,
  functionBytes: 1024 * 1024,
  tableElements: 131_072,
};

export type CustomSection = {
  readonly name: string;
  /** The byte range of its content in the module. */
  readonly start: number;
  readonly end: number;
};

export type MemoryType = {
  readonly offset: number;
  readonly pagesMin: number;
  /** Null when the module declares none. */
  readonly pagesMax: number | null;
};

export type ModuleExport = {
  readonly name: string;
  readonly kind: 'function' | 'table' | 'memory' | 'global';
  readonly index: number;
  readonly offset: number;
};

/** What admission checks. */
export type ModuleOutline = {
  readonly types: readonly FunctionType[];
  /** Index of the type of each function that is defined in the module. */
  readonly functions: readonly number[];
  readonly memories: readonly MemoryType[];
  readonly exports: readonly ModuleExport[];
  readonly customs: readonly CustomSection[];
  /** Fuel for initializing an instance: memory, tables, globals, exports, segments. */
  readonly setupFuel: number;
  /** The position of the import section, and its first import; null without imports. */
  readonly imports: {
    readonly offset: number;
    readonly reason: string;
    /** The index of its type, if the only import is the function that reads rows. */
    readonly readType: number | null;
  } | null;
};

type OutlineDraft = { -readonly [K in keyof ModuleOutline]: ModuleOutline[K] };

/** The required order of sections 1 to 12, by id: the data count (12) comes before the code (10). */
export const sectionPlaces = [0, 1, 2, 3, 4, 5, 7, 8, 9, 10, 12, 13, 11];
const valueTypeLetters: Readonly<Record<number, string>> = {
  127: 'i',
  126: 'I',
  125: 'f',
  124: 'F',
  123: 'v',
  112: 'r',
  111: 'r',
};
/**
 * Fuel for each byte of globals, exports, element segments and data, which are initialized in every
 * instance; an engine creates an object for each export and each function in a table.
 */
const setupFuelPerByte: Readonly<Record<number, number>> = { 6: 1, 7: 4, 9: 4, 11: 1 };
/** Fuel for each initial page of memory. */
const setupFuelPerPage = 2_000;
export const exportKinds = ['function', 'table', 'memory', 'global'] as const;
export const moduleMagic = Uint8Array.of(0, 0x61, 0x73, 0x6d, 1, 0, 0, 0);

/** @throws {@link ProgramError} `PROGRAM_UNSUPPORTED`, always. */
export function unsupported(offset: number, what: string): never {
  mark('X4');
  throw new ProgramError('PROGRAM_UNSUPPORTED', offset, `${what} is not supported`);
}

/** @throws {@link ProgramError} `PROGRAM_LIMIT`, always. */
export function limit(offset: number, what: string, max: number): never {
  mark('X5');
  throw new ProgramError('PROGRAM_LIMIT', offset, `${what}; at most ${max} are allowed`);
}

/**
 * Reads sections and types. For any input, it returns an outline or throws a {@link ProgramError}.
 *
 * Globals, elements, data and instructions are checked by the engine's validation and later by the
 * rewriter.
 */
export function readModule(bytes: Uint8Array, limits = largeOutlineLimits): ModuleOutline {
  const reader = new Reader(bytes);
  for (const byte of moduleMagic) if (reader.byte() !== byte) reader.malformed('no module header');
  const draft: OutlineDraft = {
    types: [],
    functions: [],
    memories: [],
    exports: [],
    customs: [],
    setupFuel: 0,
    imports: null,
  };
  const customs: CustomSection[] = [];
  let lastRank = 0;
  while (!reader.done) {
    const offset = reader.at;
    const id = reader.byte();
    const section = reader.part(reader.u32());
    if (id === 0) {
      customs.push({ name: section.name(), start: section.at, end: section.end });
      continue;
    }
    const next = sectionPlaces[id] ?? unsupported(offset, `section ${id}`);
    if (next <= lastRank) reader.malformed(`section ${id} is out of order`);
    lastRank = next;
    readSection(draft, id, section, offset, limits);
  }
  return { ...draft, customs };
}

function readSection(
  draft: OutlineDraft,
  id: number,
  section: Reader,
  offset: number,
  limits: OutlineLimits,
): void {
  draft.setupFuel += (setupFuelPerByte[id] ?? 0) * (section.end - section.at);
  switch (id) {
    case 1:
      draft.types = section.list(readFunctionType);
      break;
    case 2: {
      const { at } = section;
      const reason = firstImport(section);
      section.at = at;
      if (reason !== null) draft.imports = { offset, reason, readType: readImportType(section) };
      return;
    }
    case 3:
      draft.functions = section.list((reader) => reader.u32());
      if (draft.functions.length > limits.functions)
        limit(offset, `${draft.functions.length} functions`, limits.functions);
      break;
    case 4:
      draft.setupFuel += readTables(section, offset, limits.tableElements);
      break;
    case 5:
      draft.memories = section.list(readMemory);
      for (const { pagesMin } of draft.memories) draft.setupFuel += setupFuelPerPage * pagesMin;
      break;
    case 7:
      draft.exports = section.list(readExport);
      break;
    case 8:
      section.u32();
      break;
    case 10:
      section.list((reader) => readBody(reader, limits.functionBytes));
      break;
    default:
      return;
  }
  section.finish();
}

/** A value type as its letter in a {@link FunctionType}. */
export function readValueType(reader: Reader): string {
  const offset = reader.at;
  const byte = reader.byte();
  return valueTypeLetters[byte] ?? unsupported(offset, `value type 0x${byte.toString(16)}`);
}

function readFunctionType(reader: Reader): FunctionType {
  const offset = reader.at;
  const form = reader.byte();
  if (form !== 0x60) unsupported(offset, `type form 0x${form.toString(16)}`);
  const parameters = reader.list(readValueType);
  return `${parameters.join('')}>${reader.list(readValueType).join('')}`;
}

export function readLimits(reader: Reader): { min: number; max: number | null } {
  const offset = reader.at;
  const flags = reader.byte();
  if (flags > 1) unsupported(offset, 'a shared, 64-bit or custom-page memory or table');
  return { min: reader.u32(), max: flags === 1 ? reader.u32() : null };
}

/** The initial number of elements of all tables. */
function readTables(reader: Reader, offset: number, max: number): number {
  let elements = 0;
  reader.list((table) => {
    if (readValueType(table) !== 'r') table.malformed('a table must hold references');
    elements += readLimits(table).min;
  });
  if (elements > max) limit(offset, `${elements} table elements`, max);
  return elements;
}

function readMemory(reader: Reader): MemoryType {
  const offset = reader.at;
  const { min, max } = readLimits(reader);
  return { offset, pagesMin: min, pagesMax: max };
}

function readExport(reader: Reader): ModuleExport {
  const offset = reader.at;
  const name = reader.name();
  const kindByte = reader.byte();
  const kind = exportKinds[kindByte] ?? unsupported(offset, `export kind ${kindByte}`);
  return { name, kind, index: reader.u32(), offset };
}

function readBody(reader: Reader, max: number): void {
  const offset = reader.at;
  const body = reader.part(reader.u32());
  if (body.end - body.at > max) limit(offset, `${body.end - body.at} bytes in one function`, max);
  let locals = 0;
  body.list((group) => {
    locals += group.u32();
    readValueType(group);
  });
  if (locals > localCountMax) limit(offset, `${locals} locals in one function`, localCountMax);
}
