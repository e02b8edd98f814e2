// Goal: CI counts every failure, and notices a long test that was skipped.
// Method: run .ci/report.mjs on small reports in vitest's format.
import { spawnSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';

const { directory, remove } = newPlace();
afterAll(remove);

test.each([
  ['count', 'passed', 'passed', 0, '7 0\n'],
  ['count', 'failed', 'failed', 0, '7 1\n'],
  ['count', 'failed', 'skipped', 0, '7 1\n'],
  ['skipped', 'passed', 'passed', 0, ''],
  ['skipped', 'passed', 'skipped', 1, 'SKIPPED a.test.ts: adds\n'],
])('the view %s of a %s file with a %s test', (view, fileStatus, status, exitCode, output) => {
  const assertionResults = [{ title: 'adds', status, failureMessages: [] }];
  const testResults = [{ name: 'a.test.ts', status: fileStatus, assertionResults }];
  const path = join(directory, 'report.json');
  writeFileSync(path, JSON.stringify({ numPassedTests: 7, testResults }));
  const ran = spawnSync(process.execPath, ['.ci/report.mjs', view, path], { cwd: packageRoot });
  expect([ran.status, `${ran.stdout}`]).toEqual([exitCode, output]);
});
