import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

// What Node has compiled is kept for the next process: tests start hundreds of them, each of which
// would read the same modules anew. It changes nothing that a program can see.
process.env.NODE_COMPILE_CACHE ??= fileURLToPath(
  new URL('node_modules/.cache/compiled', import.meta.url),
);

const campaigns = 'test/**/*.long.test.ts';
// Seven nodes with their sandboxes fill two cores: nothing else runs beside them.
const fleets = 'test/integration/{havoc,lake,replacement}.long.test.ts';
// Tests that replace a module or the clock do so for all of their process; others look at what it
// does once.
const apart = 'test/**/*.apart.test.ts';
// Whole networks, processes, browsers and compilers: more than fits into the minutes of `npm test`.
const whole = 'test/**/*.whole.test.ts';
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

// `quick` and `apart` are what `npm test` runs; the name of a file says which suite it is in.
export default defineConfig({
  test: {
    projects: [
      {
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts'],
          exclude: [campaigns, apart, whole],
          ...shared,
        },
      },
      { test: { name: 'whole', include: [whole], ...shared } },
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
