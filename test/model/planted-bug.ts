/** Calls a function in a process that loads one source file with a bug. No file is changed. */
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { type Edit, locate, timeoutMs } from './quint.ts';

/** `file` is relative to the repository. */
export type PlantedBug = Edit & { readonly file: string };

const root = join(import.meta.dirname, '../..');

/**
 * Calls the export `name` of `module`, a file in this folder. Arguments and result travel as JSON.
 * The function must return its finding. An exception fails the test, so that a typo cannot count as a detected bug.
 */
export function callWithBug<Result>(
  bug: PlantedBug,
  module: string,
  name: string,
  ...args: unknown[]
): Result {
  const mutant = { ...bug, ...locate(readFileSync(join(root, bug.file), 'utf8'), bug) };
  const script = `import { ${name} } from './test/model/${module}';
    console.log(JSON.stringify((await ${name}(...${JSON.stringify(args)})) ?? null));`;
  const output = execFileSync(
    process.execPath,
    ['--import=./test/mutations/load-mutant.ts', '--input-type=module', '--eval', script],
    {
      cwd: root,
      env: { ...process.env, ANWANSI_MUTANT: JSON.stringify(mutant) },
      encoding: 'utf8',
      timeout: timeoutMs,
    },
  );
  return JSON.parse(output);
}
