// Goal: the entries of a key are ordered as by vector clocks, a diff turns one value into the other,
// updates obey their laws, and only the missing nodes of a DAG are transferred.
// Method: seeded traces and values against independent models; a tap on a real connection.
import { expect, test } from 'vitest';
import { parseValue } from '../../../../node/cli/collection/collection.ts';
import {
  applyPatch,
  type CausalOrder,
  checkUpdates,
  compareEntries,
  diffValues,
  keyLog,
  patchValue,
} from '../../../../node/extras/collections/history.ts';
import {
  duplexPair,
  latest,
  putBlob,
  sum,
  union,
} from '../../../../node/extras/collections/index.ts';
import { PeerLink } from '../../../../node/extras/collections/link.ts';
import { editDocument, readDocument } from '../../../../node/extras/collections/merge.ts';
import { makeCut } from '../../../../node/extras/collections/react.ts';
import { suppliedAlgebras } from '../../../../protocol/collections/algebras.ts';
import type { NamedEntry } from '../../../../protocol/collections/entry.ts';
import { openSeal } from '../../../../protocol/collections/seal.ts';
import { putDraft } from '../../../../protocol/collections/verbs.ts';
import { loadTwin } from '../../../simulation/mutant.ts';
import { PeerWorld, realCore } from '../../../simulation/peers.ts';
import { type Chance, chance } from '../../../simulation/random.ts';
import {
  converged,
  hand,
  heldBy,
  meet,
  testPeer,
} from '../../../support/network/collection-peers.ts';

/** The writes of four peers with skewed clocks, each with the counters of a textbook vector clock. */
function trace(seed: number): { entry: NamedEntry; clock: number[] }[] {
  const { peers, chance: random } = new PeerWorld(4, seed);
  const clocks = peers.map(() => [0, 0, 0, 0]);
  const writes: ReturnType<typeof trace> = [];
  const flights: (() => void)[] = [];
  for (const peer of peers) peer.skewMs = -random.below(3_600_000);
  for (let step = 0; step < 80; step++) {
    const [at, to] = [random.below(4), random.below(4)];
    if (random.percent(60) && flights.length > 0) {
      flights[random.below(flights.length)]!();
      continue;
    }
    const peer = peers[at]!;
    const options = putDraft('k', random.percent(20) ? null : `${step}`);
    const [entry] = peer.transact((scope) => realCore.writeEntries(scope, [options])).added;
    if (entry === undefined) continue;
    clocks[at]![at]!++;
    const clock = [...clocks[at]!];
    writes.push({ entry, clock });
    const sealed = peer.transact(({ draft }) => realCore.toSealedEntries(draft, [entry]));
    flights.push(() => {
      peers[to]!.transact((scope) => realCore.takeEntries(scope, sealed));
      clocks[to] = clocks[to]!.map((count, one) => Math.max(count, clock[one]!));
    });
  }
  return writes;
}

test('the causal order matches vector clocks, which timestamps alone do not', () => {
  const counts = { same: 0, before: 0, after: 0, concurrent: 0, againstTime: 0 };
  for (let seed = 0; seed < 20; seed++) {
    const writes = trace(seed);
    for (const a of writes)
      for (const b of writes) {
        const isBelow = a.clock.every((count, at) => count <= b.clock[at]!);
        const isAbove = a.clock.every((count, at) => count >= b.clock[at]!);
        const order: CausalOrder = isBelow
          ? isAbove
            ? 'same'
            : 'before'
          : isAbove
            ? 'after'
            : 'concurrent';
        if (compareEntries(a.entry, b.entry) !== order) expect.unreachable(`seed ${seed}`);
        counts[order]++;
        if (order !== 'before' && a.entry.stamp < b.entry.stamp) counts.againstTime++;
      }
  }
  expect(Math.min(...Object.values(counts))).toBeGreaterThan(500);
});

function json(random: Chance, depth: number): unknown {
  const kind = random.below(depth === 0 ? 2 : 6);
  if (kind < 2) return [0, 1, 'a', '', null, true][random.below(6)];
  const parts = Array.from({ length: random.below(4) }, () => json(random, depth - 1));
  const names = ['a', '', '0', '-', 'a/b', '~1', '__proto__', 'length'];
  return kind < 4 ? parts : Object.fromEntries(parts.map((one) => [names[random.below(8)], one]));
}

test('a diff that was serialized as JSON turns one value into the other', () => {
  const random = chance(0, 'patch');
  for (let round = 0; round < 1_000; round++) {
    const [from, to] = [json(random, 3), json(random, 3)];
    const text = JSON.stringify(from);
    expect(applyPatch(from, JSON.parse(JSON.stringify(diffValues(from, to))))).toEqual(to);
    expect([JSON.stringify(from), diffValues(to, to)]).toEqual([text, []]);
  }
  expect(diffValues([1, 2, 3], [1, 9, 2, 3])).toEqual([{ op: 'add', path: '/1', value: 9 }]);
});

test.each([
  [{}],
  [[null]],
  [[{ op: 'move', path: '/a' }]],
  [[{ op: 'add', path: 'a', value: 1 }]],
  [[{ op: 'add', path: '/a' }]],
  [[{ op: 'add', path: '/a/2', value: 1 }]],
  [[{ op: 'add', path: '/__proto__/x', value: 1 }]],
  [[{ op: 'replace', path: '/a/length', value: 0 }]],
  [[{ op: 'remove', path: '' }]],
  [diffValues({ a: [2] }, { a: [3] })],
])('a patch that does not apply is rejected: %j', (patch) => {
  expect(() => applyPatch({ a: [1] }, patch)).toThrow(
    expect.objectContaining({ code: 'COLLECTION_PATCH' }),
  );
});

test('a field name with an escape is not confused with a previously parsed name', async () => {
  const [plain, sets] = [testPeer().collection('c', latest), testPeer().collection('c', union)];
  for (const name of ['\\', '\n', '"', '\0']) {
    const value = Object.fromEntries([
      ['first', 1],
      [name, 2],
    ]);
    await plain.put('k', value);
    for (const _ of [1, 2]) await sets.add(name, value);
    expect((await plain.get('k'))?.value).toEqual(value);
    expect((await sets.get(name))?.value).toEqual([value]);
    expect(applyPatch(null, diffValues(null, value))).toEqual(value);
    expect(parseValue(JSON.stringify(value))).toEqual(value);
  }
});

test('a patch that builds a very deep value is refused with a code', () => {
  const value = JSON.parse(`${'['.repeat(100)}0${']'.repeat(100)}`);
  const patch = Array.from({ length: 100 }, (_, at) => ({
    op: 'replace',
    path: '/0'.repeat(100 * at),
    value,
  }));
  expect(() => applyPatch(0, [...patch, { op: 'test', path: '', value: 0 }])).toThrow('128 levels');
});

test('the log includes entries kept by cuts, and a diff applies without a common history', async () => {
  const [peer, other] = [testPeer(), testPeer()];
  const order = await peer.publicKey();
  const [a, b] = [peer, other].map((one) => one.collection('c', latest, { order }));
  await a!.put('k', { days: 3 }).then(() => makeCut(a!));
  for (const days of [4, 5]) await a!.put('k', { days });
  await b!.put('k', { days: 3, to: 'Accra' });
  const [first, last] = await keyLog(a!, 'k');
  await patchValue(b!, 'k', diffValues(first!.written, last!.written));
  await hand(b!, a!);
  const log = await keyLog(a!, 'k');
  expect(log).toMatchObject([
    { written: { days: 3 }, cut: 1, counts: false },
    { cut: null, counts: true },
    { cut: null, counts: true },
  ]);
  expect((await b!.get('k'))?.value).toEqual({ days: 5, to: 'Accra' });
  expect(compareEntries(log[1]!, log[2]!)).toBe('concurrent');
});

test('updates are idempotent, commutative and associative in each supplied algebra', async () => {
  for (const algebra of suppliedAlgebras) expect(checkUpdates(algebra, [1, 2, 5])).toBeNull();
  let calls = 0;
  expect(checkUpdates({ ...sum, merge: () => calls++ }, [1, 2])).not.toBeNull();
  for (const [text, by, law] of [
    ['one.name === entry.name || ', '', 'idempotent'],
    [', entry].sort(byName)', ', entry]', 'commutative'],
  ] as const) {
    const twin = await loadTwin<{ checkUpdates: typeof checkUpdates }>(
      [{ file: 'collections/entry.ts', text, by }],
      ['collections/causality.ts'],
      ['collections'],
    );
    expect(twin.checkUpdates(latest, [1, 2, 5])).toBe(law);
  }
});

test('two peers exchange exactly the nodes of a DAG that the other lacks', async () => {
  const peers = [testPeer(), testPeer()];
  const [a, b] = peers.map((peer) => peer.collection('c', latest));
  const commit = (one: typeof a, change: object) =>
    editDocument<object>(one!, 'doc', ({ value }) => ({ ...value, ...change }));
  const large = Uint8Array.from({ length: 8 * 32_736 }, (_, at) => at / 32_736);
  await putBlob(a!, large);
  for (let n = 0; n < 40; n++) await commit(a, { n });
  await meet(peers, a!, b!);
  for (let n = 0; n < 3; n++) await commit(a, { a: n });
  for (let n = 0; n < 2; n++) await commit(b, { b: n });
  await putBlob(b!, large.with(100_000, 255));

  const held = await Promise.all([a!, b!].map(heldBy));
  const sent: string[][] = [[], []];
  duplexPair().forEach(({ readable, writable }, at) => {
    const [passed, tapped] = readable.tee();
    peers[at]!.connect({ readable: passed, writable });
    void (async () => {
      const tap = new PeerLink({ readable: tapped, writable: new WritableStream() });
      for await (const { message } of tap.frames())
        for (const seal of 'sealed' in message ? message.sealed : [])
          sent[at]!.push(...openSeal(seal).entries.map(({ name }) => name));
    })().catch(() => {});
  });
  await converged(a!, b!);
  for (const at of [0, 1]) {
    const lacked = held[1 - at]!.filter(({ name }) => held[at]!.every((one) => one.name !== name));
    expect(sent[at]!.sort()).toEqual(lacked.map(({ name }) => name));
  }
  // Sent to a: two versions, their head, one leaf and its root. Sent to b: three versions and their
  // head.
  expect([held[0]!.length, ...sent.map(({ length }) => length)]).toEqual([53, 5, 4]);
  expect((await readDocument(a!, 'doc')).value).toEqual({ n: 39, a: 2, b: 1 });
});
