// Goal: the guide to the Python client works as it is written.
// Method: run its blocks against `dev` on a free port. Each comment after a command must appear in its output.
import { symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { codeBlock, devFlags } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { pythonPackageEnvironment, pythonPath } from '../support/python-client.ts';

const guide = 'docs/guides/python-client.md';

// It needs Python 3.11 with `cryptography`.
test.skipIf(pythonPath === undefined)('the guide pays once, and verifies the balance', async () => {
  const terminal = new Terminal();
  onTestFinished(terminal.close);
  await terminal.startDev(devFlags(guide));
  const { PYTHONPATH, PYTHONDONTWRITEBYTECODE } = pythonPackageEnvironment;
  Object.assign(terminal.env, { PYTHONPATH, PYTHONDONTWRITEBYTECODE });
  terminal.adapt = (text) => text.replace(/^python3/m, `"${pythonPath}"`);
  terminal.save('pay.py', codeBlock(guide, 'python'));
  symlinkSync(join(packageRoot, 'programs'), terminal.at('programs'));
  expect(await terminal.follow(guide)).toBe(4);
});
