// Goal: a value is read back exactly as written or is rejected, and merges keep the edits of both sides.
// Method: in-memory peers; tables of values, and of edits with their merges; seeded edits of lists.
import { runInNewContext } from 'node:vm';
import { expect, test } from 'vitest';
import {
  checkAlgebra,
  latest,
  siblings,
  sum,
  union,
} from '../../../../node/extras/collections/index.ts';
import {
  editDocument,
  mergeThreeWay,
  readDocument,
} from '../../../../node/extras/collections/merge.ts';
import { checkRules, reactor, rules } from '../../../../node/extras/collections/react.ts';
import { chance } from '../../../simulation/random.ts';
import { meet, testPeer } from '../../../support/network/collection-peers.ts';

const cycle: unknown[] = [];
cycle.push(cycle, cycle);

test.each<[unknown, string]>([
  [new Map([['a', 1]]), 'value is an instance of Map'],
  [{ tags: new Set(['red']) }, 'value.tags is an instance of Set'],
  [[{ at: new Date(0) }], 'value[0].at is an instance of Date'],
  [{ photo: Uint8Array.of(1) }, 'Uint8Array'],
  [new ArrayBuffer(1), 'ArrayBuffer'],
  [new (class Point {})(), 'Point'],
  [Object.create({ inherited: 1 }), 'an instance'],
  [{ celsius: Number.NaN }, 'NaN'],
  [[Number.POSITIVE_INFINITY], 'Infinity'],
  [undefined, 'undefined'],
  [{ note: undefined }, 'value.note is undefined'],
  [new Array(2), 'holes'],
  [Object.assign([1], { unit: 'm' }), 'named fields'],
  [{ [Symbol('s')]: 1 }, 'symbol'],
  [{ toJSON: () => 1 }, 'a function'],
  [1n, 'a bigint'],
  [cycle, 'contains itself'],
])('value %# is refused, and nothing is written', async (value, told) => {
  const peer = testPeer();
  const [things, lists] = [peer.collection('a', latest), peer.collection('b', siblings)];
  for (const write of [
    () => things.put('k', value),
    () => lists.add('k', value),
    () => editDocument(things, 'k', () => value),
  ])
    await expect(write()).rejects.toMatchObject({ code: 'COLLECTION_ENTRY_INVALID' });
  await expect(things.put('k', value)).rejects.toThrow(told);
  expect([(await things.status()).entries, (await lists.status()).entries]).toEqual([0, 0]);
});

test('every JSON value is read back unchanged', async () => {
  const things = testPeer().collection('things', latest);
  const proto = JSON.parse('{"__proto__":{"a":1}}');
  for (const value of [-0, [-0, 5e-324, 2 ** 60], '\ud800', '\ufeffa', proto, null]) {
    await things.put('k', value);
    await editDocument(things, 'd', () => value);
    expect((await things.get('k'))!.value).toEqual(value);
    expect((await readDocument(things, 'd')).value).toEqual(value);
  }
  await things.put('k', [runInNewContext('({ a: [1] })'), Object.create(null)]);
  expect((await things.get('k'))!.value).toEqual([{ a: [1] }, {}]);
  await expect(things.get('\ud800')).rejects.toThrow('well-formed');
});

test('algebras, rules and their checks reject values that they cannot preserve', async () => {
  const peer = testPeer();
  const counts = peer.collection('counts', sum);
  await counts.add('k', 2 ** 53 - 2);
  await counts.add('k', 1);
  await expect(counts.add('k', 2)).rejects.toThrow('exact below 2^53');
  await expect(peer.collection('set', union).add('k', -0)).rejects.toThrow('-0');
  const sets = { ...latest, map: (one: number) => new Set([one]) };
  expect(() => checkAlgebra(sets, [1, 2])).toThrow('Set');
  const tag = rules({ tag: { takes: ['a'], gives: (body) => [['b', new Set([body])]] } });
  expect(() => checkRules(tag, [['a', 1]])).toThrow('Set');
  await expect(reactor(peer.collection('facts', latest), tag).emit('a', new Map())).rejects.toThrow(
    'Map',
  );
  expect(() => mergeThreeWay([], [new Date(0)], [])).toThrow('Date');
});

test('three-way merges of objects, lists and strings report their conflicts', () => {
  const base = { list: [1, 2, 3], text: 'a\nb\nc\n', gone: 1, both: 1 };
  const a = { list: [0, 1, 2, 3], text: 'A\nb\nc\n', both: 2 };
  const b = { ...base, list: [1, 2], text: 'a\nb\nC\n', both: 3, new: {} };
  expect(mergeThreeWay<object>(base, a, b)).toEqual({
    value: { list: [0, 1, 2], text: 'A\nb\nC\n', both: 3, new: {} },
    conflicts: [{ path: ['both'], kept: 3, other: 2 }],
  });
  // With this many equal lines, diff3 would take hours.
  const middle = '\n'.repeat(100_000);
  expect(mergeThreeWay(`a${middle}b`, `A${middle}b`, `a${middle}B`).conflicts).toHaveLength(1);
});

test('two peers that edit a document offline read the same merge', async () => {
  const peers = [testPeer(), testPeer()];
  const [a, b] = peers.map((peer) => peer.collection('documents', latest));
  const edit = (on: typeof a, change: object) =>
    editDocument<object>(on!, 'd', ({ value }) => ({ ...value, ...change }));
  await edit(a, { x: 0, y: 0 });
  await meet(peers, a!, b!);
  await Promise.all([edit(a, { x: 1 }), edit(a, { z: 1 }), edit(b, { y: 1 })]);
  await meet(peers, a!, b!);
  for (const one of [a!, b!])
    expect(await readDocument(one, 'd')).toEqual({ value: { x: 1, y: 1, z: 1 }, conflicts: [] });
});

test('a long text merges edits at both ends, and still finds a conflict', () => {
  const lines = Array.from({ length: 40_000 }, (_, at) => (at % 2 ? '\n' : `Paragraph ${at}.\n`));
  const [a, b] = [lines.with(2, 'mine\n'), lines.with(-2, 'yours\n')];
  const merge = (other: string[]) => mergeThreeWay(lines.join(''), a.join(''), other.join(''));
  expect(merge(b).value === a.with(-2, 'yours\n').join('')).toBe(true);
  expect(merge(b.with(2, 'theirs\n')).conflicts).toHaveLength(1);
});

const [wash, cook, shop] = ['wash', 'cook', 'shop'].map((what) => ({ what, done: false }));
const done = (task: object | undefined): object => ({ ...task, done: true });

// biome-ignore format: a table
test.each<[string, ...unknown[][]]>([
  ['neighbours', [wash, cook], [done(wash), cook], [wash, done(cook)], [done(wash), done(cook)]],
  ['flags', [false, false, false], [true, false, false], [false, true, false, false], [true, true, false, false]],
  ['counters', [0, 0, 1, 0], [0, 1, 0, 0], [0, 0, 1, 1], [0, 1, 0, 1]],
  ['two ends', ['milk'], ['milk', 'eggs'], ['milk', 'tea'], ['milk', 'eggs', 'tea']],
  ['one addition twice', [], ['eggs', 'tea'], ['tea'], ['eggs', 'tea']],
  ['two fields', [wash], [done(wash)], [{ ...wash, what: 'dry' }], [{ what: 'dry', done: true }]],
  ['an insertion', [wash, cook], [shop, done(wash), cook], [{ ...wash, by: 'bo' }], [shop, done({ ...wash, by: 'bo' })]],
  ['a move', [wash, cook, shop], [cook, shop, wash], [done(wash), cook, shop], [cook, shop, done(wash)]],
  ['two moves', [1, 2, 3, 4], [2, 3, 4, 1], [2, 3, 1, 4], [2, 3, 1, 4]],
  ['two removals', ['a', 'b', 'c'], ['b', 'c'], ['a', 'c'], ['c']],
  ['a grid', [[0, 0], [0, 0]], [[1, 0], [0, 0]], [[0, 2], [0, 3]], [[1, 2], [0, 3]]],
  ['one id twice', [], [{ id: 1, a: 1 }], [{ id: 1, b: 1 }], [{ id: 1, a: 1, b: 1 }]],
])('lists are merged by element: %s', (_name, base, a, b, value) => {
  expect(mergeThreeWay(base, a, b)).toEqual({ value, conflicts: [] });
});

test('a conflict in a list affects one element, and a change wins over a removal', () => {
  expect(mergeThreeWay(['a', 'b', 'c'], ['A', 'x', 'c'], ['a', 'y', 'C'])).toEqual({
    value: ['A', 'y', 'C'],
    conflicts: [{ path: ['1'], kept: 'y', other: 'x' }],
  });
  const sides = [[cook], [done(wash), cook]];
  for (const [a, b] of [sides, sides.toReversed()])
    expect(mergeThreeWay([wash, cook], a, b)).toEqual({
      value: [done(wash), cook],
      conflicts: [{ path: ['0'], kept: done(wash), other: undefined }],
    });
});

test.each(['id', 'title'])(
  'all edits of different elements survive when elements are identified by %s',
  (field) => {
    type Task = Record<string, unknown>;
    const { below } = chance(1, field);
    const sorted = (tasks: Task[]): string[] => tasks.map((one) => JSON.stringify(one)).sort();
    for (let round = 0; round < 500; round++) {
      const base: Task[] = Array.from({ length: below(7) }, (_, at) => ({
        [field]: `t${at}`,
        done: false,
      }));
      const sides = [[...base], [...base]];
      const expected: Task[] = [];
      const insert = (side: Task[], task: Task): unknown =>
        side.splice(below(side.length + 1), 0, task);
      for (const task of base) {
        const [side, kind] = [sides[below(2)]!, below(5)];
        const now = kind < 2 ? { ...task, done: true } : task;
        side.splice(side.indexOf(task), 1, ...(kind > 0 && kind < 4 ? [now] : []));
        if (kind === 0) insert(side, now);
        if (kind < 4) expected.push(now);
      }
      for (let count = below(4); count > 0; count--) {
        expected.push({ [field]: `new${count}`, done: false });
        insert(sides[below(2)]!, expected.at(-1)!);
      }
      const { value, conflicts } = mergeThreeWay(base, sides[0]!, sides[1]!);
      expect([sorted(value), conflicts], `round ${round}`).toEqual([sorted(expected), []]);
    }
  },
);
