// Goal: each check of the soak test accepts a good run, and finds the fault that it is meant for.
// Method: small handwritten records, each with one fault.
import { expect, test } from 'vitest';
import {
  type Books,
  chainProblems,
  expiryProblems,
  levelProblems,
  limitProblems,
  paymentProblems,
} from '../../support/soak/checks.ts';

const balances = (a: number, b: number) => new Map(Object.entries({ a, b }));
const first = { number: 0, from: 'a', to: 'b', cents: 10 };
const second = { number: 1, from: 'b', to: 'a', cents: 3 };
const books: Books = {
  opening: balances(100, 100),
  sent: [first, second],
  replies: new Map([90, 107].entries()),
  events: [first, second],
  closing: balances(93, 107),
};
const onlyFirst = { events: [first], closing: balances(90, 110) };
const firstReply = { replies: new Map([[0, 90]]) };

test.each<[string, Partial<Books>]>([
  ['every payment has a reply', {}],
  ['a payment without a reply has run', firstReply],
  ['a payment without a reply has not run', { ...firstReply, ...onlyFirst }],
])('the books are right if %s', (_, changes) => {
  expect(paymentProblems({ ...books, ...changes })).toEqual([]);
});

test.each<[string, Partial<Books>]>([
  ['payment 1 is lost', onlyFirst],
  [
    'payment 1 ran twice',
    { ...firstReply, events: [first, second, second], closing: balances(96, 104) },
  ],
  ['payment 1 has a wrong reply', { replies: new Map([90, 97].entries()) }],
  ['payment 1 was not sent like this', { sent: [first] }],
  ['payment 1 was not sent like this', { sent: [first, { ...second, cents: 4 }] }],
  ['b has a wrong balance', { closing: balances(93, 117) }],
])('the replay finds that %s', (problem, changes) => {
  expect(paymentProblems({ ...books, ...changes })).toEqual([problem]);
});

test('rows must fall to what the recent payments explain', () => {
  const good = { ids: 700, events: 450, paid: 9_000, recent: 900 };
  const both = ['ids do not expire', 'events do not expire'];
  expect(expiryProblems([{ ...good, ids: 2_000 }, good])).toEqual([]);
  expect(expiryProblems([{ ...good, ids: 2_000 }])).toEqual(['ids do not expire']);
  expect(expiryProblems([{ ...good, events: 2_000 }])).toEqual(['events do not expire']);
  expect(expiryProblems([{ ids: 900, events: 900, paid: 900, recent: 900 }])).toEqual(both);
  expect(expiryProblems([])).toEqual(both);
});

const series = <Value>(valueAt: (at: number) => Value): Value[] =>
  Array.from({ length: 100 }, (_, at) => valueAt(at));

test('epochs and pruning must continue', () => {
  const run = (epochMax: number, startMax: number) =>
    chainProblems(
      series((at) => ({ epoch: Math.min(at, epochMax), historyStart: Math.min(at, startMax) })),
    );
  expect(run(100, 100)).toEqual([]);
  expect(run(40, 100)).toEqual(['epochs do not change']);
  expect(run(100, 40)).toEqual(['blocks are not pruned']);
  expect(chainProblems([])).toHaveLength(2);
});

test('a size may rise at first and have peaks, but must not keep growing', () => {
  const level = series((at) => Math.min(at, 50) + (at % 7 === 0 ? 100 : 0));
  const growing = series((at) => at);
  expect(levelProblems('it', level, 0.05)).toEqual([]);
  expect(levelProblems('it', growing, 0.15)).toEqual(['it grew from 70 to 90 bytes']);
  expect(levelProblems('it', [1, 1, 1], 0.15)).toEqual(['it has too few samples']);
  expect(limitProblems('it', growing, 99)).toEqual([]);
  expect(limitProblems('it', growing, 98)).toHaveLength(1);
});
