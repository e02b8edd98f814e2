/** Makes a random history of a bank table, together with a sequential model of each of its versions. */
import { expect } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import type { TableAccount } from '../../../node/client/index.ts';
import type { MirrorDatabase } from '../../../node/mirror/database.ts';
import { chance } from '../../simulation/random.ts';
import { otherBank } from './other-bank.ts';

type Account = { cents: number | string; note?: string };
export type ModelRows = Record<string, Account>;
type Transfer = { key: string; message: { to: string; cents: number } };

/** Text that a careless statement, or PostgreSQL itself, would mishandle. */
export const oddKeys = ["'; drop table bank_rows; --", 'a\u0000b', '$1 ? "é\\u0000"\n', '😀'];
export const stepKinds = ['orders', 'bulk', 'each', 'grow', 'shrink', 'program', 'failed'] as const;

/** All debits come first, and a credit to a row with text fails the whole batch. */
function transferred(before: ModelRows, transfers: readonly Transfer[]): ModelRows {
  const rows = structuredClone(before);
  const paid = transfers.filter(({ key, message }) => {
    const isCovered = message.cents <= Number(rows[key]?.cents ?? 0);
    if (isCovered) rows[key]!.cents = Number(rows[key]!.cents) - message.cents;
    return isCovered;
  });
  for (const {
    message: { to, cents },
  } of paid)
    rows[to] = { ...rows[to], cents: Number(rows[to]?.cents ?? 0) + cents };
  return rows;
}

/** With a separator, the table has format 2, and otherwise format 1. */
export async function startHistory(
  tables: TableAccount,
  name: string,
  seed: number,
  firstSeparator?: string,
) {
  const random = chance(seed, 'history');
  const programs = [await buildExample('bank'), await otherBank()];
  const keys = ['a', 'b', 'c', 'd', ...oddKeys];
  const versions: ModelRows[] = [{}];
  const last = (): ModelRows => versions.at(-1)!;
  const transfer = (): Transfer => ({
    key: keys[random.below(keys.length)]!,
    message: { to: keys[random.below(keys.length)]!, cents: 1 + random.below(700) },
  });
  const edit = async (changes: readonly (readonly [string, Account | null])[]): Promise<void> => {
    await tables.apply(name, {
      isEdit: true,
      messages: changes.map(([key, message]) => ({ key, message })),
    });
    const rows = Object.entries({ ...last(), ...Object.fromEntries(changes) });
    versions.push(Object.fromEntries(rows.filter(([, value]) => value !== null)) as ModelRows);
  };
  const create = async (separator?: string): Promise<void> => {
    await tables.create(name, {
      program: programs[0],
      separator,
      tableFormat: separator === undefined ? 1 : 2,
    });
  };
  const fill = async (): Promise<void> => {
    await edit([
      ...keys.map((key) => [key, { cents: 1_000, note: key }] as const),
      ['text', { cents: 'none' }],
    ]);
  };
  const filler = Array.from({ length: 150 }, (_, at) => `filler-${at}`);
  const steps = {
    orders: async () => {
      const batches = Array.from({ length: 1 + random.below(6) }, () => [transfer(), transfer()]);
      const ends = await Promise.all(batches.map((messages) => tables.apply(name, { messages })));
      const done = ends
        .map(({ version, order }, at) => ({
          version,
          place: order?.place ?? 0,
          batch: batches[at]!,
        }))
        .sort((a, b) => a.version - b.version || a.place - b.place);
      for (const { version, batch } of done) versions[version] = transferred(last(), batch);
    },
    bulk: async () => {
      const messages = Array.from({ length: 40 }, transfer);
      await tables.apply(name, { messages });
      versions.push(transferred(last(), messages));
    },
    each: async () => {
      await tables.apply(name, { each: { kind: 'interest' } });
      const rows = structuredClone(last());
      for (const row of Object.values(rows))
        if (typeof row.cents === 'number') row.cents += Math.floor(row.cents / 100);
      versions.push(rows);
    },
    // These two split and join pages.
    grow: () =>
      edit(filler.map((key) => [key, { cents: random.below(900), note: 'x'.repeat(1_000) }])),
    shrink: () => edit(filler.slice(random.below(9)).map((key) => [key, null])),
    program: async () => {
      programs.reverse();
      await tables.configure(name, { program: programs[0] });
    },
    failed: async () => {
      const messages = keys.map((key) => ({ key, message: { to: 'text', cents: 1 } }));
      await expect(tables.apply(name, { messages })).rejects.toMatchObject({
        code: 'TABLE_SENT_REFUSED',
      });
    },
    convert: async () => {
      await tables.convert(name);
      versions.push(last());
    },
    empty: async (separator?: string) => {
      await tables.delete(name);
      versions.push({});
      await create(separator);
      if (separator !== undefined) versions.push({});
    },
    recreate: async (separator?: string) => {
      await steps.empty(separator);
      await fill();
    },
  };
  await create(firstSeparator);
  await fill();
  return { random, versions, steps };
}

/** Compares the rows and the whole history of a mirror with the model. Returns its last version. */
export async function checkMirror(
  database: MirrorDatabase,
  prefix: string,
  model: readonly ModelRows[],
): Promise<number> {
  type Stored = { version: number; key: string; value: string | null };
  const select = (rest: string) => database.query<Stored>(`select * from ${prefix}_${rest}`);
  const applyTo = (rows: ModelRows, changes: readonly Stored[]): ModelRows => {
    for (const { key, value } of changes)
      if (value === null) delete rows[JSON.parse(`"${key}"`)];
      else rows[JSON.parse(`"${key}"`)] = JSON.parse(value);
    return rows;
  };
  const changes = await select('changes order by version, place');
  const versions = (await select('versions order by version')).map(({ version }) => version);
  const rows: ModelRows = {};
  for (const version of versions)
    expect(
      applyTo(
        rows,
        changes.filter((one) => one.version === version),
      ),
      `version ${version}`,
    ).toEqual(model[version]);
  expect(applyTo({}, await select('rows'))).toEqual(rows);
  expect(changes.filter(({ version }) => !versions.includes(version))).toEqual([]);
  return versions.at(-1) ?? -1;
}
