// Goal: the parts of the CI workflow together do what `.ci/run` does, and run every test file once.
// Method: run a copy of the script whose steps only print their names, and divide the real files.
import { spawnSync } from 'node:child_process';
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { shardOf, workerCount } from '../../vitest.config.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { projectFiles } from '../support/project-files.ts';

const { directory, remove } = newPlace();
afterAll(remove);
copyFileSync(join(packageRoot, '.ci/run'), join(directory, 'run'));
writeFileSync(
  join(directory, 'steps'),
  `set -u; failed=0 scratch=unused
prepare() { :; }
provide() { :; }
step() { echo "$1"; }
tests() { echo "$1" "\${@:3}"; }
finish() { exit "$failed"; }
`,
);

function stepsOf(...words: string[]): string[] {
  const ran = spawnSync('bash', [join(directory, 'run'), ...words], { encoding: 'utf8' });
  if (ran.status !== 0) throw new Error(ran.stderr);
  return ran.stdout.trimEnd().split('\n');
}

const workflow = readFileSync(join(packageRoot, '.github/workflows/ci.yml'), 'utf8');
const parts = /^ +part: \[(.*)\]$/m.exec(workflow)![1]!.split(', ');
const shardFlag = / --shard=(\d+)\/(\d+)$/;

test('the parts have the same steps as a run without arguments', () => {
  const steps = parts.flatMap((part) => stepsOf(...part.split(' ')));
  expect([...new Set(steps.map((step) => step.replace(shardFlag, '')))]).toEqual(stepsOf());
  expect(stepsOf()).toEqual(expect.arrayContaining(['check', 'quick test', 'whole test:whole']));
});

test.each(['poetry', 'quick 1/3', 'whole 1', 'share x'])('`.ci/run %s` fails', (line) => {
  expect(() => stepsOf(...line.split(' '))).toThrow('Usage');
});

test('the shards run every file once, in whatever order each computer lists the files', () => {
  const paths = projectFiles('test/**/*.whole.test.ts');
  const files = paths.map((moduleId) => ({ moduleId }));
  const run = parts
    .flatMap((part) => stepsOf(...part.split(' ')))
    .flatMap((step) => {
      const [, index, count] = (shardFlag.exec(step) ?? []).map(Number);
      if (index === undefined || count === undefined) return [];
      return shardOf(index === 2 ? files.toReversed() : files, { index, count });
    });
  expect(run.map(({ moduleId }) => moduleId).sort()).toEqual(paths);
});

test('every long file comes first in one share, and a share has five', () => {
  const files = projectFiles('test/**/*.long.test.ts');
  const shares = files.map((_, at) => `${stepsOf('share', `${at + 1}`)}`.match(/test\/\S+?\.ts/g)!);
  expect(shares.map(([first]) => first).sort()).toEqual(files);
  expect(shares.filter((share) => new Set(share).size !== 5)).toEqual([]);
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
