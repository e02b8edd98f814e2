// Goal: the guide to private fields works as it is written.
// Method: run its blocks against `dev` on a free port. Each comment after a command must appear in its output.
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { codeBlock, codeBlocks, devFlags } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { pythonPackageEnvironment, pythonPath } from '../support/python-client.ts';

const guide = 'docs/guides/private-fields.md';
const terminal = new Terminal();
afterAll(terminal.close);
beforeAll(() => terminal.startDev(devFlags(guide)));

test('two firms agree on a hidden price, and an auditor verifies it', async () => {
  expect(codeBlocks(guide, 'sh')).toHaveLength(5);
  await terminal.follow(guide);
});

// It needs Python 3.11 with `cryptography`.
test.skipIf(pythonPath === undefined)('Python reads the price that the command has hidden', () => {
  terminal.save('price.py', codeBlock(guide, 'python'));
  const options = {
    cwd: terminal.at('.'),
    env: pythonPackageEnvironment,
    encoding: 'utf8',
  } as const;
  expect(execFileSync(pythonPath!, ['price.py'], options)).toBe('4200\n');
});
