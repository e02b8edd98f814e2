/**
 * Turns a third-party WebAssembly module into a program, which has no imports.
 *
 * An *engine* is such a module as its authors publish it: it has imports, and its functions may nest
 * more deeply than a program may. Linking needs no compiler and produces the same bytes everywhere.
 *
 * The folder also has the parts that all linkers share: those of WASI commands, output files, SQL and Python.
 *
 * This file writes a module that consists of the engine, stubs in place of its imports, our own
 * functions, and a memory.
 *
 * Receipts identify programs by content, so the bytes that this folder writes must not change.
 */

import { utf8 } from '../../../protocol/bytes.ts';
import { protocolLimits } from '../../../protocol/wasm/limits.ts';
import { parseModule, type Signature } from '../../../protocol/wasm/parse.ts';
import { op, stub, typeCodes, unsigned } from './instructions.ts';
import { flatten } from './nesting.ts';
import {
  type DataPiece,
  type ExportEntry,
  encodeData,
  encodeExport,
  encodeList,
  encodeMemory,
  encodeModule,
  encodeType,
  externalKinds,
  memoryExport,
  sectionContent,
  sectionIds,
  sectionReader,
  sized,
} from './sections.ts';
import { generous, readBody } from './tree.ts';

export const pageBytes = 65_536;

/** A function that is added to the engine. */
export type OwnFunction = {
  /** The name of its export. */
  readonly name: string;
  /** Value types as in the binary format. */
  readonly parameters: readonly number[];
  readonly results: readonly number[];
  /** Number of i32 locals, not counting the parameters. */
  readonly locals: number;
  readonly code: readonly number[];
};

/** An engine prepared for linking: the parts that are the same for every program. */
export type LinkableEngine = {
  readonly bytes: Uint8Array;
  /** The bodies of its functions, rewritten to fit the limits for programs. */
  readonly bodies: readonly Uint8Array[];
  /** Code for each imported function, in import order. */
  readonly stubs: readonly (readonly number[])[];
  /** An import that takes the place of the first stub, which nothing may call. */
  readonly imported?: Pick<OwnFunction, 'name' | 'parameters' | 'results'> & {
    readonly module: string;
  };
  /** Further functions, whose indexes follow those of the engine. */
  readonly library?: readonly (Signature & { readonly body: Uint8Array })[];
};

/** @param stubs - Code that replaces each imported function. */
export function prepareEngine(bytes: Uint8Array, stubs: LinkableEngine['stubs']): LinkableEngine {
  const module = parseModule(bytes, generous, 'any');
  const { nesting } = protocolLimits;
  const bodies = module.bodies.map(({ start, end }, at) => {
    const body = readBody(bytes, module, at);
    const deepest = body.constructs.reduce((most, { depth }) => Math.max(most, depth), 0);
    // The hoisted code ends up inside one extra block, hence the + 1.
    if (deepest <= nesting) return bytes.subarray(start, end);
    return flatten(bytes, body, deepest - nesting + 1);
  });
  return { bytes, bodies, stubs };
}

export type LinkOptions = {
  /** Initial memory size in pages. */
  readonly pages: number;
  /** Functions of the engine to export, by their indexes. */
  readonly exported?: ReadonlyMap<string, number>;
  readonly own?: readonly OwnFunction[];
  /** The initial content of the memory. Default: the engine's own data. */
  readonly data?: readonly DataPiece[];
};

/**
 * Writes a module with at most one import. Stubs replace the imported functions, and added functions come last,
 * so that all of the engine's indexes remain valid.
 */
export function link(
  { bytes, bodies, stubs, imported, library = [] }: LinkableEngine,
  { pages, exported = new Map(), own = [], data }: LinkOptions,
): Uint8Array {
  const module = parseModule(bytes, generous, 'any');
  const functions = new Map(exported);
  const firstOwn = module.functions.length + library.length;
  for (const [at, { name }] of own.entries()) functions.set(name, firstOwn + at);
  const exports = [...functions].map(
    ([name, at]): ExportEntry => [name, externalKinds.function, at],
  );
  const added = [...library, ...own.map((one) => ({ ...one, body: ownBody(one) }))];
  const types = [...module.functions, ...added.map((_, at) => module.types.length + at)];
  const code = [...stubs.map(stub), ...bodies, ...added.map(({ body }) => body)];
  const imports = imported === undefined ? [] : [imported];
  const importEntries = imports.map(({ module: from, name }) => [
    ...sized(utf8(from)),
    ...sized(utf8(name)),
    externalKinds.function,
    ...unsigned(module.types.length + added.length),
  ]);
  return encodeModule({
    type: encodeList(
      [...added, ...imports].map(encodeType),
      sectionReader(module, sectionIds.type),
    ),
    import: imported && encodeList(importEntries),
    function: encodeList(types.slice(imports.length).map(unsigned)),
    table: sectionContent(module, sectionIds.table),
    memory: encodeMemory(pages),
    global: sectionContent(module, sectionIds.global),
    export: encodeList([memoryExport, ...exports].map(encodeExport)),
    element: sectionContent(module, sectionIds.element),
    code: encodeList(code.slice(imports.length).map(sized)),
    data: data ? encodeList(data.map(encodeData)) : sectionContent(module, sectionIds.data),
  });
}

function ownBody({ locals, code }: OwnFunction): Uint8Array {
  return locals === 0 ? stub(code) : Uint8Array.of(1, locals, typeCodes.i32, ...code, op.end);
}

/** The shortest run of zeros worth starting a new piece for. A piece has about this much overhead. */
const defaultGapMin = 16;

/** The nonzero regions of a memory. */
export function dataPieces(memory: Uint8Array, gapMin = defaultGapMin): DataPiece[] {
  const found: DataPiece[] = [];
  for (let at = 0; at < memory.length; ) {
    while (at < memory.length && memory[at] === 0) at++;
    if (at === memory.length) break;
    let end = at;
    for (let next = at; next < memory.length && next - end < gapMin; next++)
      if (memory[next] !== 0) end = next + 1;
    found.push({ at, bytes: memory.slice(at, end) });
    at = end;
  }
  return found;
}
