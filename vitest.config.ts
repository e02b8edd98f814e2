import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

// Tests start hundreds of processes, which share their compiled modules through this cache.
process.env.NODE_COMPILE_CACHE ??= fileURLToPath(
  new URL('node_modules/.cache/compiled', import.meta.url),
);

const campaigns = 'test/**/*.long.test.ts';
// Seven nodes with their sandboxes fill two cores: nothing else runs beside them.
const fleets = 'test/integration/{havoc,lake,replacement}.long.test.ts';
// These tests replace a module or the clock, or depend on a fresh process.
const apart = 'test/**/*.apart.test.ts';
// Whole networks, processes, browsers and compilers: more than fits into the minutes of `npm test`.
const whole = 'test/**/*.whole.test.ts';
// Each runs dozens of nodes on one thread, in real time. With less than a core they only time out.
const large = [
  'test/integration/large-network.whole.test.ts',
  'test/node/runtime/collectors.whole.test.ts',
];
const setupFiles = 'test/support/setup.ts';
const limits = { testTimeout: 60_000, hookTimeout: 60_000, setupFiles };
const long = { testTimeout: 3_600_000, setupFiles };

const shared = {
  ...limits,
  // Two more than the cores that we count on: whole networks mostly wait.
  maxWorkers: 4,
  // Files share processes, and so the modules that each would have to load anew.
  isolate: false,
};

const networks = {
  ...shared,
  // A network keeps producing blocks while it waits for a core, so more workers add work.
  maxWorkers: 3,
  // These limits only detect hangs. Several networks share the cores of a runner that may be slow.
  testTimeout: 900_000,
  hookTimeout: 900_000,
  // Node runs the sources itself. Under Vite, every use of an import calls a getter.
  experimental: { viteModuleRunner: false, nodeLoader: false },
};

// `quick` and `apart` are what `npm test` runs; the name of a file says which suite it is in.
export default defineConfig({
  test: {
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
          exclude: [campaigns, apart, whole],
          ...shared,
        },
      },
      {
        test: {
          name: 'whole',
          include: [whole],
          exclude: large,
          ...networks,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          name: 'large',
          include: large,
          ...networks,
          maxWorkers: 2,
          sequence: { groupOrder: 2 },
        },
      },
      { test: { name: 'apart', include: [apart], ...limits, maxWorkers: 1 } },
      {
        test: {
          name: 'long',
          include: [campaigns],
          exclude: [fleets],
          ...long,
          maxWorkers: 2,
        },
      },
      { test: { name: 'fleets', include: [fleets], ...long, maxWorkers: 1 } },
    ],
  },
});
