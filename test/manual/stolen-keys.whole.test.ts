// Goal: after the steps of docs/operating/stolen-keys.md, a stolen key has lost its power.
// Method: follow the page in a terminal, on a development network with short epochs. Before and after each
// section, use the stolen key as the thief would.
import { writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { allCommands } from '../../node/cli/commands.ts';
import { type Client, createClient } from '../../node/client/http/http.ts';
import { hex } from '../../protocol/bytes.ts';
import { devSeatKeys, devSeatSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { runWords } from '../support/cli/command-line.ts';
import { blocksOf, parseCommands } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { until } from '../support/until.ts';

const terminal = new Terminal();
afterAll(terminal.close);
const [ofOwner, ofBackEnd, ofValidator, ofPartners, ofNewcomer] = blocksOf(
  'docs/operating/stolen-keys.md',
);
const partners = [0, 1, 2].map((seat) => `seat-${seat}.key`);
let node: Client;

/** Runs a command in this process, which is faster than the terminal. */
async function attempt(line: string) {
  const environment = terminal.env as Record<string, string>;
  const words = terminal.adapt(line).replaceAll('$table', environment.table!).split(' ');
  return runWords(await allCommands(), words, { directory: terminal.place.directory, environment });
}

async function succeed(line: string) {
  const ended = await attempt(line);
  expect(ended.exitCode, `${line}\n${ended.err}`).toBe(0);
  return { ...ended, out: ended.out.trim() };
}

async function fail(line: string, code: string): Promise<void> {
  const { exitCode, err } = await attempt(line);
  expect(err, line).toContain(code);
  expect(exitCode).not.toBe(0);
}

const keyOf = async (file: string) => (await succeed(`account key --key-file ${file}`)).out;
const votingKeys = async () =>
  (await node.epoch()).seats.filter(({ seat }) => seat !== null).map(({ key }) => key);

/** Returns the words that pay from the back end's account with a key. */
function payment(id: string, keyFile: string): string {
  const legs = [{ from: 'issuer', to: 'shop', amount: 1, currency: 'EUR' }];
  terminal.save(`${id}.jsonl`, JSON.stringify({ key: `transfer/${id}`, message: { legs } }));
  return `table apply $table ${id}.jsonl --key-file ${keyFile}`;
}

beforeAll(async () => {
  node = createClient({ url: await terminal.startDev('--nodes 4 --epoch 4s --data-dir net') });
  // The new nodes are not started, so their commands use the first node's API.
  terminal.adapt = (text) => text.replace(/node (rekey|join) .*/, `$& --api ${node.url}`);
  terminal.env.ANWANSI_DATA_DIR = terminal.at('net/node-0');
  for (const seat of [0, 1, 2, 3])
    writeFileSync(terminal.at(`seat-${seat}.key`), hex(devSeatSeed(seat)), { mode: 0o600 });
  const accounts = ['owner.key', 'backend.key', 'newcomer.key'];
  for (const file of accounts) await succeed(`account new --key-file ${file}`);
  await Promise.all(
    [...accounts, ...partners, 'seat-3.key'].map(async (file) =>
      succeed(`account send --to ${await keyOf(file)} --tokens 1000000000`),
    ),
  );
  const backEnd = await keyOf('backend.key');
  const rows = ['issuer', 'shop'].map((name) => `account/${name},EUR,0,1000,${backEnd}\n`);
  terminal.save('rows.csv', `key,currency,balance,overdraft,writer\n${rows.join('')}`);
  const [created] = await Promise.all([
    succeed(
      `table create payments --program ledger2 --from rows.csv --key key --text writer --writers ${backEnd} --key-file owner.key`,
    ),
    succeed('node token backend --scope submit'),
    ...partners.map((file) => succeed(`node require-admission --key-file ${file}`)),
  ]);
  terminal.env.table = created.out;
});

test('an owner’s stolen key loses its seat and its table', async () => {
  await succeed(`node entrust --seat 3 --to ${await keyOf('owner.key')} --key-file seat-3.key`);
  await terminal.follow([ofOwner!]);
  await fail('node entrust --seat 3 --to dev1 --key-file owner.key', 'SEAT_OF_ANOTHER');
  await fail('table configure $table --writers dev1 --key-file owner.key', 'TABLE_NOT_OWNER');
  await fail(payment('theft', 'owner.key'), 'TABLE_NOT_WRITER');
});

test('a back end’s stolen key can no longer pay, and the new key can', async () => {
  expect((await succeed(payment('before', 'backend.key'))).out).toContain('settled');
  expect((await succeed('node token')).out).toContain('backend');
  await terminal.follow([ofBackEnd!]);
  // The program gives the old key further rights, which the owner hands over.
  const message = { kind: 'handOver', account: 'issuer', writer: terminal.env.backend };
  terminal.save('handover.jsonl', JSON.stringify({ key: 'change/theft-1', message }));
  const handedOver = await succeed('table apply $table handover.jsonl --key-file new-owner.key');
  expect(handedOver.out).toContain('"state":"applied"');
  await fail(payment('after', 'backend.key'), 'TABLE_NOT_WRITER');
  expect((await succeed('node token')).out).not.toContain('backend');
  expect((await succeed(payment('after', 'new-backend.key'))).out).toContain('settled');
});

test('a validator’s stolen key loses its vote', async () => {
  const stolen = hex(devSeatKeys(3).publicKey);
  expect(await votingKeys()).toContain(stolen);
  await terminal.follow([ofValidator!]);
  expect(terminal.find('node rekey').printed).not.toContain('still owns');
  const fresh = await keyOf('new-node/keys/seat.key');
  await until('the new key votes', async () => (await votingKeys()).includes(fresh));
  expect(await votingKeys()).not.toContain(stolen);
});

test('a member is replaced', async () => {
  await succeed('node init --data-dir newcomer');
  const former = await keyOf('new-node/keys/seat.key');
  await fail('node join --data-dir newcomer --key-file newcomer.key', 'SEAT_NOT_ADMITTED');
  const vote = async (file: string): Promise<void> => {
    for (const { text } of parseCommands(ofPartners!.text))
      await succeed(text.replace('anwansi ', '').replace('partner.key', file));
  };
  await Promise.all(partners.map(vote));
  await fail('node entrust --seat 3 --to dev1 --key-file new-owner.key', 'SEAT_EXPELLED');
  await terminal.follow([ofNewcomer!]);
  const newcomer = await keyOf('newcomer/keys/seat.key');
  await until('the newcomer votes', async () => (await votingKeys()).includes(newcomer));
  expect(await votingKeys()).not.toContain(former);
});
