// Goal: the payments guide works as it is written.
// Method: run its shell blocks and its server against a closed network of four processes. Each comment
// after a command must appear in that command's output.
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { packageRoot, script } from '../support/cli/anwansi-process.ts';
import { founders, newConsortium } from '../support/nodes/consortium.ts';

const guide = readFileSync(join(packageRoot, 'docs/guides/payments.md'), 'utf8');
const blocks = (language: string): string[] =>
  [...guide.matchAll(new RegExp(`^\`\`\`${language}\\n(.*?)^\`\`\``, 'gms'))].map(
    ([, text]) => text!,
  );

test('a back end on a closed network applies a payment once', { timeout: 480_000 }, async () => {
  const { firms, path, start, advances, found, remove } = newConsortium();
  onTestFinished(remove);
  await found('--closed');
  await Promise.all(founders.map((name) => start(name)));
  await advances(...founders);
  const env = {
    ...process.env,
    ANWANSI_DATA_DIR: path('a'),
    ANWANSI_API: `http://127.0.0.1:${firms.a!.apiPort}`,
    PORT: `${await freePort()}`,
    INIT_CWD: undefined,
  };
  const options = { cwd: path(), env };
  const run = async (block: string): Promise<void> => {
    const command = `anwansi() { "${process.execPath}" "${script}" "$@"; }`;
    const marked = block.replaceAll(/ +# .*/g, '; echo @@');
    const { stdout } = await promisify(execFile)('bash', ['-ec', `${command}\n${marked}`], options);
    const comments = [...block.matchAll(/ # (.*)/g)].map(([, text]) =>
      expect.stringContaining(text!),
    );
    expect(stdout.split('@@').slice(0, -1)).toEqual(comments);
  };
  const [setUp, ...uses] = blocks('sh');
  await run(setUp!);

  mkdirSync(path('node_modules'));
  symlinkSync(packageRoot, path('node_modules', 'anwansi'));
  writeFileSync(path('server.mjs'), blocks('js')[0]!);
  const server = spawn(process.execPath, ['server.mjs'], {
    ...options,
    stdio: ['ignore', 'pipe', 'inherit'],
  });
  onTestFinished(() => void server.kill('SIGKILL'));
  const ended = once(server, 'exit');
  await Promise.race([once(server.stdout, 'data'), ended]);
  expect(uses).toHaveLength(4);
  for (const block of uses) await run(block);
  server.kill('SIGTERM');
  expect(await ended).toEqual([0, null]);
});
