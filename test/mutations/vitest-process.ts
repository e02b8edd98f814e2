/**
 * Runs the quick tests that match the arguments, in that order and up to the first failure. Without
 * arguments, it runs all but the whole tests. Writes a `TestReport` to descriptor 3.
 */
import { writeSync } from 'node:fs';
import { relative } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { TestProjectInlineConfiguration } from 'vitest/config';
import { BaseSequencer, startVitest, type TestSpecification } from 'vitest/node';
import config from '../../vitest.config.ts';
import { mutatedSource } from './load-mutant.ts';

export type TestReport = {
  /** The first test that failed; null if all passed. */
  readonly failure: string | null;
  /** The test files, fastest first. */
  readonly files: readonly string[];
};

const filters = process.argv.slice(2);
const pathOf = ({ moduleId }: { readonly moduleId: string }): string => relative('.', moduleId);

class GivenOrder extends BaseSequencer {
  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    return files.toSorted((a, b) => filters.indexOf(pathOf(a)) - filters.indexOf(pathOf(b)));
  }
}

const projects = (config.test!.projects as TestProjectInlineConfiguration[])
  .filter(({ test }) => test!.name !== 'whole')
  .map(({ test }) => ({
    plugins: [{ name: 'mutant', enforce: 'pre' as const, load: mutatedSource }],
    test: {
      ...test,
      execArgv: [
        ...test!.execArgv!,
        '--import',
        fileURLToPath(new URL('load-mutant.ts', import.meta.url)),
      ],
      // A cache could supply the original file, or keep the mutated one.
      fsModuleCache: false,
      // A busy computer must not kill a mutant. The limit on processor time ends endless loops.
      testTimeout: 900_000,
      hookTimeout: 900_000,
      ...(filters.length > 0 && { maxWorkers: 1 }),
    },
  }));

const vitest = await startVitest(filters, {
  config: false,
  watch: false,
  cache: false,
  bail: 1,
  reporters: [{}],
  projects,
  ...(filters.length > 0 && { sequence: { sequencer: GivenOrder } }),
});
const modules = vitest.state.getTestModules();
const failures = modules
  .filter((module) => module.state() === 'failed')
  .map((module) => {
    const [test] = module.children.allTests('failed');
    return `${pathOf(module)} > ${test?.fullName ?? module.errors()[0]?.message}`;
  });
const crashes = vitest.state.getUnhandledErrors().map((error) => (error as Error).message);
const report: TestReport = {
  failure: [...failures, ...crashes][0]?.split('\n')[0] ?? null,
  files: modules.toSorted((a, b) => a.diagnostic().duration - b.diagnostic().duration).map(pathOf),
};
writeSync(3, JSON.stringify(report));
process.exit(0);
