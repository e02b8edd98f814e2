// Goal: the check of the laws gives advice that fits the program, and `run` does not pay for a job that
// is known to be wrong because its program was refuted or its result depends on the cut.
// Method: run small JavaScript programs through the commands, including on a table of several items.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { run } from '../../../../node/cli/job/run.ts';
import { programCheck } from '../../../../node/cli/program/check.ts';
import { programBuild, programNew, programTest } from '../../../../node/cli/program/program.ts';
import { runWords } from '../../../support/cli/command-line.ts';

const directory = mkdtempSync(join(tmpdir(), 'anwansi-advice-'));
afterAll(() => rmSync(directory, { recursive: true }));
const environment = { ANWANSI_DATA_DIR: join(directory, 'data') };
const command = (line: string) =>
  runWords([programNew, programBuild, programTest, programCheck, run], line.split(' '), {
    directory,
    environment,
  });
const write = (file: string, text: string): void => writeFileSync(join(directory, file), text);
write('prices.csv', 'item,price\ntea,3.50\nmilk,1.19\nbread,2.80\neggs,4.05\n');

async function build(name: string, map: string, combine = 'a + b', kind = 'lines'): Promise<void> {
  mkdirSync(join(directory, name, 'source'), { recursive: true });
  const settings = { name, version: '1', language: 'js', cut: { kind: 'lines' }, input: { kind } };
  write(`${name}/program.json`, JSON.stringify(settings));
  write(
    `${name}/source/program.js`,
    `const sum = (text, of) => text.split('\\n').reduce((all, line) => all + (of(line) || 0), 0);
    export const map = (text) => ${map};\nexport const combine = (a, b) => ${combine};`,
  );
  expect(await command(`program build ${name}`)).toMatchObject({ exitCode: 0 });
}

const cents = "sum(text, (line) => Math.round(line.split(',')[1] * 100))";

test.each([
  ['cents', cents, 'a + b', 0, /^WARN .*2\^53[\s\S]*BigInt/m],
  ['euros', "sum(text, (line) => +line.split(',')[1])", 'a + b', 4, /^Fractions are rounded/m],
  ['capped', `${cents} % 1000`, 'Math.min(a + b, 500)', 4, /^The numbers differ by more/m],
])('check gives advice that fits the program %s', async (name, map, combine, exitCode, advice) => {
  await build(name, map, combine);
  const checked = await command(`program check ${name} --input prices.csv --seed 1 --runs 300`);
  expect(checked).toMatchObject({ exitCode, out: expect.stringMatching(advice) });
});

test('run rejects a program that check has refuted, with the same counterexample', async () => {
  await build('first', cents, 'a');
  const checked = await command('program check first --input prices.csv --seed mine --runs 20');
  expect(checked.exitCode).toBe(4);
  expect(await command('run first --input prices.csv --nodes 4')).toMatchObject({
    exitCode: 4,
    err: expect.stringContaining('seed mine, 20 runs'),
  });
});

test('run rejects an unwritable output path before submitting the job', async () => {
  const { exitCode, err } = await command('run wordcount --input prices.csv --out /proc/result');
  expect([exitCode, err]).toEqual([2, expect.stringContaining('OUTPUT_UNWRITABLE')]);
  expect(err).not.toContain('paid');
});

test('run rejects a program that skips a header row in every item of a large table', async () => {
  const rows = Array.from({ length: 1_100 }, (_, id) => `${id},${'x'.repeat(990)},a,1`);
  write('large.csv', `id,note,site,amount\n${rows.join('\n')}\n`);
  await build('counted', "text.split('\\n').slice(1).length");
  expect(await command('run counted --input large.csv --nodes 4')).toMatchObject({
    exitCode: 4,
    err: expect.stringMatching(/PROGRAM_CUT_DEPENDENT .* give "60" as one item, but give "58"/),
  });
  expect(await command('run counted --input prices.csv --nodes 4')).toMatchObject({
    exitCode: 0,
    err: expect.stringContaining('warning the result depends on where the input is cut'),
  });
  await command('program new sales --template rows');
  await command('program build sales');
  expect(await command('program test sales')).toMatchObject({ exitCode: 0 });
  const { exitCode, out, err } = await command('run sales -v --input large.csv --nodes 4');
  expect([exitCode, JSON.parse(out)]).toEqual([0, { a: 110_000 }]);
  expect(err).toContain('the table has the columns id, note, site, amount');
  expect(err).not.toContain('warning');
});
