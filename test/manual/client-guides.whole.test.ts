// Goal: the guides to signed requests, private fields, Python and Merkle proofs work as they are written.
// Method: add the guides' operations to one `shop`, build it once, and follow each page on its table.
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { codeBlock } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { pythonPackageEnvironment, pythonPath } from '../support/python-client.ts';

const signedGuide = 'docs/guides/signed-requests.md';
const privateGuide = 'docs/guides/private-fields.md';
const terminal = new Terminal();
afterAll(terminal.close);

function replaceIn(name: string, from: string, to: string): void {
  const text = readFileSync(terminal.at(name), 'latin1');
  expect(text).toContain(from);
  writeFileSync(terminal.at(name), text.replace(from, to), 'latin1');
}

beforeAll(async () => {
  terminal.install('valibot', '@noble', 'cborg', 'merkletreejs');
  const { PYTHONPATH, PYTHONDONTWRITEBYTECODE } = pythonPackageEnvironment;
  Object.assign(terminal.env, { PYTHONPATH, PYTHONDONTWRITEBYTECODE });
  terminal.adapt = (text) => text.replace(/^python3/m, `"${pythonPath}"`);
  await terminal.startDev('--nodes 4');
  await terminal.paste('anwansi program new shop --template table\ncd shop');
  const [, schema, rows, lend] = codeBlock(privateGuide, 'typescript').split(/^\/\/.*\n/m);
  for (const [before, addition] of [
    ['const data =', schema],
    ['accounts: collection', rows],
    ['deposits: data', `${lend}${codeBlock(signedGuide, 'typescript')}`],
  ] as const)
    replaceIn('source/program.ts', before, `${addition}${before}`);
  await terminal.paste('anwansi program build .\nanwansi table create shop --program .');
  await terminal.runScript(`import { createClient, devAccount, openTable } from 'anwansi/client';
    import definition from './source/program.ts';
    const node = createClient({ url: 'http://127.0.0.1:26922' });
    const shop = await openTable(definition, { node, trust: 'dev', table: 'shop', keys: devAccount(0) });
    await shop.setSettings({ percent: 2 });
    await Promise.all(['ama', 'jonas'].map((name) => shop.open({ name, branch: 'north', cents: 100 })));
    await shop.$close();`);
});

test('a signed request pays once, and the page verifies its outcome', async () => {
  expect(await terminal.follow(signedGuide)).toBe(1);
});

test('two loans are hidden, and an auditor verifies one', async () => {
  expect(await terminal.follow(privateGuide)).toBe(3);
});

// It needs Python 3.11 with `cryptography`.
test.skipIf(pythonPath === undefined)('Python pays once, and verifies the balance', async () => {
  expect(await terminal.follow('docs/guides/python-client.md')).toBe(2);
});

// It needs Python too.
test.skipIf(pythonPath === undefined)('Python reads both hidden loans', async () => {
  terminal.save(
    'loans.py',
    `import json
from pathlib import Path
from anwansi.client import Client
from anwansi.client.private import Place, check_opening, open_field
shop = Client("http://127.0.0.1:26922", trust="dev").table("shop")
def field(name):
    return Place(shop.address, f"loans:{name}", "amount"), shop.row("loans", name).value["amount"]
print(open_field(Path("loans.key").read_text(), *field("ama"))["value"])
print(check_opening(*field("jonas"), json.loads(Path("jonas.opening").read_text())))`,
  );
  expect(await terminal.paste('python3 loans.py')).toBe('4200\nTrue\n');
});

test('the Merkle scripts and --explain accept both proofs, and reject changed ones', async () => {
  expect(await terminal.follow('docs/guides/merkle-proofs.md')).toBe(3);
  for (const [name, right, wrong] of [
    ['row', '"branch":"north"', '"branch":"south"'],
    ['outcome', '"cents":3', '"cents":9'],
  ] as const) {
    replaceIn(`${name}.proof`, right, wrong);
    expect((await terminal.run(`node ${name}.mjs`, 1)).printed).toContain('another root');
    const verify = `anwansi verify ${name}.proof --trust dev --explain --json`;
    const { failure, chains } = JSON.parse((await terminal.run(verify, 4)).out).data.explanation;
    expect(failure.link).toBe(name);
    expect(`${Buffer.from(chains[0][0].steps[0].input, 'hex')}`).toContain(wrong);
  }
});
