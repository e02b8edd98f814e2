// Goal: a row's history lists exactly its changes in both table formats, each request does bounded work,
// and a node that lies about a change is caught.
// Method: the node's search and the client's check, on a bare ledger whose edits a model follows. Receipts
// are taken as verified, but rows are checked against their roots. explorer.whole.test.ts uses a real node.
import { describe, expect, test } from 'vitest';
import type { RowChangesView } from '../../node/api-schema/routes/tables.ts';
import type { TableEndpoints } from '../../node/client/tables/endpoints.ts';
import type { ApiDeps } from '../../node/validator/api/dependencies.ts';
import { searchRowChanges } from '../../node/validator/api/row-changes.ts';
import { tableReader } from '../../node/validator/api/table-pages.ts';
import type { NodeTables } from '../../node/validator/tables/node-tables.ts';
import { versionsToRerun } from '../../pages/explorer/workers/call-changes.ts';
import {
  type RowHistory,
  type RowPosition,
  rowHistory,
} from '../../pages/explorer/workers/row-history.ts';
import { sameBytes } from '../../protocol/bytes.ts';
import { groupWriter } from '../../protocol/ledger/tables/order-store.ts';
import { transitionCountMax } from '../../protocol/ledger/tables/store.ts';
import { witnessOf } from '../../protocol/table/trie/witness.ts';
import { TableWorld } from '../support/tables/world.ts';

const key = 'a/1';
const { signal } = new AbortController();
const proof = new Uint8Array(0);
const noLimits = { transitions: Infinity, ms: Infinity };
const noStepLimits = { transitions: Infinity, versions: Infinity, messages: Infinity };

type Step = number | null | 'other' | 'fail' | 'convert';
type Change = readonly [version: number, before: string | null, after: string | null];
type Behavior = {
  readonly limits?: typeof noLimits;
  /** The version whose rows are gone for the node's search. */
  readonly lost?: number;
  readonly lie?: (answer: RowChangesView) => RowChangesView;
  readonly ask?: Partial<TableEndpoints>;
};

/** A number sets the row, and null deletes it. */
function scene(steps: readonly Step[], terms: { separator?: string } = {}) {
  const world = new TableWorld(4, 1, { version: 6 });
  const table = world.create(terms);
  const { host } = world;
  const model: Change[] = [];
  const take = (step: Step, at: number): void => {
    const before = model[0]?.[2] ?? null;
    if (step === 'convert') {
      world.step([0, world.conversion(table)]);
      world.settle(table);
    } else if (step === 'fail')
      expect(world.apply(table, [[key, { kind: 'throw' }]])).toBe('TABLE_STEP_THREW');
    else {
      const line = step === 'other' ? [`b/${at}`, at] : [key, step];
      expect(world.apply(table, [line], { isEdit: true })).toBe('done');
      const after = step === 'other' ? before : step === null ? null : `${step}`;
      if (after !== before) model.unshift([world.head(table).version, before, after]);
    }
  };
  steps.forEach(take);
  const rootOf = (version: number): Uint8Array =>
    [...world.records(table), world.head(table)].find((one) => one.version === version)!.root;

  const read = (from?: RowPosition, behavior: Behavior = {}) => {
    const { limits = noLimits, lost, lie = (answer) => answer } = behavior;
    const isLost = (root: Uint8Array) => lost !== undefined && sameBytes(root, rootOf(lost));
    const tables: Pick<NodeTables, 'read' | 'readPage' | 'openTrie'> = {
      readPage: async (_, { cid }) => (isLost(cid) ? null : host.get(cid)),
      read: async (_, { cid }) => (isLost(cid) ? null : host.get(cid)),
      openTrie: async ({ root, queries }) => (isLost(root) ? null : host.view(root, queries)),
    };
    const reader = tableReader({ tables } as ApiDeps['node']);
    const { store } = world;
    const head = world.head(table);
    const ask: Partial<TableEndpoints> = {
      rowChanges: async (_, __, before) =>
        lie(await searchRowChanges(reader, { store, table, head, key, before }, signal, limits)),
      list: async (_, version) => host.get(rootOf(version)),
      page: async (_, version, index) => host.get(host.pages(rootOf(version))[index]!.cid),
      witness: async (_, version, queries) => witnessOf(host.tries.get(rootOf(version))!, queries),
      ...behavior.ask,
    };
    const source = {
      head: async () => ({ head, timeMs: 0, proof }),
      record: async (number: number) => ({ record: world.records(table)[number]!, proof }),
    };
    return rowHistory({ ask: ask as TableEndpoints }, source, { table, key }, from);
  };
  /** Continues until the search has ended. */
  const readAll = async (behavior?: Behavior) => {
    const parts = [await read(undefined, behavior)];
    while (parts.at(-1)!.end === 'limit' && parts.length < 100)
      parts.push(await read(parts.at(-1)!.oldest, behavior));
    const changes = parts
      .flatMap((part) => part.changes)
      .map(({ transition, before, after }) => [transition.after!.version, before, after]);
    const { oldest, end } = parts.at(-1)!;
    return { changes, version: oldest.version, end, requestCount: parts.length };
  };
  return { world, table, model, take, read, readAll };
}

// Transitions 1, 3, 6, 8 and 9 change the row. Transition 4 fails, and makes no version.
const life: readonly Step[] = ['other', 1, 'other', 2, 'fail', 2, null, 'other', 2, 3, 'other'];

describe.each([
  ['format 1', scene(life)],
  ['format 2', scene(life, { separator: '/' })],
  ['a converted table', scene(life.with(2, 'convert'))],
])('in %s', (_, { model, readAll }) => {
  const whole = { changes: model, version: 0, end: 'creation' };

  test('a row is created, changed, deleted and created again', async () => {
    expect(model.map(([version]) => version)).toEqual([9, 8, 6, 4, 2]);
    expect(await readAll()).toEqual({ ...whole, requestCount: 1 });
  });

  test('a request ends at its limit of transitions or time, and the next one continues', async () => {
    const limited = (limits: object) => readAll({ limits: { ...noLimits, ...limits } });
    expect(await limited({ transitions: 4 })).toEqual({ ...whole, requestCount: 3 });
    expect(await limited({ ms: 0 })).toEqual({ ...whole, requestCount: life.length });
  });

  test('the history ends where the node lacks the rows', async () => {
    const recent = { changes: model.slice(0, 3), version: 4, end: 'expiry' };
    expect(await readAll({ lost: 3 })).toMatchObject(recent);
  });

  test.each<[string, Partial<RowChangesView>]>([
    ['leaves out the latest change', { changes: [8, 6, 3, 1] }],
    ['leaves out a change in the middle', { changes: [9, 8, 3, 1] }],
    ['leaves out the first change', { changes: [9, 8, 6, 3] }],
    ['leaves out all changes', { changes: [] }],
    ['claims that the table began later', { changes: [9, 8, 6], reached: 5 }],
    ['lists a change of another row', { changes: [10, 9, 8, 6, 3, 1] }],
    ['lists a failed transition', { changes: [9, 8, 6, 4, 3, 1] }],
    ['names a transition before the true one', { changes: [9, 8, 6, 2, 1] }],
    ['names a transition after the true one', { changes: [9, 8, 7, 3, 1] }],
    ['lists a change twice', { changes: [9, 9, 8, 6, 3, 1] }],
    ['goes forward again', { reached: 7 }],
  ])('a node is caught if it %s', async (_, lie) => {
    await expect(readAll({ lie: (answer) => ({ ...answer, ...lie }) })).rejects.toMatchObject({
      code: 'TABLE_ANSWER_WRONG',
    });
  });

  test('a node can hide changes that cancel each other out, as the page says', async () => {
    const { changes } = await readAll({ lie: (answer) => ({ ...answer, changes: [9, 3, 1] }) });
    expect(changes).toEqual(model.toSpliced(1, 2));
  });
});

test('a request lists at most ten changes', async () => {
  const { model, readAll } = scene(Array.from({ length: 12 }, (_, at) => at));
  expect(await readAll()).toMatchObject({ changes: model, requestCount: 2 });
});

test('a history is cut where its groups have enough messages to rerun, and continues there', async () => {
  const { read } = scene(life, { separator: '/' });
  const whole = await read();
  const shortened = (history: RowHistory, messages: number) =>
    versionsToRerun({ record: async () => null }, history, true, { ...noStepLimits, messages });
  expect(await shortened(whole, 1), 'an edit is not run again').toEqual(whole);
  const changes = whole.changes.map((one) => ({
    ...one,
    transition: { ...one.transition, group: true, messages: 10 },
  }));
  for (const count of [1, 2, 3, 4]) {
    const first = await shortened({ ...whole, changes }, 10 * count);
    expect(first).toMatchObject({ changes: changes.slice(0, count), end: 'limit' });
    expect((await read(first.oldest)).changes).toEqual(whole.changes.slice(count));
  }
  expect(await shortened({ ...whole, changes }, 50)).toEqual({ ...whole, changes });
});

test('groups that left the row as it was are run again too, in steps that skip none', async () => {
  const { world, table, read } = scene(life, { separator: '/' });
  const records = world.records(table);
  const rerunNumbers = async (messages: number, limits: object, lost = -1) => {
    const record = async (number: number) =>
      number === lost
        ? null
        : { record: { ...records[number]!, writer: groupWriter, messages }, proof };
    const numbers: number[][] = [];
    let part: RowHistory | undefined;
    do {
      const net = await read(part?.oldest);
      part = await versionsToRerun({ record }, net, false, { ...noStepLimits, ...limits });
      numbers.push(part.changes.map(({ transition }) => transition.number));
    } while (part.end === 'limit');
    return numbers.map((step) => step.join(' '));
  };
  expect(await rerunNumbers(2, {})).toEqual(['10 9 8 7 6 5 3 2 1 0']);
  expect(await rerunNumbers(1, {}), 'one message cannot undo itself').toEqual(['9 8 6 3 1']);
  expect(await rerunNumbers(2, { transitions: 4 })).toEqual(['10 9 8 7', '6 5 3', '2 1 0']);
  expect(await rerunNumbers(2, { versions: 6 })).toEqual(['10 9 8 7 6 5', '3 2 1 0']);
  expect(await rerunNumbers(2, { messages: 6 })).toEqual(['10 9 8 7 6 5', '3 2 1 0']);
  expect(await rerunNumbers(2, {}, 5), 'a record has expired').toEqual(['10 9 8 7 6']);
});

test('a version that expires after the search shortens the history', async () => {
  const { world, table, model, readAll } = scene([1, 2, 3]);
  const list: TableEndpoints['list'] = async (_, version) => {
    if (version < 2) throw { code: 'API_TABLE_UNKNOWN' };
    return world.host.get((world.records(table)[version] ?? world.head(table)).root);
  };
  expect(await readAll({ ask: { list } })).toMatchObject({
    changes: model.slice(0, 1),
    version: 2,
    end: 'expiry',
  });
});

test('the history of a table that was created again begins there', async () => {
  const { world, table, take, readAll } = scene([1, 2]);
  world.step([0, { kind: 'delete', table }]);
  world.create({ separator: '/' });
  take(3, 0);
  expect(await readAll()).toMatchObject({ changes: [[5, null, '3']], version: 4, end: 'creation' });
});

test('in a table with 10,000 versions, the search goes back in steps to the oldest record', async () => {
  const { world, table } = scene([1]);
  const [first] = world.records(table);
  const { root } = world.head(table);
  const head = { ...world.head(table), version: 10_000, transitions: 10_000 };
  const oldest = head.transitions - transitionCountMax;
  const transition = (_: Uint8Array, number: number) => ({
    existing: () => (number < oldest ? null : { ...first!, number, version: number, root }),
  });
  const store = { transition } as typeof world.store;
  const read = async (_: Uint8Array, { cid }: { readonly cid: Uint8Array }) => world.host.get(cid);
  const reader = tableReader({ tables: { read, readPage: read } } as unknown as ApiDeps['node']);
  const search = (before: number) =>
    searchRowChanges(reader, { store, table, head, key, before }, signal, {
      transitions: 1_024,
      ms: Infinity,
    });
  expect(await search(Infinity)).toEqual({ changes: [], reached: 8_976, end: 'limit' });
  expect(await search(oldest + 9)).toEqual({ changes: [], reached: oldest, end: 'expiry' });
  expect(await search(5)).toEqual({ changes: [], reached: 5, end: 'expiry' });
});
