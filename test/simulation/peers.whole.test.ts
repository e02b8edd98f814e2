// Goal: peers end with equal roots and exact sums. Removed entries never return, concurrent writes are
// not lost, settled facts never change, and comparing equal roots takes one message.
// Method: seeded worlds with 30% loss, duplicates, reordering, overlapping partitions, wrong clocks,
// wiped and cloned disks, and a liar. Each planted bug must break its law.
import { expect, test } from 'vitest';
import { putDraft } from '../../protocol/collections/verbs.ts';
import { rounds } from '../support/effort.ts';
import { violationsOf } from './peer-laws.ts';
import { coreWithout, type PeerCore, PeerWorld, realCore } from './peers.ts';

test('seeded worlds break no law', () => {
  for (let seed = 0; seed < rounds(20_000, 36); seed++)
    expect(violationsOf(seed), `seed ${seed}`).toEqual([]);
});

test.each([
  {
    bug: 'a root that was fetched once is remembered',
    file: 'reconcile.ts',
    text: 'const isEqual = sameBytes(root.digest, message.root);',
    by: 'const isEqual = pull.was === hex(message.root); pull.was = hex(message.root);',
    law: /^roots/,
  },
  {
    bug: 'a restored backup writes as the same author',
    file: 'collection.ts',
    text: 'head.incarnation, location)',
    by: 'head.incarnation)',
    law: /^(sum|lost)/,
  },
  {
    bug: 'roots say how many names there are, not which',
    file: 'regions.ts',
    text: "names.join('')",
    by: 'names.length',
    law: /^roots/,
  },
  {
    bug: 'a removal forgets what its predecessor had replaced',
    file: 'collection.ts',
    text: ', ...replaced.flatMap(({ seen }) => seen)]',
    by: ']',
    law: /^removed/,
  },
  {
    bug: 'the later entry wins, seen or not',
    file: 'entry.ts',
    text: 'if (a.author === b.author) return',
    by: 'return',
    law: /^lost/,
  },
  {
    bug: 'the seals of replaced entries stay',
    file: 'collection.ts',
    text: 'held === 0 ? null : ',
    by: '',
    law: /^history/,
  },
  {
    bug: 'signatures are not checked',
    file: 'collection.ts',
    text: '!isSigned(scope.id, scope.verify)',
    by: 'false',
    law: /^forged/,
  },
  {
    bug: 'a late entry takes its place by time, before earlier cuts',
    file: 'rules.ts',
    text: 'of entries) {',
    by: 'of entries.toSorted((a, b) => (a.name < b.name ? -1 : 1))) {',
    law: /^settled/,
  },
  {
    bug: 'equal roots are compared all the same',
    file: 'reconcile.ts',
    text: 'isEqual ? null : ',
    by: '',
    law: /^quiet/,
  },
])('a planted bug is caught: $bug', async ({ law, ...cut }) => {
  const core = await coreWithout(cut);
  const breaks = (seed: number): boolean => violationsOf(seed, core).some((one) => law.test(one));
  expect(Array.from({ length: 200 }, (_, seed) => seed).some(breaks)).toBe(true);
});

test('entries received through reconciliation are forwarded to other peers', async () => {
  const reachesTheEnd = (core: PeerCore): boolean => {
    const world = new PeerWorld(3, 0, core);
    const [a, b, c] = world.peers;
    world.groups = [];
    world.write(a!, [putDraft('k', '1')]);
    world.groups = [
      [0, 1],
      [1, 2],
    ];
    world.greet(a!, b!);
    world.run(20_000);
    return c!.root === a!.root;
  };
  expect(reachesTheEnd(realCore)).toBe(true);
  const cut = {
    text: 'announcements(draft, taken.added)',
    by: "announcements(draft, message.kind === 'news' ? taken.added : [])",
  };
  expect(reachesTheEnd(await coreWithout({ file: 'reconcile.ts', ...cut }))).toBe(false);
});

test('a full peer refuses an entry, states its limit, and still accepts a removal', async () => {
  const refusals = (core: PeerCore): string[] => {
    const world = new PeerWorld(2, 0, core);
    const [a, b] = world.peers;
    b!.bytesMax = 300;
    for (const change of [putDraft('k', '1'), putDraft('l', '2'), putDraft('k', null)]) {
      world.write(a!, [change]);
      world.run(5_000);
    }
    expect(b!.entries).toMatchObject([{ key: 'k', value: null }]);
    return a!.refusals;
  };
  expect(refusals(realCore)).toEqual([expect.stringMatching(/^COLLECTION_FULL .* 300 bytes/)]);
  const cut = { file: 'reconcile.ts', text: 'taken.refusal !== null', by: 'false' };
  expect(refusals(await coreWithout(cut))).toEqual([]);
});

test.each([
  ['line', (n: number) => Array.from({ length: n - 1 }, (_, at) => [at, at + 1])],
  ['ring', (n: number) => Array.from({ length: n }, (_, at) => [at, (at + 1) % n])],
  ['star', (n: number) => Array.from({ length: n - 1 }, (_, at) => [0, at + 1])],
])('twelve peers in a %s converge although 3 of 10 messages are lost', (_, groups) => {
  const world = new PeerWorld(12);
  [world.groups, world.weather] = [groups(12), { loss: 30, doubles: 0 }];
  for (const [at, peer] of world.peers.entries()) world.write(peer, [putDraft(`${at}`, '1')]);
  expect(world.converge()).not.toBeNull();
  expect(world.peers[5]!.entries).toHaveLength(12);
});

test('gossip to one random peer per round reaches all peers in logarithmic time', () => {
  for (const count of [8, 64]) {
    const world = new PeerWorld(count);
    world.neighbours = () => [];
    world.write(world.peers[0]!, [putDraft('rumour', '1')]);
    let rounds = 0;
    for (; rounds < 99 && world.peers.some((peer) => peer.entries.length === 0); rounds++)
      for (const peer of world.peers.filter(({ entries }) => entries.length > 0)) {
        const sealed = peer.transact(({ draft }) => realCore.toSealedEntries(draft, peer.entries));
        world.hear(world.peers[world.chance.below(count)]!, peer, { kind: 'news', sealed });
      }
    expect(rounds).toBeGreaterThanOrEqual(Math.log2(count));
    expect(rounds).toBeLessThan(3 * Math.log2(count) + 3);
  }
});
