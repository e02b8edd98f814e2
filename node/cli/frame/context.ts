/** The context of a command: its output, its abort signal, and its access to the process. */
import type { Output } from './output.ts';
import type { WriteNotes } from './write-report.ts';

export type Context = {
  readonly output: Output & WriteNotes;
  /** Whether standard output is a terminal. */
  readonly isTerminal?: boolean;
  /** Fires when the command is interrupted. Soon afterward, the cleanups run and the process exits. */
  readonly signal: AbortSignal;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** Standard input, which can be read only once. */
  readonly stdin: () => AsyncIterable<Uint8Array>;
  /** Resolves a path against the caller's directory. */
  readonly resolvePath: (path: string) => string;
  /** Registers a cleanup. Cleanups run however the command ends, in reverse order. */
  readonly onExit: (cleanUp: () => Promise<void> | void) => void;
  /**
   * Registers a last step, which runs after the result or error has been printed. `isDelivered` is false
   * if the command was interrupted, or its standard output could not be written. `isUnread` is true if the
   * command has ended with its own exit code, but the reader of that output had closed it.
   */
  readonly afterReport: (step: (isDelivered: boolean, isUnread: boolean) => Promise<void>) => void;
};
