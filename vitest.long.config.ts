/** The three groups of `npm run test:long`. Select one with `--project NAME`, and divide it with `--shard`. */
import { globSync, readFileSync } from 'node:fs';
import { defineConfig } from 'vitest/config';
import { shared } from './vitest.config.ts';

const textOf = (path: string): string => readFileSync(`${import.meta.dirname}/${path}`, 'utf8');

/** The tools of `.ci/tools` that a test file names in its `// Needs:` comment. */
export function needsOf(text: string): string[] {
  return /^\/\/ Needs: (.*)/m.exec(text)?.[1]?.split(', ') ?? [];
}

export function groupOf(text: string): string {
  const needs = needsOf(text);
  if (needs.includes('namespaces')) return 'privileged';
  return needs.length > 0 ? 'tools' : 'ordinary';
}

/** The long files, and those of the other suites that do more work here. */
const files = globSync('test/**/*.test.ts', {
  cwd: import.meta.dirname,
  exclude: ['**/node_modules'],
}).filter((path) => path.endsWith('.long.test.ts') || textOf(path).includes("/support/effort.ts'"));

export const longGroups = Map.groupBy(files, (path) => groupOf(textOf(path)));

export default defineConfig({
  test: {
    projects: [...longGroups].map(([name, include]) => ({
      test: {
        ...shared,
        name,
        include,
        env: { ANWANSI_LONG: process.env.ANWANSI_LONG ?? '1' },
        isolate: true,
        // Many of these files fill two cores with their nodes.
        maxWorkers: 1,
        testTimeout: 4 * 3_600_000,
        hookTimeout: 900_000,
      },
    })),
  },
});
