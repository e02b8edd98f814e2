/** The input of a job, read from a file or a pipe and cut into items for its program. */
import { programForm } from '../../protocol/input/form.ts';
import { InputReader, linesOfFile } from '../../protocol/input/input.ts';
import { parameterBytesMax } from '../../protocol/params.ts';
import type { Files } from '../ports.ts';
import { ClientError } from './error.ts';

/** What is read for which program. */
export type InputOf = {
  readonly path: string;
  readonly open: Files['open'];
  /** The program's bytes. */
  readonly program: Uint8Array;
  readonly parameters: Uint8Array;
  readonly signal?: AbortSignal;
};

/** An item, and where it begins: its line in the file, from 1, and its byte in what was read. */
export type ReadItem = {
  readonly bytes: Uint8Array;
  readonly line: number;
  readonly start: number;
};

/** What is known once the input was read to its end. */
export type ReadInput = {
  /** Those of the job: a column that was named has its number. */
  readonly parameters: Uint8Array;
  /** What the submitter should know of the input. */
  readonly notes: readonly string[];
  /** Which line of a table was taken for its titles; null if the form does not decide that. */
  readonly reading: string | null;
  /** Whether the file was read into another form, so that bytes are not counted in it. */
  readonly isReformed: boolean;
  /** Bytes of the file. */
  readonly bytes: number;
};

/**
 * Hands over the items of an input one by one, so that it is never held whole. Ends early once
 * `keep` returns false.
 * @throws ClientError INPUT_EMPTY, InputError, ProgramError; what `keep` throws
 */
export async function readInput(
  { path, open, program, parameters, signal }: InputOf,
  keep: (item: ReadItem) => Promise<unknown>,
): Promise<ReadInput> {
  const reader = new InputReader(program, parameters);
  const form = programForm(program);
  let [count, lines, start, bytes] = [0, 0, 0, 0];
  const keepAll = async (items: readonly Uint8Array[]): Promise<boolean> => {
    for (const item of items) {
      count += 1;
      const line = reader.firstLine() + lines;
      if ((await keep({ bytes: item, line, start })) === false) return false;
      lines += linesOfFile(item, form);
      start += item.length;
    }
    return true;
  };
  const isReformed = form.kind !== 'bytes';
  const read = (): ReadInput => {
    const told = { notes: reader.notes(), reading: reader.reading() };
    return { parameters: reader.parameters(), ...told, isReformed, bytes };
  };
  for await (const chunk of open(path, signal)) {
    bytes += chunk.length;
    if (!(await keepAll(reader.push(chunk)))) return read();
  }
  await keepAll(reader.finish());
  if (count === 0) throw new ClientError({ code: 'INPUT_EMPTY', path });
  return read();
}

/** Checks that parameters are JSON; they are never parsed for the program. @throws ClientError */
export function checkParameters(text: string): Uint8Array {
  const bytes = new TextEncoder().encode(text);
  if (bytes.length > parameterBytesMax)
    throw new ClientError({
      code: 'PARAMETERS_TOO_LONG',
      bytes: bytes.length,
      bytesMax: parameterBytesMax,
    });
  if (text === '') return bytes;
  try {
    JSON.parse(text);
  } catch (cause) {
    const reason = (cause as Error).message;
    throw new ClientError({ code: 'PARAMETERS_NOT_JSON', reason }, { cause });
  }
  return bytes;
}
