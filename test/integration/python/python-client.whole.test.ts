// Goal: the Python client and the library reach the same results, whatever their node says, and no write is
// applied twice, even if the other language repeats it.
// Method: one table of scenarios runs each client against a network in this process, through a lying proxy.
// Every scenario pays one cent to a row of its own, whose balance counts the writes.
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import {
  createClient,
  createSigner,
  openRequests,
  openTables,
  transact,
  verify,
} from '../../../node/client/index.ts';
import { attemptTag } from '../../../node/client/tables/batches/ids.ts';
import { hex } from '../../../protocol/bytes.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { orderKeys } from '../../../protocol/ledger/tables/order-store.ts';
import { tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { checkpointOf, devPolicy, formatTrust } from '../../../protocol/receipt/trust/trust.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';
import { pythonDriver, pythonPath } from '../../support/python-client.ts';
import { otherBank } from '../../support/tables/other-bank.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';
import {
  type ComparedClient,
  type ComparedWrite,
  javascriptClient,
  lyingProxy,
  type NodeLie,
  pythonClient,
} from '../../support/tables/two-clients.ts';
import { until } from '../../support/until.ts';

const source = `import { isSigned, runSigned } from 'anwansi:requests';
export function transact(message, db, context) {
  if (isSigned(message)) return runSigned(message, db, context, ({ body }) => ({ echo: body }));
  if (message.cents > db.get(context.key).cents) context.refuse('not enough money');
  if (message.cents < 0) throw new Error('negative');
  const cents = (db.get(message.to)?.cents ?? 0) + message.cents;
  db.set(message.to, { cents });
  return { cents };
}`;
const rows = [
  { key: 'rich', value: { cents: 1_000_000 } },
  { key: 'text', value: { cents: '20' } },
  { key: 'ü/ &+😀', value: [1.5, 1e-7, 'é\u2028'] },
];
// More than one answer to a witness request can hold.
const longRows = Array.from({ length: 160 }, (_, at) => ({
  key: `long/${at}`,
  value: 'x'.repeat(15_000),
}));

const directory = temporaryFolder('python-client');
const driver = pythonDriver();
const clients = { JavaScript: javascriptClient, Python: pythonClient(driver) };
const stops: (() => Promise<unknown>)[] = [driver.stop, () => removeTemporaryFolder(directory)];
let site: Awaited<ReturnType<typeof startSite>>;

async function startSite() {
  const network = await startTestNetwork({ inMemory: true });
  stops.unshift(network.stop);
  const serve = async (token: string) => (await network.serve({ token })).url;
  const { url } = network;
  const node = createClient({ url });
  const tables = await openTables({ node });
  await tables.create('bank', { program: await buildExample('bank'), rows, tableFormat: 1 });
  return { url, node, tables, serve, genesis: network.genesis };
}

beforeAll(async () => {
  site = await startSite();
  const [bank, wallets] = await Promise.all([buildExample('bank'), buildTableProgram(source)]);
  await Promise.all([
    site.tables.create('wallets', { program: wallets, rows, separator: '/' }),
    site.tables.create('wide', {
      program: bank,
      rows: [...rows, ...longRows],
      separator: '/',
    }),
  ]);
});
afterAll(async () => {
  for (const stop of stops) await stop();
});

function problem(status: number, code: string): Response {
  const body = { type: '', title: '', status, code, detail: 'no', remedy: '', retryable: false };
  return Response.json(body, { status, headers: { 'content-type': 'application/problem+json' } });
}

const isSubmission = (path: string): boolean => path === '/v1/transactions';
const isReceipt = (path: string): boolean => /\/orders\/\w+\/\d+\?/.test(path);
const hidesOrders: NodeLie = (path) =>
  isReceipt(path) ? problem(404, 'API_NOT_FOUND') : undefined;
const claimsTagUsed: NodeLie = (path) =>
  isSubmission(path) ? problem(422, 'TABLE_TAG_USED') : undefined;
/** A client signs a deadline that is 30 s after this time. */
const reportsTime =
  (timeMs: number): NodeLie =>
  async (path, forward) => {
    if (path !== '/v1/status') return undefined;
    const status = (await (await forward()).json()) as { final: object };
    return Response.json({ ...status, final: { ...status.final, timeMs } });
  };
const flipsByte =
  (pattern: RegExp, fromEnd: number): NodeLie =>
  async (path, forward) => {
    if (!pattern.test(path)) return undefined;
    const bytes = new Uint8Array(await (await forward()).arrayBuffer());
    return new Response(bytes.with(-fromEnd, bytes.at(-fromEnd)! ^ 1));
  };

function sceneOf(table: string, own: ComparedClient, other: ComparedClient) {
  const { url, node, tables } = site;
  const id: string = hex(randomBytes(8));
  const pay = (cents: number, to = id) => ({ key: 'rich', message: { to, cents } });
  const proxied = async (lies: readonly NodeLie[]): Promise<string> => {
    const proxy = await lyingProxy(url, lies);
    stops.unshift(proxy.stop);
    return proxy.url;
  };
  const applyBy =
    (client: ComparedClient) =>
    async (write: Partial<ComparedWrite> = {}, ...lies: NodeLie[]) =>
      client.apply(await proxied(lies), table, { id, messages: [pay(1)], ...write });
  const count = async () => (await tables.get<{ cents: number }>(table, id)).value?.cents ?? 0;
  const name = { writer: tables.account, tag: attemptTag(id, 0) };
  return {
    id,
    table,
    pay,
    count,
    apply: applyBy(own),
    applyInOther: applyBy(other),
    get: async (key: string, ...lies: NodeLie[]) => own.get(await proxied(lies), table, key),
    timeMs: async () => (await node.status()).final.timeMs,
    orderKeys: [
      orderKeys.order(tables.address(table), name),
      orderKeys.kept(tables.address(table), name.writer),
    ],
    /** Submits the transaction, and waits until its order is applied before it lies. */
    afterApplying:
      (answer: () => Response | 'hang up' | undefined): NodeLie =>
      async (path, forward) => {
        if (!isSubmission(path)) return undefined;
        await forward();
        await until('the order is applied', async () => (await count()) > 0);
        return answer();
      },
    /** Serves the present proofs of these keys for the next two requests of each. */
    replaying: async (keys: readonly Uint8Array[]): Promise<NodeLie> => {
      const kept = new Map<string, Uint8Array[]>();
      for (const key of keys)
        kept.set(`/v1/state/${hex(key)}?proof=true`, new Array(2).fill(await node.stateProof(key)));
      return (path) => {
        const proof = kept.get(path)?.pop();
        return proof && new Response(Buffer.from(proof));
      };
    },
  };
}

const failsWith = (work: Promise<unknown>, code: string, mayBeApplied?: boolean) =>
  expect(work).rejects.toMatchObject({ code, ...(mayBeApplied !== undefined && { mayBeApplied }) });

type Scenario = {
  readonly name: string;
  /** How many cents must have arrived at the end. */
  readonly cents: number;
  /** Whether it runs for every kind of table, and not only for `bank`. */
  readonly isForAll?: true;
  readonly run: (scene: ReturnType<typeof sceneOf>) => Promise<unknown>;
};

const scenarios: readonly Scenario[] = [
  {
    name: 'a retry from the other language gets the same replies and refusals',
    cents: 1,
    isForAll: true,
    run: async ({ apply, applyInOther, pay, table }) => {
      const messages = [pay(2e6, 'é😀'), pay(1)];
      const { version, repeated, outcomes } = await apply({ messages });
      expect(repeated).toBe(false);
      expect(outcomes).toMatchObject([
        { key: 'rich', reply: null, refusal: 'not enough money', cause: 'refused' },
        {
          key: 'rich',
          reply: table === 'wallets' ? { cents: 1 } : null,
          refusal: null,
          cause: null,
        },
      ]);
      expect(await applyInOther({ messages })).toMatchObject({ version, repeated: true, outcomes });
      await failsWith(applyInOther(), 'TABLE_ID_REUSED', false);
    },
  },
  {
    name: 'a lost response is repeated',
    cents: 1,
    isForAll: true,
    run: ({ apply, afterApplying }) => {
      const losses = ['hang up'] as 'hang up'[];
      return apply(
        {},
        afterApplying(() => losses.pop()),
      );
    },
  },
  {
    name: 'if all responses are lost, the write is in doubt until the other language repeats it',
    cents: 1,
    run: async ({ apply, applyInOther, afterApplying }) => {
      const lost = afterApplying(() => 'hang up');
      await failsWith(apply({ timeoutMs: 2_000 }, lost, hidesOrders), 'TABLE_WRITE_TIMEOUT', true);
      await applyInOther();
    },
  },
  {
    name: 'a receipt overrules a false refusal',
    cents: 1,
    isForAll: true,
    run: ({ apply, afterApplying }) =>
      apply(
        {},
        afterApplying(() => problem(422, 'TRANSACTION_TOKENS')),
      ),
  },
  {
    name: 'a false refusal without a receipt leaves the write in doubt',
    cents: 1,
    run: async ({ apply, applyInOther, afterApplying }) => {
      const refuses = afterApplying(() => problem(422, 'TRANSACTION_TOKENS'));
      await failsWith(apply({}, refuses, hidesOrders), 'TRANSACTION_TOKENS', true);
      expect(await applyInOther()).toMatchObject({ repeated: true });
    },
  },
  {
    name: 'a current proof shows that a dropped order has expired',
    cents: 0,
    run: async ({ apply, timeMs }) => {
      const lies = [claimsTagUsed, hidesOrders, reportsTime((await timeMs()) - 31_000)];
      await failsWith(apply({}, ...lies), 'TRANSACTION_NOT_INCLUDED_IN_TIME', true);
    },
  },
  ...[[], [stateKeys.epoch()]].map(
    (more): Scenario => ({
      name: `stale proofs of ${more.length === 0 ? 'the order' : 'the whole state'} prove no expiry`,
      cents: 1,
      run: async ({ apply, applyInOther, replaying, orderKeys, timeMs }) => {
        const stale = await replaying([...more, ...orderKeys]);
        const time = reportsTime((await timeMs()) - 30_000);
        const { version } = await applyInOther();
        expect(await apply({}, stale, time, claimsTagUsed, hidesOrders)).toMatchObject({ version });
      },
    }),
  ),
  {
    name: 'nothing is signed beyond the time in which the id is safe',
    cents: 0,
    run: async ({ apply, timeMs }) => {
      const nowMs = await timeMs();
      // The deadline would be exactly ten minutes after the start, which is 90 s before the first call.
      const late = { firstSentMs: nowMs + 30_000 - 600_000 + 90_000 };
      await failsWith(apply(late, hidesOrders, reportsTime(nowMs)), 'TABLE_FATE_UNKNOWN', true);
      const ahead = reportsTime(Date.now() + 500_000);
      await failsWith(apply({}, hidesOrders, ahead), 'TABLE_FATE_UNKNOWN', true);
    },
  },
  {
    name: 'a late retry finds the outcome',
    cents: 1,
    run: async ({ apply, applyInOther }) => {
      const { version } = await applyInOther();
      const late = { firstSentMs: Date.now() - 500_000 };
      expect(await apply(late)).toMatchObject({ version, repeated: true });
    },
  },
  {
    name: 'an exhausted budget leads both languages to the same next attempt',
    cents: 1,
    run: async ({ apply, applyInOther }) => {
      await failsWith(apply({ budget: 1 }), 'TABLE_BUDGET', true);
      const { version } = await applyInOther();
      expect(await apply()).toMatchObject({ version, repeated: true });
    },
  },
  {
    name: 'a failure that the messages caused is the outcome of the id',
    cents: 0,
    run: async ({ apply, applyInOther, pay }) => {
      const messages = [pay(1), pay(1, 'text')];
      await failsWith(apply({ messages }), 'TABLE_SENT_REFUSED', false);
      await failsWith(applyInOther({ messages }), 'TABLE_SENT_REFUSED', false);
    },
  },
  {
    name: 'a long batch for format 1 is proved to be unsent',
    cents: 0,
    run: ({ apply, pay }) =>
      failsWith(apply({ messages: new Array(33).fill(pay(1)) }), 'TABLE_NOT_SMALL', false),
  },
  {
    name: 'the receipt of another order is rejected',
    cents: 1,
    run: async ({ apply, applyInOther, id }) => {
      await applyInOther();
      const swaps: NodeLie = (path, forward) =>
        isReceipt(path) ? forward(path.replace(/\d+\?/, `${attemptTag(id, 0)}?`)) : undefined;
      await failsWith(apply({ id: `${id}-2` }, claimsTagUsed, swaps), 'TABLE_ANSWER_WRONG', true);
    },
  },
  {
    name: 'altered outcomes are withheld',
    cents: 1,
    isForAll: true,
    run: async ({ apply, pay }) => {
      const alters = flipsByte(/\/(outcomes|refusals)$/, 5);
      const applied = await apply({ messages: [pay(1), pay(2e6)] }, alters);
      expect(applied).toMatchObject({ outcomes: null });
    },
  },
  {
    name: 'a row is returned only with its own proof',
    cents: 0,
    isForAll: true,
    run: async ({ get }) => {
      expect((await get(rows[2]!.key)).value).toEqual(rows[2]!.value);
      expect((await get('nobody')).value).toBeNull();
      const swaps: NodeLie = (path, forward) => forward(path.replace('key=text', 'key=nobody'));
      await failsWith(get('text', swaps), 'TABLE_ANSWER_WRONG');
      await failsWith(get('text', flipsByte(/\/row\?/, 4)), 'AUDIT_ROW');
    },
  },
];

// It needs Python 3.11 with `cryptography`.
describe.skipIf(pythonPath === undefined).each(['bank', 'wallets'])('%s', (table) => {
  const chosen = scenarios.filter(({ isForAll }) => isForAll || table === 'bank');
  for (const { name, cents, run } of chosen)
    for (const [language, own] of Object.entries(clients))
      test.concurrent(`${language}: ${name}`, async () => {
        const other = Object.values(clients).find((client) => client !== own)!;
        const scene = sceneOf(table, own, other);
        await run(scene);
        expect(await scene.count()).toBe(cents);
      });
});

// It needs Python 3.11 with `cryptography`.
describe.skipIf(pythonPath === undefined)('Python', () => {
  type Fields = Record<string, unknown>;
  const call = (table: string, method: string, given: Fields, client: Fields = {}) =>
    driver.call<Fields>(method, {
      client: { url: site.url, trust: 'dev', ...client },
      table,
      arguments: given,
    });
  const saved = (name: string, text: string): string => {
    writeFileSync(join(directory, name), `${text}\n`, { mode: 0o600 });
    return join(directory, name);
  };

  test.each([
    ['long/', {}],
    ['long/1', { limit: 3 }],
    ['long/', { after: 'long/2', limit: 85 }],
    ['long/', { from: 'long/98' }],
    ['ü/', {}],
    ['none/', {}],
  ])('proves the same rows of the range %s %o as the library', async (prefix, options) => {
    const { rows, hasMore, proof } = await site.tables.range('wide', prefix, options);
    const { from: start, ...rest } = options as Fields;
    const found = await call('wide', 'range', { prefix, start, ...rest });
    expect(Object.entries(found.rows!)).toEqual(rows.map(({ key, value }) => [key, value]));
    expect(found.has_more).toBe(hasMore);
    const own = Buffer.from(found.proof as string, 'hex');
    expect((await verify(new Uint8Array(own), { trust: 'dev' })).verdict).toBe('verified');
    // Only the state proofs at the front can be of different blocks.
    expect(hex(own.subarray(-100))).toBe(hex(proof.subarray(-100)));
  });

  test('rejects an altered or incomplete range, and a table without ranges', async () => {
    const { url, tables } = site;
    let first: Promise<ArrayBuffer> | undefined;
    const repeatsFirst: NodeLie = async (path, forward) => {
      if (!path.endsWith('/witness')) return undefined;
      first ??= forward().then((answer) => answer.arrayBuffer());
      return new Response(await first);
    };
    for (const lie of [flipsByte(/witness$/, 5), repeatsFirst]) {
      const proxy = await lyingProxy(url, [lie]);
      stops.unshift(proxy.stop);
      const range = call('wide', 'range', { prefix: 'long/' }, { url: proxy.url });
      await failsWith(range, 'TABLE_ANSWER_WRONG');
    }
    await failsWith(call('wide', 'range', { prefix: 'long' }), 'TABLE_RANGE');
    const address = hex(tables.address('bank'));
    await failsWith(call(address, 'range', { prefix: 'a/' }), 'TABLE_NO_SEPARATOR');
    await failsWith(call('unknown', 'get', { key: 'a' }), 'TABLE_UNKNOWN');
    const guarded = { key: 'rich', allow_other_rows: false };
    await failsWith(call('bank', 'get', guarded), 'TABLE_OTHER_ROWS');
    expect(await call('wide', 'get', guarded)).toHaveProperty('proof');
  });

  test('fills an order in format 2, which the library can repeat', async () => {
    const messages = new Array(1_000).fill({ key: 'rich', message: { to: 'full', cents: 1 } });
    const { version, outcomes } = await call('wide', 'apply', { id: 'full', messages });
    expect(outcomes).toHaveLength(1_000);
    const { tables } = site;
    expect(await tables.apply('wide', { id: 'full', messages })).toMatchObject({ version });
    expect((await tables.get('wide', 'full')).value).toEqual({ cents: 1_000 });
    const wrongEntry = call('wide', 'apply', { id: 'entry', messages, entry: 'transact' });
    await failsWith(wrongEntry, 'TABLE_NO_TRANSACT');
  });

  test('leaves a long batch in doubt if the node serves a head of format 1 from the past', async () => {
    const { tables } = site;
    await tables.create('converted', { tableFormat: 1, program: await buildExample('bank'), rows });
    const { apply, pay, replaying } = sceneOf('converted', clients.Python, clients.Python);
    const stale = await replaying([tableKeys.head(tables.address('converted'))]);
    await tables.convert('converted');
    const write = { messages: new Array(33).fill(pay(1)) };
    await apply(write);
    await failsWith(apply(write, stale), 'TABLE_NOT_SMALL', true);
  });

  /** Drops the first transaction, and denies the order until the node has accepted another. */
  function dropsFirstBid(meanwhile?: () => Promise<unknown>) {
    const answers: { id?: string; state?: string }[] = [];
    const lie: NodeLie = async (path, forward) => {
      const isAccepted = answers.some(({ state }) => state === 'pending' || state === 'ordered');
      if (!isSubmission(path)) return isAccepted ? undefined : hidesOrders(path, forward);
      if (answers.length === 0) await meanwhile?.();
      const answer = answers.length === 0 ? Response.json({}) : await forward();
      answers.push((await answer.clone().json()) as object);
      return answer;
    };
    return { lie, answers };
  }

  test.each([
    [50, '50'],
    [1e9, '1024'],
  ])('raises its bid to an entry price of %i, within its limit', async (quoted, price) => {
    const { apply, count } = sceneOf('bank', clients.Python, clients.Python);
    const { lie, answers } = dropsFirstBid();
    const quotes: NodeLie = async (path, forward) =>
      path.startsWith('/v1/accounts/')
        ? Response.json({ ...((await (await forward()).json()) as object), entryPrice: quoted })
        : undefined;
    expect(await apply({}, lie, quotes)).toMatchObject({ repeated: false });
    expect(await site.node.transaction(answers.at(-1)!.id!)).toMatchObject({
      price,
    });
    expect(await count()).toBe(1);
  });

  test('follows a program that is replaced while its transaction waits', async () => {
    const { tables } = site;
    await tables.create('replaced', { program: await buildExample('bank'), rows });
    const program = await otherBank();
    const { apply, count } = sceneOf('replaced', clients.Python, clients.Python);
    const { lie, answers } = dropsFirstBid(() => tables.configure('replaced', { program }));
    await apply({}, lie);
    // One bid was dropped, one was refused, and the third has the new program.
    expect(new Set(answers.slice(2).map(({ id }) => id))).toEqual(new Set([expect.any(String)]));
    expect(await count()).toBe(1);
  });

  test('submits a signed request, and reports a transaction that throws', async () => {
    const { node, tables } = site;
    const table = hex(tables.address('wallets'));
    const page = await openRequests({ node, trust: 'dev', table });
    const request = await page.sign(await createSigner(), 'k', { note: 'é' });
    const parsed = await driver.call('parse_request', { request });
    const messages = [parsed, { key: 'rich', message: { cents: -1 } }];
    const reply = { echo: { note: 'é' } };
    expect(await call(table, 'apply', { id: 'signed', messages })).toMatchObject({
      outcomes: [
        { reply: { reply }, request: { status: 'done' } },
        { cause: 'threw', request: null },
      ],
    });
    expect(await page.outcome(request)).toMatchObject({ status: 'done', reply });
  });

  /** One client for a proxy with each list of lies. The lists can be changed later. */
  async function listOf(...lies: NodeLie[][]) {
    const scene = sceneOf('wallets', clients.Python, clients.Python);
    const bids = new Set<string>();
    const misdirected: string[] = [];
    const url = await Promise.all(
      lies.map(async (own) => {
        const token = hex(randomBytes(32));
        own.unshift((path, _, request) => {
          if (request!.authorization !== `Bearer ${token}`) misdirected.push(path);
          if (isSubmission(path)) bids.add(hex(request!.body));
          return undefined;
        });
        const proxy = await lyingProxy(site.url, own);
        stops.unshift(proxy.stop);
        return { url: proxy.url, token_file: saved(token, token) };
      }),
    );
    const { id, table, pay } = scene;
    const run = async (method: string, given: Fields) => {
      const fields = { client: { url, trust: 'dev' }, table, handle: id, arguments: given };
      const result = await driver.call<Fields>(method, fields);
      expect(misdirected).toEqual([]);
      return result;
    };
    const payOnce = (number: number, timeout?: number) =>
      run('apply', { id: `${id}-${number}`, messages: [pay(1)], timeout });
    return {
      ...scene,
      run,
      payOnce,
      bids,
      read: async () => (await run('get', { key: id })).value,
    };
  }
  const dies: NodeLie = async () => 'hang up' as const;
  const swallows: NodeLie = (path) => (isSubmission(path) ? Response.json({}) : undefined);

  test.concurrent.each<[string, NodeLie[]]>([
    ['is down', [dies]],
    ['hangs', [(path) => (isSubmission(path) ? new Promise(() => {}) : undefined)]],
    ['swallows a transaction', [swallows]],
    [
      'pretends that an order waits',
      [swallows, (path) => (isReceipt(path) ? new Response('') : undefined)],
    ],
    [
      'refuses falsely',
      [(path) => (isSubmission(path) ? problem(422, 'TRANSACTION_TOKENS') : undefined)],
    ],
    ['reports a false time', [reportsTime(1)]],
    ['alters the state', [flipsByte(/\/state\//, 4)]],
    ['alters programs', [flipsByte(/\/blobs\//, 4)]],
    ['alters outcomes', [flipsByte(/outcomes$/, 5)]],
    ['alters rows', [flipsByte(/\/row\?/, 4)]],
    ['alters ranges', [flipsByte(/witness$/, 5)]],
  ])('leaves a node that %s, and sends the same bytes to the next', async (_, lies) => {
    const { run, payOnce, read, bids } = await listOf(lies, []);
    expect((await run('range', { prefix: 'ü/' })).rows).toEqual({ [rows[2]!.key]: rows[2]!.value });
    expect(await read()).toBeNull();
    expect(await payOnce(1)).toMatchObject({ outcomes: [{ reply: { cents: 1 } }] });
    expect(await read()).toEqual({ cents: 1 });
    expect(bids.size).toBe(1);
  });

  test.concurrent('pays once while each node dies in turn, and is in doubt if all do', async () => {
    const lies: NodeLie[][] = [[], [], []];
    const { payOnce, read } = await listOf(...lies);
    for (const [at, own] of lies.entries()) {
      own.push(async (path, forward) => {
        if (isSubmission(path)) await forward().then(() => own.push(dies));
        return undefined;
      });
      await payOnce(at);
      expect(await read()).toEqual({ cents: at + 1 });
      own.splice(1);
    }
    for (const own of lies) own.push(dies);
    await failsWith(payOnce(0, 1), 'TABLE_WRITE_TIMEOUT', true);
  });

  test.concurrent('reads its own write past a node that lags, and fails if all lag', async () => {
    const lies: NodeLie[][] = [[], []];
    const { id, run, payOnce, read } = await listOf(...lies);
    const old = Buffer.from((await run('get', { key: id })).proof as string, 'hex');
    const lags: NodeLie = (path) => (path.includes('/row?') ? new Response(old) : undefined);
    await payOnce(1);
    for (const own of lies) own.push(lags);
    await failsWith(read(), 'CLIENT_NODE_BEHIND');
    lies[1]!.pop();
    expect(await read()).toEqual({ cents: 1 });
  });

  test('uses a signer, a key file, a token and a trust file', async () => {
    const { node, tables, serve, genesis } = site;
    const seed = new Uint8Array(randomBytes(32));
    const { publicKey } = nativeKeys(seed);
    await transact({ node, actions: [{ kind: 'transfer', to: publicKey, tokens: 100_000n }] });
    await tables.create('shared', {
      program: await buildExample('bank'),
      rows,
      writers: [publicKey],
    });
    const token = hex(randomBytes(32));
    const client = {
      url: await serve(token),
      key_file: saved('key', hex(seed)),
      token_file: saved('token', token),
      trust: saved('trust', formatTrust(checkpointOf(genesis, devPolicy))),
    };
    const write = { id: 'own', messages: [{ key: 'rich', message: { to: 'own', cents: 1 } }] };
    const apply = (changes: Fields) =>
      call(`${hex(tables.account)}/shared`, 'apply', write, { ...client, ...changes });
    const signedBy = (used: string) => apply({ key_file: null, signer: [hex(seed), used] });
    await failsWith(signedBy('ab'.repeat(32)), 'ACCOUNT_SIGNATURE_WRONG', true);
    expect(await signedBy(hex(seed))).toMatchObject({ repeated: false });
    expect(await apply({})).toMatchObject({ repeated: true });
    // The write has been applied, so no response of a node may say otherwise.
    await failsWith(apply({ token_file: null }), 'API_UNAUTHORIZED', true);
    await failsWith(apply({ key_file: saved('other', 'ab'.repeat(32)) }), 'TABLE_NOT_WRITER');
    await failsWith(apply({ url: (await startSite()).url }), 'AUDIT_OTHER_NETWORK', true);
    const strict = formatTrust(checkpointOf(genesis, { ...devPolicy, loss: '1e-15' }));
    await failsWith(apply({ trust: saved('strict', strict) }), 'AUDIT_POLICY');
  });
});
