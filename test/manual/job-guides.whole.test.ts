// Goal: the guides to jobs and to the library work as they are written.
// Method: follow the pages in one folder with the weather file, on one development network.
// sql.whole.test.ts runs the queries of the tutorial and of the SQL guide.
// Needs: pandas
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { hasWasiC } from '../../bench/jobs/real-commands.ts';
import { pythonRelease } from '../../node/engines/python/release.ts';
import { catGuest } from '../support/execution/wasi-guests.ts';
import { blocksOf, codeBlock, readPage } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);
beforeAll(async () => {
  await terminal.startDev('--nodes 4 --data-dir net');
  await terminal.paste(codeBlock('docs/start/first-query.md', 'sh', 'cp '));
});

// It needs a C compiler for WASI.
test.runIf(hasWasiC())('a command filters and converts, and a chain is verified', async () => {
  const guide = 'docs/guides/wasi-commands.md';
  expect(await terminal.follow(guide)).toBe(2);
  expect(terminal.find('anwansi exec').out).toBe(blocksOf(guide)[1]!.output!.text);
  expect(await terminal.follow('docs/guides/output-files.md')).toBe(2);
  expect(readFileSync(terminal.at('march/2013.csv'), 'utf8')).toMatch(/^2013-03-.*,snow\n$/);
});

test('the receipt of large outputs has their hashes, and detects a changed folder', async () => {
  writeFileSync(terminal.at('cat.wasm'), catGuest);
  for (const name of ['a', 'b', 'c'])
    terminal.save(`large/${name}.log`, `${name.repeat(1023)}\n`.repeat(6000));
  await terminal.paste(`anwansi exec cat.wasm --each large/ --out copy/ --receipt large.receipt
    anwansi verify large.receipt --trust dev --out sums/
    (cd copy && sha256sum -c ../sums/SHA256SUMS)   # c.log: OK
    rm copy/a.log && echo more | tee -a copy/b.log > copy/notes.txt`);
  const { printed } = await terminal.run(
    'anwansi verify large.receipt --trust dev --output copy/',
    5,
  );
  for (const fault of ['missing: a.log', 'changed: b.log', 'unexpected: notes.txt'])
    expect(printed).toContain(fault);
});

test('a Python script prints what the guide shows', async () => {
  const guide = 'docs/guides/python.md';
  expect(readPage(guide)).toContain(`pyodide@${pythonRelease.pyodide}`);
  expect(await terminal.follow(guide)).toBe(2);
  expect(terminal.find('verify wet.receipt').out).toContain('wet[day["date"][:4]] += 1');
});

test('programs in TypeScript and Python add up the rain', async () => {
  expect(await terminal.follow('docs/guides/job-programs.md')).toBe(3);
});

// It needs a Python with pandas and pyarrow.
test.skipIf(!process.env.PANDAS_PYTHON)('a data frame goes in, and one comes out', async () => {
  const guide = 'docs/guides/sql.md';
  terminal.save('cell.py', `${codeBlock(guide, 'python')}print(hottest.date[0])`);
  await terminal.paste(`"$PANDAS_PYTHON" cell.py   # 2014-08-11
    ${/`(anwansi verify hottest.*?)`/.exec(readPage(guide))![1]}   # VERIFIED`);
});

test('the library runs jobs, sends tokens from another account, and verifies a receipt', async () => {
  const guide = 'docs/guides/library.md';
  terminal.save('docs/a.md', 'copied');
  writeFileSync(terminal.at('cat.wasm'), catGuest);
  terminal.save(
    'jobs.mts',
    `import { writeFileSync } from 'node:fs';
    import { devAccount, exec, transact } from 'anwansi/client';
    ${codeBlock(guide, 'ts')}
    writeFileSync('weather.receipt', receipt);
    await exec('cat.wasm', { each: 'docs/', out: 'html/', extension: 'html', node });
    const keys = devAccount(1);
    const { publicKey } = devAccount(0);
    ${codeBlock(guide, 'js', 'transact')}
    console.log(state);`,
  );
  expect(await terminal.paste('node jobs.mts')).toContain('[ { days: 26 } ]\nordered\n');
  expect(readFileSync(terminal.at('html/a.html'), 'utf8')).toBe('copied');
  await terminal.run('cp net/trust.json .');
  expect(await terminal.runScript(codeBlock('docs/guides/receipts.md', 'js'))).toContain('[26]');
});
