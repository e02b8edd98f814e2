/** Limits that are checked before rewriting, to reject modules that would exhaust a compiler. */
import { mark } from '../assert.ts';
import { largeProgramBytesMax, largeRewriterVersion, programBytesMax } from '../params.ts';
import {
  functionBytesMax,
  functionCountMax,
  largeOutlineLimits,
  localCountMax,
  tableElementCountMax,
} from './sections.ts';

/** Maximum memory that a program may declare, in pages of 64 KiB: 256 MiB. */
export const memoryPagesMax = 4_096;

/** The limits for a module. Each is an inclusive maximum. */
export type InstrumentLimits = {
  /** Bytes of the module, and of the body of one function. */
  readonly moduleBytes: number;
  readonly functionBytes: number;
  /** Function types, and functions that the module defines. */
  readonly types: number;
  readonly functions: number;
  /** Parameters, and results, of a function or block. */
  readonly arity: number;
  /** Total parameters and results of the types of all blocks, loops and ifs in the module. */
  readonly blockOperands: number;
  /** Locals of one function, excluding its parameters. */
  readonly locals: number;
  /** Per function: (parameters + locals) * (blocks, loops and ifs + 1). */
  readonly localsByConstructs: number;
  /**
   * The sum of that product over all functions. It applies to modules above 4 MiB, because a smaller
   * module cannot exceed it by much.
   */
  readonly largeLocalsByConstructs: number;
  /** Nesting depth of blocks, loops and ifs. */
  readonly nesting: number;
  /** Labels of one `br_table`, excluding the default. */
  readonly branchLabels: number;
  /** Initial number of elements in all tables. */
  readonly tableElements: number;
  /** Instructions of one function that change a table. */
  readonly tableChanges: number;
  /** Pages of 64 KiB that the memory may have or grow to. */
  readonly memoryPages: number;
  /** Depth units of the deepest call chain whose depth is not tracked at run time. */
  readonly chainDepth: number;
  /** Size in bytes of the largest loop body that is unrolled. This only affects speed. */
  readonly unrolledBytes: number;
};

/** The limits for programs under rewriter 1. */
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

/** The limits under rewriter 2. Both rewriters produce the same bytes for a module that both admit. */
export const largeLimits: InstrumentLimits = {
  ...protocolLimits,
  ...largeOutlineLimits,
  moduleBytes: largeProgramBytesMax,
  types: largeOutlineLimits.functions,
  localsByConstructs: 10_000_000,
  // A compiler copies all locals at each construct. A 9 MB C++ module reaches about 3 million.
  largeLocalsByConstructs: 500_000_000,
  nesting: 1_024,
};

/** @see spec/protocol/execution.md F50 */
export function limitsOfRewriter(rewriter: number): InstrumentLimits {
  if (rewriter !== largeRewriterVersion) return protocolLimits;
  mark('F50');
  return largeLimits;
}

/** Engine limits. The rewriter adds code, and must not exceed them if the original did not. */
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
