/** The code that decides safety, and the tests that belong to a source file. */
import { globSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { projectFiles } from '../support/project-files.ts';

/** Each area gets the same share of the sample. */
export const areas: Readonly<Record<string, readonly string[]>> = {
  consensus: ['protocol/consensus'],
  lanes: ['protocol/lane', 'protocol/sampling'],
  money: ['contracts-sim', 'protocol/ledger/accounts', 'protocol/ledger/jobs'],
  epochs: ['protocol/ledger/epochs'],
  receipts: ['protocol/receipt'],
  snapshots: ['protocol/snapshot'],
  stages: ['node/engines/sql/stages/check.ts', 'node/engines/sql/stages/exchange.ts'],
  verifier: [...projectFiles('node/verifier/*.ts'), 'node/verifier/jobs', 'node/verifier/tables'],
  queries: ['node/verifier/sql'],
  scripts: ['node/verifier/python'],
  certificates: [
    'protocol/lane/certified',
    'protocol/ledger/jobs/certified.ts',
    'protocol/ledger/jobs/certified-draw.ts',
  ],
  parts: ['protocol/table/parts', 'protocol/ledger/tables/group-lanes.ts'],
  stalls: ['protocol/ledger/tables/order-outcomes.ts', 'protocol/ledger/tables/orders.ts'],
  updates: ['protocol/table/transact/updates.ts', 'protocol/table/transact/signatures.ts'],
  limits: ['protocol/ledger/epochs/limit-motions.ts', 'protocol/ledger/limits.ts'],
  resets: ['node/sandbox/executor/instance-reset.ts', 'node/sandbox/executor/write-marks.ts'],
  jumps: ['protocol/ledger/time-jump.ts'],
  scans: ['protocol/table/schedule'],
  schedule: [
    'protocol/ledger/tables/schedule.ts',
    'protocol/ledger/tables/schedule-store.ts',
    'protocol/ledger/tables/scans.ts',
  ],
  upgrades: ['protocol/ledger/epochs/switch.ts'],
};

const scheduleTests = [
  'test/protocol/table/scan.test.ts',
  'test/protocol/ledger/tables/schedule.test.ts',
];

const certificateTests = [
  'test/protocol/lane/assemble.test.ts',
  'test/protocol/ledger/tables/certificates.test.ts',
  'test/protocol/ledger/tables/part-lanes.test.ts',
  'test/protocol/receipt/certified-lanes.test.ts',
];

const resetTests = [
  'test/node/sandbox/executor/instance-reset.test.ts',
  'test/node/sandbox/executor/write-marks.test.ts',
];

/** Code whose tests are not in its own folder, or are a small part of a slow one, by the start of its path. */
const ownTests: Readonly<Record<string, readonly string[]>> = {
  'protocol/lane/certified/': certificateTests,
  'protocol/ledger/jobs/certified': certificateTests,
  'protocol/ledger/tables/group-lanes.ts': ['test/protocol/ledger/tables/part-lanes.test.ts'],
  'protocol/table/parts/': [
    'test/protocol/table/parts.test.ts',
    'test/protocol/ledger/tables/part-lanes.test.ts',
  ],
  'protocol/table/transact/': ['test/protocol/table/transact-'],
  'protocol/ledger/epochs/limit-motions.ts': ['test/protocol/ledger/epochs/limit-motions.test.ts'],
  'protocol/ledger/limits.ts': ['test/protocol/ledger/epochs/limit-motions.test.ts'],
  'node/sandbox/executor/instance-reset.ts': resetTests,
  'node/sandbox/executor/write-marks.ts': resetTests,
  'protocol/ledger/time-jump.ts': ['test/protocol/ledger/time-jump.test.ts'],
  'protocol/ledger/epochs/switch.ts': ['test/protocol/ledger/epochs/any-block-switch.test.ts'],
  'protocol/table/schedule/': scheduleTests,
  'protocol/ledger/tables/sc': scheduleTests,
};

export function sourceFiles(path: string): readonly string[] {
  return statSync(path).isDirectory() ? projectFiles(join(path, '**/*.ts')) : [join(path)];
}

/** `test/` is laid out like the code. A folder without tests of its own uses those of its parent. */
export function testsOf(file: string): readonly string[] {
  const own = Object.entries(ownTests).find(([start]) => file.startsWith(start));
  if (own !== undefined) return own[1];
  // The verifier's tests cover its subfolders too.
  if (file.startsWith('node/verifier/')) return ['test/node/verifier/'];
  let folder = dirname(join('test', file));
  while (globSync(join(folder, '*.test.ts')).length === 0) folder = dirname(folder);
  return [`${folder}/`];
}

/** Moves the tests whose paths share the most words with a source file to the front. */
export function closestFirst(tests: readonly string[], file: string): readonly string[] {
  const words = (path: string): Set<string> => new Set(path.split('.')[0]!.split(/[-/]/));
  const shared = (test: string): number =>
    [...words(test)].filter((word) => words(file).has(word)).length;
  return tests.toSorted((a, b) => shared(b) - shared(a));
}
