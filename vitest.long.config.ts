/** The parts of `npm run test:long`. Select one with `--project NAME`. */
import { globSync, readFileSync } from 'node:fs';
import { defineConfig } from 'vitest/config';
import { networkWorkers, shared } from './vitest.config.ts';

const inRoot = (pattern: string): string[] => globSync(pattern, { cwd: import.meta.dirname });
const campaigns = inRoot('test/simulation/{campaign,mixed,peers}.long.test.ts');
const stages = 'test/node/engines/sql/stages/generated.long.test.ts';
const havoc = 'test/integration/operating/havoc.long.test.ts';

/** A file belongs to the first part that matches it, so the last part takes all the others. */
const patterns = {
  search: 'model/*-search',
  model: 'model/*',
  large: '**/{lake,replacement,large-network,collectors}',
  internet: 'integration/internet',
  hostile: 'integration/hostile-peers',
  endurance: 'integration/{outage,large-table,rolling-upgrade}',
  windows: 'integration/windows',
  tpch: 'integration/tpch',
  tpcds: 'integration/tpcds',
  dialects: '**/dialects',
  sql: '**/{sql/**/*,reader/*,sql,sql-*}',
  python: '**/{python/*,python-*}',
  fuzz: 'engines/fuzz',
  engines: 'engines/*',
  programs: '**/{programs/*,program/*,authoring/*,programs*,programming,exec*,output*}',
  servers: '**/{fleet/*,object-store/*,job-host/*,data,router}',
  consensus: 'protocol/consensus/*',
  protocol: 'protocol/**/*',
  simulation: 'simulation/*',
  networks: 'integration/*',
  others: '**/*',
};

const havocs = [1, 2, 4, 5, 6].map((rules) => ({
  name: `havoc-${rules}`,
  include: [havoc],
  env: { RULES: `${rules}` },
}));

/** Each file of these parts fills two cores with its nodes, so they run one at a time, after the others. */
const exclusive = ['large', 'internet', 'hostile', 'endurance', ...havocs.map(({ name }) => name)];

const taken = new Set([...campaigns, stages, havoc]);
const parts = Object.entries(patterns).map(([name, pattern]) => {
  const include = inRoot(`test/${pattern}.long.test.ts`).filter((path) => !taken.has(path));
  for (const path of include) taken.add(path);
  return { name, include, env: {} };
});

/** The files of the other suites that do more work here. */
const seeds = inRoot('test/**/*.test.ts').filter(
  (path) =>
    !taken.has(path) &&
    readFileSync(`${import.meta.dirname}/${path}`, 'utf8').includes("/support/effort.ts'"),
);

/** Parts that each run an equal share of these files' seeds. */
const divided = (name: string, include: string[], count: number): typeof parts =>
  Array.from({ length: count }, (_, at) => ({
    name: `${name}-${at + 1}`,
    include,
    env: { SHARE: `${at + 1}/${count}` },
  }));

export const longParts = [
  { name: 'seeds', include: seeds, env: {} },
  ...parts,
  ...havocs,
  ...divided('stages', [stages], 4),
  ...divided('worlds', campaigns, 8),
];

export default defineConfig({
  test: {
    projects: longParts.map(({ name, include, env }) => ({
      test: {
        ...shared,
        name,
        include,
        env: { ...env, ANWANSI_LONG: '1' },
        testTimeout: 3_600_000,
        hookTimeout: 900_000,
        maxWorkers: exclusive.includes(name) ? 1 : networkWorkers,
        sequence: { groupOrder: exclusive.indexOf(name) + 1 },
      },
    })),
  },
});
