// Goal: only members and guests get into a closed network, and no member is ever locked out of it.
// Method: firms with separate processes close their network, expel a member, seat another, and recover
// from lost disks and keys. `test/node/validator/network/closed.whole.test.ts` covers the handshake itself.
import { copyFileSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { createLibp2pNetwork } from '../../../node/validator/network/network.ts';
import { multiaddrOf } from '../../../node/validator/operator/config.ts';
import { readGenesis } from '../../../node/validator/operator/genesis.ts';
import { readAccountKey } from '../../../node/validator/operator/keys.ts';
import { quiet } from '../../node/validator/network/hosts.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';
import { until } from '../../support/until.ts';

const { firms, path, cli, json, client, init, start, stop, height, advances, found, remove } =
  newConsortium();
afterAll(remove);

const paid = '--key-file jobs.key';
const query = `sql "select sum(cents) from 'accounts.csv'" ${paid} --receipt sum.receipt`;
const closed = { flags: ['--closed'] };
const shows = (name: string, line: string, text: RegExp) =>
  until(`${name}: ${line} shows ${text}`, async () =>
    text.test((await cli(name, line, 'any')).out),
  );
const connected = async (name: string) =>
  (await client(name).peers()).data.filter((peer) => peer.connected).map(({ id }) => id);
const isSeated = (name: string) =>
  until(`${name} has a seat`, () =>
    client(name)
      .status()
      .then(
        ({ seat }) => seat !== null,
        () => false,
      ),
  );
let cid: string;

test('a running network is closed, and a careless operator is named', async () => {
  expect((await found('--open --admit --epoch 15s')).err).toContain('anyone who can connect');
  await Promise.all(founders.map((name) => start(name)));
  await advances(...founders);
  await Promise.all(['a', 'b', 'c'].map((name) => start(name, closed)));
  await advances('a', 'b', 'c');
  await shows('a', 'node doctor', /WARN.*open node/);
  await shows('d', 'node peers', /runs a closed network/);
  await start('d', closed);
  // The data directory keeps the mark, even with the old genesis file.
  await start('d');
  await advances(...founders);
  expect((await fetch(`${client('d').url.replace(/\/$/, '')}/v1/status`)).status).toBe(401);
});

test('four partners run a job and share a table', async () => {
  writeFileSync(path('accounts.csv'), 'id,cents\nx,5\ny,7\n');
  expect((await cli('a', query)).out).toContain('12');
  await cli('b', `table create bank --from accounts.csv --key id ${paid} --trust trust.json`);
  await advances(...founders);
  expect((await cli('d', `table get bank y ${paid} --trust trust.json`)).out).toContain('7');
  ({ cid } = await json('b', 'data put accounts.csv'));
});

test('a stranger and an open node get nothing, and a guest connects only to its sponsor', async () => {
  const { peerId } = await init('guest');
  for (const [options, reason] of [
    [{}, /runs a closed network/],
    [closed, /does not know this node/],
  ] as const) {
    await start('guest', options);
    await shows('guest', 'node peers', reason);
    expect([await connected('guest'), await height('guest')]).toEqual([[], 0]);
    expect((await cli('guest', `data get ${cid} --out stolen`, 'any')).exitCode).not.toBe(0);
  }
  await start('a', { network: { guests: [peerId] } });
  await advances('a', 'guest');
  await shows(
    'b',
    'node doctor',
    new RegExp(`${peerId} is a guest of the member ${firms.a!.key.slice(0, 12)}`),
  );
  expect(await connected('guest')).toEqual([firms.a!.peerId]);
  await cli('guest', `data get ${cid} --out audited`);
  expect((await cli('guest', query, 2)).err).toContain('JOB_FROM_GUEST');
  await stop('guest');
});

test('a recorded handshake is refused, even with the peer key that made it', async () => {
  const keys = nativeKeys(await readAccountKey(path('d/keys/seat.key')));
  let recorded: Uint8Array | undefined;
  const sign = (message: Uint8Array) => (recorded ??= keys.sign(message));
  const thief = await createLibp2pNetwork({
    network: (await readGenesis(path('genesis.cbor'))).network,
    privateKeySeed: new Uint8Array(32),
    peers: [multiaddrOf(firms.a!.address)],
    gate: {
      keys: { ...keys, sign },
      roleOf: () => 'member',
      seats: () => [],
      learnSeats: () => {},
    },
  });
  onTestFinished(thief.stop);
  await thief.start(quiet);
  await until('the fresh proof is accepted', () => thief.peers().length > 0);
  await thief.stop();
  await thief.start(quiet);
  await until('the replay is refused', () =>
    /rejects the proof/.test(thief.unreachable()[0]?.reason ?? ''),
  );
  expect(thief.peers()).toEqual([]);
});

test('a validator that has lost its disk restores itself', async () => {
  await stop('c');
  for (const name of ['store', 'api-token']) rmSync(path('c', name), { recursive: true });
  await start('c');
  expect((await client('c').status()).seat).toBeNull();
  await isSeated('c');
});

test('three members expel the fourth, and seat a replacement', async () => {
  const refusing = { network: { refuse: [firms.d!.key] } };
  await Promise.all([start('a', refusing), start('b', refusing)]);
  await shows(
    'a',
    'node doctor',
    new RegExp(`WARN.*still connected to the member ${firms.c!.key.slice(0, 12)}`),
  );
  // Through the last partner that serves it, the member gives its seat another owner and new keys.
  const heir = await init('heir');
  const { key: owner } = await json('d', 'account key --key-file jobs.key');
  await cli('d', `node entrust --to ${owner}`);
  await cli(
    'd',
    `node rekey ${paid} --data-dir heir --token-file d/api-token --api ${client('d').url}`,
  );
  await start('c', refusing);
  await start('heir', closed);
  for (const name of ['d', 'heir'])
    await shows(name, 'node peers', /(listed the key of this node.*){3}/s);
  await shows('a', 'node doctor', new RegExp(`has the new key ${heir.key}`));
  expect(readFileSync(path('a/refused.txt'), 'utf8')).toContain(heir.key);
  await stop('heir');
  await advances('a', 'b', 'c');
  expect(await connected('d')).toEqual([]);

  await init('e');
  for (const name of ['a', 'b', 'c']) await cli(name, 'node admit e/validator.json');
  await start('e', { ...closed, ...refusing });
  await advances('a', 'e');
  await cli('e', 'node join --key-file other.key');
  await isSeated('e');
  await until('d has no seat', async () =>
    (await client('a').epoch()).seats.every(({ key }) => key !== firms.d!.key && key !== heir.key),
  );
  await cli('e', query);
  expect((await cli('e', `table get bank y ${paid} --trust trust.json`)).out).toContain('7');
  await stop('d');
});

test('a firm that has lost its keys returns as a guest, and becomes a member', async () => {
  await stop('e');
  const { peerId } = await init('f');
  await start('a', { network: { guests: [peerId] } });
  await start('f', closed);
  await advances('a', 'f');
  await cli('f', 'node rekey --key-file other.key');
  await isSeated('f');
  await until('f reaches all', async () => (await connected('f')).length === 3);
});

test('a late node that knows none of its peers needs only a recent trust file', async () => {
  const { peerId } = await init('late');
  await start('f', { network: { guests: [peerId] } });
  await start('late', { ...closed, peers: ['f'] });
  await shows('late', 'node peers', /copy a recent trust.json/);
  copyFileSync(path('a/trust.json'), path('late/trust.json'));
  await start('late', { peers: ['f'] });
  await advances('f', 'late');
});

test('a new network starts with keys that were copied without their mark', async () => {
  await remove();
  const other = newConsortium();
  onTestFinished(other.remove);
  await other.found('--closed');
  for (const name of founders) rmSync(other.path(name, 'unused'));
  await Promise.all(founders.map((name) => other.start(name)));
  await other.advances(...founders);
});

test('a vote disconnects a member, also after a restart, and a newcomer takes its seat', async () => {
  const { firms, cli, client, init, start, advances, found, remove } = newConsortium();
  onTestFinished(remove);
  await found('--open --epoch 15s');
  await Promise.all(founders.map((name) => start(name, closed)));
  await advances(...founders);
  await until('an epoch has passed', async () => (await client('a').epoch()).number > 1);
  const voters = ['a', 'b', 'c'];
  const isCutOff = async () => (await client('d').peers()).data.every((peer) => !peer.connected);
  for (const name of voters) await cli(name, 'node require-admission');
  await advances(...founders);
  for (const name of voters) {
    expect(await isCutOff()).toBe(false);
    await cli(name, `node expel ${firms.d!.key}`);
  }
  await until('d is disconnected', isCutOff);
  await Promise.all([start('a'), start('d')]);
  await until('all refuse d', async () =>
    /(expelled this node.*){3}/s.test((await cli('d', 'node peers', 'any')).out),
  );
  await advances(...voters);

  await init('e');
  for (const name of voters) await cli(name, 'node admit e/validator.json');
  await start('e', { ...closed, peers: voters });
  await advances('a', 'e');
  await cli('e', 'node join --key-file other.key');
  await until('d has no seat', async () =>
    (await client('a').epoch()).seats.every(({ key }) => key !== firms.d!.key),
  );
  await advances(...voters, 'e');
  expect(await isCutOff()).toBe(true);
});
