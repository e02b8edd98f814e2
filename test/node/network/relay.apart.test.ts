// Goal: nodes that are not connected get each other's blobs and places through a common peer, which
// passes on nothing else, and only so much.
// Method: networks in memory with chosen links; the looks at peers run on a clock of the test.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { fetchBatch } from '../../../node/network/blob-batch.ts';
import { answerBlob, fetchBlob } from '../../../node/network/blob-fetch.ts';
import { isRoute, withRelays } from '../../../node/network/relay.ts';
import type { Network, NetworkHandlers } from '../../../node/ports.ts';
import { concatBytes, utf8 } from '../../../protocol/brand.ts';
import { accept } from '../../../protocol/errors.ts';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { openMemoryBlobs } from '../../support/memory-blobs.ts';
import { createMemoryNetworks } from '../../support/memory-network.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] }));
afterEach(() => void vi.useRealTimers());

const never = new AbortController().signal;
const refusal = (reason: string) => ({ detail: { code: 'NETWORK_REFUSED', reason } });

/** Members whose names begin with `hub` are linked to all, others only to them. */
function star() {
  const linked = (a: string, b: string): boolean => a.startsWith('hub') || b.startsWith('hub');
  const { create } = createMemoryNetworks({ linked });
  return async (
    name: string,
    wish: { isOld?: boolean; answer?: NetworkHandlers['answer'] } = {},
  ) => {
    const network = wish.isOld ? create(name) : withRelays(create(name));
    const store = openMemoryBlobs({ quotaBytes: 2 ** 24 });
    const answer: NetworkHandlers['answer'] = async (protocol, body) =>
      protocol === 'blob' ? answerBlob(store, body) : utf8(`${protocol} of ${name}`);
    await network.start({ judge: () => accept, heard: () => {}, answer: wish.answer ?? answer });
    return { network, store };
  };
}

/** Lets lists be exchanged, and routes be drawn. */
async function settle(): Promise<void> {
  for (let look = 0; look < 3; look++) {
    vi.advanceTimersByTime(500);
    await new Promise((resolve) => setTimeout(resolve, 5));
    await new Promise((resolve) => setTimeout(resolve, 5));
  }
}

const routesOf = ({ network }: { network: Network }) => network.peers().filter(isRoute).sort();

test.each([
  { isOld: false, routes: ['hub/b'] },
  { isOld: true, routes: [] },
])('an old node is reached through a peer, unless that is old: $isOld', async (wish) => {
  const member = star();
  const [a, hub] = [await member('a'), await member('hub', wish)];
  const b = await member('b', { isOld: true });
  await settle();
  expect(routesOf(a)).toEqual(wish.routes);
  const cid = await b.store.put(new Uint8Array(300_000).fill(7));
  const fetch = { ...a, cid, bytesMax: 2 ** 20, peers: a.network.peers, absentMsMax: 0 };
  await fetchBlob({ ...fetch, signal: never }).catch(() => undefined);
  expect([await a.store.has(cid), await hub.store.has(cid)]).toEqual([!wish.isOld, false]);
});

test('places, and small blobs together, also behind four peers that lack them', async () => {
  const member = star();
  const [a, b] = [await member('a'), await member('b')];
  for (const at of [0, 1, 2, 3]) await member(`hub${at}`);
  await settle();
  expect(routesOf(a)).toHaveLength(2);
  const places = await a.network.request(routesOf(a)[0]!, 'places', utf8('job'), never);
  expect(places).toEqual(utf8('places of b'));
  const cids = [(await b.store.put(utf8('small'))) as Cid];
  await fetchBatch({ ...a, cids, peers: a.network.peers(), unfit: new Set(), signal: never });
  expect(await a.store.has(cids[0]!)).toBe(true);
});

test('routes come and go with their ends', async () => {
  const member = star();
  const [a, hub] = [await member('a'), await member('hub')];
  await settle();
  const [b] = [await member('b'), await member('c')];
  await settle();
  expect([routesOf(a), routesOf(hub)]).toEqual([['hub/b', 'hub/c'], []]);
  await b!.network.stop();
  await expect(a.network.request('hub/b', 'places', utf8('job'), never)).rejects.toMatchObject(
    refusal('NETWORK_PEER_UNKNOWN'),
  );
  await settle();
  expect(routesOf(a)).toEqual(['hub/c']);
  await hub.network.stop();
  await settle();
  expect(a.network.peers()).toEqual([]);
});

test('a peer with a list that is made up leaves room for true routes', async () => {
  const member = star();
  const made = utf8(Array.from({ length: 256 }, (_, at) => `nobody${at}`).join(' '));
  const [a] = [await member('a'), await member('b'), await member('hub')];
  await member('hub2', { isOld: true, answer: async () => made });
  await settle();
  expect(routesOf(a!)).toContain('hub/b');
  expect(routesOf(a!)).toHaveLength(1 + 32);
});

const forward = (protocol: number, request: Uint8Array): Uint8Array =>
  concatBytes(Uint8Array.of(2, protocol, 1), utf8('b'), request);

test('only whole requests for blobs and places are passed on, and only once', async () => {
  const member = star();
  const [a] = [await member('a', { isOld: true }), await member('hub'), await member('b')];
  const ask = (body: Uint8Array) => a!.network.request('hub', 'blob', body, never);
  expect(await ask(forward(1, utf8('job')))).toEqual(utf8('places of b'));
  const list = (text: string) => concatBytes(Uint8Array.of(1), utf8(text));
  for (const body of [
    ...[Uint8Array.of(2), Uint8Array.of(2, 0, 200, 1), forward(2, utf8('blocks'))],
    ...[forward(0, forward(1, utf8('job'))), forward(0, list('c'))],
    ...[list('c/d'), list('c  d'), list(`${'c '.repeat(256)}d`)],
  ])
    await expect(ask(body)).rejects.toMatchObject(refusal('CODEC_SHAPE'));
});

test('a silent target holds few requests of a peer, and a node waits for its turn', async () => {
  const member = star();
  const { promise, resolve } = Promise.withResolvers<Uint8Array>();
  const [a, flood] = [await member('a'), await member('flood', { isOld: true })];
  await member('hub');
  await member('b', { isOld: true, answer: () => promise });
  const many = (ask: () => Promise<Uint8Array>) =>
    Promise.allSettled(Array.from({ length: 10 }, ask)).then(
      (all) => all.filter(({ status }) => status === 'fulfilled').length,
    );
  const answered = Promise.all([
    many(() => a.network.request('hub/b', 'places', utf8('job'), never)),
    many(() => flood.network.request('hub', 'blob', forward(1, utf8('job')), never)),
  ]);
  await settle();
  resolve(utf8('late'));
  expect(await answered).toEqual([10, 6]);
});
