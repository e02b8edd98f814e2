// Goal: over a slow line, data arrives once and compressed, votes pass it, and only silence ends it.
// Method: real hosts behind a throttling proxy. A bare host sends as 0.3.0 does. Bytes are counted.
import { randomBytes } from 'node:crypto';
import { zstdCompressSync } from 'node:zlib';
import { lpStream } from '@libp2p/utils';
import { expect, test } from 'vitest';
import type { NetworkHandlers } from '../../../../node/base/interfaces.ts';
import { answerBlob, fetchBlob } from '../../../../node/validator/network/fetch/blob-fetch.ts';
import {
  type ConnectionLine,
  silentCheckCountMax,
} from '../../../../node/validator/network/requests/line.ts';
import { compressed, responseFrame } from '../../../../node/validator/network/requests/requests.ts';
import { transfer } from '../../../../node/validator/network/requests/silence.ts';
import { laneFetches } from '../../../../node/validator/runtime/lanes/fetches.ts';
import { uplinkMeter } from '../../../../node/validator/runtime/uplink.ts';
import { hex, utf8 } from '../../../../protocol/bytes.ts';
import type { Duty } from '../../../../protocol/replica/effect.ts';
import { slowLine } from '../../../support/network/slow-line.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { openMemoryBlobs } from '../../../support/storage/memory-blobs.ts';
import { eventually } from '../interfaces/network.ts';
import { bare, logged, names, ours, quiet, soon } from './hosts.ts';

reachEveryLine('network', linesElsewhere('network', [[100, 105]]));

const noise = (bytes: number) => new Uint8Array(randomBytes(bytes));
const question = Uint8Array.of(9);
const hangMs = 120_000;

async function host(name: string, peers: string[] = [], handlers: Partial<NetworkHandlers> = {}) {
  const network = await ours(name);
  const store = openMemoryBlobs({ quotaBytes: 2 ** 30 });
  await network.start({ ...quiet, answer: (_, body) => answerBlob(store, body), ...handlers });
  for (const peer of peers) await network.dial(peer);
  await eventually('it is connected', () => network.peers().length === peers.length);
  return { network, store };
}

async function origin(bytesPerMs: number, handlers: Partial<NetworkHandlers> = {}) {
  const sender = await host('origin', [], handlers);
  const line = await slowLine(sender.network.addresses()[0]!, bytesPerMs);
  return { ...sender, line, id: sender.network.self };
}

/** Answers each request with one large frame. */
async function olderOrigin(answer: Uint8Array, bytesPerMs: number) {
  const old = await bare((stream) =>
    stream.addEventListener('message', () => stream.send(responseFrame(0, answer))),
  );
  const line = await slowLine(old.getMultiaddrs()[0]!.toString(), bytesPerMs);
  return { line, id: old.peerId.toString(), ...(await host('asker', [line.address])) };
}

test('a block that takes longer than every timeout is sent once, and a vote passes it', async () => {
  const { network, store, line, id } = await origin(64);
  let bytesAtVote = 0;
  const heard = () => {
    bytesAtVote = line.sentBytes;
  };
  const asker = await host('asker', [line.address], { heard });
  await eventually('votes flow', () => network.mesh('votes').length === 1);
  const size = 300_000;
  const cid = await store.put(noise(size));
  const peers = () => [id];
  const fetching = fetchBlob({ ...asker, cid, peers, bytesMax: size, signal: soon(hangMs) });
  await eventually('the transfer runs', () => line.sentBytes > 30_000);
  const before = line.sentBytes;
  network.publish('votes', utf8('a vote'));
  await fetching;
  expect(bytesAtVote).toBeGreaterThan(before);
  expect(bytesAtVote - before).toBeLessThan(size / 3);
  expect(line.sentBytes).toBeLessThan(1.1 * size);
  expect(logged(asker.network, 'disconnected')).toEqual([]);
});

test('one large frame of an older node counts as progress, until the line is cut', async () => {
  const answer = noise(60_000);
  const { network, line, id } = await olderOrigin(answer, 24);
  const ask = () => transfer(network, id, 'sync', question, { silenceMs: 1_000 });
  expect(hex(await ask())).toBe(hex(answer));
  expect(network.line!(id)!.isSilent!()).toBe(false);
  await expect(
    transfer({ request: network.request }, id, 'sync', question, { silenceMs: 1_000 }),
    'the twin: without the count of arriving bytes',
  ).rejects.toMatchObject({ code: 'NETWORK_TIMEOUT' });
  line.bytesPerMs = 0;
  await expect(ask()).rejects.toMatchObject({ code: 'NETWORK_TIMEOUT' });

  const { check, isSilent } = network.line!(id) as ConnectionLine;
  for (let count = 0; count < silentCheckCountMax / 2; count++) check();
  expect(isSilent!()).toBe(true);
  for (let count = 0; count <= silentCheckCountMax / 2 + 1; count++) check();
  expect(network.line!(id)).toBeNull();
});

test('answers are compressed, except for an older node', async () => {
  const text = utf8('2026-01-01,Lagos,12.50\n'.repeat(10_000));
  const { line, id, network: sender } = await origin(10_000, { answer: async () => text });
  const { network } = await host('asker', [line.address]);
  expect(hex(await network.request(id, 'blob', question, soon()))).toBe(hex(text));
  expect(line.sentBytes).toBeLessThan(text.length / 10);

  const old = await bare();
  await sender.dial(old.getMultiaddrs()[0]!.toString());
  await eventually('it is connected', () => old.getConnections().length > 0);
  const frames = lpStream(await old.getConnections()[0]!.newStream(names.protocol('blob')));
  await frames.write(question);
  expect(hex((await frames.read()).slice())).toBe(`00${hex(text)}`);
});

test.each([
  ['expands beyond the limit', zstdCompressSync(new Uint8Array(2 ** 26)), 'NETWORK_TOO_LARGE'],
  ['is not zstd', noise(100), 'NETWORK_CLOSED'],
])('an answer that %s is refused', async (_, content, code) => {
  const liar = await bare();
  await liar.handle(`${names.protocol('blob')}/zstd`, (stream) =>
    stream.addEventListener('message', () => stream.send(responseFrame(compressed, content))),
  );
  const { network } = await host('asker', [liar.getMultiaddrs()[0]!.toString()]);
  const asking = network.request(liar.peerId.toString(), 'blob', question, soon());
  await expect(asking).rejects.toMatchObject({ code });
});

test('the uplink is measured with padding that the peer ignores', async () => {
  const { network, line } = await origin(200);
  const asker = (await host('asker', [line.address])).network;
  await eventually('it is connected', () => network.line!(asker.self) !== null);
  const rate = await uplinkMeter(network, async () => new Map([[asker.self, 'key']]))(2 ** 25);
  expect(rate).toBeGreaterThan(0);
  expect(rate).toBeLessThan(3 * line.bytesPerMs);
  expect(logged(asker, 'disconnected')).toEqual([]);
});

/** Runs the fetches of the first `working` seats of a lane of two. Returns the copies that were sent. */
async function copiesSent({
  items = 8,
  bytes = 100_000,
  working = 2,
  arePartners = true,
  onlyPrefetches = false,
}) {
  const { store, line, id } = await origin(2_000);
  const first = await host('first', [line.address]);
  const seats = [first, await host('second', [line.address, first.network.addresses()[0]!])];
  await eventually('all are connected', () => first.network.peers().length === 2);
  await eventually('it is distant', () => seats.every((one) => one.network.line!(id)!.isDistant()));
  const cids = await Promise.all(Array.from({ length: items }, () => store.put(noise(bytes))));
  const job = { input: { items }, slowItemMs: working === 2 ? 10_000 : 0 };
  const fetchLane = async ({ network, store: blobs }: typeof first, at: number) => {
    const partner = [seats[1 - at]!.network.self, hex(Uint8Array.of(1 - at))] as const;
    const peerSeats = async () => new Map(arePartners ? [partner] : []);
    const parts = { network, blobs, peerSeats, origin: id, ownKey: Uint8Array.of(at) };
    const { fetch, fetchAll, prefetch } = laneFetches(
      parts as never,
      { signed: { job }, lanes: 1 } as Duty,
    );
    if (at === 1 && onlyPrefetches) return prefetch(cids as never, soon(hangMs));
    if (items > 32) await fetchAll(cids as never, soon(hangMs), false);
    else await Promise.all(cids.map((cid) => fetch(cid, bytes, soon(hangMs), 1, true)));
    for (const cid of cids) expect(await blobs.has(cid)).toBe(true);
  };
  await Promise.all(seats.slice(0, working).map(fetchLane));
  return line.sentBytes / (items * bytes);
}

test.each([
  { items: 4, bytes: 300_000 },
  { items: 8, bytes: 100_000 },
  { items: 200, bytes: 4_000 },
])('$items items of $bytes bytes leave the origin once', async (input) => {
  expect(await copiesSent(input)).toBeLessThan(1.1);
});

test('a partner that computes nothing yet still passes on its share', async () => {
  const copies = await copiesSent({ items: 16, bytes: 50_000, onlyPrefetches: true });
  expect(copies).toBeLessThan(1.1);
});

test('control: seats that do not know each other both fetch from the origin', async () => {
  expect(await copiesSent({ items: 200, bytes: 4_000, arePartners: false })).toBeGreaterThan(2);
});

test.each([24, 200])(
  'a seat fetches all %i items itself if its partner does not',
  async (items) => {
    expect(await copiesSent({ items, bytes: 4_000, working: 1 })).toBeGreaterThan(1);
  },
);
