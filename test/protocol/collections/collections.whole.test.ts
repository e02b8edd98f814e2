// Goal: entries, regions, algebras, rules and the channel follow spec/protocol/replication.md.
// Method: check seeded laws against simple definitions, and compare with vectors that
// `UPDATE_VECTORS=1` writes.
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { getBlob, putBlob } from '../../../node/extras/collections/blobs.ts';
import { openPeer } from '../../../node/extras/collections/peer.ts';
import { hex, unhex, utf8 } from '../../../protocol/bytes.ts';
import * as algebras from '../../../protocol/collections/algebras.ts';
import {
  type ChannelEnd,
  type ChannelPacket,
  channelPacket,
  channelReceive,
  channelSend,
  newChannel,
} from '../../../protocol/collections/channel.ts';
import { checkRules } from '../../../protocol/collections/confluence.ts';
import { cutCodec, inputLines } from '../../../protocol/collections/cut.ts';
import {
  collectionId,
  type EntryBody,
  entryDigest,
  entryFault,
  entryName,
  type NamedEntry,
} from '../../../protocol/collections/entry.ts';
import { type PeerMessage, peerFrameCodec } from '../../../protocol/collections/message.ts';
import { codecOfRecord } from '../../../protocol/collections/records.ts';
import { react, rules, type StatedFact } from '../../../protocol/collections/rules.ts';
import { sealDigest } from '../../../protocol/collections/seal.ts';
import { addDraft, putDraft } from '../../../protocol/collections/verbs.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { portableKeys, signedMessage } from '../../../protocol/crypto/signature.ts';
import { average, ship } from '../../simulation/peer-laws.ts';
import { PeerWorld, realCore } from '../../simulation/peers.ts';
import { chance } from '../../simulation/random.ts';
import { reachEveryLine } from '../../support/spec/lines.ts';

reachEveryLine('replication', {
  P17: 'test/simulation/peers.whole.test.ts',
  P18: 'test/node/extras/collections/collections.whole.test.ts',
  ...Object.fromEntries(
    [40, 41, 42, 43, 44, 45, 46, 47].map((n) => [
      `P${n}`,
      'test/node/extras/collections/charter.test.ts',
    ]),
  ),
  P33: 'test/protocol/collections/rules.test.ts',
  P21: 'test/integration/extras/collections-proved.whole.test.ts',
});

/** A literal implementation of P10. */
function rootOf(names: readonly string[], depth = 0): Uint8Array {
  if (names.length <= 32) return hash('region', 0, names.toSorted().join(''));
  const parts = [...'0123456789abcdef'].map((digit) => names.filter((one) => one[depth] === digit));
  const digests = parts.filter(({ length }) => length > 0).map((part) => rootOf(part, depth + 1));
  return hash('region', 1, ...digests);
}

test('the root depends only on the names held, and another peer converges to it', () => {
  const batches = fc.array(fc.array(fc.nat(90), { maxLength: 70, size: 'max' }), { maxLength: 6 });
  fc.assert(
    fc.property(batches, (all) => {
      const world = new PeerWorld(2);
      const [a, b] = world.peers;
      b!.canCompare = all.length % 2 === 0;
      world.groups = [];
      for (const [at, keys] of all.entries()) {
        world.write(
          a!,
          keys.map((key) => putDraft(`${key}`, `${at}`)),
        );
        world.nowMs += 7 ** at;
        expect(a!.root).toBe(hex(rootOf(a!.entries.map(({ name }) => name))));
      }
      world.groups = [[0, 1]];
      world.greet(a!, b!);
      world.run(60_000);
      expect(b!.root).toBe(a!.root);
    }),
    { seed: 1, numRuns: 40 },
  );
});

test('one entry among 4,000 is found in a few messages', () => {
  const world = new PeerWorld(2);
  const [a, b] = world.peers;
  for (const [part, length] of [2_000, 1, 1_999].entries()) {
    world.groups = part === 1 ? [] : [[0, 1]];
    world.write(
      a!,
      Array.from({ length }, (_, at) => putDraft(`${part}/${at}`, '1')),
    );
    world.run(5_000);
  }
  const { bytes } = world.sent;
  world.greet(a!, b!);
  world.run(60_000);
  expect(b!.root).toBe(a!.root);
  expect(world.sent.bytes - bytes).toBeLessThan(5_000);
});

test('a peer restored from a snapshot becomes a new author on seeing its own later entry', () => {
  const world = new PeerWorld(2);
  const [a, b] = world.peers;
  world.write(a!, [addDraft(algebras.sum, 'n', 1)]);
  const snapshot = new Map(a!.records);
  world.write(a!, [addDraft(algebras.sum, 'n', 2)]);
  world.run(5_000);
  a!.records = snapshot;
  world.converge();
  world.write(a!, [addDraft(algebras.sum, 'n', 4)]);
  world.converge();
  expect(algebras.guessOf(algebras.sum, b!.at('n'))).toEqual({
    value: 7,
    authors: 2,
    final: false,
  });
});

test('a stamp from the far future blocks no writer and does not spread to other keys', () => {
  const world = new PeerWorld(2);
  const [a, b] = world.peers;
  a!.skewMs = 3_000_000_000_000;
  world.write(a!, [putDraft('k', '1')]);
  world.converge();
  const { added } = world.write(b!, [putDraft('k', '2'), putDraft('l', '3')]);
  world.converge();
  expect(a!.at('k')).toMatchObject([{ value: '2' }]);
  expect(added[1]!.stamp).toBeLessThan((world.nowMs + 1) * 1_024);
});

test('a peer rejects entries from an unauthorized key or beyond its quota', () => {
  const open = new PeerWorld(2);
  const world = new PeerWorld(2, 0, realCore, { writers: [hex(open.peers[0]!.key)] });
  const [a, b] = world.peers;
  expect(world.write(b!, [putDraft('k', '1')]).refusals).toMatchObject([
    { code: 'COLLECTION_NOT_WRITER' },
  ]);
  const { added } = b!.transact((scope) =>
    realCore.writeEntries({ ...scope, definition: open.definition }, [putDraft('k', '1')]),
  );
  const sealed = b!.transact(({ draft }) => realCore.toSealedEntries(draft, added));
  const taken = () => a!.transact((scope) => realCore.takeEntries(scope, sealed)).refusal?.code;
  expect(taken()).toBe('COLLECTION_NOT_WRITER');
  world.write(a!, [putDraft(`$grant/${hex(b!.key)}`, 'true')]);
  a!.bytesMax = 300;
  expect(taken()).toBe('COLLECTION_FULL');
  a!.bytesMax = 600;
  expect([taken(), a!.at('k').length]).toEqual([undefined, 1]);
});

test('removals are exempt from the quota, but large ones cannot more than double it', () => {
  const world = new PeerWorld(2);
  const [a, b] = world.peers;
  const keys = Array.from({ length: 16 }, (_, at) => `${at}`);
  const { added } = world.write(
    a!,
    keys.map((key) => putDraft(key, '1')),
  );
  world.run(5_000);
  const bytes = () => b!.transact(realCore.headOf).bytes;
  b!.bytesMax = bytes();
  expect(world.write(b!, [putDraft('0', null)]).refusals).toEqual([null]);
  const author = unhex(added[0]!.author)!;
  const seen = Array(1_024).fill({ author: '00'.repeat(40), stamp: 0 });
  const items = keys.map((key) => ({ stamp: world.nowMs * 1_024, key, seen, value: null }));
  const sealed = [{ author, signature: new Uint8Array(64), items }];
  b!.transact((scope) => realCore.takeEntries({ ...scope, verify: () => true }, sealed));
  expect(bytes()).toBeLessThanOrEqual(2 * b!.bytesMax);
});

test('a value with too many fields is rejected before its column names are built', () => {
  let reads = 0;
  const cell = {
    get x() {
      return ++reads;
    },
  };
  const value = { ['k'.repeat(1_000)]: Array(8_000).fill(cell) };
  expect(() => [...inputLines([value], true)]).toThrow(/fields/);
  expect(reads).toBeLessThan(300);
});

test.each<[Partial<EntryBody>, RegExp]>([
  [{ key: '' }, /key/],
  [{ key: 'é'.repeat(101) }, /key/],
  [{ key: '\ud800' }, /key/],
  [{ value: new Uint8Array(32_769) }, /value/],
  [{ seen: [{ author: '', stamp: 5 }] }, /not older/],
  [{ stamp: 2 ** 52 + 1 }, /ahead/],
])('invalid entry %#', (change, reason) => {
  const good = { stamp: 5, key: 'é'.repeat(100), seen: [], value: new Uint8Array(32_768) };
  expect(entryFault(good, 0)).toBeNull();
  expect(entryFault({ ...good, ...change }, 0)).toMatch(reason);
});

const entriesOf = (...values: readonly (string | null)[]): NamedEntry[] =>
  values.map((value, at) => ({ stamp: at, key: 'k', seen: [], value, author: '', name: `${at}` }));

test('the built-in algebras merge siblings and skip values of the wrong type', () => {
  const { latest, max, removeWins, siblings, sum, union, guessOf, checkAlgebra } = algebras;
  const deep = `${'['.repeat(200)}${']'.repeat(200)}`;
  const mixed = entriesOf('2', '[2,1]', '{', null, '[1]', '3', deep, '1e999');
  expect(guessOf(sum, mixed)?.value).toBe(5);
  expect(guessOf(max, mixed)?.value).toBe(3);
  expect(guessOf<unknown[]>(siblings, mixed)?.value).toEqual([2, 1, 1]);
  expect(guessOf<unknown[]>(union, mixed)?.value).toEqual([1, 2]);
  expect(guessOf(latest, entriesOf('1', '2', null))?.value).toBe(2);
  expect(guessOf(removeWins, entriesOf('1', null, '2'))).toBeUndefined();
  const lawOf = (algebra: algebras.Algebra<number, unknown>) =>
    checkAlgebra(algebra, [1, 2, 5])?.law;
  expect([sum, max, union].map(lawOf)).toEqual([undefined, undefined, undefined]);
  expect([latest, siblings].map(lawOf)).toEqual(['commutative', 'commutative']);
  expect(lawOf({ ...sum, merge: (a: number, b: number) => (a + b) / 2 })).toBe('associative');
});

const factsOf = (facts: readonly StatedFact[]): NamedEntry[] =>
  entriesOf(...facts.map((fact) => JSON.stringify(fact)));

test('readings in 1,000 orders give one sum per time, alongside other rules', () => {
  const readings = [1, 2, 3, 4, 5, 6].map((S): StatedFact => ['reading', { S, N: 1, T: S % 2 }]);
  const both = [...rules({ average }), ...rules({ ship })];
  const outcomes = new Set<string>();
  for (let seed = 0; seed < 1_000; seed++) {
    const { below } = chance(seed, 'order');
    const rest: StatedFact[] = [...readings, ['order', { by: 'a' }], ['stock', { id: 1 }]];
    const shuffled = [...rest].map(() => rest.splice(below(rest.length), 1)[0]!);
    const { facts } = react(both, factsOf(shuffled));
    outcomes.add(`${facts.map(({ body }) => JSON.stringify(body)).sort()}`);
  }
  expect([...outcomes]).toEqual(['{"S":12,"N":3,"T":0},{"S":9,"N":3,"T":1},{"to":"a","unit":1}']);
});

test('the checker detects rules that depend on order and rules that never end', () => {
  const examples: StatedFact[] = [
    ...[1, 2, 3].map((S): StatedFact => ['reading', { S, N: 1, T: 0 }]),
    ...['a', 'b', 'c'].map((by): StatedFact => ['order', { by }]),
    ['stock', { id: 1 }],
  ];
  const again = rules({ again: { takes: ['stock'], gives: (body) => [['stock', body]] } });
  expect(checkRules(rules({ average }), examples).verdict).toBe('any order');
  expect(checkRules(rules({ ship }), examples)).toMatchObject({
    verdict: 'point of order',
    example: { length: 3 },
  });
  expect(checkRules(again, examples).verdict).toBe('endless');
  expect(checkRules(rules({ ship }), examples.slice(0, 6)).verdict).toBe('never fired');
  expect(() => react(again, factsOf(examples))).toThrow(/more than 100000 facts/);
  expect(() => rules({ none: { takes: [], gives: () => [] } })).toThrow(/rule none/);
  const { facts, errors } = react(
    rules({ ship }),
    factsOf([
      ['order', null],
      ['stock', {}],
    ]),
  );
  expect([facts.length, [...errors.keys()]]).toEqual([2, ['ship']]);
});

test('the channel delivers each message once, in order, despite 30% loss, copies and delays', () => {
  const numbers = Array.from({ length: 150 }, (_, at) => at);
  for (let seed = 0; seed < 200; seed++) {
    const { below, percent } = chance(seed, 'channel');
    const ends: ChannelEnd<number>[] = [newChannel, newChannel];
    const [unsent, got] = [[[...numbers], [...numbers]], [[], []] as number[][]];
    const flights: [to: number, packet: ChannelPacket<number>][] = [];
    for (let turn = 0; turn < 600; turn++) {
      const from = turn % 2;
      ends[from] = channelSend(ends[from]!, ...unsent[from]!.splice(0, below((seed % 90) + 4)));
      if (!percent(30)) flights.push([1 - from, channelPacket(ends[from])]);
      if (flights.length < 5) continue;
      const at = below(flights.length);
      const [to, packet] = percent(20) ? flights[at]! : flights.splice(at, 1)[0]!;
      const { end, messages } = channelReceive(ends[to]!, packet);
      ends[to] = end;
      got[to]!.push(...messages);
    }
    expect(got).toEqual([numbers, numbers]);
    expect(ends.flatMap(({ pending }) => pending)).toEqual([]);
  }
});

test('the storage encoding of records is unchanged', () => {
  const world = new PeerWorld(2);
  for (const peer of world.peers) {
    world.write(
      peer,
      Array.from({ length: 40 }, (_, at) => putDraft(`${at}`, at % 3 ? '1' : null)),
    );
    world.run(5_000);
  }
  const records = new Map([...world.peers[0]!.records, ['dw', world.definition]]);
  const stored = [...records.keys()]
    .sort()
    .flatMap((key) => [key, codecOfRecord(key).encode(records.get(key))]);
  expect(hex(hash('dev', ...stored))).toBe(
    '7ee5174a5de41345df241c4b748381ec071122c8d77d819c7f1a42647df262ea',
  );
});

async function makeVectors() {
  const seed = new Uint8Array(32).fill(1);
  const keys = portableKeys(seed);
  const key = hex(keys.publicKey);
  const definition = { name: 'todos', algebra: 'latest', writers: [key], order: key, salt: '' };
  const id = collectionId(definition);
  const author = Uint8Array.of(...keys.publicKey, 0, 0, 0, 0, 0, 0, 0, 7);
  const entries: EntryBody[] = [
    { stamp: 1_843_200_000_000_000, key: 'milk', seen: [], value: '{"done":false}' },
    { stamp: 1_843_200_000_000_001, key: 'café', seen: [], value: Uint8Array.of(0, 255) },
    { stamp: 9, key: 'eggs', seen: [{ author: '02'.repeat(40), stamp: 8 }], value: null },
  ];
  const digests = entries.map((entry) => entryDigest(author, entry));
  const names = entries.map(({ stamp }, at) => entryName(stamp, digests[at]!));
  const digest = sealDigest(author, digests);
  const signature = keys.sign(signedMessage('entries', id, digest));
  const sealed = [{ author, signature, items: [entries[0]!, digests[1]!, entries[2]!] }];
  const salt = new Uint8Array(8).fill(5);
  const fingerprint = hex(hash('region', 2, salt, names[0]!)).slice(0, 16);
  const messages: PeerMessage[] = [
    { kind: 'hello', root: rootOf(names), author: hex(author), wantsHello: true },
    { kind: 'ask', prefix: '00', hasNone: false },
    { kind: 'want', prefix: '00', names },
    { kind: 'parts', parts: [{ prefix: '0', count: 3, digest: rootOf(names) }] },
    { kind: 'names', prefix: '00', names },
    { kind: 'entries', sealed },
    { kind: 'news', sealed },
    { kind: 'no', code: 'COLLECTION_FULL', reason: 'full' },
    { kind: 'find', name: 'todos' },
    { kind: 'found', name: 'todos', definition },
    { kind: 'vector', latest: [{ incarnation: hex(author).slice(64), stamp: 9 }] },
    { kind: 'compare', salt, regions: [{ prefix: '00', isList: true, known: [fingerprint] }] },
    {
      kind: 'differences',
      sealed,
      parts: [{ prefix: '0', count: 3, digest: rootOf(names) }],
      lists: [{ prefix: '00', names }],
    },
  ];
  const peer = openPeer();
  const collection = peer.collection('blobs', algebras.latest);
  const blobs = [];
  for (const zeroBytes of [0, 32_736, 32_737]) {
    const blob = await putBlob(collection, new Uint8Array(zeroBytes));
    expect(await getBlob(collection, blob)).toEqual(new Uint8Array(zeroBytes));
    blobs.push({ zeroBytes, id: blob });
  }
  await peer.close();
  const many = Array.from({ length: 40 }, (_, stamp) => entryName(stamp, new Uint8Array(32)));
  const values = [{ room: 'a "b"', at: [1.5] }, 7];
  const input = (isTable: boolean) => Buffer.concat([...inputLines(values, isTable)]).toString();
  const shipped = react(
    rules({ ship }),
    factsOf([
      ['order', { by: 'a' }],
      ['stock', { id: 1 }],
    ]),
  );
  const all = {
    P1: { definition, id },
    P2: { author, entries: entries.map((entry, at) => ({ ...entry, name: names[at] })) },
    P6: { seed, digest, signature },
    P10: [[], names, many].map((some) => ({ names: some, root: rootOf(some) })),
    P16: blobs,
    P17: { previous: null, sealed, bytes: cutCodec.encode({ previous: null, sealed }) },
    P19: { rule: 'ship', taken: ['0', '1'], name: shipped.given[0]!.name },
    P20: { values, lines: input(false), table: input(true) },
    P32: { salt, name: names[0], fingerprint },
    frames: messages.map((message) => {
      const collection =
        message.kind === 'find' || message.kind === 'found' ? new Uint8Array(32) : id;
      return { message, bytes: peerFrameCodec.encode({ version: 1, collection, message }) };
    }),
  };
  return JSON.parse(JSON.stringify(all, (_, one) => (one instanceof Uint8Array ? hex(one) : one)));
}

test('the vectors match this implementation', async () => {
  const file = new URL('../../../spec/vectors/replication.json', import.meta.url);
  const made = await makeVectors();
  if (process.env.UPDATE_VECTORS === '1') writeFileSync(file, `${JSON.stringify(made, null, 2)}\n`);
  expect(JSON.parse(readFileSync(file, 'utf8'))).toEqual(made);
  expect(made.P20.table).toBe('"at[0]"\t"room"\t"value"\n"1.5"\t"a ""b"""\t""\n""\t""\t"7"\n');
  // Recompute one name directly from K1 and P2.
  const [{ stamp, key, value, name }] = made.P2.entries;
  const long = (number: number): Uint8Array => unhex(number.toString(16).padStart(16, '0'))!;
  const digest = createHash('sha256').update('anwansi/1/entry\0');
  for (const part of [unhex(made.P2.author)!, long(stamp), utf8(key), long(1), utf8(value)])
    digest.update(long(part.length).subarray(4)).update(part);
  expect(hex(long(stamp)) + digest.digest('hex')).toBe(name);
});
