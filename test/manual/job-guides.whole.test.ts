// Goal: the guides to commands, output files, Python and the library work as they are written.
// Method: follow each page in a folder of its own, on one development network.
import { readFileSync, writeFileSync } from 'node:fs';
import { zipSync } from 'fflate';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { hasWasiC } from '../../bench/jobs/real-commands.ts';
import { pythonRelease } from '../../node/engines/python/release.ts';
import { utf8 } from '../../protocol/bytes.ts';
import { catGuest } from '../support/execution/wasi-guests.ts';
import {
  blocksOf,
  codeBlock,
  codeBlocks,
  parseCommands,
  readPage,
} from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);
beforeAll(() => terminal.startDev('--nodes 4 --data-dir net'));

/** Each output that a page shows, with the last command above it. */
const outputsOf = (page: string) =>
  blocksOf(page).flatMap(({ text, output }) =>
    output ? [{ shown: output.text, ...terminal.find(parseCommands(text).at(-1)!.text) }] : [],
  );

// It needs a C compiler for WASI.
test.runIf(hasWasiC())('an existing command filters, counts and converts', async () => {
  const guide = 'docs/guides/wasi-commands.md';
  terminal.enter('commands');
  expect(await terminal.follow(guide)).toBe(5);
  for (const { shown, out } of outputsOf(guide).slice(0, 3)) expect(out).toBe(shown);
});

// It needs a C compiler for WASI.
test.runIf(hasWasiC())('output files and a chain of jobs are verified', async () => {
  terminal.enter('outputs');
  expect(await terminal.follow('docs/guides/output-files.md')).toBe(6);
});

test('Python scripts print what the guide shows', async () => {
  const guide = 'docs/guides/python.md';
  expect(readPage(guide)).toContain(`pyodide@${pythonRelease.pyodide}`);
  terminal.enter('python');
  // This replaces a download. python-scripts.long.test.ts runs the real package.
  const module = utf8('def markdown(text): return f"<h1>{text[2:].strip()}</h1>"');
  writeFileSync(terminal.at('markdown.whl'), zipSync({ 'markdown/__init__.py': module }));
  expect(await terminal.follow(guide)).toBe(4);
  for (const { shown, printed } of outputsOf(guide))
    expect(`\n${printed.replace(/^More: .*\n/m, '')}`).toContain(`\n${shown}`);
  expect(terminal.find('verify python-').out).toContain('late[flight["origin"]] += 1');
});

test('the library runs jobs, verifies a receipt, and sends tokens from another account', async () => {
  const guide = 'docs/guides/library.md';
  terminal.enter('library');
  terminal.save('sales.csv', 'city,total\nAccra,12\nAccra,30\n');
  terminal.save('docs/a.md', 'copied');
  writeFileSync(terminal.at('cmark.wasm'), catGuest);
  const [, otherAccount, sendTokens] = codeBlocks(guide, 'js');
  terminal.save(
    'jobs.mts',
    `import { writeFileSync } from 'node:fs';
    import { transact } from 'anwansi/client';
    ${codeBlock(guide, 'ts')}
    writeFileSync('sales.receipt', receipt);
    ${otherAccount}
    await writer.close();
    const keys = devAccount(1);
    const { publicKey } = devAccount(0);
    { ${sendTokens} console.log(state); }`,
  );
  expect(await terminal.paste('node jobs.mts')).toMatch(/total: 42 .* 78498 .*\nordered\n/s);
  expect(readFileSync(terminal.at('html/a.html'), 'utf8')).toBe('copied');
  await terminal.run('cp ../net/trust.json .');
  expect(await terminal.runScript(codeBlock('docs/guides/receipts.md', 'js'))).toMatch(/Accra.*42/);
});
