import { globSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { defineConfig } from 'vitest/config';

// What Node has compiled is kept for the next process: tests start hundreds of them, each of which
// would read the same modules anew. It changes nothing that a program can see.
process.env.NODE_COMPILE_CACHE ??= fileURLToPath(
  new URL('node_modules/.cache/compiled', import.meta.url),
);

const campaigns = 'test/**/*.long.test.ts';
// Seven nodes with their sandboxes fill two cores: nothing else runs beside them.
const fleets = 'test/integration/{havoc,replacement}.long.test.ts';
const texts = new Map(
  globSync('test/**/*.test.ts', { exclude: [campaigns] }).map((file) => [
    file,
    readFileSync(file, 'utf8'),
  ]),
);
const filesWith = (mark: RegExp): string[] =>
  [...texts].flatMap(([file, text]) => (mark.test(text) ? [file] : []));
// Tests that replace a module or the clock do so for all of their process; others look at what it
// does once.
const apart = filesWith(/\bvi\.(mock|useFakeTimers)\b|\bonce a process\b/);
// Whole networks, processes, browsers and compilers: more than fits into the minutes of `npm test`.
const whole = filesWith(/^\/\/ Runs with `npm run test:whole`\.$/m);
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

// `quick` and `apart` are what `npm test` runs; files named *.long.test.ts belong to the campaigns.
export default defineConfig({
  test: {
    projects: [
      {
        test: {
          name: 'quick',
          include: ['test/**/*.test.ts'],
          exclude: [campaigns, ...apart, ...whole],
          ...shared,
        },
      },
      { test: { name: 'whole', include: whole, ...shared } },
      { test: { name: 'apart', include: apart, ...limits, maxWorkers: 1 } },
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
