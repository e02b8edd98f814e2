// Goal: rule sets share facts through `reads`, conflicts are reported, and only non-monotone rules wait
// for cuts.
// Method: check laws over seeded orders of entries, and count the frames of real peers.
import { expect, test } from 'vitest';
import { duplexPair, type LocalPeer, latest } from '../../../node/extras/collections/index.ts';
import { makeCut, reactor, reportRules } from '../../../node/extras/collections/react.ts';
import { type Fact, react, rules, type StatedFact } from '../../../protocol/collections/rules.ts';
import { average, ship } from '../../simulation/peer-laws.ts';
import { chance } from '../../simulation/random.ts';
import { converged, testPeer } from '../../support/network/collection-peers.ts';

const shop = rules({ ship });
const mail = rules({
  thank: { reads: ['order', 'address'], by: 'by', gives: (_, { to }) => [['letter', to]] },
  post: { takes: ['letter'], gives: (to) => [['posted', to]] },
});
const tracking = rules({ track: { reads: ['shipment'], gives: ({ to }) => [['notice', to]] } });
const billing = rules({ bill: { takes: ['order'], gives: ({ by }) => [['invoice', by]] } });
const examples: StatedFact[] = [
  ...['ada', 'bo'].map((by): StatedFact => ['order', { by }]),
  ...['ada', 'bo'].map((by): StatedFact => ['address', { by, to: `${by}@` }]),
  ['stock', { id: 1 }],
];
const entriesOf = (facts: readonly StatedFact[]) =>
  facts.map((fact, at) => ({
    ...{ stamp: at, key: 'k', seen: [], author: '', name: `${at}` },
    value: JSON.stringify(fact),
  }));
const texts = (facts: readonly Fact[]): string[] => facts.map((one) => JSON.stringify(one)).sort();
const kinds = (facts: readonly Fact[]): string[] => facts.map(({ kind }) => kind).sort();

test('reading rules do not affect taking rules, and monotone facts persist in any order', () => {
  const givens = new Set<string>();
  const monotones = new Set<string>();
  for (let seed = 0; seed < 100; seed++) {
    const { below } = chance(seed, 'order');
    const shuffled = <T>(rest: T[]): T[] =>
      [...rest].map(() => rest.splice(below(rest.length), 1)[0]!);
    const [all, entries] = [
      shuffled([...shop, ...mail, ...tracking]),
      shuffled(entriesOf(examples)),
    ];
    const { given, monotone } = react(all, entries);
    expect(given.filter(({ kind }) => kind === 'shipment')).toEqual(react(shop, entries).given);
    expect(kinds(given).join()).toBe('letter,letter,notice,posted,posted,shipment');
    expect(kinds(monotone).join()).toBe('letter,letter,posted,posted');
    const early = react(all, shuffled([...entries]).slice(below(5))).monotone;
    expect(texts(monotone)).toEqual(expect.arrayContaining(texts(early)));
    givens.add(`${texts(given)}`);
    monotones.add(`${texts(monotone)}`);
  }
  expect([monotones.size, givens.size]).toEqual([1, 2]);
});

test('a rule that takes and reads fires once per taken fact, whichever arrives first', () => {
  const all = rules({
    charge: { takes: ['order'], reads: ['price'], gives: (n, p) => [['due', n * p]] },
  });
  const facts: StatedFact[] = [
    ['order', 1],
    ['order', 2],
    ['price', 10],
    ['price', 7],
    ['order', 3],
  ];
  const { given, monotone } = react(all, entriesOf(facts));
  expect([given.map(({ body }) => body), monotone]).toEqual([[10, 20, 30], []]);
  expect(reportRules(all, facts).checks).toMatchObject([{ monotone: false, commutative: false }]);
  expect(reportRules(all, facts.slice(0, 3)).checks).toMatchObject([{ commutative: true }]);
});

test('same-named rules give distinct facts, and invalid or endless readers are caught', () => {
  const twice = [1, 2].flatMap(() =>
    rules({ log: { reads: ['order'], gives: () => [['line', 1]] } }),
  );
  expect(new Set(react(twice, entriesOf(examples)).given.map(({ name }) => name)).size).toBe(4);
  for (const reads of [[], 'order', Array(5).fill('a')])
    expect(() => rules({ bad: { reads: reads as string[], gives: () => [] } })).toThrow(/rule bad/);
  const growing = rules({
    echo: { reads: ['order'], gives: () => Array(1_000).fill(['order', 1]) },
  });
  expect(reportRules(growing, examples).checks).toMatchObject([{ verdict: 'undecided' }]);
});

test('the report labels each rule and the program, and names the kinds that two sets take', () => {
  const readings = [1, 2, 3].map((S): StatedFact => ['reading', { S, N: 1, T: 0 }]);
  const more: StatedFact[] = [...examples, ['letter', 'x'], ['shipment', { to: 'x' }]];
  const labels = (...report: Parameters<typeof reportRules>): string[] =>
    reportRules(...report).checks.map((one) => `${one.rule} ${one.monotone} ${one.commutative}`);
  expect(labels([...shop, ...mail, ...tracking], more)).toEqual([
    'ship false false',
    'thank true true',
    'post true true',
    'track false true',
    'all together false false',
  ]);
  expect(labels(rules({ average }), readings)).toEqual(['average false true']);
  expect(reportRules([...mail, ...tracking, ...billing], more)).toMatchObject({
    coordinationFree: true,
    contested: [],
  });
  expect(reportRules([...shop, ...billing], examples)).toMatchObject({
    coordinationFree: false,
    contested: [{ kind: 'order', rules: ['ship', 'bill'] }],
  });
  expect(reportRules(rules({ ship, bill: billing[0]! }), examples).contested).toEqual([]);
});

test('a reactor warns when two sets take the same kind, but not when one only reads it', () => {
  const warnings: unknown[] = [];
  const orders = testPeer({ warn: (one) => warnings.push(one) }).collection('orders', latest);
  reactor(orders, [...shop, ...mail]);
  expect(warnings).toEqual([]);
  reactor(orders, [...shop, ...billing]);
  expect(warnings).toMatchObject([{ code: 'RULES_CONTESTED' }]);
});

test('a monotone rule is certain without messages, and others need a sync and a cut', async () => {
  const peers = [testPeer(), testPeer()] as [LocalPeer, LocalPeer];
  const order = await peers[0].publicKey();
  const [office, branch] = peers.map((peer) => peer.collection('shop', latest, { order }));
  const { emit, certain, guess } = reactor(branch!, [...shop, ...mail]);
  const sent = { messages: 0 };
  const { promise: healed, resolve: heal } = Promise.withResolvers<void>();
  for (const [at, { readable, writable }] of duplexPair().entries()) {
    const counter = new TransformStream<Uint8Array, Uint8Array>({
      transform: async (frame, controller) => {
        await healed;
        sent.messages++;
        controller.enqueue(frame);
      },
    });
    peers[at]!.connect({ readable: readable.pipeThrough(counter), writable });
  }
  for (const [kind, body] of examples) await emit(kind, body);
  const early = await certain();
  expect([kinds(early).join(), sent.messages]).toEqual(['letter,letter,posted,posted', 0]);
  expect(kinds((await guess()).given)).toContain('shipment');
  heal();
  await converged(office!, branch!);
  const beforeCut = sent.messages;
  expect(await certain()).toEqual(early);
  await makeCut(office!);
  await converged(office!, branch!);
  const late = await certain();
  expect(texts(late.filter(({ kind }) => kind !== 'shipment'))).toEqual(texts(early));
  expect(late).toHaveLength(early.length + 1);
  expect(Math.min(beforeCut, sent.messages - beforeCut)).toBeGreaterThan(0);
});

/** A set that turns `NAME in` into `NAME out` by way of the kind `tmp`. */
const pipeline = (name: string, kindsToHide = ['tmp']) =>
  rules(
    {
      begin: { takes: [`${name} in`], gives: (body) => [['tmp', body]] },
      end: { takes: ['tmp'], gives: (body) => [[`${name} out`, body]] },
    },
    { name, private: kindsToHide },
  );

test('two sets can use the same private kind, but clash on a public one', () => {
  const inputs = ['a in', 'b in'].map((kind): StatedFact => [kind, 1]);
  const both = (hidden: string[]) => [...pipeline('a', hidden), ...pipeline('b', hidden)];
  expect(kinds(react(both([]), entriesOf(inputs)).facts)).toEqual(['a out', 'a out']);
  expect(kinds(react(both(['tmp']), entriesOf(inputs)).facts)).toEqual(['a out', 'b out']);
  expect(reportRules(both(['tmp']), inputs)).toMatchObject({
    coordinationFree: true,
    contested: [],
  });
});

test('neither an entry nor another set can use a private kind', () => {
  const forged = ['tmp', 'a/tmp', 'go'].map((kind): StatedFact => [kind, 1]);
  const all = [
    ...pipeline('a'),
    ...rules({ forge: { takes: ['go'], gives: () => [['a/tmp', 1]] } }),
  ];
  const { given, errors } = react(all, entriesOf(forged));
  expect([given, [...errors.keys()]]).toEqual([[], ['forge']]);
  expect(() => reportRules(all, forged)).toThrow('private to another set');
  expect(() => react([...pipeline('a'), ...pipeline('a')], [])).toThrow('private to another set');
  expect(() => pipeline('a', ['temp'])).toThrow('private kind temp');
  expect(() => pipeline('')).toThrow('expected { name');
});
