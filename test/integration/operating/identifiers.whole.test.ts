// Goal: pasting the wrong kind of identifier never loses tokens, a capability or a permission. A failed
// message identifies its program.
// Method: on a real network, try every kind of identifier with every command, library call and route
// that takes one. Where possible, each hash is chosen to be a valid public key as well.
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { accountSend, accountShow } from '../../../node/cli/account/account.ts';
import { addressCommands } from '../../../node/cli/account/address.ts';
import { collectionCommands } from '../../../node/cli/collection/collection.ts';
import { dataGet } from '../../../node/cli/data/put-get.ts';
import { jobShow } from '../../../node/cli/job/job.ts';
import { machineCommands } from '../../../node/cli/machine/machine.ts';
import { nodeEntrust } from '../../../node/cli/node/seat.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import {
  addressOfKey,
  type Client,
  createClient,
  type MachineAccount,
  openAccount,
  openTables,
  type TableAccount,
  transact,
} from '../../../node/client/index.ts';
import { noticeOf } from '../../../node/program/machine.ts';
import { type Action, transactionMessage } from '../../../protocol/account/transaction.ts';
import { hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import { sha256, uint64 } from '../../../protocol/crypto/hash.ts';
import { portableKeys, validPublicKey } from '../../../protocol/crypto/signature.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { jsonValue } from '../../../protocol/machine/value.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { devAccount, devSeatKeys, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { tableAddress } from '../../../protocol/table/encoding/change.ts';
import { newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { buildMachine } from '../../support/machines/programs.ts';
import { commandLine, type Network } from '../../support/released/command-line.ts';

const commands = [
  accountSend,
  accountShow,
  dataGet,
  jobShow,
  nodeEntrust,
  ...addressCommands,
  ...collectionCommands,
  ...machineCommands,
  ...tableCommands,
];
const { directory, remove } = newPlace();
const own = devAccount(0);

/** The kinds that are 64 hex digits but never a recipient, named as in `IdentifierError`. */
const hashKinds = [
  'address',
  'table',
  'job',
  'transaction',
  'block',
  'network',
  'vrf-key',
  'deleted-machine',
] as const;
const textKinds = ['printed address', 'content id', 'invitation'] as const;
const keyKinds = ['new account', 'seat', 'collection peer'] as const;
type Kind = (typeof hashKinds | typeof textKinds | typeof keyKinds)[number] | 'machine';

const ids = {} as Record<Kind, string>;
const bytesOf = (kind: Kind): Uint8Array => unhex(ids[kind])!;
let network: Network;
let node: Client;
let account: MachineAccount;
let tables: TableAccount;
let program: Uint8Array;

const run = (line: string) =>
  runWords(
    commands,
    [
      ...line.split(' '),
      ...(line.startsWith('collection') ? ['--data-dir', 'peer'] : ['--api', network.api]),
    ],
    { directory, environment: { HOME: directory } },
  );
const tokensOf = async (key: Uint8Array): Promise<bigint> =>
  BigInt((await node.account(key)).tokens);

/** The first `n` for which `bytesAt(n)` is a valid public key. */
function passingForKey(bytesAt: (n: number) => Uint8Array): number {
  for (let n = 0; ; n++) if (validPublicKey(bytesAt(n))) return n;
}

beforeAll(async () => {
  network = await commandLine(packageRoot, directory).dev('net', '--nodes', '4');
  node = createClient({ url: network.api });
  account = await openAccount({ node });
  tables = await openTables({ node });
  program = await buildMachine('programs/templates/machine/source');
  const id = networkId(await node.genesis());
  ids.network = hex(id);
  ids.seat = hex(devSeatKeys(1).publicKey);
  ids['vrf-key'] = hex(devSeatKeys(1).vrfPublicKey);
  ids['new account'] = hex(portableKeys(sha256(utf8('new'))).publicKey);
  ids['content id'] = formatCid(blobCid(program));
  ids['collection peer'] = (await run('collection list --json')).document.data.publicKey;

  const service = passingForKey((n) => addressOfKey(own.publicKey, { service: `${n}` }));
  ids['printed address'] = (await run(`address publish --meta service=${service}`)).out.trim();
  ids.address = hex(addressOfKey(own.publicKey, { service: `${service}` }));
  const name = `t${passingForKey((n) => tableAddress(id, own.publicKey, `t${n}`))}`;
  ids.table = (await tables.create(name, { program: null })).address;
  // This account's secret is the other account's public key, which must not block that key.
  const to = portableKeys(bytesOf('new account')).publicKey;
  ids.transaction = (await transact({ node, actions: [{ kind: 'transfer', to, tokens: 9n }] })).id;

  ids.machine = await account.create('counter', program);
  ids['deleted-machine'] = await account.create('gone', program);
  await account.delete('gone');
  await account.send('counter', 'add', 1);
  ids.job = (await node.turns(bytesOf('machine'))).data[0]!.job;
  ids.block = (await node.header('final')).hash;
  ids.invitation = await account.invite('counter');
  await account.sweep();
  writeFileSync(join(directory, 'seat.key'), hex(devSeatSeed(0)), { mode: 0o600 });
});
afterAll(async () => {
  await network?.close();
  remove();
});

/** Runs `work` and asserts that the account's balance is unchanged. */
async function withoutCost(work: () => Promise<void>): Promise<void> {
  const before = await tokensOf(own.publicKey);
  await work();
  expect(await tokensOf(own.publicKey)).toBe(before);
}

describe('commands that give something to an account', () => {
  const uses = {
    'account send': (id: string) => `account send --to ${id} --tokens 500`,
    'machine give': (id: string) => `machine give counter --to ${id}`,
    'table configure': (id: string) => `table configure ${ids.table} --writers ${id}`,
    'node entrust': (id: string) => `node entrust --seat 0 --key-file seat.key --to ${id}`,
  };
  test.each([...hashKinds, ...textKinds])('refuse an identifier of kind: %s', (kind) =>
    withoutCost(async () => {
      for (const [name, line] of Object.entries(uses)) {
        const { exitCode, document } = await run(`${line(ids[kind])} --json`);
        const passesForKey = validPublicKey(unhex(ids[kind]) ?? new Uint8Array(32));
        const code = passesForKey ? 'IDENTIFIER_KIND' : 'USAGE';
        expect([exitCode, document.errors[0].code], name).toEqual([2, code]);
        if (kind === 'invitation') expect(JSON.stringify(document)).not.toContain(ids[kind]);
      }
    }),
  );

  test('refuse the signing secret key as a recipient, without printing it', async () => {
    const secret = hex(sha256(uint64(passingForKey((n) => sha256(uint64(n))))));
    writeFileSync(join(directory, 'own.key'), secret, { mode: 0o600 });
    const { exitCode, err } = await run(`${uses['account send'](secret)} --key-file own.key`);
    expect([exitCode, err]).toEqual([2, expect.stringContaining('your secret key')]);
    expect(err).not.toContain(secret);
  });

  test.each(keyKinds)('accept the key of a %s', async (kind) => {
    const before = await tokensOf(bytesOf(kind));
    for (const name of ['account send', 'machine give', 'table configure'] as const)
      expect((await run(uses[name](ids[kind]))).exitCode, name).toBe(0);
    expect(await tokensOf(bytesOf(kind))).toBeGreaterThanOrEqual(before + 500n);
  });
});

describe('the library', () => {
  const transfer = (to: Uint8Array): Action => ({ kind: 'transfer', to, tokens: 500n });
  const entrust = (to: Uint8Array): Action => ({ kind: 'entrust', key: bytesOf('seat'), to });
  const forAccounts = {
    entrust: (to: Uint8Array) => transact({ node, actions: [entrust(to)] }),
    admit: (key: Uint8Array) => transact({ node, actions: [{ kind: 'admit', key }] }),
    configure: (key: Uint8Array) => tables.configure(ids.table, { writers: [key] }),
    create: (key: Uint8Array) => tables.create('other', { program: null, writers: [key] }),
  };
  const forMachinesToo = {
    transfer: (to: Uint8Array) => transact({ node, actions: [transfer(to)] }),
    give: (to: Uint8Array) => account.give('counter', to),
    send: (to: Uint8Array) => account.send(hex(to), 'add', 1, { tokens: 500n }),
  };

  test.each([...hashKinds, 'machine'] as const)(
    'refuses a wrong identifier and names its kind: %s',
    (kind) =>
      withoutCost(async () => {
        const uses = kind === 'machine' ? forAccounts : { ...forAccounts, ...forMachinesToo };
        for (const [name, use] of Object.entries(uses))
          if (name !== 'send' || kind !== 'deleted-machine')
            await expect(use(bytesOf(kind)), name).rejects.toMatchObject({
              detail: { code: 'IDENTIFIER_KIND', kind },
            });
      }),
  );

  test('sends a message to a deleted machine, and the ledger returns its tokens', async () => {
    await expect(forMachinesToo.send(bytesOf('deleted-machine'))).rejects.toMatchObject({
      code: 'MACHINE_DELETED',
    });
    expect(await tokensOf(bytesOf('deleted-machine'))).toBe(0n);
  });

  test('refuses bytes that are not a key, and lets a machine receive tokens', async () => {
    await expect(forMachinesToo.transfer(new Uint8Array(32))).rejects.toMatchObject({
      detail: { kind: 'unknown' },
    });
    expect(await forMachinesToo.transfer(bytesOf('machine'))).toMatchObject({ state: 'ordered' });
  });

  test.each([
    ...(['table', 'job', 'transaction', 'network', 'deleted-machine'] as const).flatMap((kind) =>
      [transfer, entrust].map((action) => [kind, action.name, action] as const),
    ),
    ['machine', 'entrust', entrust] as const,
  ])('can be bypassed, and the API still refuses a %s in %s', async (kind, _name, action) => {
    const transaction = {
      network: bytesOf('network'),
      account: own.publicKey,
      nonce: 1n,
      latestMs: (await node.status()).final.timeMs + 30_000,
      price: 8n,
      actions: [action(bytesOf(kind))],
    };
    const signed = { transaction, signature: own.sign(transactionMessage(transaction)) };
    await expect(node.submitTransaction(signed)).rejects.toMatchObject({
      detail: { code: 'IDENTIFIER_KIND', status: 422 },
    });
  });
});

describe('commands that look something up', () => {
  const lookups: readonly (readonly [line: string, found: readonly Kind[]])[] = [
    ['job show ID', ['job']],
    ['table status ID', ['table']],
    ['address find ID', ['address', 'printed address']],
    ['machine show ID', ['machine', 'deleted-machine', 'invitation']],
    ['machine fund ID --tokens 5', ['machine']],
    ['machine get ID count', ['machine', 'deleted-machine', ...keyKinds]],
    ['data get ID --out copy.wasm', ['content id']],
  ];
  test.each(lookups)('%s finds only its own kind', async (line, found) => {
    const succeeded: string[] = [];
    for (const [kind, id] of Object.entries(ids)) {
      const { exitCode, err } = await run(line.replace('ID', id));
      expect([0, 2, 3], `${kind}: ${err}`).toContain(exitCode);
      if (exitCode === 0) succeeded.push(kind);
    }
    expect(succeeded.sort()).toEqual(found.toSorted());
  });

  test.each([...hashKinds, ...textKinds].filter((kind) => kind !== 'deleted-machine'))(
    'account show does not present a %s as an empty account',
    async (kind) => expect((await run(`account show ${ids[kind]}`)).exitCode).toBe(2),
  );
});

test('collections accept a peer key, but not a collection id or an invalid key', async () => {
  let id = '';
  for (let n = 0; !validPublicKey(unhex(id) ?? new Uint8Array(32)) || id === ''; n++)
    id = (await run(`collection new c${n} --writers me --json`)).document.data.id;
  const name = (await run('collection list --json')).document.data.collections.find(
    (one: { id: string }) => one.id === id,
  ).name;
  const uses = [`grant ${name} KEY`, 'new a --writers KEY', 'new b --order KEY'];
  for (const line of uses) {
    const exitCodeOf = async (key: string) =>
      (await run(`collection ${line.replace('KEY', key)}`)).exitCode;
    for (const wrong of [id, '00'.repeat(32), ...textKinds.map((kind) => ids[kind])])
      expect(await exitCodeOf(wrong), `${line}: ${wrong}`).toBe(2);
    expect(await exitCodeOf(ids['new account']), line).toBe(0);
  }
});

describe('a failed message names its program and who passed the capability on', () => {
  beforeAll(async () => {
    await account.give('counter', devAccount(1).publicKey);
    await run('machine accept counter --from dev0 --account dev1');
  });
  const blame = () => ({
    program: ids['content id'],
    links: [ids.machine, hex(own.publicKey)].map((maker) => ({ maker, tag: expect.any(String) })),
  });

  test.each(['send', 'ask'] as const)('%s', async (verb) => {
    const guest = await openAccount({ node, keys: devAccount(1) });
    await expect(guest[verb]('counter', 'nonsense')).rejects.toMatchObject({
      detail: { code: 'STEP_REFUSED', ...blame() },
    });
    const { document, err } = await run(`machine ${verb} counter nonsense --account dev1 --json`);
    expect(document.errors).toMatchObject([{ code: 'STEP_REFUSED', ...blame() }]);
    expect(err).toContain(`program     ${ids['content id']}\n`);
    expect(err).toContain(`passed on by ${hex(own.publicKey).slice(0, 12)}\n`);
  });

  test('ignores the blame fields of a malformed notice', () => {
    const blameOf = (fields: object) => noticeOf(jsonValue({ code: 'X', ...fields })).blame;
    expect(blameOf({ program: null, links: [] })).toEqual({ program: null, links: [] });
    for (const fields of [{}, { program: 'x', links: [] }, { program: null, links: [null] }])
      expect(blameOf(fields)).toBeUndefined();
  });
});
