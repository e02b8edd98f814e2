/** Admission of programs: decides from the bytes alone whether seats may run them. */
import { mark } from '../assert.ts';
import { compareBytes } from '../bytes.ts';
import { largeRewriterVersion, rewriterVersion, tableRewriterVersion } from '../params.ts';
import {
  abiMarker,
  abiPrefix,
  type FunctionType,
  jobExports,
  memoryExport,
  noiseExports,
  optionalExports,
  type ProgramExports,
  readImport,
  requiredExports,
  reservedPrefix,
  transactExport,
} from './abi.ts';
import { ProgramError, type ProgramRejectionCode } from './error.ts';
import { shownName } from './imports.ts';
import { limitsOfRewriter, memoryPagesMax } from './limits.ts';
import { type Manifest, manifestOf } from './manifest.ts';
import { type ModuleExport, type ModuleOutline, moduleMagic, readModule } from './sections.ts';

/** The host function that admission needs: the engine's module validation. */
export type ProgramValidation = { readonly validate: (bytes: Uint8Array) => boolean };

/** The result of {@link admitProgram}: the program's properties, or why it was rejected. */
export type Admission =
  | {
      readonly kind: 'ok';
      readonly exports: ProgramExports;
      readonly manifest: Manifest;
      /** Maximum size of the program's memory, in pages of 64 KiB. */
      readonly memoryPagesMax: number;
      /** Fuel for initializing an instance. It is charged on every call. */
      readonly setupFuel: number;
    }
  | {
      readonly kind: 'rejected';
      readonly code: ProgramRejectionCode;
      /** Position in the program at which the problem was found. */
      readonly offset: number;
      readonly reason: string;
    };

/**
 * Decides whether bytes are a program of ABI version 1. It never throws.
 *
 * The engine validates the original first, so the following rules can assume well-typed code. They
 * are the same on every host. The rewriter checks the instructions.
 * @see spec/protocol/execution.md X1 to X14
 */
export function admitProgram(
  bytes: Uint8Array,
  validation: ProgramValidation,
  rewriter = rewriterVersion,
): Admission {
  try {
    return { kind: 'ok', ...examine(bytes, validation, rewriter) };
  } catch (error) {
    if (error instanceof ProgramError) return { kind: 'rejected', ...error.detail };
    throw error;
  }
}

/**
 * Refuses a program that is too large, for hosts that check a file's size before they read it.
 * @throws {@link ProgramError} `PROGRAM_TOO_LARGE`
 * @see spec/protocol/execution.md X1
 */
export function limitBytes(byteCount: number, rewriter = rewriterVersion): void {
  const { moduleBytes } = limitsOfRewriter(rewriter);
  if (byteCount <= moduleBytes) return;
  mark('X1');
  const reason = `${byteCount} bytes; a program can have at most ${moduleBytes}`;
  refuse('PROGRAM_TOO_LARGE', moduleBytes, reason);
}

function refuse(code: ProgramRejectionCode, offset: number, reason: string): never {
  throw new ProgramError(code, offset, reason);
}

function examine(bytes: Uint8Array, { validate }: ProgramValidation, rewriter: number) {
  limitBytes(bytes.length, rewriter);
  if (compareBytes(bytes.subarray(0, moduleMagic.length), moduleMagic) !== 0 || !validate(bytes)) {
    mark('X2');
    const reason = 'not a WebAssembly module that the engine accepts; compile the program again';
    refuse('PROGRAM_NOT_WASM', 0, reason);
  }
  const outline = readModule(bytes, limitsOfRewriter(rewriter));
  if (outline.imports !== null && !mayImport(outline, rewriter)) {
    mark('X6');
    refuse('PROGRAM_IMPORTS', outline.imports.offset, outline.imports.reason);
  }
  const pages = memoryPages(outline, bytes.length);
  const exports = programExports(outline, bytes.length, rewriter);
  const manifest = manifestOf(bytes, outline.customs);
  mark('X14');
  return { exports, manifest, memoryPagesMax: pages, setupFuel: outline.setupFuel };
}

/** @see spec/protocol/transactions.md Z140 */
function mayImport({ imports, types, exports }: ModuleOutline, rewriter: number): boolean {
  if (rewriter !== tableRewriterVersion) return false;
  mark('Z140');
  const isRead = types[imports?.readType ?? -1] === readImport.type;
  return isRead && exports.some(({ name }) => name === transactExport.name);
}

function memoryPages({ memories, exports }: ModuleOutline, end: number): number {
  const exported = exports.find(({ name }) => name === memoryExport);
  const [memory] = memories;
  const wrong = (offset: number, reason: string): never => {
    mark('X8');
    return refuse('PROGRAM_MEMORY', offset, reason);
  };
  if (memory === undefined || memories.length > 1)
    return wrong(end, `${memories.length} memories; a program must define exactly one`);
  if (exported === undefined || exported.kind !== 'memory')
    return wrong(exported?.offset ?? end, 'the memory is not exported as "memory"');
  const { offset, pagesMin, pagesMax } = memory;
  if (pagesMax === null)
    return wrong(offset, `the memory declares no maximum; declare at most ${memoryPagesMax} pages`);
  if (pagesMax > memoryPagesMax || pagesMin > pagesMax)
    return wrong(
      offset,
      `the memory is ${pagesMin} to ${pagesMax} pages; at most ${memoryPagesMax}`,
    );
  return pagesMax;
}

function programExports(outline: ModuleOutline, end: number, rewriter: number): ProgramExports {
  const noise = rewriter === largeRewriterVersion ? noiseExports : [];
  const known = new Map([...requiredExports, ...optionalExports, ...noise]);
  if (rewriter === tableRewriterVersion) known.set(transactExport.name, transactExport.type);
  const names = new Set<string>();
  for (const entry of outline.exports) {
    checkName(entry, known.has(entry.name));
    if (names.has(entry.name)) {
      mark('X3');
      refuse('PROGRAM_MALFORMED', entry.offset, `two exports are called ${shownName(entry.name)}`);
    }
    names.add(entry.name);
    const type = known.get(entry.name);
    if (type !== undefined) checkType(outline, entry, type);
  }
  const missing = (name: string): never => {
    mark('X9');
    return refuse('PROGRAM_MISSING_EXPORT', end, `the export ${name} is missing`);
  };
  const transact = names.has(transactExport.name);
  for (const name of requiredExports.keys())
    if (!names.has(name) && !(transact && jobExports.includes(name))) missing(name);
  const generates = names.has('anw_count');
  // With only one of the pair, a job would fail when it runs, after it was paid for.
  if (generates !== names.has('anw_item')) missing(generates ? 'anw_item' : 'anw_count');
  const encodes = names.has('anw_encode');
  if (encodes) mark('F53');
  if (encodes !== names.has('anw_decode')) missing(encodes ? 'anw_decode' : 'anw_encode');
  return {
    ...(encodes && { encodes }),
    ...(transact && { transact }),
    generates,
    render: names.has('anw_render'),
    check: names.has('anw_check'),
    sample: names.has('anw_sample'),
  };
}

function checkName({ name, offset }: ModuleExport, known: boolean): void {
  if (name.startsWith('anw_abi_') && name !== abiMarker) {
    mark('X12');
    refuse(
      'PROGRAM_ABI',
      offset,
      `${shownName(name)}: only ${abiMarker} is known here; update the node`,
    );
  }
  if ((name.startsWith(abiPrefix) && !known) || name.startsWith(reservedPrefix)) {
    mark('X11');
    const reason = `the export ${shownName(name)} is not defined in ${abiMarker}; rename or remove it`;
    refuse('PROGRAM_UNKNOWN_EXPORT', offset, reason);
  }
}

function checkType(outline: ModuleOutline, entry: ModuleExport, expected: FunctionType): void {
  // An admitted import is function 0, and cannot be an export of the ABI.
  const own = entry.index - Number(outline.imports !== null);
  const index = entry.kind === 'function' ? outline.functions[own] : undefined;
  const found = index === undefined ? entry.kind : outline.types[index];
  if (found === expected) return;
  mark('X10');
  const reason = `the export ${entry.name} is ${found ?? 'of no type'}; expected ${expected}`;
  refuse('PROGRAM_EXPORT_TYPE', entry.offset, reason);
}
