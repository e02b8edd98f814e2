// Goal: CI always runs what decides safety, runs a slow test if its code has changed, and gives every other a turn.
// Method: select among the real files, for made-up changes.
import { expect, test } from 'vitest';
import {
  always,
  isAlways,
  selectsPackages,
  selectTests,
  slowTests,
  turnCount,
} from '../../.ci/select.ts';
import { shardOf, workerCount } from '../../vitest.config.ts';

const files = slowTests();
const turns = Array.from({ length: turnCount }, (_, turn) => selectTests([], turn));

test('every pattern of the files that always run has a file', () => {
  const isUsed = (pattern: string) => files.some((file) => isAlways(file, [pattern]));
  expect([...always, 'test/moved/*'].filter((pattern) => !isUsed(pattern))).toEqual([
    'test/moved/*',
  ]);
});

test('those files are in every turn, and each other file is in exactly one', () => {
  const counts = files.map((file) => turns.filter((turn) => turn.includes(file)).length);
  expect(counts).toEqual(files.map((file) => (isAlways(file) ? turnCount : 1)));
});

test.each([
  ['node/definition/rows.ts', 'test/node/definition/counters.whole.test.ts'],
  ['node/client/deploy/plan.ts', 'test/integration/tables/deploy.whole.test.ts'],
  ['programs/runtime/javascript/transact.js', 'test/node/definition/counters.whole.test.ts'],
  ['pages/explorer/app.tsx', 'test/integration/browser/explorer.whole.test.ts'],
  ['docs/guides/payments.md', 'test/manual/payments-guide.whole.test.ts'],
  ['test/support/manual/terminal.ts', 'test/manual/readme.whole.test.ts'],
  ['test/manual/demo.whole.test.ts', 'test/manual/demo.whole.test.ts'],
])('a change of %s selects %s', (changed, file) => {
  const turn = turns.findIndex((selected) => !selected.includes(file));
  expect(selectTests([changed], turn)).toContain(file);
  expect(selectTests(['LICENSE'], turn)).not.toContain(file);
});

test('the packages are tested if their code has changed, and otherwise in every fourth turn', () => {
  const turnsFor = (file: string) => [0, 1, 2, 3].filter((turn) => selectsPackages([file], turn));
  for (const file of ['packaging/build.mjs', 'node/anwansi.mjs', '.ci/run'])
    expect(turnsFor(file)).toHaveLength(4);
  expect(turnsFor('node/base/text.ts')).toHaveLength(1);
});

test('the shards run every file once, in whatever order each computer lists the files', () => {
  const listed = files.map((moduleId) => ({ moduleId }));
  const shards = [listed, listed.toReversed()].flatMap((own, at) =>
    shardOf(own, { index: at + 1, count: 2 }),
  );
  expect(shards.map(({ moduleId }) => moduleId).sort()).toEqual(files);
});

test.each([
  [1, 2, 2],
  [2, 4, 2],
  [2, 64, 2],
  [4, 16, 4],
  [64, 16, 5],
  [64, 512, 16],
])('%i cores and %i GiB have %i workers', (cores, gibibytes, workers) => {
  expect(workerCount(cores, gibibytes * 2 ** 30)).toBe(workers);
});
