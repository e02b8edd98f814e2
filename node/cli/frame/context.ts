/** The context of a command: its output, its signal, and what it may use of the process. */
import type { Output } from './output.ts';

export type Context = {
  readonly output: Output;
  /** Whether standard output is a terminal. */
  readonly isTerminal?: boolean;
  /** Fires when the command is interrupted; soon after, the clean-ups run and the process ends. */
  readonly signal: AbortSignal;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Standard input, which can be read only once. */
  readonly stdin: () => AsyncIterable<Uint8Array>;
  /** Resolves a path against the caller's directory. */
  readonly resolvePath: (path: string) => string;
  /** Registers a clean-up, which runs at the end in any case, last one first. */
  readonly onExit: (cleanUp: () => Promise<void> | void) => void;
};
