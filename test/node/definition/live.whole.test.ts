// Goal: watchers follow a network, whatever their node does, and a node limits its watchers.
// Method: four validators, and clients whose `fetch` alters, replays or withholds their node's responses.

import fc from 'fast-check';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import {
  requestSpanCountMax,
  type WatchedSpan,
  watchRequestCodec,
} from '../../../node/api-schema/watched-spans.ts';
import { abortable } from '../../../node/base/async.ts';
import type { Fetch } from '../../../node/client/http/transport.ts';
import { createClient, openTable, openTables } from '../../../node/client/index.ts';
import { tableEndpoints } from '../../../node/client/tables/endpoints.ts';
import { startApi } from '../../../node/validator/api/server.ts';
import { watchLimits } from '../../../node/validator/api/table-watchers.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { sha256Text } from '../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { pathBytes, triePathOf } from '../../../protocol/table/trie/path.ts';
import { pathQuery } from '../../../protocol/table/trie/view.ts';
import { answersOf } from '../../support/definition/answers.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { withOldRuntime } from '../../support/definition/old-runtimes.ts';
import definition from '../../support/definition/watched.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';
import { until } from '../../support/until.ts';

const network = await startTestNetwork();
afterAll(network.stop);
const node = createClient({ url: network.url });
const tables = await openTables({ node });
const program = await buildDefinition('watched.ts');
const { address } = await tables.create('shop', { program });
const owner = await openTable(definition, { node, trust: 'dev', table: address });
const pay = (id: string, cents: number) => owner.put({ [id]: { branch: id, cents } });
/** Without a hint, the next proof would come only after the test's timeout. */
const onlyHints = { maxAgeMs: 3_600_000 };
/** More than twice the time between two blocks of an idle network. */
const soon = { maxAgeMs: 5_000 };

type Tamper = (route: string, honest: () => Promise<Response>, url: string) => Promise<Response>;
const never = (): Promise<never> => new Promise(() => {});

async function openPage(urls = [network.url], headers = {}) {
  const page = {
    tamper: ((_, honest) => honest()) as Tamper,
    asked: [] as string[],
    waiting: 0,
    advice: [] as string[],
  };
  const send: Fetch = (url, init) => {
    const route = new URL(url).pathname.split('/').at(-1)!;
    const honest = () => fetch(url, { ...init, headers: { ...init.headers, ...headers } });
    const step = Number(route === 'watch');
    page.asked.push(route);
    page.waiting += step;
    const response = abortable(page.tamper(route, honest, url), init.signal!);
    return response.finally(() => (page.waiting -= step));
  };
  const shop = await openTable(definition, {
    node: createClient({ nodes: urls.map((url) => ({ url })), fetch: send }),
    trust: 'dev',
    table: address,
    onAdvice: (text) => page.advice.push(text),
  });
  onTestFinished(shop.$close);
  return Object.assign(page, { shop });
}

/** Answers each request for the latest version with the first response to one. */
function replaying(isLiar: (url: string) => boolean): Tamper {
  let first: Promise<Response> | undefined;
  return async (route, honest, url) => {
    if (!isLiar(url) || !['row', 'watch'].includes(route)) return honest();
    if (route === 'watch') return never();
    const copy = async (response: Response) => new Response(await response.bytes(), response);
    return (await (first ??= honest().then(copy))).clone();
  };
}

async function nextFresh<Answer extends { isStale: boolean }>(next: () => Promise<Answer>) {
  for (let tries = 0; tries < 20; tries++) {
    const answer = await next();
    if (!answer.isStale) return answer;
  }
  throw new Error('the watcher has not recovered');
}

test('a page without a token gets hints through one request, and only for what it has read', async () => {
  // The first row of a collection also marks its indexes as complete, which every list reads.
  await pay('other', 1);
  const origin = 'http://localhost:5173';
  const { url } = await network.serve({ origins: [origin] });
  const page = await openPage([url], { origin });
  const { shop } = page;
  const total = answersOf(shop.deposits.watch('ama', onlyHints));
  const row = answersOf(shop.$rows.accounts.watch('ama', onlyHints));
  const stock = answersOf(shop.$counters.stock.watch('bolt', onlyHints));
  expect([await total.value(), await row.value(), await stock.value()]).toEqual([0, null, 0]);
  const before = page.asked.length;
  await pay('other', 2);
  await owner.restock('nut');
  expect(page.asked.slice(before)).not.toContain('row');
  expect(page.waiting).toBeLessThanOrEqual(1);
  await pay('ama', 3);
  expect([await total.value(), await row.value()]).toEqual([3, { branch: 'ama', cents: 3 }]);
  expect(page.asked.slice(before)).toContain('row');
  await owner.restock('bolt');
  expect(await stock.value()).toBe(5);
  await shop.$close();
  await until('the request has ended', () => page.waiting === 0);
}, 120_000);

test('altered rows, old versions and silence make an answer stale, and never wrong', async () => {
  await pay('bo', 1111);
  const altering: Tamper = async (route, honest) => {
    const response = await honest();
    if (route !== 'witness') return response;
    const text = Buffer.from(await response.bytes()).toString('latin1');
    return new Response(Buffer.from(text.replaceAll('2222', '9999'), 'latin1'), response);
  };
  let speak = (): void => {};
  const silence = new Promise<void>((resolve) => (speak = resolve));
  const lies: Tamper[] = [altering, replaying(() => true), (_, honest) => silence.then(honest)];
  const pages = await Promise.all(lies.map(() => openPage()));
  pages[1]!.tamper = lies[1]!;
  const watchers = pages.map(({ shop }) => answersOf(shop.balance.watch({ id: 'bo' }, soon)));
  for (const { value } of watchers) expect(await value()).toBe(1111);
  for (const [at, page] of pages.entries()) page.tamper = lies[at]!;
  await pay('bo', 2222);
  for (const { next } of watchers)
    expect(await next()).toMatchObject({ value: 1111, isStale: true });
  for (const page of pages) page.tamper = (_, honest) => honest();
  speak();
  for (const { next } of watchers) expect(await nextFresh(next)).toMatchObject({ value: 2222 });
});

test('a watcher needs no hints, ignores false ones, and works with a node that lacks the route', async () => {
  await pay('cy', 1);
  const responses = [
    never,
    async () => Response.json({ program: true, spans: [0] }),
    () => fetch(`${network.url}/v1/unknown`),
  ];
  const watchers = [];
  for (const respond of responses) {
    const page = await openPage();
    page.tamper = (route, honest) => (route === 'watch' ? respond() : honest());
    const watcher = answersOf(
      page.shop.balance.watch({ id: 'cy' }, respond === never ? soon : onlyHints),
    );
    expect(await watcher.value()).toBe(1);
    watchers.push(watcher);
  }
  await pay('cy', 2);
  for (const { next } of watchers) expect(await nextFresh(next)).toMatchObject({ value: 2 });
}, 120_000);

test('a watcher leaves a node that serves an old version', async () => {
  await pay('dee', 1);
  const other = await network.serve({ node: network.nodes[1]! });
  const page = await openPage([network.url, other.url]);
  page.tamper = replaying((url) => url.startsWith(`${network.url}/`));
  const { next, value } = answersOf(page.shop.balance.watch({ id: 'dee' }, soon));
  expect(await value()).toBe(1);
  await pay('dee', 2);
  expect(await nextFresh(next)).toMatchObject({ value: 2 });
});

test('a watcher resumes on the next node of its list, and after a restart', async () => {
  const listen = async (seat: number, port = 0) => {
    const { app } = await network.serve({ node: network.nodes[seat]! });
    const options = { host: '127.0.0.1', allowRemote: false, limits: { stopMs: 0 } };
    const server = await startApi({ ...options, app, port, log: () => {} });
    onTestFinished(server.stop);
    return server;
  };
  await pay('eve', 1);
  const servers = [await listen(1), await listen(2)];
  const { shop } = await openPage(servers.map((server) => server.address));
  const { value } = answersOf(shop.balance.watch({ id: 'eve' }, onlyHints));
  expect(await value()).toBe(1);
  await servers[0]!.stop();
  await pay('eve', 2);
  expect(await value()).toBe(2);
  await servers[1]!.stop();
  await pay('eve', 3);
  await listen(1, servers[0]!.port);
  expect(await value()).toBe(3);
}, 120_000);

const absent = (key: string): WatchedSpan => {
  const { from, to } = pathQuery(triePathOf(key, '/'));
  return { from, to, digest: pathBytes(sha256Text(new Uint8Array())) };
};
const requestOf = (spans: readonly WatchedSpan[]) => ({
  version: 0,
  program: blobCid(program),
  spans,
});

test('a node names the spans that differ, whatever their paths', async () => {
  await pay('fay', 1);
  const ask = (spans: readonly WatchedSpan[]) =>
    tableEndpoints(node).watch(unhex(address)!, requestOf(spans));
  const notice = await ask(['accounts:none', 'accounts:fay'].map(absent));
  expect(notice).toEqual({ program: false, spans: [1] });
  const { from: real } = absent('accounts:fay');
  const path = fc
    .tuple(
      fc.nat(33),
      fc.string({ unit: fc.constantFrom('\0', '\x01', 'a', '\xff'), maxLength: 200 }),
    )
    .map(([length, end]) => real.slice(0, length) + end);
  const odd = fc
    .sample(fc.tuple(path, fc.option(path)), 500)
    .flatMap(([from, to]) =>
      [to, pathQuery(from).to].map((end) => ({ from, to: end, digest: new Uint8Array() })),
    );
  expect((await ask(odd)).spans).toHaveLength(odd.length);
});

test.each([
  ['watching clients', watchLimits.watchers, 1],
  ['watched rows and ranges', watchLimits.spans / requestSpanCountMax, requestSpanCountMax],
])('a node limits its %s', async (what, requestCount, spanCount) => {
  await pay('fay', 1);
  const { url, app } = await network.serve();
  const stop = new AbortController();
  const post = async (key: string, count: number): Promise<Response> =>
    app.request(`http://localhost/v1/tables/${address}/watch`, {
      method: 'POST',
      headers: { 'content-type': 'application/vnd.ipld.dag-cbor' },
      body: watchRequestCodec.encode(requestOf(Array(count).fill(absent(key)))),
      signal: stop.signal,
    });
  const held = [];
  for (let count = 0; count < requestCount; count++) {
    // Uploads have a lower limit, so let the earlier ones finish.
    if (count % 64 === 0) expect((await post('accounts:fay', 1)).status).toBe(200);
    held.push(post('accounts:none', spanCount));
  }
  await until('the node is full', async () => (await post('accounts:fay', 1)).status === 429);
  const problem = await (await post('accounts:fay', 1)).json();
  expect(problem).toMatchObject({ code: 'API_WATCH_LIMIT', detail: expect.stringContaining(what) });
  const page = await openPage([url]);
  expect(await answersOf(page.shop.balance.watch({ id: 'fay' })).value()).toBe(1);
  await until('the client warns', () => page.advice.length > 0);
  expect(page.advice).toEqual([expect.stringContaining('API_WATCH_LIMIT')]);
  stop.abort();
  for (const response of await Promise.all(held)) expect(response.status).toBe(200);
  expect((await post('accounts:fay', 1)).status).toBe(200);
});

test('a new program runs a query again, although no row has changed', async () => {
  const { shop } = await openPage();
  const { next, value } = answersOf(shop.deposits.watch('nowhere', onlyHints));
  expect(await value()).toBe(0);
  await tables.configure('shop', {
    program: await buildDefinition('items.ts', { build: withOldRuntime(2) }),
    unchecked: true,
  });
  expect(await next()).toMatchObject({ error: { refusal: 'unknown-operation' }, isStale: false });
  await tables.configure('shop', { program });
  expect(await value()).toBe(0);
}, 120_000);
