// Goal: the page that checks Merkle paths by hand works as it is written, and its scripts can fail.
// Method: follow the page in a terminal on a development network, and then change a byte of each proof.
import { readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { devFlags } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const guide = 'docs/guides/merkle-proofs.md';

test('the scripts and --explain accept both proofs, and reject a changed balance', async () => {
  for (const name of ['@noble', 'cborg', 'merkletreejs'])
    symlinkSync(join(packageRoot, 'node_modules', name), terminal.at(`node_modules/${name}`));
  await terminal.startDev(devFlags(guide));
  expect(await terminal.follow(guide)).toBe(3);
  for (const name of ['row', 'outcome']) {
    const file = terminal.at(`${name}.proof`);
    writeFileSync(
      file,
      readFileSync(file, 'latin1').replace('"cents":100', '"cents":900'),
      'latin1',
    );
    expect((await terminal.run(`node ${name}.mjs`, 1)).printed).toContain('another root');
    const { out } = await terminal.run(`anwansi verify ${file} --trust dev --explain --json`, 4);
    const { failure, chains } = JSON.parse(out).data.explanation;
    expect(failure.link).toBe(name);
    expect(`${Buffer.from(chains[0][0].steps[0].input, 'hex')}`).toContain('"cents":900');
  }
});
