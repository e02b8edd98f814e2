// Goal: the payments guide works as it is written, and a retry pays once, even after a restart.
// Method: follow the page against a closed network of four processes.
import { once } from 'node:events';
import { copyFileSync } from 'node:fs';
import { expect, onTestFinished, test } from 'vitest';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { followWithEdits } from '../support/manual/edits.ts';
import { blocksOf } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { founders, newConsortium } from '../support/nodes/consortium.ts';

test('a back end on a closed network applies a payment once', { timeout: 480_000 }, async () => {
  const { place, firms, path, start, advances, found, remove } = newConsortium();
  const terminal = new Terminal(place);
  terminal.install('valibot');
  onTestFinished(() => remove().finally(terminal.close));
  await found('--closed', 200_000_000_000);
  await Promise.all(founders.map((name) => start(name)));
  await advances(...founders);
  Object.assign(terminal.env, {
    ANWANSI_DATA_DIR: path('a'),
    ANWANSI_API: `http://127.0.0.1:${firms.a!.apiPort}`,
    PORT: `${await freePort()}`,
  });
  const [project] = blocksOf('docs/start/first-transaction.md');
  // The first block prepares a development network.
  const [, ...blocks] = blocksOf('docs/guides/payments.md');
  await terminal.follow([project!]);
  for (const name of ['jobs.key', 'trust.json']) copyFileSync(path(name), terminal.at(name));
  const firstUse = blocks.findIndex(({ label }) => label === 'server.mjs') + 1;
  await followWithEdits(terminal, blocks.slice(0, firstUse));

  const serve = async (): Promise<() => Promise<void>> => {
    const server = terminal.start('node server.mjs');
    await Promise.race([once(server.child.stdout!, 'data'), server.exitCode]);
    return async () => expect(await server.stop(), server.printed).toBe(0);
  };
  const stop = await serve();
  expect(await terminal.follow(blocks.slice(firstUse))).toBe(5);
  await stop();

  const stopAgain = await serve();
  await terminal.paste(`curl -s -X PUT $url/invoice-1 -d "$pay"   # {"left":7500}
    curl -s -X PUT $url/% -d "$pay"   # invalid-input
    curl -s -X PUT $url/invoice-3 -d '{'   # expected JSON
    curl -s -X PUT $url/invoice-3 -d '{"from":"ama","to":"jonas","cents":1,"createdMs":1}'   # TABLE_FATE_UNKNOWN`);
  await stopAgain();
});
