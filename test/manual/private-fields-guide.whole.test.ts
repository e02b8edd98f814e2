// Goal: the guide to private fields works as it is written.
// Method: run its blocks against `dev` on a free port. Each comment after a command must appear in its output.
import { execFileSync } from 'node:child_process';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { newPlace, startAnwansi } from '../support/cli/anwansi-process.ts';
import { codeBlocks, paste } from '../support/cli/pasted.ts';
import { pythonPackageEnvironment, pythonPath } from '../support/python-client.ts';
import { until } from '../support/until.ts';

const guide = 'docs/guides/private-fields.md';
const place = newPlace();
const cwd = place.directory;
let dev: ReturnType<typeof startAnwansi>;
let api: string;

beforeAll(async () => {
  dev = startAnwansi('dev --nodes 4 --api-port 0 --json'.split(' '), { place });
  await until('the network is ready', () => dev.out().includes('"ready"'));
  api = JSON.parse(dev.out()).api;
}, 120_000);
afterAll(async () => {
  dev.child.kill();
  await dev.ended;
  place.remove();
});

test('two firms agree on a hidden price, and an auditor verifies it', async () => {
  const env = { ...process.env, ANWANSI_API: api, ANWANSI_DATA_DIR: `${cwd}/data` };
  const blocks = codeBlocks(guide, 'sh');
  expect(blocks).toHaveLength(5);
  for (const block of blocks) await paste(block, { cwd, env });
});

// It needs Python 3.11 with `cryptography`.
test.skipIf(pythonPath === undefined)('Python reads the price that the command has hidden', () => {
  const program = codeBlocks(guide, 'python')[0]!.replace('http://127.0.0.1:26922', api);
  const options = { cwd, env: pythonPackageEnvironment, encoding: 'utf8' } as const;
  expect(execFileSync(pythonPath!, ['-c', program], options)).toBe('4200\n');
});
