/** Limits on a module before it is rewritten, against modules that would exhaust a compiler. */
import { mark } from '../assert.ts';
import { largeProgramBytesMax, largeRewriterVersion, programBytesMax } from '../params.ts';
import {
  functionBytesMax,
  functionCountMax,
  largeOutlineLimits,
  localCountMax,
  tableElementCountMax,
} from './outline.ts';

/** Pages of 64 KiB that a program's memory may declare: 256 MiB. */
export const memoryPagesMax = 4_096;

/** The limits of a module; each is the largest allowed number. */
export type InstrumentLimits = {
  /** Bytes of the module, and of the body of one function. */
  readonly moduleBytes: number;
  readonly functionBytes: number;
  /** Function types, and functions that the module defines. */
  readonly types: number;
  readonly functions: number;
  /** Parameters, and results, of a function or block. */
  readonly arity: number;
  /** Parameters and results of the types of all blocks, loops and ifs of the module together. */
  readonly blockOperands: number;
  /** Locals of one function, its parameters not counted. */
  readonly locals: number;
  /** Of each function: (parameters + locals) * (blocks, loops and ifs + 1). */
  readonly localsByConstructs: number;
  /** The sum of that over all functions, in a module above 4 MiB; a smaller one cannot have much more. */
  readonly largeLocalsByConstructs: number;
  /** Blocks, loops and ifs inside each other. */
  readonly nesting: number;
  /** Labels of one `br_table`, the default not counted. */
  readonly branchLabels: number;
  /** Elements of all tables at first. */
  readonly tableElements: number;
  /** Instructions of one function that change a table. */
  readonly tableChanges: number;
  /** Pages of 64 KiB that the memory may have or grow to. */
  readonly memoryPages: number;
  /** Depth units of the deepest chain of calls that is not counted when it runs. */
  readonly chainDepth: number;
  /**
   * Bytes of the instructions of a small loop that is written out for several rounds at once. This
   * only affects speed.
   */
  readonly unrolledBytes: number;
};

/** The caps of programs for rewriter 1. */
export const protocolLimits: InstrumentLimits = {
  moduleBytes: programBytesMax,
  functionBytes: functionBytesMax,
  types: functionCountMax,
  functions: functionCountMax,
  arity: 255,
  blockOperands: 1_000_000,
  locals: localCountMax,
  localsByConstructs: 2_000_000,
  largeLocalsByConstructs: Number.MAX_SAFE_INTEGER,
  nesting: 256,
  branchLabels: 4_096,
  tableElements: tableElementCountMax,
  tableChanges: 0,
  memoryPages: memoryPagesMax,
  chainDepth: 50_000,
  unrolledBytes: 128,
};

/** Those for rewriter 2. It writes the same bytes for a module that both admit. */
export const largeLimits: InstrumentLimits = {
  ...protocolLimits,
  ...largeOutlineLimits,
  moduleBytes: largeProgramBytesMax,
  types: largeOutlineLimits.functions,
  localsByConstructs: 10_000_000,
  // A compiler copies all locals at each construct. 9 MB of C++ come to 3 million.
  largeLocalsByConstructs: 500_000_000,
  nesting: 1_024,
};

/** @see spec/protocol/four.md F50 */
export function limitsOfRewriter(rewriter: number): InstrumentLimits {
  if (rewriter !== largeRewriterVersion) return protocolLimits;
  mark('F50');
  return largeLimits;
}

/**
 * The limits of engines: the rewriter adds code, and must not exceed them if the original did not.
 */
export const engineLimits = {
  locals: 50_000,
  functionBytes: 7_654_321,
  /** Types, functions and globals, each. */
  definitions: 1_000_000,
  exports: 1_000_000,
  /** Ensures that depth fits into an i32. */
  chainDepth: 2 ** 30,
  memoryPages: 65_536,
} as const;
