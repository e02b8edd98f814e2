// Goal: vectors and region comparisons deliver everything that a peer lacks, in few hops and bounded
// messages.
// Method: simulate peers whose messages go through the codec. Peers without these messages are the
// control.

import { expect, test } from 'vitest';
import { type PeerMessage, peerFrameCodec } from '../../../protocol/collections/message.ts';
import { openSeal } from '../../../protocol/collections/seal.ts';
import { putDraft } from '../../../protocol/collections/verbs.ts';
import {
  type ExchangeCost,
  PeerWorld,
  realCore,
  type SimulatedPeer,
} from '../../simulation/peers.ts';
import { rounds } from '../../support/effort.ts';

function apart(seed = 0) {
  const world = new PeerWorld(2, seed);
  world.groups = [];
  const [a, b] = world.peers as [SimulatedPeer, SimulatedPeer];
  let serial = 0;
  /** Writes entries, and delivers to the other peer the ones that `isHeard` selects. */
  const write = (
    by: SimulatedPeer,
    length: number,
    isHeard = (_at: number) => true,
    value = '1',
  ) => {
    const requests = Array.from({ length }, () => putDraft(`${serial++}`, value));
    const heard = world.write(by, requests).added.filter((_, at) => isHeard(at));
    const sealed = by.transact(({ draft }) => realCore.toSealedEntries(draft, heard));
    (by === a ? b : a).transact((scope) => realCore.takeEntries(scope, sealed));
  };
  return { world, a, b, write };
}
const never = (): boolean => false;
const kindsOf = ({ messages }: ExchangeCost): string[] => [
  ...new Set(messages.map(({ kind }) => kind)),
];
const keysSent = ({ messages }: Pick<ExchangeCost, 'messages'>): string[] =>
  messages
    .flatMap((one) => ('sealed' in one ? one.sealed.flatMap((seal) => openSeal(seal).entries) : []))
    .map(({ key }) => key);

test('whatever two peers hold, one exchange makes them equal and sends no entry twice', () => {
  for (let seed = 0; seed < rounds(24, 8); seed++) {
    const { world, a, b, write } = apart(seed);
    const { below, percent } = world.chance;
    for (let burst = below(8); burst >= 0; burst--) {
      const share = [0, 50, 98, 100][below(4)]!;
      const value = JSON.stringify('x'.repeat(percent(4) ? 32_000 : 1));
      write(percent(70) ? a : b, 1 + below(seed % 2 ? 30 : 200), () => percent(share), value);
      world.nowMs += 16 ** below(7);
    }
    const before = a.entries.length + b.entries.length;
    const cost = world.exchange(a, b);
    expect(a.root, `seed ${seed}`).toBe(b.root);
    expect(keysSent(cost), `seed ${seed}`).toHaveLength(2 * a.entries.length - before);
  }
});

test('a small collection exchanges vectors and newer entries, and a large one compares', () => {
  const { world, a, b, write } = apart();
  write(a, 100);
  write(b, 100);
  world.write(a, [putDraft('7', '2')]);
  write(a, 1, never);
  const { messages } = world.exchange(a, b);
  expect(messages.find(({ kind }) => kind === 'vector')).toMatchObject({ latest: { length: 2 } });
  const first = messages.find(({ kind }) => kind === 'differences')!;
  expect(keysSent({ messages: [first] })).toEqual(['7', '200']);
  write(a, 100);
  write(a, 1, never);
  expect(kindsOf(world.exchange(a, b))).toEqual(['hello', 'compare', 'differences']);
  expect(a.root).toBe(b.root);
});

test('a lost entry and both sides of a fork are synced even if the vectors are equal', () => {
  const { world, a, b, write } = apart();
  write(a, 40, (at) => at !== 20);
  const forker = new PeerWorld(3).peers[2]!;
  forker.transact(realCore.headOf);
  const start = new Map(forker.records);
  for (const [to, key] of [
    [a, 'left'],
    [b, 'right'],
  ] as const) {
    forker.records = new Map(start);
    const { added } = forker.transact((scope) =>
      realCore.writeEntries(scope, [putDraft(key, '1')]),
    );
    const sealed = forker.transact(({ draft }) => realCore.toSealedEntries(draft, added));
    world.hear(to, forker, { kind: 'news', sealed });
  }
  const cost = world.exchange(a, b);
  const vectors = cost.messages.filter(({ kind }) => kind === 'vector');
  expect(vectors[0]).toEqual(vectors[1]);
  expect(keysSent(cost).sort()).toEqual(['20', 'left', 'right']);
  expect(a.root).toBe(b.root);
});

test('100 differences among 5,000 take at most 10 hops, and more with a peer that cannot compare', () => {
  const { world, a, b, write } = apart();
  for (let burst = 0; burst < 100; burst++) {
    const lost = world.chance.below(50);
    write(a, 50, (at) => at !== lost);
    world.nowMs += 1_000;
  }
  const before = new Map(b.records);
  expect(world.exchange(a, b).hops).toBeLessThanOrEqual(10);
  expect(a.root).toBe(b.root);
  [b.records, b.canCompare] = [before, false];
  const earlier = world.exchange(a, b);
  expect(kindsOf(earlier).sort()).toEqual(['ask', 'entries', 'hello', 'names', 'parts', 'want']);
  expect(earlier.hops).toBeGreaterThan(10);
  expect(a.root).toBe(b.root);
});

test('the largest request gets one bounded reply, and endless replies overflow no queue', () => {
  const { world, a, b, write } = apart();
  write(a, 40, never, JSON.stringify('x'.repeat(32_000)));
  for (let burst = 0; burst < 256; burst++, world.nowMs += 4) write(a, 2, never);
  const answer = (message: PeerMessage): readonly PeerMessage[] =>
    a.transact((scope) => realCore.answerPeer(scope, a.pull(b), message)).back;
  const prefixes = [...a.records.keys()].filter((key) => key[0] === 'r').map((key) => key.slice(1));
  for (const prefix of prefixes.sort((x, y) => x.length - y.length).slice(0, 16))
    for (const isList of [false, true]) {
      const regions = Array(64).fill({ prefix, isList, known: [] });
      const [message, ...more] = answer({ kind: 'compare', salt: new Uint8Array(8), regions });
      const frame = peerFrameCodec.encode({ version: 1, collection: world.id, message: message! });
      expect([more, frame.length < 1.5 * 2 ** 20]).toEqual([[], true]);
    }
  const parts = Array(2_560).fill({ prefix: 'f', count: 1, digest: new Uint8Array(32) });
  const lie: PeerMessage = { kind: 'differences', sealed: [], parts, lists: [] };
  for (let turn = 0; turn < 20; turn++) expect(answer(lie).length).toBeLessThanOrEqual(8);
  let regions = 0;
  for (let turn = 0; turn < 200; turn++)
    for (const one of a.pull(b).timedOut())
      regions += one.kind === 'compare' ? one.regions.length : 0;
  expect(regions).toBeGreaterThan(30_000);
  expect(regions).toBeLessThan(36_000);
});
