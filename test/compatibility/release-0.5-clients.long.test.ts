// Goal: after a switch to rules 6, the command line and the library of release 0.5.0 (commit ee227384) fail
// with an error, and never give a wrong answer. No write that was applied is reported as having no effect,
// and the current release finds its outcome without applying it again.
// Method: the sources of that release are taken from git. Proxies deliver their submissions, but hold back
// the node's answers until the network has switched.
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import * as current from '../../node/client/index.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { all } from '../support/nodes/client-answers.ts';
import { commandLine } from '../support/released/command-line.ts';
import { hasCommit, installCommit } from '../support/released/commit-sources.ts';
import { holdSubmission } from '../support/released/held-submission.ts';
import { online, words } from '../support/released/recording.ts';
import type { Answer } from '../support/released/released.ts';
import { until } from '../support/until.ts';

const commit = 'ee227384';
const payment = (to: string) => ({ key: 'payer', message: { to, cents: 1 } });
/** Each write pays the row of its name. A hundred payments are too many for an order of rules 5. */
const paymentCounts = { order: 1, id: 1, bulk: 100, late: 1 };
const commandWrites = ['order.jsonl', 'id.jsonl --id one', 'bulk.jsonl'].map(
  (rest) => `table apply bank ${rest}`,
);
const writeWithId = (tables: current.TableAccount) =>
  tables.apply('bank', { id: 'two', messages: [payment('library-id')] });
const libraryWrites = [
  writeWithId,
  (tables: current.TableAccount) => tables.apply('bank', { messages: [payment('library')] }),
  (tables: current.TableAccount) => tables.writer('bank').send(payment('writer')),
];

const failureOf = ({ exitCode, documents }: Answer) => ({
  exitCode,
  ...documents.at(-1)!.errors?.[0],
});
const unreadable = { exitCode: 5, code: 'STATE_PROOF_VERSION' };

// A shallow clone lacks the release.
test.skipIf(!hasCommit(commit))('clients of 0.5 fail safely after a switch', async () => {
  const place = newPlace();
  const checkout = newPlace();
  for (const { remove } of [place, checkout]) onTestFinished(remove, 60_000);
  installCommit(commit, checkout.directory);
  const path = (name: string): string => join(place.directory, name);
  const old = commandLine(checkout.directory, place.directory);
  const upgraded = commandLine(packageRoot, place.directory);
  const library: typeof current = createRequire(import.meta.url)(
    join(checkout.directory, 'node/client/index.ts'),
  );
  const { api, close } = await upgraded.dev('net', ...words('--nodes 4 --rules 5 --epoch 3s'));
  onTestFinished(close, 60_000);
  const node = current.createClient({ url: api });
  const tables = await current.openTables({ node });
  for (const [name, count] of Object.entries(paymentCounts))
    writeFileSync(path(`${name}.jsonl`), `${JSON.stringify(payment(name))}\n`.repeat(count));
  writeFileSync(path('payer.csv'), 'id,cents\npayer,1000\n');
  await old.run(online('table create bank --from payer.csv --key id'), api);
  const before = await tables.get('bank', 'payer');

  // These clients are under way at the switch.
  const mirror = 'table mirror bank bank.db --since 0';
  await old.run(online(`${mirror} --once`), api);
  const followers = [mirror, 'table watch bank --since 0'].map((line) =>
    old.ask(online(line), api),
  );
  const switched = Promise.withResolvers<void>();
  const begin = async <T>(submit: (url: string) => Promise<T>) => {
    const { url, held } = await holdSubmission(api, switched.promise);
    const ended = submit(url);
    await Promise.race([held, ended]);
    return { ended };
  };
  const job = await begin((url) =>
    old.ask(online('run primes --params {"from":0,"to":1000} --name paid'), url),
  );
  const commands = [];
  for (const line of commandWrites) commands.push(await begin((url) => old.ask(online(line), url)));
  const calls = [];
  for (const write of libraryWrites)
    calls.push(
      await begin(async (url) => {
        const account = await library.openTables({ node: library.createClient({ url }) });
        return write(account).catch((error: unknown) => error);
      }),
    );
  for (const seat of [0, 1, 2, 3]) writeFileSync(path(`net/node-${seat}/ready-rules`), '6\n');
  await until('the rules change', async () => (await node.status()).rules === 6);
  switched.resolve();

  for (const { ended } of commands)
    expect(failureOf(await ended)).toMatchObject({ ...unreadable, mayBeApplied: true });
  for (const { ended } of calls)
    expect(await ended).toMatchObject({ code: unreadable.code, mayBeApplied: true });
  expect(failureOf(await job.ended)).toMatchObject({ exitCode: 5, code: 'RECEIPT_VERSION' });
  for (const ended of followers) expect(failureOf(await ended)).toMatchObject(unreadable);

  // These begin after the switch, first in format 1 and then in format 2.
  const oldTables = await library.openTables({ node: library.createClient({ url: api }) });
  const expectUnreadable = async (code: string, auditCode = code): Promise<void> => {
    const late = await old.ask(online('table apply bank late.jsonl'), api);
    expect(failureOf(late)).toMatchObject({ exitCode: 5, code, mayBeApplied: false });
    for (const read of [
      () => oldTables.get('bank', 'payer'),
      () => oldTables.getAt('bank', 'payer', 1),
      () => oldTables.statement('bank', 'payer'),
      () => oldTables.rows('bank'),
      () => writeWithId(oldTables),
    ])
      await expect(read()).rejects.toMatchObject({ code });
    await expect(oldTables.audit('bank', { since: 1 })).rejects.toMatchObject({
      code: auditCode,
    });
    const { proof } = await tables.get('bank', 'payer');
    const { statement } = await tables.statement('bank', 'payer');
    for (const file of [proof, statement]) await expectVerdict(file, 'cannot-tell');
  };
  const expectVerdict = async (file: Uint8Array, verdict: string): Promise<void> => {
    expect((await library.verify(file, { trust: 'dev' })).verdict).toBe(verdict);
    expect((await current.verify(file, { trust: 'dev' })).verdict).toBe('verified');
  };
  await expectUnreadable('STATE_PROOF_VERSION');
  await expectVerdict((await tables.convert('bank')).receipt, 'cannot-tell');
  // The release cannot decode the head of format 2, so its audit blames the node.
  await expectUnreadable('TABLE_PROOF_VERSION', 'TABLE_ANSWER_WRONG');
  await expectVerdict(before.proof, 'verified');

  // The current release continues where the old one stopped.
  const outcomes = [];
  for (const line of commandWrites) outcomes.push(await upgraded.run(online(line), api));
  expect(outcomes).toMatchObject([{ resumed: true }, { repeated: true }, { resumed: true }]);
  expect(await writeWithId(tables)).toMatchObject({ repeated: true });
  const rows = await all(await tables.rows<{ cents: number }>('bank'));
  expect(Object.fromEntries(rows.map(({ key, value }) => [key, value.cents]))).toEqual({
    payer: 895,
    order: 1,
    id: 1,
    bulk: 100,
    'library-id': 1,
    library: 1,
    writer: 1,
  });
  const { version } = await tables.status('bank');
  expect(await upgraded.run(online(`${mirror} --once`), api)).toMatchObject({ version });
  const { result } = await upgraded.run(online('job result paid'), api);
  expect(result.text).toBe('168');
  await upgraded.run(online('job receipt paid --out paid.receipt'), api);
  await expectVerdict(readFileSync(path('paid.receipt')), 'cannot-tell');
});
