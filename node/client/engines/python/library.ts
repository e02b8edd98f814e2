/** The function `python` of `anwansi/client`. */

import { listOf, runVerified, type VerifiedResult } from '../../jobs/library.ts';
import type { JobFile } from '../../jobs/open-files.ts';
import { type ExecOptions, execOptionNames, invocationOf } from '../exec/library.ts';

/** The options of {@link python}. */
export type PythonOptions = ExecOptions & {
  /** Modules, package folders and pure-Python wheels that the script imports. Content needs a name. */
  readonly with?: JobFile | readonly JobFile[] | undefined;
};

/**
 * Runs a Python script once for each item of an input, and verifies the result on this computer. It needs
 * Node and the npm package `pyodide`.
 * @param script - The path of the script, or its content.
 * @throws an AnwansiError, which has a `code`; the signal's reason
 */
export function python(script: JobFile, options: PythonOptions): Promise<VerifiedResult> {
  return runVerified(options, [...execOptionNames, 'with'], async (context) => {
    const request = { ...invocationOf(options), script, with: listOf(options.with) };
    return (await import('./work.ts')).scriptWork(request, context);
  });
}
