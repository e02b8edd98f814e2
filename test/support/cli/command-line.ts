/** Runs commands in a fake environment and returns everything observable about them. */
import type { Command } from '../../../node/cli/frame/command.ts';
import { type Interruption, runCommandLine } from '../../../node/cli/frame/frame.ts';

/** Overrides for the defaults: an empty environment, the directory /home/me, and no terminal. */
export type World = {
  readonly environment?: Record<string, string>;
  readonly directory?: string;
  readonly terminal?: boolean;
  /** Standard input. Default: empty. */
  readonly stdin?: () => AsyncIterable<Uint8Array>;
  readonly calledAs?: string;
  /**
   * Receives a function that interrupts the command, as soon as the command listens for interruptions.
   */
  readonly interrupt?: (give: (what: Interruption) => void) => void;
  /** Standard output reports a failure, as on a full disk. */
  readonly isOutputFull?: boolean;
  /** The reader of standard output has closed it. */
  readonly isOutputClosed?: boolean;
  /** Receives each chunk as it is written to standard output. */
  readonly heard?: (text: string) => void;
};

/** Runs one command line. `document` is the parsed `--json` output. Bytes are decoded as Latin-1. */
export async function runWords(commands: readonly Command[], words: string[], world: World = {}) {
  let [out, err] = ['', ''];
  const { terminal = false } = world;
  const stream = (add: (text: string) => void) => ({
    write: (chunk: string | Uint8Array) =>
      add(typeof chunk === 'string' ? chunk : Buffer.from(chunk).toString('latin1')),
    isTTY: terminal,
    columns: terminal ? 60 : undefined,
  });
  const exitCode = await runCommandLine(
    words,
    { version: '1.2.3', summary: 'A test.', commands },
    {
      stdout: {
        ...stream((text) => {
          out += text;
          world.heard?.(text);
        }),
        failure: () =>
          world.isOutputFull || world.isOutputClosed
            ? { cause: new Error('not written'), isClosed: !world.isOutputFull }
            : null,
      },
      stderr: stream((text) => {
        err += text;
      }),
      environment: world.environment ?? {},
      directory: world.directory ?? '/home/me',
      ...(world.stdin === undefined ? {} : { stdin: world.stdin }),
      calledAs: world.calledAs ?? 'anwansi',
      onInterruption: (callback) => {
        world.interrupt?.(callback);
        return () => {};
      },
    },
  );
  return { exitCode, out, err, document: words.includes('--json') ? documentIn(out) : null };
}

/** Parses the `--json` document: the whole output, or its last line if the command streamed events. */
function documentIn(out: string) {
  const lines = out.trimEnd().split('\n');
  const isStream = lines.length > 1 && lines[0] !== '{';
  return JSON.parse(isStream ? lines.at(-1)! : out);
}
