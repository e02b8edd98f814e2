/**
 * Rewrites a WebAssembly program so that it is metered and gives the same result on every machine.
 *
 * Seats must agree byte for byte on results and on failures, so no program runs as it was submitted:
 *
 * 1. `admit.ts` checks the module: no imports, bounded sizes, the exports of the ABI (`abi.ts`).
 * 2. `parse.ts` parses it, and `call-graph.ts` analyzes its call graph.
 * 3. `scan.ts` and `emit.ts` rewrite each function so that it pays *fuel* before each straight-line
 *    section of code (a *slot*), tracks its call depth, and produces only canonical NaNs.
 * 4. `outcome.ts` reads the counters after a call: done, trap, out of fuel, or too deep.
 *
 * Fuel measures instructions, not time, using a cost table (`opcodes.ts`). It limits a job and sets its
 * price.
 *
 * The rules are in spec/protocol/execution.md. Every job specifies the versions of the rewriter and of
 * the cost table.
 */
import { mark } from '../assert.ts';
import { utf8 } from '../bytes.ts';
import { programBytesMax } from '../params.ts';
import { depthExport, fuelExport, startExport } from './abi.ts';
import { planCalls, summarize } from './call-graph.ts';
import { emitBody, type Scheme } from './emit.ts';
import { ProgramError, type ProgramRejectionCode } from './error.ts';
import { engineLimits, type InstrumentLimits, protocolLimits } from './limits.ts';
import { type ImportRule, type ParsedModule, parseModule } from './parse.ts';
import { Reader } from './reader.ts';
import { limitOperands, walkBody } from './scan.ts';
import { limit, moduleMagic } from './sections.ts';
import { emitGrow } from './snippets.ts';
import { Writer } from './writer.ts';

/** The result of {@link instrument}: the rewritten module, or why it was rejected. */
export type Instrumented =
  | { readonly kind: 'ok'; readonly bytes: Uint8Array }
  | {
      readonly kind: 'rejected';
      readonly code: ProgramRejectionCode;
      /** Position in the module at which the problem was found. */
      readonly offset: number;
      readonly reason: string;
    };

/** The options of {@link instrument}. */
export type InstrumentOptions = {
  /** Limits for the module. Defaults to the limits for programs. */
  readonly limits?: Partial<InstrumentLimits>;
  /** `none` for programs, or `read` under rewriter 3; `any` for tests with other modules. */
  readonly imports?: ImportRule;
};

/**
 * Rewrites a module. The same bytes and options give the same output on every host. For any input, it
 * returns a module or a rejection in linear time.
 *
 * The caller must validate the original with the engine. If the original is valid, so is the result;
 * otherwise the result may be anything. The result has the original exports plus `__anw_fuel` and
 * `__anw_depth`, which the caller sets before each run: instantiate, set both, then call `__anw_start`
 * if it exists.
 * @see spec/protocol/execution.md X35 to X61
 */
export function instrument(
  bytes: Uint8Array,
  { limits: overrides = protocolLimits, imports = 'none' }: InstrumentOptions = {},
): Instrumented {
  const limits = { ...protocolLimits, ...overrides };
  try {
    const module = parseModule(bytes, limits, imports);
    return { kind: 'ok', bytes: rewrite(module, limits) };
  } catch (error) {
    if (!(error instanceof ProgramError)) throw error;
    mark('X35');
    return { kind: 'rejected', ...error.detail };
  }
}

/** What is appended to the sections of the module. */
type Additions = {
  readonly types: Writer;
  typeCount: number;
  /** Types of the functions that are added after the module's own. */
  readonly functionTypes: number[];
  readonly bodies: Writer;
};

function rewrite(module: ParsedModule, limits: InstrumentLimits): Uint8Array {
  const { functions, importedFunctions, bodies, types } = module;
  const escaping = module.escaping.slice();
  let grows = false;
  let operands = 0;
  let products = 0;
  // Each body is walked twice, so that only one walk is in memory at a time.
  const summaries = bodies.map((_, at) => {
    const walk = walkBody(module, importedFunctions + at, limits);
    for (const index of walk.references) escaping[index] = 1;
    operands += walk.blockOperands;
    limitOperands(walk.codeEnd, operands, limits);
    products += (walk.parameters + walk.locals) * (walk.constructs + 1);
    if (module.bytes.length > programBytesMax && products > limits.largeLocalsByConstructs)
      limit(
        walk.codeEnd,
        `${products} as the sum of (locals) * (constructs + 1)`,
        limits.largeLocalsByConstructs,
      );
    grows ||= walk.grows;
    return summarize(walk);
  });
  const plan = planCalls(module, summaries, escaping, limits);
  const added: Additions = {
    types: new Writer(),
    typeCount: 0,
    functionTypes: [],
    bodies: new Writer(),
  };
  const clones = new Int32Array(functions.length).fill(-1);
  const resultsTypes = new Map<number, number>();
  const scheme: Scheme = {
    plan,
    clones,
    fuelGlobal: module.globals,
    depthGlobal: module.globals + 1,
    growFunction: functions.length,
    importedFunctions,
    unrolledBytes: limits.unrolledBytes,
    resultsType: (type) => {
      const known = resultsTypes.get(type) ?? addType(module, added, [], types[type]!.results);
      resultsTypes.set(type, known);
      return known;
    },
  };
  const body = new Writer();
  if (grows) {
    mark('X52');
    added.functionTypes.push(addType(module, added, [0x7f], [0x7f]));
    emitGrow(body, module.pagesMax!, scheme.fuelGlobal, scheme.depthGlobal);
    added.bodies.sized(body.written);
  }
  functions.forEach((type, index) => {
    if (plan.prepaid[index]! < 0 || escaping[index] === 0) return;
    clones[index] = functions.length + added.functionTypes.length;
    added.functionTypes.push(type);
  });
  const code = new Writer(module.bytes.length);
  bodies.forEach((range, at) => {
    const index = importedFunctions + at;
    const walk = walkBody(module, index, limits);
    for (let call = 0; call < walk.calls.length; call += 2) {
      const payer = walk.slotPayers[walk.calls[call]!]!;
      const total = plan.prepaid[walk.calls[call + 1]!]!;
      if (payer >= 0 && total > 0) walk.slotCosts[payer]! += total;
    }
    const emit = (into: Writer, raw: boolean): void => {
      body.length = 0;
      emitBody(body, module, index, walk, scheme, raw);
      if (body.length > engineLimits.functionBytes)
        limit(range.start, `${body.length} rewritten bytes`, engineLimits.functionBytes);
      into.sized(body.written);
    };
    emit(code, plan.prepaid[index]! >= 0 && clones[index]! < 0);
    if (clones[index]! >= 0) emit(added.bodies, true);
  });
  return assemble(module, added, code);
}

function addType(
  { types }: ParsedModule,
  added: Additions,
  parameters: ArrayLike<number>,
  results: ArrayLike<number>,
): number {
  added.types.byte(0x60);
  added.types.sized(Uint8Array.from(parameters));
  added.types.sized(Uint8Array.from(results));
  added.typeCount += 1;
  return types.length + added.typeCount - 1;
}

/** Writes the sections in order, omitting custom sections and the start section. */
function assemble(module: ParsedModule, added: Additions, code: Writer): Uint8Array {
  const out = new Writer(code.length + module.bytes.length);
  out.copy(moduleMagic);
  const section = new Writer();
  for (const id of [1, 2, 3, 4, 5, 6, 7, 9, 12, 10, 11]) {
    section.length = 0;
    switch (id) {
      case 1:
        extend(section, module, id, added.typeCount);
        section.copy(added.types.written);
        break;
      case 3:
        extend(section, module, id, added.functionTypes.length);
        for (const type of added.functionTypes) section.unsigned(type);
        break;
      case 6:
        extend(section, module, id, 2);
        section.op(0x7e, 0x01, 0x42, 0x00, 0x0b, 0x7f, 0x01, 0x41, 0x00, 0x0b);
        break;
      case 7:
        addExports(section, module);
        break;
      case 10:
        section.unsigned(module.bodies.length + added.functionTypes.length);
        section.copy(code.written);
        section.copy(added.bodies.written);
        break;
      default: {
        const range = module.sections.get(id);
        if (range !== undefined) section.copy(module.bytes, range.start, range.end);
      }
    }
    const empty = section.length === 0 || (section.length === 1 && section.bytes[0] === 0);
    if (empty && !module.sections.has(id)) continue;
    out.byte(id);
    out.sized(section.written);
  }
  mark('X60');
  return out.written.slice();
}

/** Copies a section of the module with its entry count raised by `count`, so entries can be appended. */
function extend(out: Writer, module: ParsedModule, id: number, count: number): void {
  const range = module.sections.get(id);
  if (range === undefined) {
    out.unsigned(count);
    return;
  }
  const reader = new Reader(module.bytes, range.start, range.end);
  out.unsigned(reader.u32() + count);
  out.copy(module.bytes, reader.at, range.end);
}

function addExports(out: Writer, module: ParsedModule): void {
  const { globals, start } = module;
  extend(out, module, 7, start === null ? 2 : 3);
  out.sized(utf8(fuelExport));
  out.op(0x03);
  out.unsigned(globals);
  out.sized(utf8(depthExport));
  out.op(0x03);
  out.unsigned(globals + 1);
  if (start === null) return;
  mark('X39');
  out.sized(utf8(startExport));
  out.op(0x00);
  out.unsigned(start);
}
