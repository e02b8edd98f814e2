/**
 * A program in its sandbox, with its job's parameters: the subject of tests, checks and measurements.
 *
 * A *program* is a WebAssembly module with a manifest. It exports `anw_map`, which computes a value
 * from an item, `anw_combine`, which merges two values, and optionally `anw_render`, which turns the
 * final value into the result. This folder contains what submitters and verifiers share. The
 * tools that find and build programs are in `node/authoring/`.
 */
import type { ProgramExports } from '../../protocol/wasm/abi.ts';
import type { Manifest } from '../../protocol/wasm/manifest.ts';
import type { Executor, Files } from '../base/interfaces.ts';

export type SandboxedProgram = {
  readonly program: {
    /** The name used for display and in file names. */
    readonly name: string;
    /** Whether the program ships with Anwansi (`programs/README.md`). */
    readonly bundled: boolean;
    readonly bytes: Uint8Array;
    readonly exports: ProgramExports;
    readonly manifest: Manifest;
    /** For a project: the SHA-256, in hexadecimal, of its earlier builds of the same sources. */
    readonly earlierModules?: readonly string[] | undefined;
    /** Set only if the program needs rewriter 2. Creates the error for where only rewriter 1 exists. */
    readonly firstRefusal?: ((advice: string) => Error) | undefined;
  };
  /** The path from which the sandbox reads the program. */
  readonly programPath: string;
  readonly parameters: Uint8Array;
  readonly executor: Executor;
  /** The files that the executor can read. */
  readonly files: Files;
  readonly signal: AbortSignal;
  /** The scheduling key under which its calls are queued. By default each program has its own. */
  readonly turn?: string;
  /** Maximum number of concurrent calls in a law check. Defaults to 64. */
  readonly callCountMax?: number;
};

export type Program = SandboxedProgram['program'];
