// Goal: with a list of nodes, no call fails and each payment applies once, while nodes die or one of them lies.
// Method: four validator processes, which are killed in turn under two writers and a mirror. The payments have
// no ids, so a second run would show in the balance. A proxy in front of one node tells each kind of lie.
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { cborType } from '../../../node/api-schema/schemas.ts';
import {
  createClient,
  devAccount,
  type Fetch,
  openTable,
  openTables,
} from '../../../node/client/index.ts';
import { signedTransactionCodec, transactionHexId } from '../../../protocol/account/transaction.ts';
import { newPlace, startAnwansi } from '../../support/cli/anwansi-process.ts';
import items from '../../support/definition/items.ts';
import { buildItems } from '../../support/definition/model.ts';
import { startFleet } from '../../support/nodes/process-network.ts';
import { bodyOf, says, scriptedServer } from '../../support/nodes/scripted-server.ts';
import { until } from '../../support/until.ts';

const fleet = await startFleet(4);
const place = newPlace();
afterAll(async () => {
  await fleet.remove();
  place.remove();
});
const urls = [0, 1, 2, 3].map((seat) => fleet.client(seat).url);
const listOf = (all: readonly string[]) => createClient({ nodes: all.map((url) => ({ url })) });
const owner = await openTables({ node: listOf(urls) });
const created = { program: await buildItems(), writers: [devAccount(1).publicKey] };
const { address: table } = await owner.create('bank', created);
const open = (node: ReturnType<typeof listOf>, account = 0) =>
  openTable(items, { node, table, trust: 'dev', keys: devAccount(account) });
let paidCount = 0;

/** Reads through the untyped library, which must see the typed client's write. */
async function pay(bank: Awaited<ReturnType<typeof open>>): Promise<number> {
  const total = await bank.count(1);
  paidCount++;
  expect((await bank.$tables.get(table, 'counters:all')).value).toBeGreaterThanOrEqual(total);
  return total;
}

type ProxyLie = {
  readonly kind: 'alters' | 'replays' | 'swallows';
  readonly path: RegExp;
  /** Whether receipts come without outcomes. */
  readonly isPlain?: boolean;
};

async function startLiar({ kind, path, isPlain }: ProxyLie) {
  const saved = new Map<string, Uint8Array>();
  let count = 0;
  const server = await scriptedServer(async (request, response) => {
    const { url = '', method = 'GET' } = request;
    const body = await bodyOf(request);
    const isLie = path.test(url);
    count += Number(isLie);
    if (isLie && kind === 'swallows') {
      const id =
        method === 'POST'
          ? transactionHexId(signedTransactionCodec.decode(body).transaction)
          : url.slice(-64);
      return says({
        id,
        state: 'pending',
        height: null,
        reason: null,
        account: id,
        price: '1',
        latest: new Date().toISOString(),
      })(request, response);
    }
    const headers = {
      accept: isPlain && url.includes('/orders/') ? cborType : `${request.headers.accept}`,
      ...(body.length > 0 && { 'content-type': `${request.headers['content-type']}` }),
    };
    try {
      const real = await fetch(urls[0] + url, {
        method,
        headers,
        ...(body.length > 0 && { body }),
      });
      const bytes = saved.get(url) ?? new Uint8Array(await real.arrayBuffer());
      if (isLie && kind === 'replays') saved.set(url, bytes);
      if (isLie && kind === 'alters' && real.ok) bytes[bytes.length - 3]! ^= 1;
      response
        .writeHead(real.status, { 'content-type': `${real.headers.get('content-type')}` })
        .end(bytes);
    } catch {
      response.destroy();
    }
  });
  onTestFinished(server.stop);
  return { url: server.url, count: () => count };
}

test.each<ProxyLie>([
  { kind: 'alters', path: /\/orders\/\w+\/\d+\?/ },
  { kind: 'alters', path: /\/orders\/\w+\/\d+\?/, isPlain: true },
  { kind: 'alters', path: /\/outcomes/, isPlain: true },
  { kind: 'alters', path: /\/row\?/ },
  { kind: 'alters', path: /\/witness/ },
  { kind: 'alters', path: /\/state\// },
  { kind: 'replays', path: /\/row\?/ },
  { kind: 'swallows', path: /^\/v1\/transactions/ },
])('a node that $kind $path fails no call', async (lie) => {
  const liar = await startLiar(lie);
  const bank = await open(listOf([liar.url, urls[1]!]));
  for (const _ of [1, 2]) expect(await pay(bank)).toBe(paidCount);
  expect((await bank.$rows.counters.get('all')).value).toBe(paidCount);
  expect(liar.count()).toBeGreaterThan(0);
});

test('the same lie fails a client that has only that node', async () => {
  const { url } = await startLiar({ kind: 'alters', path: /\/witness/ });
  const bank = await open(createClient({ url }));
  await expect(bank.$rows.counters.get('all')).rejects.toMatchObject({
    code: 'TABLE_ANSWER_WRONG',
  });
});

/** A node that answers like the first one. After `lag(count)`, it first repeats that many earlier answers. */
function laggingNode() {
  const saved = new Map<string, Response>();
  let repeatCount = 0;
  const lagging: Fetch = async (url, init) => {
    const isOfLatest =
      url.startsWith(urls[0]!) && /\/(row\?|state\/|transitions$|tables\/\w+$)/.test(url);
    if (isOfLatest && saved.has(url) && repeatCount-- > 0) return saved.get(url)!.clone();
    const real = await fetch(url, init);
    if (!isOfLatest) return real;
    saved.set(url, new Response(await real.arrayBuffer(), real));
    return saved.get(url)!.clone();
  };
  return { fetch: lagging, lag: (count: number) => (repeatCount = count) };
}

test('every read of one node sees every kind of write of the same client', async () => {
  const { fetch, lag } = laggingNode();
  const node = createClient({ url: urls[0]!, fetch });
  const tables = await openTables({ node });
  const { program } = created;
  await tables.create('own', { program });
  const typed = await openTable(items, { node, table: 'own', trust: 'dev' });
  const reads: (() => Promise<{ readonly version: number }>)[] = [
    () => typed.$rows.counters.get('all'),
    () => tables.get('own', 'counters:all'),
    () => tables.status('own'),
    async () => {
      let last = { version: -1 };
      for await (const one of tables.watch('own', { once: true })) last = one;
      return last;
    },
  ];
  const versionsAfterLag = async (count: number): Promise<number[]> => {
    const versions = new Set<number>();
    for (const read of reads) {
      lag(count);
      versions.add((await read()).version);
    }
    lag(0);
    return [...versions];
  };
  expect(await versionsAfterLag(0)).toEqual([0]);
  await typed.count(1);
  expect(await versionsAfterLag(1)).toEqual([1]);
  await tables.apply('own', { messages: [{ key: 'count', message: { input: 1 } }] });
  lag(Infinity);
  expect(await tables.getAt('own', 'counters:all', 1)).toMatchObject({ value: 1 });
  expect(await versionsAfterLag(1)).toEqual([2]);

  // A change of the settings makes no version.
  await tables.configure('own', { program: null, unchecked: true });
  lag(1);
  await expect(reads[0]!()).rejects.toMatchObject({ code: 'TABLE_NO_DEFINITION' });
  await tables.delete('own');
  lag(1);
  await expect(reads[1]!()).rejects.toMatchObject({ code: 'TABLE_UNKNOWN' });
  await tables.create('own', { program });
  expect(await versionsAfterLag(1)).toEqual([4]);
});

test('a read passes over a node that lacks the version that another client has seen', async () => {
  const { fetch, lag } = laggingNode();
  const reader = await open(createClient({ nodes: urls.map((url) => ({ url })), fetch }));
  lag(Infinity);
  const writer = await open(listOf(urls));
  await pay(writer);
  const { version } = await writer.$rows.counters.get('all');
  expect((await reader.$rows.counters.get('all')).version).toBeLessThan(version);
  expect((await reader.$rows.counters.get('all', { minVersion: version })).value).toBe(paidCount);
});

test('a list of nodes that are all behind still serves an old version', async () => {
  const { fetch, lag } = laggingNode();
  const node = createClient({ nodes: [{ url: urls[0]! }, { url: `${urls[0]!}/` }], fetch });
  const tables = await openTables({ node });
  await tables.create('old', { program: created.program });
  const count = () => tables.apply('old', { messages: [{ key: 'count', message: { input: 1 } }] });
  await count();
  await tables.get('old', 'counters:all');
  await count();
  lag(Infinity);
  expect(await tables.getAt('old', 'counters:all', 1)).toMatchObject({ value: 1 });
});

test('closing a typed client ends its untyped watchers too', async () => {
  const bank = await open(listOf(urls));
  const feed = bank.$tables.watch(table)[Symbol.asyncIterator]();
  expect((await feed.next()).value).toMatchObject({ kind: 'snapshot' });
  const waiting = feed.next();
  await bank.$close();
  expect(await waiting).toMatchObject({ done: true });
});

test('writers and a mirror pass a liar, and run through the kill of each node', async () => {
  const liar = await startLiar({ kind: 'alters', path: /\/(witness|batch|outcomes)/ });
  const all = [liar.url, ...urls];
  const mirror = startAnwansi(
    ['table', 'mirror', table, 'bank.db', '--api', all.join(), '--trust', 'dev'],
    { place },
  );
  onTestFinished(() => void mirror.child.kill('SIGKILL'));
  await until('the mirror has met the liar', () => liar.count() > 0);
  const banks = [await open(listOf(all)), await open(listOf(all), 1)];
  let isOver = false;
  const callers = [...banks, ...banks].map(async (bank) => {
    while (!isOver) await pay(bank);
  });
  const morePayments = () => {
    const goal = paidCount + 2 * callers.length;
    return Promise.race([until('payments go on', () => paidCount >= goal), ...callers]);
  };
  try {
    await morePayments();
    for (const seat of [0, 1, 2, 3]) {
      await fleet.kill(seat);
      await morePayments();
      await fleet.start(seat);
    }
  } finally {
    isOver = true;
  }
  await Promise.all(callers);
  expect(await pay(banks[0]!)).toBe(paidCount);
  const database = new DatabaseSync(join(place.directory, 'bank.db'), { readOnly: true });
  onTestFinished(() => database.close());
  const mirrored = database.prepare("select value from bank_rows where key = 'counters:all'");
  await until('the mirror has every payment', () => mirrored.get()?.value === `${paidCount}`);
  expect(mirror.child.exitCode).toBeNull();
});
