// Goal: a machine's step and an account over HTTP support the same operations with the same results.
// `send` with `mayAsk` answers reads without a turn, uses one turn for everything else, and never
// returns an answer from before a write.
// Method: run a network of four in this process, with its API on loopback. The same suite runs for an
// account and for a machine that executes commands. The machine's revision counts its turns.
import { readFile } from 'node:fs/promises';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { type Client, createClient } from '../../../node/client/http/http.ts';
import { type MachineAccount, openAccount } from '../../../node/client/machines/machines.ts';
import { verify } from '../../../node/client/verify.ts';
import { threadExecutor } from '../../../node/sandbox/executor/thread.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { emptyUpdate, jsonValue } from '../../../protocol/machine/value.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { buildMachine } from '../../support/machines/programs.ts';
import { primesProgram } from '../../support/nodes/in-process.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

let network: TestNetwork;
let node: Client;
let counter: Uint8Array;
let deputy: Uint8Array;
const accountOf = (index: number, through = node): Promise<MachineAccount> =>
  openAccount({ node: through, keys: nativeKeys(devAccountSeed(index)) });
const uploaded = async (program: Uint8Array): Promise<string> =>
  formatCid(await node.putBlob(program));

beforeAll(async () => {
  counter = await buildMachine('programs/templates/machine/source');
  deputy = await buildMachine('test/fixtures/deputy');
  network = await startTestNetwork();
  node = createClient({ url: network.url });
});
afterAll(async () => {
  await network?.stop();
});

/** The operations that both APIs offer. */
type Holder = Pick<MachineAccount, 'address' | 'send' | 'give' | 'revoke'> & {
  readonly write: (key: string, value: number | null) => Promise<unknown>;
  readonly endpoint: (name: string) => Promise<unknown>;
  /** Answers one message to an endpoint with its method and value. */
  readonly echo: (name: string) => Promise<void>;
};

async function accountHolder(): Promise<Holder> {
  const account = await accountOf(1);
  return {
    ...account,
    write: (key, value) =>
      account.update({
        ...emptyUpdate,
        writes: [{ key, value: value === null ? null : jsonValue(value) }],
      }),
    echo: (name) => account.listen(name, ({ method, value }) => [method, value], { count: 1 }),
  };
}

async function machineHolder(): Promise<Holder> {
  const owner = await accountOf(2);
  const address = await owner.create('deputy', deputy);
  const tell = (method: string, value: object) =>
    owner.send('deputy', method, value, { capabilities: 'any', budget: 100_000n });
  // The only difference: an account holds the built-in machines and all addresses from the start.
  await Promise.all(
    ['create', 'compute', 'clock', 'random', 'null'].map((name) =>
      tell('set', { name, value: { $capability: name } }),
    ),
  );
  return {
    address: unhex(address)!,
    write: (name, value) => tell(value === null ? 'delete' : 'set', { name, value }),
    send: (name, method, value, { keep = [], tokens = 0n } = {}) =>
      tell('send', { name, method, value, keep, tokens: `${tokens}` }),
    give: async (name, to, { methods } = {}) =>
      void (await tell('give', { name, methods, to: { $capability: hex(to) } })),
    revoke: async (name) => void (await tell('revoke', { name })),
    endpoint: (name) => tell('endpoint', { name }),
    echo: async () => undefined,
  };
}

describe.each([
  ['an account', accountHolder, 3],
  ['a machine', machineHolder, 4],
] as const)('%s', (_, open, guestIndex) => {
  let holder: Holder;
  let guest: MachineAccount;
  let made: Uint8Array;
  const give = async (name: string, methods?: readonly string[]): Promise<void> => {
    await holder.give(name, guest.address, { methods });
    const { data } = await node.inbox(guest.address, { from: hex(holder.address) });
    await guest.accept(data.findLast(({ envelope }) => envelope?.method === 'give')!.key, [name]);
  };
  beforeAll(async () => {
    [holder, guest] = await Promise.all([open(), accountOf(guestIndex)]);
    const options = { keep: ['counter', 'counter.admin'], tokens: 500n };
    const request = { program: await uploaded(counter) };
    const answer = await holder.send('create', 'create', request, options);
    made = unhex((answer as { readonly address: string }).address)!;
  });

  test('creates a machine with tokens, and keeps its capabilities', async () => {
    expect(await node.machine(made)).toMatchObject({ tokens: '500' });
    expect((await node.holders(made)).data).toContainEqual(
      expect.objectContaining({ holder: hex(holder.address), key: 'counter' }),
    );
  });

  test('writes and deletes an entry', async () => {
    const stored = async () => (await node.entries(holder.address, { prefix: 'note' })).data;
    await holder.write('note', 5);
    expect(await stored()).toMatchObject([{ key: 'note', text: '5' }]);
    await holder.write('note', null);
    expect(await stored()).toEqual([]);
  });

  test('sends a message, and gets its answer or its failure', async () => {
    expect(await holder.send('counter', 'add', 5)).toBe(5);
    await expect(holder.send('counter', 'other')).rejects.toMatchObject({ code: 'STEP_REFUSED' });
  });

  test('administers a machine', async () => {
    await holder.send('counter.admin', 'suspend');
    expect(await node.machine(made)).toMatchObject({ suspended: true });
    await holder.send('counter.admin', 'resume');
    expect(await node.machine(made)).toMatchObject({ suspended: false });
  });

  test('calls clock, random, null and compute', async () => {
    const { timeMs } = (await node.status()).final;
    const program = await uploaded(await readFile(primesProgram));
    const [woken, drawn, nothing, primes] = await Promise.all([
      holder.send('clock', 'wake', { timeMs }),
      holder.send('random', 'draw'),
      holder.send('null', 'anything', 1),
      holder.send('compute', 'run', { program, items: 1, parameters: '{"from":0,"to":100}' }),
    ]);
    expect(woken).toBeGreaterThan(timeMs);
    expect(drawn).toMatch(/^[0-9a-f]{64}$/);
    expect(nothing).toBe(null);
    expect(JSON.stringify(primes)).toMatch(/\b25\b/);
  });

  test('gives a restricted copy of a capability, and revokes it', async () => {
    await give('counter', ['tell']);
    const fate = (method: string) => guest.send('counter', method).catch(({ code }) => code);
    expect(await Promise.all(['tell', 'reset'].map(fate))).toEqual([
      expect.any(Number),
      'MESSAGE_METHOD',
    ]);
    await holder.revoke('counter', guest.address);
    expect(await fate('tell')).toBe('CAPABILITY_REVOKED');
  });

  test('creates a capability to itself, and answers messages sent through it', async () => {
    await holder.endpoint('door');
    await give('door');
    const [answer] = await Promise.all([guest.send('door', 'knock', 3), holder.echo('door')]);
    expect(answer).toEqual(['knock', 3]);
  });
});

describe('send with mayAsk', () => {
  let account: MachineAccount;
  let address: Uint8Array;
  /** Overrides for the node's responses, set by individual tests. */
  let instead: Partial<Client> = {};
  const turns = async (): Promise<number> => (await node.machine(address)).revision;
  /** Returns the answer or the error code, and whether it came without a turn. */
  const send = async (...[name, method, value, options]: Parameters<MachineAccount['send']>) => {
    let wasAsked = false;
    const asked = (): void => {
      wasAsked = true;
    };
    const sent = account.send(name, method, value, { mayAsk: true, asked, ...options });
    return [await sent.catch(({ code }) => code), wasAsked] as const;
  };
  beforeAll(async () => {
    account = await accountOf(5, {
      ...node,
      state: (...given) => (instead.state ?? node.state)(...given),
      stateProof: (...given) => (instead.stateProof ?? node.stateProof)(...given),
    });
    const made = [account.create('counter', counter), account.create('deputy', deputy)];
    address = unhex((await Promise.all(made))[0]!)!;
  });

  test('at least 90% of reads in a mixed load need no turn, and each sees all earlier writes', async () => {
    const chance = stream(hash('dev', 'mix'));
    const before = await turns();
    let [count, reads, writes] = [0, 0, 0];
    for (let at = 0; at < 36; at++) {
      const isWrite = chance.below(5) === 0;
      if (isWrite) [count, writes] = [count + at, writes + 1];
      else reads++;
      expect((await send('counter', isWrite ? 'add' : 'tell', at))[0]).toBe(count);
    }
    const readsWithTurn = (await turns()) - before - writes;
    expect([writes > 2, readsWithTurn >= 0]).toEqual([true, true]);
    expect(readsWithTurn / reads).toBeLessThanOrEqual(0.1);
    const plain = await turns();
    expect(await send('counter', 'tell', null, { mayAsk: false })).toEqual([count, false]);
    expect(await turns()).toBe(plain + 1);
  });

  test('reads concurrent with a writer are monotonic and have proofs', async () => {
    const proofs: Uint8Array[] = [];
    const counts: number[] = [];
    let isWriting = true;
    const writing = (async () => {
      for (let left = 3; left > 0; left--) await account.send('counter', 'add', 1);
    })().finally(() => {
      isWriting = false;
    });
    while (isWriting) {
      const [count] = await send('counter', 'tell', 0, {
        asked: ({ proof }) => proofs.push(proof),
      });
      counts.push(Number(count));
    }
    await writing;
    expect(counts).toEqual(counts.toSorted((a, b) => a - b));
    const parts = { trust: devTrust, executor: threadExecutor(), signal: AbortSignal.any([]) };
    expect(await verify(proofs[0]!, parts)).toMatchObject({ verdict: 'verified' });
  });

  test('sends any message that does more than read', async () => {
    const [counter, to] = [{ $capability: 'counter' }, { $capability: hex(account.address) }];
    const any = { capabilities: 'any' } as const;
    await account.send('deputy', 'set', { name: 'c', value: counter }, any);
    const [[ticket, wasAsked], ...others] = await Promise.all([
      send('deputy', 'ticket'),
      send('deputy', 'give', { name: 'c', to }, any),
      send('deputy', 'revoke', { name: 'd' }),
      send('null', 'anything'),
      send('counter', 'tell', null, { tokens: 1n }),
      send('counter', 'other'),
    ]);
    expect([ticket, wasAsked]).toEqual([{ $capability: expect.stringMatching(/^kept-/) }, false]);
    expect(others).toEqual([
      ...Array(3).fill([null, false]),
      [expect.any(Number), false],
      ['STEP_REFUSED', false],
    ]);
    const name = (ticket as typeof counter).$capability;
    expect(await send(name, 'enter', 1)).toEqual([['enter', 1], false]);
    expect(await send(name, 'enter', 1), 'it is used up').toEqual(['MACHINE_NAME', false]);
  });

  test('backs off from trying a method as a read once it is known to write', async () => {
    let tries = 0;
    instead = {
      stateProof: (key) => {
        tries++;
        return node.stateProof(key);
      },
    };
    const tried: boolean[] = [];
    for (let left = 5; left > 0; left--) {
      tries = 0;
      await send('deputy', 'delete', { name: 'x' });
      tried.push(tries > 0);
    }
    instead = {};
    expect(tried).toEqual([true, true, true, false, true]);
  });

  test('does not return a stale answer from a node that lags behind a write', async () => {
    const kept = new Map<string, Promise<unknown>>();
    const frozen = <T>(name: string, ask: (key: Uint8Array) => Promise<T>) => {
      return (key: Uint8Array): Promise<T> => {
        if (!kept.has(name + hex(key))) kept.set(name + hex(key), ask(key));
        return kept.get(name + hex(key)) as Promise<T>;
      };
    };
    const stateProof = frozen('proof', node.stateProof);
    const old = { stateProof, state: frozen('state', node.state) };
    instead = old;
    const [count, wasAsked] = await send('counter', 'tell');
    expect(wasAsked).toBe(true);
    await account.send('counter', 'add', 1);
    for (instead of [old, { stateProof }])
      expect(await send('counter', 'tell')).toEqual([Number(count) + 1, false]);
    instead = {};
    expect(await send('counter', 'tell')).toEqual([Number(count) + 1, true]);
  });

  test('an invalid proof is an error, and nothing is sent', async () => {
    const before = await turns();
    instead = {
      stateProof: async (key) => {
        const proof = await node.stateProof(key);
        return proof.with(-1, proof.at(-1)! ^ 1);
      },
    };
    expect(await send('counter', 'reset')).toEqual(['AUDIT_HISTORY', false]);
    instead = {};
    expect(await turns()).toBe(before);
  });
});
