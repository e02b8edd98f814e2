// Goal: the interface of release 0.8.0 (commit c1689eb6) stays, except for what the changelog names: exports,
// commands, flags, codes, routes, fields, Python names, and the JSON of the manual's commands.
// Method: list the current interface, and run the recorded commands in this process on a new network. Compare
// both with what the release had.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, describe, expect, test } from 'vitest';
import type { Answers } from '../fixtures/release-0.8/answers.ts';
import { followManual } from '../fixtures/release-0.8/manual.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { pythonPath } from '../support/python-client.ts';
import { pythonSurfaceOf } from '../support/released/python-surface.ts';
import { readAnswers, readSurface } from '../support/released/recording.ts';
import { type Answer, broken, dataOf } from '../support/released/released.ts';
import { fixtureFolder, useWorkspace } from '../support/released/stored-fixture.ts';
import { type Surface, surfaceFaults, surfaceOf } from '../support/released/surface.ts';

/** An allowed difference, and the words by which the changelog's first entry names it. */
type Change = readonly [fault: string, words: string];

const removedFlags = (command: string, flags: string): Change[] =>
  flags.split(' ').map((flag) => [`flag anwansi ${command} ${flag} is gone`, `\`${flag}\``]);
const requiredFields = (answer: string, fields: string): Change[] =>
  fields
    .split(' ')
    .map((field) => [`field get /v1/${answer}.${field} was false, is true`, `\`${field}\``]);

const changes: readonly Change[] = [
  ['choice anwansi program new --template certificates is gone', '--template certificates'],
  ['choice anwansi program new --template ledger is gone', '--template ledger'],
  ['choice anwansi sql --sql-version 1 is gone', '--sql-version 1'],
  ['choice anwansi sql --sql-version 2 is gone', '--sql-version 2'],
  ['code NETWORK_RULES_FIXED is gone', 'NETWORK_RULES_FIXED'],
  ['code SIMULATION_TABLE_FORMAT is gone', 'SIMULATION_TABLE_FORMAT'],
  ['code TABLES_UNSUPPORTED is gone', 'TABLES_UNSUPPORTED'],
  ['code TABLE_FORMAT_UNSUPPORTED is gone', 'TABLE_FORMAT_UNSUPPORTED'],
  ['code TABLE_TRANSACT_UNSUPPORTED is gone', 'TABLE_TRANSACT_UNSUPPORTED'],
  ['flag anwansi quote --rules is gone', '`quote` has lost `--rules`'],
  ['route get /v1/outputs 429 is gone', 'GET /v1/outputs'],
  ...removedFlags('program new', '--table --for-table --for-table-step --machine'),
  ...removedFlags('program new', '--ledger --ledger2 --certificates'),
  ...requiredFields('status 200', 'rules transactionPrice leastFee entryPrice'),
  ...requiredFields('status 200', 'clock warnings tableSpace backlogMs'),
  ...requiredFields('accounts/{key} 200', 'owns bonds entryPrice'),
  ...requiredFields('machines 200.data[]', 'alone deleted'),
  ...requiredFields('machines/{address} 200', 'alone deleted'),
  ...requiredFields('tables 200.data[]', 'tableFormat separator'),
  ...requiredFields('tables/{address} 200', 'tableFormat separator'),
];

const { directory, ask, dev } = useWorkspace();
const fixture = fixtureFolder('release-0.8');
const { manual, python } = readAnswers<Answers>(fixture, directory);
let api: string;
beforeAll(async () => {
  api = (await dev('net', '--nodes 4')).api!;
});

describe('exports, commands, flags, codes, routes and fields', () => {
  const was = readSurface(fixture);
  let is: Surface;
  beforeAll(async () => {
    is = await surfaceOf(packageRoot, api);
  });

  test('differ only where the changelog says so', () => {
    expect(surfaceFaults(was, is).toSorted()).toEqual(changes.map(([fault]) => fault).toSorted());
    const [, entry] = readFileSync(join(packageRoot, 'CHANGELOG.md'), 'utf8').split(/^## /m);
    expect(changes.filter(([, words]) => !entry!.includes(words))).toEqual([]);
  });

  test('the protocol and its verifier export nothing by accident', () => {
    const added = Object.keys(is).filter((name) => was[name] === undefined);
    expect(added.filter((name) => /^(export|type) \.(\/verify)? /.test(name))).toEqual([]);
  });

  test('a removed or changed name is reported, but an added one is not', () => {
    const { 'route get /v1/status 200': _, ...rest } = is;
    expect(surfaceFaults(is, { ...rest, 'code AUDIT_STAGES': '1', more: '' })).toEqual([
      'code AUDIT_STAGES was 4, is 1',
      'route get /v1/status 200 is gone',
    ]);
  });
});

// It needs a Python with the package cryptography.
test.skipIf(pythonPath === undefined)('Python has every public name', () => {
  const current = pythonSurfaceOf(packageRoot);
  expect(surfaceFaults(python, current)).toEqual([]);
  const { 'anwansi.client.Table.apply(id)': _, ...rest } = current;
  expect(surfaceFaults(python, rest)).toEqual(['anwansi.client.Table.apply(id) is gone']);
});

test("the manual's commands have the same fields, types and codes", async () => {
  const is = await followManual(directory, ask);
  expect(is.map(({ words }) => words)).toEqual(manual.map(({ words }) => words));
  expect(manual.flatMap((was, at) => broken(was, is[at]!))).toEqual([]);
});

test('a removed field or a changed type, code or exit code is reported, but an added field is not', () => {
  const was = manual.find(({ words }) => words.includes('day1.receipt'))!;
  const faultsWith = (data: object, rest = {}, exitCode = was.exitCode): string => {
    const documents = [{ ...was.documents[0], data: { ...dataOf(was), ...data }, ...rest }];
    return broken(was, { ...was, exitCode, documents } satisfies Answer).join();
  };
  expect(faultsWith({ more: 1 })).toBe('');
  expect(faultsWith({ root: undefined })).toMatch('data.root is gone');
  expect(faultsWith({ version: '2' })).toMatch('data.version was number, is string');
  expect(faultsWith({}, { errors: [{ code: 'OTHER' }] })).toMatch('are OTHER');
  expect(faultsWith({}, {}, 3)).toMatch(`exit code was ${was.exitCode}, is 3`);
});
