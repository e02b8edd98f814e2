/** The suites that `.ci/run` runs. A test file's name says which suite it is in. */
import { globSync, readFileSync } from 'node:fs';
import { availableParallelism, totalmem } from 'node:os';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';
import { BaseSequencer, type TestSpecification } from 'vitest/node';

// Tests start hundreds of processes, which share their compiled modules through this cache.
process.env.NODE_COMPILE_CACHE ??= fileURLToPath(
  new URL('node_modules/.cache/compiled', import.meta.url),
);

// These tests replace a module or the clock, or depend on a fresh process.
const apart = 'test/**/*.apart.test.ts';
// Only Vite's slower module runner can replace a module.
const mocking = globSync(apart, { cwd: import.meta.dirname }).filter((path) =>
  readFileSync(`${import.meta.dirname}/${path}`, 'utf8').includes('vi.mock('),
);
// Networks, processes, browsers and large inputs: more than fits into the minutes of `npm test`.
const whole = 'test/**/*.whole.test.ts';

// A worker keeps the modules of all its files, so each full garbage collection is expensive. These are
// the flags of node/base/heap.ts, and a larger young generation. Node refuses flags that it does not know.
const heapFlags = [
  '--heap-growing-percent=300',
  '--no-allocation-site-pretenuring',
  '--min-semi-space-size=64',
  '--max-semi-space-size=64',
  ...(process.versions.v8.startsWith('13.6.')
    ? ['--external-memory-accounted-in-global-limit']
    : []),
];

/** The memory that we allow for a worker and the processes that its tests start. */
const workerBytes = 3 * 2 ** 30;
/** Each worker loads and optimizes the same code again, and the longest file bounds a run anyway. */
const workerCountMax = 16;

/** One worker for each core, as far as the memory allows, and at least two. */
export function workerCount(cores: number, memoryBytes: number): number {
  return Math.max(2, Math.min(cores, Math.floor(memoryBytes / workerBytes), workerCountMax));
}

// A container may have less memory than its host. Without a limit, `constrainedMemory` is 0 or huge.
const memoryBytes = Math.min(totalmem(), process.constrainedMemory() || Infinity);
const workers = workerCount(availableParallelism(), memoryBytes);
/** Networks wait for their blocks, which leaves room for another worker. */
const networkWorkers = workers + 1;

// The timeouts only detect hangs, so they allow for a slow and busy computer.
const common = {
  setupFiles: 'test/support/setup.ts',
  testTimeout: 300_000,
  hookTimeout: 300_000,
  maxWorkers: workers,
  execArgv: heapFlags,
};

export const shared = {
  ...common,
  // Files share processes, and so the modules that each would have to load anew.
  isolate: false,
  // Node runs the sources itself. Under Vite, every use of an import calls a getter.
  experimental: { viteModuleRunner: false, nodeLoader: false },
};

/** Short files that take long. Vitest starts the largest files first, so these would end the run alone. */
const slow =
  /\/(\w+-guides|\w+-guide|stored-|spec-check|attest|deletion|havoc|verify-question|query-chain|choices)[^/]*$/;

const rank = ({ moduleId }: Pick<TestSpecification, 'moduleId'>): number =>
  slow.test(moduleId) ? 0 : 1;

/** The files of one shard, whose `index` starts at 1. The slow files are dealt out evenly. */
export function shardOf<File extends Pick<TestSpecification, 'moduleId'>>(
  files: readonly File[],
  { index, count }: { readonly index: number; readonly count: number },
): File[] {
  // Every shard runs on another computer, and all must agree on the order.
  return files
    .toSorted((a, b) => rank(a) - rank(b) || (a.moduleId < b.moduleId ? -1 : 1))
    .filter((_, at) => at % count === index - 1);
}

class SlowFilesFirst extends BaseSequencer {
  override async shard(files: TestSpecification[]): Promise<TestSpecification[]> {
    return shardOf(files, this.ctx.config.shard!);
  }

  override async sort(files: TestSpecification[]): Promise<TestSpecification[]> {
    // A worker is reused only while the next file is of the same project.
    const projects = Map.groupBy(await super.sort(files), ({ project }) => project);
    return [...projects.values()].flatMap((group) => group.sort((a, b) => rank(a) - rank(b)));
  }
}

export default defineConfig({
  test: {
    // A dot for each file, the failures, and the totals.
    reporters: ['minimal', { onTestModuleEnd: () => void process.stdout.write('.') }],
    sequence: { sequencer: SlowFilesFirst },
    globalSetup: 'test/support/rewrite-cache.ts',
    coverage: {
      include: ['{protocol,node,contracts-sim}/**/*.ts'],
      reporter: ['text-summary', 'html'],
      reportOnFailure: true,
    },
    projects: [
      {
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts'],
          exclude: ['**/node_modules/**', 'test/**/*.long.test.ts', apart, whole],
          ...shared,
        },
      },
      { test: { name: 'apart', include: [apart], exclude: mocking, ...shared, isolate: true } },
      { test: { name: 'mocking', include: mocking, ...common } },
      {
        test: {
          name: 'whole',
          include: [whole],
          ...shared,
          maxWorkers: networkWorkers,
          testTimeout: 900_000,
          hookTimeout: 900_000,
          sequence: { groupOrder: 1 },
        },
      },
    ],
  },
});
