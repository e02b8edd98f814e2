// Goal: the guide to the Python client works as it is written.
// Method: run its blocks against `dev` on a free port. Each comment after a command must appear in its output.
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { newPlace, packageRoot, startAnwansi } from '../support/cli/anwansi-process.ts';
import { codeBlocks, paste } from '../support/cli/pasted.ts';
import { pythonPackageEnvironment, pythonPath } from '../support/python-client.ts';
import { until } from '../support/until.ts';

const guide = 'docs/guides/python-client.md';

// It needs Python 3.11 with `cryptography`.
test.skipIf(pythonPath === undefined)('the guide pays once, and verifies the balance', async () => {
  const place = newPlace();
  const cwd = place.directory;
  const dev = startAnwansi('dev --nodes 4 --api-port 0 --json'.split(' '), { place });
  onTestFinished(async () => {
    dev.child.kill();
    await dev.ended;
    place.remove();
  });
  await until('it starts', () => dev.out().includes('"ready"'));
  const { api } = JSON.parse(dev.out());
  const [program] = codeBlocks(guide, 'python');
  writeFileSync(join(cwd, 'pay.py'), program!.replace('http://127.0.0.1:26922', api));
  symlinkSync(join(packageRoot, 'programs'), join(cwd, 'programs'));
  mkdirSync(join(cwd, 'bin'));
  writeFileSync(join(cwd, 'bin/python3'), `#!/bin/sh\nexec "${pythonPath}" "$@"\n`, {
    mode: 0o755,
  });
  const env = {
    ...pythonPackageEnvironment,
    ANWANSI_API: api,
    ANWANSI_DATA_DIR: join(cwd, 'data'),
  };
  const blocks = codeBlocks(guide, 'sh');
  expect(blocks).toHaveLength(3);
  for (const block of blocks) await paste(block, { cwd, env });
});
