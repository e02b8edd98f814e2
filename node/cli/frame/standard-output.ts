/** The standard output of the process, which has no gaps: nothing follows a write that failed. */
import { fstatSync, writeFileSync } from 'node:fs';
import type { TextStream } from './output.ts';

export type OutputFailure = {
  readonly cause: Error;
  /** The reader has closed its pipe or terminal, as in `anwansi quote | head -1`. */
  readonly isClosed: boolean;
};

export type StandardOutput = TextStream & {
  /** Why the first write failed; null if none has. It is set as soon as the system reports it. */
  readonly failure?: () => OutputFailure | null;
  /** Resolves when all earlier writes have succeeded or failed. */
  readonly flush?: () => Promise<void>;
};

/** Whether the error of a pipe or terminal means that it was closed. */
export function isUnread({ code = '' }: NodeJS.ErrnoException): boolean {
  return ['EPIPE', 'EIO', 'ECONNRESET', 'ERR_STREAM_DESTROYED'].includes(code);
}

export function standardOutput(): StandardOutput {
  const stream = process.stdout;
  const isFile = fstatSync(stream.fd).isFile();
  let failure: OutputFailure | null = null;
  const fail = (cause: Error): void => {
    failure ??= { cause, isClosed: !isFile && isUnread(cause) };
  };
  stream.on('error', fail);
  return {
    isTTY: stream.isTTY,
    get columns() {
      return stream.columns;
    },
    failure: () => failure,
    flush: () =>
      new Promise((resolve) =>
        stream.write('', (error) => {
          if (error) fail(error);
          resolve();
        }),
      ),
    write: (chunk) => {
      if (failure !== null) return;
      try {
        // Node's stream reports success if a file had room for only a part of the chunk.
        if (isFile) writeFileSync(stream.fd, chunk);
        else stream.write(chunk);
        if (stream.errored) fail(stream.errored);
      } catch (error) {
        fail(error as Error);
      }
    },
  };
}
