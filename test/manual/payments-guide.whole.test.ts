// Goal: the payments guide works as it is written, with both ledgers and across a switch between them.
// Method: run its shell blocks and its server against a closed network of four processes. Each comment
// after a command must appear in that command's output.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { packageRoot } from '../support/cli/anwansi-process.ts';
import { codeBlocks, paste } from '../support/cli/pasted.ts';
import { founders, newConsortium } from '../support/nodes/consortium.ts';

const blocks = (language: string): string[] => codeBlocks('docs/guides/payments.md', language);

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
  // The first two blocks install the package and prepare a development network.
  const [setUp, ...uses] = blocks('sh').slice(2);
  await paste(setUp!, options);

  mkdirSync(path('node_modules'));
  symlinkSync(packageRoot, path('node_modules', 'anwansi'));
  writeFileSync(path('server.mjs'), blocks('js')[0]!);
  const serve = async (): Promise<() => Promise<void>> => {
    const server = spawn(process.execPath, ['server.mjs'], {
      ...options,
      stdio: ['ignore', 'pipe', 'inherit'],
    });
    onTestFinished(() => void server.kill('SIGKILL'));
    const ended = once(server, 'exit');
    await Promise.race([once(server.stdout, 'data'), ended]);
    return async () => {
      server.kill('SIGTERM');
      expect(await ended).toEqual([0, null]);
    };
  };
  const stop = await serve();
  expect(uses).toHaveLength(7);
  // Later blocks use the variables of earlier ones.
  await paste(uses.join('\n'), options);
  const mirror = new DatabaseSync(path('ledger.db'));
  const keysOf = (sql: string) =>
    mirror
      .prepare(sql)
      .all()
      .map(({ key }) => key);
  const history = blocks('sql')[0]!;
  expect(keysOf(history)).toEqual([
    'transfer/invoice-1',
    'transfer/invoice-2',
    'transfer/room-1',
    'transfer/room-1',
  ]);
  expect(keysOf(history.replace("'ama'", "'bob'"))).toEqual([]);
  mirror.close();
  for (const [name, status] of [
    ['%61ma', 200],
    ['%', 400],
  ])
    expect((await fetch(`http://127.0.0.1:${env.PORT}/account/${name}`)).status).toBe(status);
  await stop();

  // The same payments on the first ledger. After the switch, they are repeats.
  await paste(
    `anwansi program new first --ledger; anwansi program build first
    backend=$(tail -1 issuer.csv | cut -d, -f5)
    ${setUp!.trim().split('\n').at(-1)!.replace('payments', 'first')}`,
    options,
  );
  // That ledger has no replies, so the server reads the row, as the upgrade notes say.
  const replyOrRow = '[200, reply ?? (await tables.get(table, key)).value]';
  writeFileSync(path('server.mjs'), blocks('js')[0]!.replace('[200, reply]', replyOrRow));
  const switching = codeBlocks('docs/operating/upgrading.md', 'sh').find((block) =>
    block.includes('--try-program ledger2'),
  )!;
  const stopAgain = await serve();
  const repeats = uses[0]!.replace('"balance":0', '"balance":2500');
  await paste(`${uses[0]}${switching}${repeats}${uses[1]}`, options);
  await stopAgain();
});
