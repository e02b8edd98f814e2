// Goal: nodes that are not connected get each other's blobs and places through a common peer, which
// forwards nothing else and enforces quotas.
// Method: in-memory networks with chosen links; the periodic peer checks run on a fake clock.
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Network, NetworkHandlers } from '../../../../node/base/interfaces.ts';
import { fetchBatch } from '../../../../node/validator/network/fetch/blob-batch.ts';
import { answerBlob, fetchBlob } from '../../../../node/validator/network/fetch/blob-fetch.ts';
import { withRelays } from '../../../../node/validator/network/requests/relay.ts';
import { isRoute } from '../../../../node/validator/network/requests/route.ts';
import { collectReports, signReport } from '../../../../node/validator/network/vote-reports.ts';
import { encodePageRequest } from '../../../../node/validator/tables/page-store/requests.ts';
import { concatBytes, utf8 } from '../../../../protocol/bytes.ts';
import type { Digest } from '../../../../protocol/crypto/hash.ts';
import { accept } from '../../../../protocol/errors.ts';
import { type Cid, rawCid } from '../../../../protocol/merkle/cid.ts';
import { simulatedNetwork } from '../../../simulation/network.ts';
import { createMemoryNetworks } from '../../../support/network/memory-network.ts';
import { openMemoryBlobs } from '../../../support/storage/memory-blobs.ts';

beforeEach(() => void vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] }));
afterEach(() => void vi.useRealTimers());

const never = new AbortController().signal;
const refusal = (reason: string) => ({ detail: { code: 'NETWORK_REFUSED', reason } });

/**
 * Members whose names begin with `hub` are linked to all members; the others are linked only to hubs. A
 * member named `seat1x` proves that it holds the seat `seat1`.
 */
function star() {
  const linked = (a: string, b: string): boolean => a.startsWith('hub') || b.startsWith('hub');
  const { create } = createMemoryNetworks({ linked });
  return async (
    name: string,
    options: { isOld?: boolean; answer?: NetworkHandlers['answer'] } = {},
  ) => {
    const network = options.isOld ? create(name) : withRelays(create(name));
    const store = openMemoryBlobs({ quotaBytes: 2 ** 24 });
    const answer: NetworkHandlers['answer'] = async (protocol, body) =>
      protocol === 'blob' ? answerBlob(store, body) : utf8(`${protocol} of ${name}`);
    const seatPeers = async () =>
      new Map(
        network
          .peers()
          .flatMap((peer) => /^seat\d/.exec(peer)?.map((key) => [peer, key] as const) ?? []),
      );
    await network.start({
      judge: () => accept,
      heard: () => {},
      answer: options.answer ?? answer,
      seatPeers,
    });
    return { network, store };
  };
}

/** Lets the members exchange peer lists and compute their routes. */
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
])(
  'an old node is reachable through a relay, unless the relay is old too: $isOld',
  async (options) => {
    const member = star();
    const [a, hub] = [await member('a'), await member('hub', options)];
    const b = await member('b', { isOld: true });
    await settle();
    expect(routesOf(a)).toEqual(options.routes);
    const cid = await b.store.put(new Uint8Array(300_000).fill(7));
    const fetch = { ...a, cid, bytesMax: 2 ** 20, peers: a.network.peers, absentMsMax: 0 };
    await fetchBlob({ ...fetch, signal: never }).catch(() => undefined);
    expect([await a.store.has(cid), await hub.store.has(cid)]).toEqual([!options.isOld, false]);
  },
);

test('places and blob batches are relayed, even when four direct peers lack them', async () => {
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

test('a seat that is not connected reports its votes through a relay', async () => {
  const { rules, keys } = simulatedNetwork(4, 1);
  const report = { key: keys(1).publicKey, votes: 'kept', epoch: 0, view: 1, block: null } as const;
  const member = star();
  const a = await member('a');
  const hub = await member('hub');
  await member('b', {
    answer: async (_, body) => signReport(rules.network, body, report, keys(1)),
  });
  await settle();
  expect(await collectReports(a.network, rules)).toEqual([report]);
  await hub.network.stop();
  expect(await collectReports(a.network, rules)).toEqual([]);
});

test('routes appear and disappear as their targets and relays connect and disconnect', async () => {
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

test('a peer with a fabricated peer list does not crowd out real routes', async () => {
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

test('only well-formed requests of the listed protocols are forwarded, and over one hop only', async () => {
  const member = star();
  const [a] = [await member('a', { isOld: true }), await member('hub'), await member('b')];
  const ask = (body: Uint8Array) => a!.network.request('hub', 'blob', body, never);
  expect(await ask(forward(1, utf8('job')))).toEqual(utf8('places of b'));
  expect(await ask(forward(3, utf8('sign')))).toEqual(utf8('attest of b'));
  const list = (text: string) => concatBytes(Uint8Array.of(1), utf8(text));
  for (const body of [
    ...[Uint8Array.of(2), Uint8Array.of(2, 0, 200, 1), forward(4, utf8('blocks'))],
    ...[forward(0, forward(1, utf8('job'))), forward(0, list('c'))],
    ...[list('c/d'), list('c  d'), list(`${'c '.repeat(256)}d`)],
  ])
    await expect(ask(body)).rejects.toMatchObject(refusal('CODEC_SHAPE'));
});

test('a relay limits pending requests per peer, and a well-behaved node queues the rest', async () => {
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

const fullPageRequest = encodePageRequest(
  'pages',
  new Uint8Array(32),
  Array.from({ length: 24 }, () => rawCid(new Uint8Array(32) as Digest)),
);

/** Each asker sends six requests to a silent target. Returns how many the relay forwarded for each. */
async function forwardedOf(askers: readonly string[], request: Uint8Array): Promise<number[]> {
  const member = star();
  const late = Promise.withResolvers<Uint8Array>();
  await member('hub');
  await member('b', { isOld: true, answer: () => late.promise });
  const counts: Promise<number>[] = [];
  for (const name of askers) {
    const { network } = await member(name, { isOld: true });
    const asked = Array.from({ length: 6 }, () => network.request('hub', 'blob', request, never));
    counts.push(
      Promise.allSettled(asked).then((all) => all.filter((one) => 'value' in one).length),
    );
    await settle();
  }
  late.resolve(utf8('late'));
  return Promise.all(counts);
}

test('strangers share one quota, and leave room for seats', async () => {
  const askers = ['x1', 'x2', 'x3', 'x4', 'x5', 'x6', 'seat1', 'seat2'];
  expect(await forwardedOf(askers, forward(1, utf8('job')))).toEqual([6, 6, 0, 0, 0, 0, 6, 6]);
});

test('a seat has one quota, however many peer ids it uses', async () => {
  const askers = ['seat1a', 'seat1b', 'seat2'];
  expect(await forwardedOf(askers, forward(1, utf8('job')))).toEqual([6, 0, 6]);
});

test('requests for 6 MiB of pages are limited by bytes: for strangers, a seat, and in total', async () => {
  const askers = ['x1', 'x2', 'seat1', 'seat2', 'seat3'];
  expect(await forwardedOf(askers, forward(0, fullPageRequest))).toEqual([2, 0, 4, 4, 0]);
});

test('an answer that is longer than its request allows is not forwarded', async () => {
  const member = star();
  const { network } = await member('a', { isOld: true });
  await member('hub');
  await member('b', { isOld: true, answer: async () => new Uint8Array(6 * 2 ** 20) });
  const ask = (body: Uint8Array) => network.request('hub', 'blob', body, never);
  expect((await ask(forward(0, fullPageRequest))).length).toBe(6 * 2 ** 20);
  await expect(ask(forward(1, utf8('job')))).rejects.toMatchObject(refusal('NETWORK_TOO_LARGE'));
});

test('a request counts until the asker has read its answer', async () => {
  let answer!: NetworkHandlers['answer'];
  const inner = {
    start: async (handlers: NetworkHandlers) => {
      answer = handlers.answer;
    },
    request: async () => utf8('places'),
  };
  await withRelays(inner as unknown as Network).start({} as NetworkHandlers);
  const sent = Promise.withResolvers<void>();
  const ask = () => answer('blob', forward(1, utf8('job')), 'slow', sent.promise);
  for (let count = 0; count < 6; count++) await ask();
  await expect(ask()).rejects.toMatchObject({ code: 'NETWORK_BUSY' });
  sent.resolve();
  await sent.promise;
  expect(await ask()).toEqual(utf8('places'));
});
