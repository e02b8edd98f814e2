// Goal: a node keeps a page for as long as it is needed, even across a restart, and can fetch pages
// whatever individual peers do.
// Method: a real database with a fake chain time; in-memory peers that are honest, hang, lie or
// impersonate.
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import { fired } from '../../../../../node/base/async.ts';
import { nativeKeys, nativeSuite } from '../../../../../node/base/crypto.ts';
import type { Network, PeerLine } from '../../../../../node/base/interfaces.ts';
import { peerKeys, seatProof } from '../../../../../node/validator/network/peers/seat-peers.ts';
import { holderAsker } from '../../../../../node/validator/tables/ask-holders.ts';
import { pageFetcher } from '../../../../../node/validator/tables/page-store/fetch.ts';
import {
  type NamedPage,
  openPageStore,
  retiredMs,
} from '../../../../../node/validator/tables/page-store/page-store.ts';
import {
  answerTableRequest,
  encodePageRequest,
} from '../../../../../node/validator/tables/page-store/requests.ts';
import { hex, utf8 } from '../../../../../protocol/bytes.ts';
import { hash } from '../../../../../protocol/crypto/hash.ts';
import { blobCid } from '../../../../../protocol/merkle/blob.ts';
import { devSeatSeed } from '../../../../../protocol/receipt/trust/dev-keys.ts';

const root = await mkdtemp(join(tmpdir(), 'anwansi-pages-'));
afterAll(() => rm(root, { recursive: true, force: true }));

const table = hash('dev', 'table');
const [a, b, c] = ['a', 'b', 'c'].map((key): NamedPage => {
  const bytes = utf8(`["${key}",1]\n`);
  return { cid: blobCid(bytes), bytes };
}) as [NamedPage, NamedPage, NamedPage];
const names = (...pages: NamedPage[]) => new Set(pages.map(({ cid }) => hex(cid)));

async function storeAt(name: string, retiredBytesMax = 2 ** 20) {
  const seen = { pins: 0, damaged: 0 };
  const blobs = { claim: () => void seen.pins++, release: () => void seen.pins-- };
  const directory = join(root, name);
  const pageStore = await openPageStore({
    directory,
    blobs,
    retiredBytesMax,
    damaged: () => seen.damaged++,
  });
  const kept = async () =>
    (await pageStore.read(table, [a.cid, b.cid, c.cid]))
      .map((bytes, at) => (bytes ? 'abc'[at] : ''))
      .join('');
  return { pageStore, seen, kept, directory };
}

test('a page is kept for its run, its holder, the handover or a day, and no longer', async () => {
  let { pageStore, kept } = await storeAt('reasons');
  const needs = {
    runMs: 5,
    epoch: 1,
    timeMs: 10,
    versions: { own: names(a, b), all: names(a, b) },
  };
  await pageStore.put(table, [a, b, c], { runMs: 5 });
  expect(await pageStore.hold(table, names(a, b))).toBe(true);
  await pageStore.settle(table, needs);
  expect(await kept()).toBe('abc');
  await pageStore.release(table, [...names(a, b)], needs.timeMs);
  expect(pageStore.held(table)).toHaveLength(2);
  await pageStore.settle(table, { ...needs, runMs: 6, versions: null });
  expect(await kept()).toBe('ab');
  expect(await pageStore.hold(table, names(a, c))).toBe(false);
  // Page a is replaced, and page b moves to another seat.
  const versions = { own: names(), all: names(b) };
  for (const epoch of [2, 3])
    await pageStore.settle(table, { ...needs, runMs: 6, epoch, versions });
  await pageStore.close();
  ({ pageStore, kept } = await storeAt('reasons'));
  await pageStore.expire(9 + retiredMs);
  expect(await kept()).toBe('ab');
  await pageStore.expire(10 + retiredMs);
  expect(await kept()).toBe('b');
  await pageStore.settle(table, { ...needs, runMs: 6, epoch: 400, versions });
  expect(pageStore.held(table)).toMatchObject([{ name: hex(b.cid), leftEpoch: 2 }]);
  await pageStore.release(table, [hex(b.cid)], needs.timeMs);
  expect([await kept(), pageStore.bytes(table).held]).toEqual(['b', 0]);
  await pageStore.expire(needs.timeMs + retiredMs);
  expect(await kept()).toBe('');
  await pageStore.close();
});

test('the oldest replaced page is evicted first, never a held one; pins survive a restart', async () => {
  const first = await storeAt('room', 4_096);
  await first.pageStore.put(table, [a, b, c], { isHeld: true });
  for (const [timeMs, own] of [names(b, c), names(c)].entries())
    await first.pageStore.settle(table, {
      runMs: 0,
      epoch: 0,
      timeMs,
      versions: { own, all: own },
    });
  await first.pageStore.expire(2);
  expect(await first.kept()).toBe('bc');
  await first.pageStore.pin(table, blobCid(utf8('a list')), 6, { isHeld: true });
  await first.pageStore.close();
  const { pageStore, seen, kept } = await storeAt('room');
  expect(seen.pins).toBe(1);
  await pageStore.drop(table);
  expect([seen.pins, await kept()]).toEqual([0, '']);
  await pageStore.close();
});

test('a damaged page is never returned, and its holder is notified', async () => {
  const first = await storeAt('damage');
  await first.pageStore.put(table, [a, b], { isHeld: true });
  await first.pageStore.close();
  const { pageStore, seen, kept } = await storeAt('damage');
  await writeFile(join(first.directory, 'pages/0000000001.pages'), c.bytes, { flag: 'r+' });
  expect([await kept(), seen.damaged, pageStore.has(table, a.cid)]).toEqual(['b', 1, false]);
  await pageStore.close();
});

const rules = { network: hash('dev', 'network'), suite: nativeSuite };
const keysOf = (seat: number) => nativeKeys(devSeatSeed(seat));
const source = (pageOf: (cid: Uint8Array) => Uint8Array | null) => ({
  has: () => true,
  read: async (_: Uint8Array, cids: readonly Uint8Array[]) => cids.map(pageOf),
});
const honest = source((cid) => [a, b].find((page) => hex(page.cid) === hex(cid))?.bytes ?? null);

/** A peer's seat is its index. A `copy` peer replays the first peer's proof. */
function peersOf(kinds: readonly ('honest' | 'hanging' | 'lying' | 'copy')[], silent?: string) {
  const asked: string[] = [];
  const request: Network['request'] = async (peer, _, body, signal) => {
    const seat = kinds.indexOf(peer as 'honest');
    const signer = peer === 'copy' ? 0 : seat;
    if (body.length > 1) asked.push(peer);
    if (body.length > 1 && peer === 'hanging')
      await fired(signal).then(() => signal.throwIfAborted());
    const proof = () => seatProof(rules.network, kinds[signer]!, keysOf(signer));
    return answerTableRequest(peer === 'lying' ? source(() => c.bytes) : honest, proof, body);
  };
  const line = (peer: string) =>
    ({
      isSilent: () => peer === silent,
      isDistant: () => false,
      receivedBytes: () => 0,
    }) as PeerLine;
  const network = { peers: () => kinds, request, line };
  const keys = peerKeys(network, rules);
  const fetcher = pageFetcher(holderAsker(network, keys));
  const fetch = (holders: readonly number[]) =>
    fetcher({
      table,
      cids: [a.cid, b.cid],
      fetchTimeoutMs: 0,
      signal: AbortSignal.timeout(10_000),
      holders: new Set(holders.map((seat) => hex(keysOf(seat).publicKey))),
    });
  return { asked, keys, fetch };
}

test('pages arrive despite a hanging and a lying holder, which are then asked last', async () => {
  const { asked, fetch } = peersOf(['hanging', 'lying', 'honest']);
  for (const _ of [1, 2]) expect(await fetch([0, 1, 2])).toEqual([a.bytes, b.bytes]);
  expect(asked).toEqual(['hanging', 'lying', 'honest', 'honest']);
  expect(await peersOf(['lying']).fetch([0])).toEqual([null, null]);
});

test('a fetch does not wait for a holder that is known to be silent', async () => {
  const { asked, fetch } = peersOf(['hanging', 'lying'], 'hanging');
  expect(await fetch([0])).toEqual([null, null]);
  expect(asked).toEqual(['lying']);
});

test("holders are asked first, and a peer cannot pose as one with another's proof", async () => {
  const { asked, fetch, keys } = peersOf(['lying', 'copy', 'honest']);
  await fetch([2]);
  expect(asked).toEqual(['honest']);
  expect([...(await keys(0)).values()]).toEqual([
    hex(keysOf(0).publicKey),
    null,
    hex(keysOf(2).publicKey),
  ]);
});

test('a request with no pages, too many pages or a truncated digest is rejected', async () => {
  const some = (count: number) => encodePageRequest('pages', table, new Array(count).fill(a.cid));
  const answer = (body: Uint8Array) => answerTableRequest(honest, () => new Uint8Array(0), body);
  for (const body of [some(0), some(25), some(2).subarray(0, -1), Uint8Array.of(5, 0)])
    await expect(answer(body)).rejects.toMatchObject({ code: 'CODEC_SHAPE' });
  await expect(answer(some(24))).resolves.toBeDefined();
});
