/**
 * A program in its sandbox, with what its job gives it: what tests, checks and measurements run.
 *
 * A *program* is a WebAssembly module with a manifest. It exports `anw_map`, which computes a value
 * from an item, `anw_combine`, which merges two values, and optionally `anw_render`, which makes the
 * result from the last value. This folder has what everyone needs who submits one; the tools that
 * find and make programs are in `../authoring/`.
 *
 * - `input.ts` reads a file and cuts it into items.
 * - Before a job is submitted, `measure.ts` runs a few of its items. `fuel-limits.ts` derives its
 *   limits, and `forecast.ts` refuses jobs that would fail. `failing-lines.ts` finds the lines of the
 *   input that cause a failure. `laws/` checks that the result does not depend on the order.
 * - `result.ts` audits a receipt and renders its result.
 * - `machine.ts` runs the steps of a machine.
 */
import type { ProgramExports } from '../../protocol/wasm/abi.ts';
import type { Manifest } from '../../protocol/wasm/manifest.ts';
import type { Executor, Files } from '../ports.ts';

export type SandboxedProgram = {
  readonly program: {
    /** Name for people and file names. */
    readonly name: string;
    /** Whether it is one of those that come with Anwansi (`programs/README.md`). */
    readonly bundled: boolean;
    readonly bytes: Uint8Array;
    readonly exports: ProgramExports;
    readonly manifest: Manifest;
    /** Only in a program that needs rewriter 2: its error where there is only the first. */
    readonly firstRefusal?: ((advice: string) => Error) | undefined;
  };
  /** Where the sandbox reads it. */
  readonly programPath: string;
  readonly parameters: Uint8Array;
  readonly executor: Executor;
  /** What the executor can read. */
  readonly files: Files;
  readonly signal: AbortSignal;
  /** Whose turn its calls take; the program's own unless given. */
  readonly turn?: string;
  /** Calls of a law check under way at once, at most; 64 unless given. */
  readonly callCountMax?: number;
};

export type Program = SandboxedProgram['program'];
