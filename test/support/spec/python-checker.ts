/** Runs spec/check.py on many files at once. */
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'vitest';
import type { Case } from '../receipt/verdict-cases.ts';

export const checker = fileURLToPath(new URL('../../../spec/check.py', import.meta.url));

/** The verdict of check.py for each case, with the name of the failed check if there is one. */
export function checked(
  cases: readonly Case[],
  trust: string | null,
  folder: string,
): readonly string[] {
  const files = cases.map(([, bytes], at) => {
    const file = join(folder, `${at}`);
    writeFileSync(file, bytes);
    return file;
  });
  const words = trust === null ? [] : ['--trust', trust];
  const run = spawnSync('python3', [checker, ...words, ...files], {
    encoding: 'utf8',
    timeout: 200_000,
  });
  expect(run.stderr).toBe('');
  const reports = run.stdout.split(/(?<=^(?:VERIFIED|REFUTED|CANNOT TELL)\n)/m);
  return reports.map((report) => {
    const [refuting = ''] = /^\w+(?= +failed )/m.exec(report) ?? [];
    return `${report.trimEnd().split('\n').at(-1)} ${refuting}`.trimEnd();
  });
}
