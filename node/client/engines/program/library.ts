/** The function `run` of `anwansi/client`. */

import { type CallOptions, listOf, runVerified, type VerifiedResult } from '../../jobs/library.ts';
import type { JobFile } from '../../jobs/open-files.ts';
import { parametersOf } from '../../jobs/session.ts';

/** The options of {@link run}. */
export type ProgramOptions = CallOptions & {
  /** Parameters of the program: a value, or JSON text. */
  readonly params?: string | object | undefined;
  /** Files, which the program cuts into items. Omitted if it generates its items. */
  readonly input?: JobFile | readonly JobFile[] | undefined;
  /** Files, for a program that takes one whole file at a time. */
  readonly each?: JobFile | readonly JobFile[] | undefined;
  /** In Node: the name of a data set as the input. */
  readonly data?: string | undefined;
  /** A table of the network as the input: `TABLE` or `TABLE@VERSION`. */
  readonly table?: string | undefined;
  /** In Node: the folder or `s3://` prefix for a result that consists of files. */
  readonly out?: string | undefined;
};

const optionNames = [
  'params',
  'input',
  'each',
  'data',
  'table',
  'out',
] as const satisfies readonly (keyof ProgramOptions)[];

/**
 * Runs a program as a job, and verifies its result on this computer.
 * @param program - The module, or in Node the name of an example, a project's folder or a .wasm file.
 * @throws an AnwansiError, which has a `code`; the signal's reason
 * @example
 * ```ts
 * import { writeFile } from 'node:fs/promises';
 * import { createClient, run } from 'anwansi/client';
 *
 * const node = createClient({ url: 'http://127.0.0.1:26922' });
 * const { text, receipt } = await run('wordcount', { input: 'book.txt', node });
 * console.log(text());
 * await writeFile('words.receipt', receipt);
 * ```
 */
export function run(
  program: string | Uint8Array,
  options: ProgramOptions,
): Promise<VerifiedResult> {
  return runVerified(options, optionNames, async (context) => {
    const { programWork } = await import('./work.ts');
    const request = {
      program,
      parameters: parametersOf(options.params),
      input: listOf(options.input),
      each: listOf(options.each),
      data: listOf(options.data),
      table: options.table,
      out: options.out,
      since: options.since,
    };
    return programWork(request, context);
  });
}
