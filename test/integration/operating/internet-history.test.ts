// Goal: the checks of internet.long.test.ts detect each violation that they are meant to rule out.
// Method: change one fact at a time in a small valid history.
import { expect, test } from 'vitest';
import {
  type History,
  missingProgress,
  type Operation,
  violationsOf,
} from '../../support/internet/history.ts';

const operations: readonly Operation[] = (
  [
    { kind: 'transfer', outcome: 'acknowledged' },
    { kind: 'transfer', outcome: 'failed', node: 1 },
    { kind: 'transfer', outcome: 'unknown', node: 1 },
    { kind: 'batch', outcome: 'unknown' },
    { kind: 'batch', outcome: 'acknowledged', version: 2 },
    { kind: 'batch', outcome: 'acknowledged', version: 3 },
    { kind: 'job', outcome: 'acknowledged' },
    { kind: 'read', outcome: 'acknowledged' },
    { kind: 'order', outcome: 'acknowledged', version: 4, place: 0, endedAt: 95 },
    { kind: 'order', outcome: 'acknowledged', version: 4, place: 1 },
  ] as const
).map((facts, id) => ({ id, node: 0, startedAt: 10 * id, endedAt: 10 * id + 5, ...facts }));
const valid: History = {
  operations,
  effects: new Map([0, 2, 4, 5, 6, 8, 9].map((id) => [id, 1])),
  totals: [{ what: 'cents', before: 9, after: 9 }],
};

const withEffects = (id: number, count: number): History => ({
  ...valid,
  effects: new Map(valid.effects).set(id, count),
});
const withFacts = (id: number, facts: Partial<Operation>): History => ({
  ...valid,
  operations: operations.with(id, { ...operations[id]!, ...facts }),
});

test('accepts a valid history, with concurrent batches in either order', () => {
  expect(violationsOf(valid)).toEqual([]);
  expect(violationsOf(withFacts(5, { version: 1, startedAt: 44 }))).toEqual([]);
});

test.each<[string, History]>([
  ['acknowledged transfer 0 took effect 0 times', withEffects(0, 0)],
  ['acknowledged job 6 took effect 2 times', withEffects(6, 2)],
  ['failed transfer 1 took effect 1 times', withEffects(1, 1)],
  ['unknown batch 3 took effect 2 times', withEffects(3, 2)],
  ['acknowledged order 8 took effect 2 times', withEffects(8, 2)],
  ['batches 8 and 9 made the same version', withFacts(9, { place: 0 })],
  ['batch 9 was applied before the earlier batch 8', withFacts(8, { endedAt: 85 })],
  ['batches 4 and 5 made the same version', withFacts(5, { version: 2 })],
  ['batch 5 was applied before the earlier batch 4', withFacts(5, { version: 1 })],
  [
    'read 7 went wrong: 1 instead of 2',
    withFacts(7, { outcome: 'wrong', reason: '1 instead of 2' }),
  ],
  [
    'the total of cents went from 9 to 8',
    { ...valid, totals: [{ what: 'cents', before: 9, after: 8 }] },
  ],
])('reports that %s', (violation, history) => {
  expect(violationsOf(history)).toEqual([violation]);
});

test('progress counts only acknowledged operations that started after the fault', () => {
  expect(missingProgress(operations, [0], -1)).toEqual([]);
  expect(missingProgress(operations, [0, 1], -1)).toEqual(['transfer through node 1']);
  expect(missingProgress(operations, [], 52)).toEqual(['transfer', 'batch']);
});
