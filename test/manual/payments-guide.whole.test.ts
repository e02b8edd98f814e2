// Goal: the payments guide works as it is written, with both ledgers and across a switch between them.
// Method: run its shell blocks and its server against a closed network of four processes. Each comment
// after a command must appear in that command's output.
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { DatabaseSync } from 'node:sqlite';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { codeBlock, codeBlocks } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { founders, newConsortium } from '../support/nodes/consortium.ts';

const blocks = (language: string): string[] => codeBlocks('docs/guides/payments.md', language);

test('a back end on a closed network applies a payment once', { timeout: 480_000 }, async () => {
  const { place, firms, path, start, advances, found, remove } = newConsortium();
  const terminal = new Terminal(place);
  onTestFinished(() => remove().finally(terminal.close));
  await found('--closed', 200_000_000_000);
  await Promise.all(founders.map((name) => start(name)));
  await advances(...founders);
  const env = Object.assign(terminal.env, {
    ANWANSI_DATA_DIR: path('a'),
    ANWANSI_API: `http://127.0.0.1:${firms.a!.apiPort}`,
    PORT: `${await freePort()}`,
  });
  // The first two blocks install the package and prepare a development network.
  const [setUp, ...uses] = blocks('sh').slice(2);
  await terminal.paste(setUp!);

  writeFileSync(path('server.mjs'), blocks('js')[0]!);
  const serve = async (): Promise<() => Promise<void>> => {
    const server = terminal.start('node server.mjs');
    await Promise.race([once(server.child.stdout!, 'data'), server.exitCode]);
    return async () => expect(await server.stop(), server.printed).toBe(0);
  };
  const stop = await serve();
  expect(uses).toHaveLength(7);
  await terminal.paste(uses.join('\n'));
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
  await terminal.paste(
    `anwansi program new first --ledger; anwansi program build first
    backend=$(tail -1 issuer.csv | cut -d, -f5)
    ${setUp!.trim().split('\n').at(-1)!.replace('payments', 'first')}`,
  );
  // That ledger has no replies, so the server reads the row, as the upgrade notes say.
  const replyOrRow = '[200, reply ?? (await tables.get(table, key)).value]';
  writeFileSync(path('server.mjs'), blocks('js')[0]!.replace('[200, reply]', replyOrRow));
  const switching = codeBlock('docs/operating/upgrading.md', 'sh', '--try-program ledger2');
  const stopAgain = await serve();
  const repeats = uses[0]!.replace('"balance":0', '"balance":2500');
  await terminal.paste(`${uses[0]}${switching}${repeats}${uses[1]}`);
  await stopAgain();
});
