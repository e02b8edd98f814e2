/** Runs tests with or without a mutant, under a limit on processor time. */
import { spawnSync } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import type { Mutant } from './mutants.ts';
import type { TestReport } from './vitest-process.ts';

export type TestRun = TestReport & { readonly processorSeconds: number };

const script = fileURLToPath(new URL('vitest-process.ts', import.meta.url));

/** @param filters - Test files or folders; none for all of `npm test`. */
export function runTests(
  filters: readonly string[],
  mutant: Mutant | null,
  processorSecondsMax: number,
): TestRun {
  // `times` ends the output with the user and system time of the shell's children.
  const shell = `ulimit -t ${Math.ceil(processorSecondsMax)}; "$@" >&2; times`;
  const { output } = spawnSync('sh', ['-c', shell, 'sh', process.execPath, script, ...filters], {
    env: { ...process.env, ANWANSI_MUTANT: JSON.stringify(mutant) },
    stdio: ['ignore', 'pipe', 'pipe', 'pipe'],
    encoding: 'utf8',
    maxBuffer: 2 ** 28,
  });
  const [, times, errors, report] = output;
  if (!report) throw new Error(`Vitest ended without a report:\n${errors}`);
  const processorSeconds = [...times!.matchAll(/(\d+)m([\d.]+)s/g)].reduce(
    (sum, [, minutes, seconds]) => sum + 60 * Number(minutes) + Number(seconds),
    0,
  );
  return { ...JSON.parse(report), processorSeconds };
}
