// Goal: with a list of nodes, no call fails and each payment applies once, while nodes die or one of them lies.
// Method: four validator processes, which are killed in turn under two writers and a mirror. The payments have
// no ids, so a second run would show in the balance. A proxy in front of one node tells each kind of lie.
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { createClient, devAccount, openTable, openTables } from '../../../node/client/index.ts';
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

/** Reads through the untyped library, which relies on the list alone to see its own write. */
async function pay(bank: Awaited<ReturnType<typeof open>>): Promise<number> {
  const total = await bank.count(1);
  paidCount++;
  expect((await bank.$tables.get(table, 'counters:all')).value).toBeGreaterThanOrEqual(total);
  return total;
}

type ProxyLie = { readonly kind: 'alters' | 'replays' | 'swallows'; readonly path: RegExp };

async function startLiar({ kind, path }: ProxyLie) {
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
      accept: `${request.headers.accept}`,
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
  { kind: 'alters', path: /\/outcomes/ },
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
