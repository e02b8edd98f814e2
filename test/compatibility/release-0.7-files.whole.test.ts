// Goal: the proofs of release 0.7.0 (commit 63ef2038) are read with the same results, and its projects of
// runtime 2 build to their released ids. The examples and the Python names of 0.6.0 and 0.7.0 stay.
// Method: give the files that the release made to the current code, and compare with what the release
// reported. Each check is also tried with a change. No network runs.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildProgram } from '../../node/authoring/build.ts';
import { buildExample, earlierBuildsOf } from '../../node/authoring/load-program.ts';
import { openProject } from '../../node/authoring/project.ts';
import { releasedAnswers as answersOf06 } from '../fixtures/release-0.6/unpack.ts';
import { verifiedFiles } from '../fixtures/release-0.7/files.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.7/unpack.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { pythonPath } from '../support/python-client.ts';
import { describeFiles } from '../support/released/checks.ts';
import { expectSameBuild, idOf } from '../support/released/projects.ts';
import { pythonSurfaceOf } from '../support/released/python-surface.ts';
import { surfaceFaults } from '../support/released/surface.ts';

const { directory, remove } = newPlace();
const { reports, programs, examples, python } = releasedAnswers(directory);
const earlier = answersOf06(directory);
beforeAll(() => unpackRelease(directory, 'node-*', 'home'));
afterAll(remove);

describeFiles(directory, verifiedFiles, reports);

test.each(Object.entries(programs))(
  'the project %s is up to date, and builds to its released id',
  async (name, id) => {
    expect(await expectSameBuild(join(directory, 'projects', name))).toBe(id);
  },
);

test('a changed definition builds to another id', async () => {
  const source = join(directory, 'projects/shop/source/program.ts');
  writeFileSync(source, readFileSync(source, 'utf8').replace('-cents', 'cents'));
  const { recipe } = await openProject(join(directory, 'projects/shop'));
  expect(idOf(await buildProgram(recipe))).not.toBe(programs.shop);
});

test.each(Object.entries(examples))(
  'the name %s still stands for its released builds',
  async (name, id) => {
    const builds = [idOf(await buildExample(name)), ...earlierBuildsOf({ name, bundled: true })];
    expect(builds).toEqual(expect.arrayContaining([id, earlier.examples[name]]));
  },
);

// It needs a Python with the package cryptography.
test.skipIf(pythonPath === undefined)(
  'Python has every public name, and a missing one is reported',
  () => {
    const current = pythonSurfaceOf(packageRoot);
    for (const released of [earlier.python, python])
      expect(surfaceFaults(released, current)).toEqual([]);
    const { 'anwansi.client.Table.apply(id)': _, ...rest } = current;
    expect(surfaceFaults(python, rest)).toEqual(['anwansi.client.Table.apply(id) is gone']);
  },
);
