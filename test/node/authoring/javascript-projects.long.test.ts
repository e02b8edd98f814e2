// Goal: a JavaScript or TypeScript project behaves like one in any other language: its laws are checked,
// its input may come from any editor, and it builds to the same program everywhere.
// Method: run the commands on the project that `program new` creates, and on one whose combine depends
// on order. Save the same log as different editors would. Build in another time zone and locale.
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { programCheck } from '../../../node/cli/program/check.ts';
import { programBuild, programNew, programTest } from '../../../node/cli/program/program.ts';
import { anwansi, newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-javascript-'));
afterAll(() => rmSync(directory, { recursive: true }));
const run = (...words: string[]) =>
  runWords([programNew, programBuild, programTest, programCheck], ['program', ...words], {
    directory,
  });
const log = join(directory, 'statuses/tests/few.input');

beforeAll(async () => {
  expect(await run('new', 'statuses', '--lang', 'ts')).toMatchObject({ exitCode: 0 });
  expect(await run('build', 'statuses')).toMatchObject({ exitCode: 0 });
});

test('the new project has no counterexample', async () => {
  const { exitCode, out } = await run('check', 'statuses', '--input', log, '--runs', '200');
  expect([exitCode, out]).toEqual([0, expect.stringContaining('no counterexample found')]);
});

test('a combine that depends on order is refuted with a two-value counterexample', async () => {
  await run('new', 'lines', '--lang', 'js');
  const lines = 'export const map = (text) => text.split("\\n");\n';
  const write = (combine: string) =>
    writeFileSync(join(directory, 'lines/source/program.js'), `${lines}${combine}\n`);
  const check = () => run('check', 'lines', '--input', log, '--runs', '200', '--seed', '1');
  write('export const combine = (a, b) => [...a, ...b];');
  await run('build', 'lines');
  const refuted = await check();
  expect([refuted.exitCode, refuted.out]).toEqual([
    4,
    expect.stringMatching(/^ {2}a \+ b\n[\s\S]*^REFUTED: commutative/m),
  ]);
  write('export const combine = (a, b) => [...a, ...b].sort();');
  await run('build', 'lines');
  expect(await check()).toMatchObject({ exitCode: 0 });
});

test('accepts input with CRLF, a byte order mark, UTF-16 or no final newline', async () => {
  const text = readFileSync(log, 'utf8');
  const windows = text.replaceAll('\n', '\r\n');
  const tests = join(directory, 'statuses/tests');
  const expected = readFileSync(join(tests, 'few.expected'));
  const saved = { windows, bom: `\ufeff${windows}`, open: text.trimEnd() };
  for (const [name, content] of Object.entries(saved))
    writeFileSync(join(tests, `${name}.input`), content);
  writeFileSync(join(tests, 'utf16.input'), Buffer.from(`\ufeff${windows}`, 'utf16le'));
  for (const name of [...Object.keys(saved), 'utf16'])
    writeFileSync(join(tests, `${name}.expected`), expected);
  const { exitCode, out } = await run('test', 'statuses');
  expect([exitCode, out.match(/^ok /gm)]).toEqual([0, Array(5).fill('ok ')]);
});

test('builds the same program in another directory, time zone and locale', async () => {
  const file = join(directory, 'statuses/statuses.wasm');
  const built = readFileSync(file);
  rmSync(file);
  const place = newPlace();
  const environment = { TZ: 'Asia/Kathmandu', LANG: 'tr_TR.UTF-8', LC_ALL: 'tr_TR.UTF-8' };
  const words = ['program', 'build', join(directory, 'statuses')];
  const ended = await anwansi(words, { place, environment });
  place.remove();
  expect(ended.exitCode, ended.err).toBe(0);
  expect(Buffer.compare(readFileSync(file), built)).toBe(0);
});
