/** Recognizes a project that is tested with `npm test`, as those of the template `table` are. */
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { catalogued } from '../connection/transaction.ts';

/** @throws CliError PROGRAM_NO_TESTS if the folder has only tests in TypeScript or JavaScript */
export async function refuseNpmTests(folder: string): Promise<void> {
  const files = await readdir(join(folder, 'tests')).catch(() => []);
  const has = (pattern: RegExp): boolean => files.some((file) => pattern.test(file));
  if (has(/\.test\.[jt]s$/) && !has(/\.(?:input|expected)$/))
    throw catalogued(
      'PROGRAM_NO_TESTS',
      `the tests of ${folder} are modules, which this command does not run`,
      'Run `npm test` in that folder.',
    );
}
