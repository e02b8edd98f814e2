/** The baseline of TPC-C: the same functions and schemas on one SQLite file, with a synced commit for each call. */
import { DatabaseSync } from 'node:sqlite';
import * as v from 'valibot';
import { checkConsistency, type TpccRow } from './consistency.ts';
import { data, type Name, schemas } from './source/data.ts';
import {
  delivery,
  inputs,
  newOrder,
  orderStatus,
  payment,
  stockLevel,
} from './source/transactions.ts';
import { population, type TpccCall, type TpccScale } from './workload.ts';

type SortedIndex = Record<'group' | 'sort', (row: unknown) => string | number>;

const logic = { newOrder, payment, orderStatus, delivery, stockLevel };

class SqliteRefusal extends Error {}

function refuse(code: string): never {
  throw new SqliteRefusal(code);
}

/** A collection of TPC-C has at most one index. */
function createCollection(sql: DatabaseSync, name: Name) {
  const [index] = Object.values(data.data.rows[name].indexes) as SortedIndex[];
  sql.exec(`create table ${name} (id text primary key, json text, grp, sort) without rowid`);
  if (index) sql.exec(`create index ${name}_index on ${name} (grp, sort)`);
  const select = sql.prepare(`select json from ${name} where id = ?`);
  const upsert = sql.prepare(`insert or replace into ${name} values (?, ?, ?, ?)`);
  const remove = sql.prepare(`delete from ${name} where id = ?`);
  const scan = sql.prepare(`select id, json from ${name} where grp = ? order by sort, id limit ?`);
  const get = (id: string): unknown => JSON.parse(`${select.get(id)?.json ?? null}`);
  const set = (id: string, value: unknown): unknown => {
    const row = v.parse(schemas[name], value);
    upsert.run(id, JSON.stringify(row), index?.group(row) ?? null, index?.sort(row) ?? null);
    return row;
  };
  return {
    get,
    set,
    delete: (id: string) => remove.run(id),
    insert: (id: string, value: unknown) => (get(id) ? refuse('row-exists') : set(id, value)),
    update: (id: string, change: (row: unknown) => unknown) =>
      set(id, change(get(id) ?? refuse('no-row'))),
    list: (_: string, { group, limit = 500 }: { group: string; limit?: number }) => ({
      rows: scan.all(group, limit).map(({ id, json }) => ({ id, value: JSON.parse(`${json}`) })),
    }),
  };
}

export function openSqliteTpcc(file: string, scale: TpccScale) {
  const sql = new DatabaseSync(file);
  sql.exec('pragma journal_mode = wal; pragma synchronous = full; pragma cache_size = -262144');
  const names = Object.keys(schemas) as Name[];
  const db = Object.fromEntries(names.map((name) => [name, createCollection(sql, name)]));
  sql.exec('begin');
  for (const name of names)
    for (const { id, value } of population(scale)[name]()) db[name]!.set(id, value);
  sql.exec('commit');
  function* rows(): Generator<TpccRow> {
    for (const name of names)
      for (const { id, json } of sql.prepare(`select id, json from ${name}`).all())
        yield { name, id: `${id}`, value: JSON.parse(`${json}`) };
  }
  return {
    /** Returns the call's refusal, or null. */
    send: async ({ type, input }: TpccCall): Promise<string | null> => {
      sql.exec('begin');
      try {
        logic[type](
          { db, refuse, timeMs: Date.now() } as never,
          v.parse(inputs[type], input) as never,
        );
        sql.exec('commit');
        return null;
      } catch (error) {
        sql.exec('rollback');
        if (error instanceof SqliteRefusal) return error.message;
        throw error;
      }
    },
    check: () => checkConsistency(rows()),
    close: () => sql.close(),
  };
}
