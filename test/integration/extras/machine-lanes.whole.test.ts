// Goal: on a real network, turns share lanes in real sandboxes, a transaction that fails
// in its block is reported as failed, and deleting a machine removes everything it holds.
// Method: the client library on an embedded network, with the example programs.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { transact } from '../../../node/client/accounts/transaction.ts';
import { type MachineAccount, openAccount } from '../../../node/client/machines/machines.ts';
import { startNetwork } from '../../../node/embedded/embedded.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { buildMachine } from '../../support/machines/programs.ts';

let network: Awaited<ReturnType<typeof startNetwork>>;
let account: MachineAccount;
beforeAll(async () => {
  network = await startNetwork({ seats: 4 });
  account = await openAccount({ node: network.node });
});
afterAll(() => network.stop());

const tokensOf = async (key: Uint8Array): Promise<bigint> =>
  BigInt((await network.node.account(key)).tokens);

test('machines of two programs share a lane, and each lists it among its turns', async () => {
  const programs = await Promise.all(
    ['templates/machine', 'machines/registry'].map((name) =>
      buildMachine(`programs/${name}/source`),
    ),
  );
  const addresses = await Promise.all(
    ['a', 'b', 'names'].map((name, at) => account.create(name, programs[at >> 1]!)),
  );
  const round = (name: string) =>
    Promise.allSettled([
      account.send('a', 'add', 1),
      account.send('b', 'nonsense'),
      account.send('names', 'register', { name, service: 7 }),
    ]);
  await round('x');
  expect(await round('y')).toMatchObject([
    { value: 2 },
    { reason: { code: 'STEP_REFUSED' } },
    { status: 'fulfilled' },
  ]);
  const latest = await Promise.all(
    addresses.map(async (one) => (await network.node.turns(unhex(one)!)).data[0]!.job),
  );
  expect(new Set(latest).size).toBe(1);
  expect(await account.send('names', 'lookup', { name: 'y' })).toBe(7);
  expect((await account.ask('a', 'tell')).answer).toBe(2);
});

test('of two conflicting transfers, one is ordered and the other fails but pays its fee', async () => {
  const [keys, to] = [devAccount(5), devAccount(6).publicKey];
  const before = await tokensOf(keys.publicKey);
  const actions = [{ kind: 'transfer', to, tokens: before - 100n } as const];
  const both = await Promise.all([0, 1].map(() => transact({ node: network.node, keys, actions })));
  expect(both.map(({ state, reason, price }) => [state, reason, price]).sort()).toEqual([
    ['gone', 'TRANSACTION_TOKENS', 1n],
    ['ordered', null, 1n],
  ]);
  expect(await tokensOf(keys.publicKey)).toBe(98n);
  await expect(transact({ node: network.node, keys, actions })).rejects.toMatchObject({
    code: 'TRANSACTION_TOKENS',
  });
  expect(await tokensOf(keys.publicKey), 'what its node can foresee is refused for nothing').toBe(
    98n,
  );
});

test('a deleted machine has no entries or tokens, and accepts no messages', async () => {
  const address = unhex(
    await account.create('doomed', await buildMachine('programs/templates/machine/source')),
  )!;
  await Promise.all(
    Array.from({ length: 40 }, (_, at) =>
      account.send('doomed.admin', 'edit', { key: `k${at}`, text: '1' }),
    ),
  );
  expect((await account.entry('doomed.admin'))!.blockTimeMs).toBeGreaterThan(0);
  const before = await tokensOf(account.address);
  const last = account.send('doomed', 'add', 1).catch(({ code }) => code);
  expect(await account.delete('doomed')).toEqual([]);
  expect([1, 'MACHINE_DELETED']).toContain(await last);
  expect(await network.node.machine(address)).toMatchObject({
    deleted: true,
    tokens: '0',
    waiting: 0,
  });
  expect((await network.node.entries(address)).data).toEqual([]);
  expect((await tokensOf(account.address)) - before).toBeGreaterThan(10_900n);
  expect(await account.entry('doomed.admin')).toBe(null);
});
