/** Random operations on the table of `items.ts`, and a model of its rows that has no indexes. */
import fc from 'fast-check';
import { expect } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import type { TableClient } from '../../../node/client/index.ts';
import type items from './items.ts';
import type { TestItem } from './items.ts';

type ItemsClient = TableClient<typeof items>;
type ItemsModel = Map<string, TestItem>;

export const buildDefinition = (
  entry: string,
  { folder = import.meta.dirname, build = buildProgram } = {},
): Promise<Uint8Array> =>
  build({
    name: 'items',
    version: '1',
    language: 'ts',
    cut: { kind: 'lines' },
    sources: [folder],
    entry,
    isOwn: true,
    isTable: true,
  });

let built: Promise<Uint8Array> | undefined;
export const buildItems = (): Promise<Uint8Array> => (built ??= buildDefinition('items.ts'));

const unit = fc.constantFrom('a', '/', '%', '%2F', ' ', '!', '\0', ':', '\uff5e', '\u{1f600}');
const id = fc.string({ unit, minLength: 1, maxLength: 2 });
const tag = fc.string({ unit, maxLength: 2 });
const rank = fc.oneof(fc.integer({ min: -12, max: 12 }), fc.constantFrom(-(2 ** 52), 2 ** 52));
const item = fc.record({ tag: fc.option(tag), rank }, { noNullPrototype: true });

export const itemAction = fc.oneof(
  fc.record({ put: fc.array(fc.record({ id, value: fc.option(item) })) }),
  fc.record({ load: fc.array(fc.record({ id, value: item }), { maxLength: 40, size: 'max' }) }),
  fc.record({ drop: tag }),
  fc.constant({ reindex: true }),
);
type ItemAction = typeof itemAction extends fc.Arbitrary<infer Action> ? Action : never;

/** The table's settings must have a step of 1. */
export async function act(
  table: ItemsClient,
  model: ItemsModel,
  action: ItemAction,
): Promise<void> {
  if ('put' in action) {
    const { ok } = await table.put.attempt(action.put);
    expect(ok).toBe(action.put.every(({ value }) => value?.rank !== 7));
    for (const { id, value } of ok ? action.put : [])
      if (value === null) model.delete(id);
      else model.set(id, value);
  } else if ('load' in action) {
    const rows = [...new Map(action.load.map((row) => [row.id, row])).values()];
    if (rows.length < action.load.length)
      await expect(table.load(action.load)).rejects.toMatchObject({ code: 'TABLE_KEY_TWICE' });
    const conflicts = rows.flatMap(({ id, value }, at) => {
      if (!model.has(id)) model.set(id, value);
      return JSON.stringify(model.get(id)) === JSON.stringify(value) ? [] : [{ id, line: at + 1 }];
    });
    const refused = await table.load(rows).then(
      () => [],
      (error) => error.detail.import?.rows ?? error,
    );
    expect(refused).toMatchObject(conflicts);
  } else if ('drop' in action) {
    await table.shift(action);
    for (const [id, { tag, rank }] of model)
      if (tag === action.drop) model.delete(id);
      else model.set(id, { tag, rank: rank + 1 });
  } else await table.$reindex({ collection: 'items' });
}

const byBytes = (a: string, b: string): number => Buffer.compare(Buffer.from(a), Buffer.from(b));

function expectedLists(model: ItemsModel) {
  const rows = [...model].map(([id, value]) => ({ id, value })).sort((a, b) => byBytes(a.id, b.id));
  const ranked = rows.toSorted((a, b) => a.value.rank - b.value.rank);
  const tagged = rows
    .filter(({ value }) => value.tag !== null)
    .sort((a, b) => byBytes(a.value.tag!, b.value.tag!));
  const where = (all: typeof rows, test: (item: TestItem) => boolean) =>
    all.filter(({ value }) => test(value));
  const groups = new Set(['', 'a', ...tagged.map(({ value }) => value.tag)]);
  return [
    { index: 'all', rows },
    { index: 'byRank', rows: ranked },
    {
      index: 'byRank',
      min: -3,
      max: 4,
      rows: where(ranked, ({ rank }) => rank >= -3 && rank <= 4),
    },
    { index: 'bySign', group: true, rows: where(tagged, ({ rank }) => rank < 0) },
    { index: 'bySign', group: false, rows: where(tagged, ({ rank }) => rank >= 0) },
    {
      index: 'bySign',
      group: false,
      min: ' ',
      max: 'a',
      rows: where(tagged, ({ rank, tag }) => rank >= 0 && tag! >= ' ' && tag! <= 'a'),
    },
    ...[...groups].map((group) => ({
      index: 'byTag',
      group,
      rows: where(rows, ({ tag }) => tag === group),
    })),
  ];
}

/** Reads each list in pages, from the client and from the program in turn. */
export async function checkIndexes(
  table: ItemsClient,
  model: ItemsModel,
  limit: number,
): Promise<void> {
  let turn = 0;
  for (const { index, rows, ...bounds } of expectedLists(model)) {
    let after: string | null = null;
    for (let from = 0; from === 0 || from < rows.length; from += limit) {
      const options: object = { ...bounds, after, limit };
      const page =
        turn++ % 2 === 0
          ? await table.$rows.items.list(index as 'all', options)
          : (await table.page({ index, ...options })).value;
      expect(page.rows).toEqual(rows.slice(from, from + limit));
      after = page.next;
    }
    expect(after).toBeNull();
  }
}
