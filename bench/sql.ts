/** Measure one execution of SQL queries against the `sqlite3` shell and native DuckDB. */
import { spawnSync } from 'node:child_process';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { removeTemporaryFolder, temporaryFolder } from '../node/base/temporary.ts';
import { sqlEngine } from '../node/engines/sql/engine.ts';
import { withTables } from '../node/engines/sql/linked-tables.ts';
import { parseQuery } from '../node/engines/sql/planner/parse.ts';
import { planQuery } from '../node/engines/sql/planner/plan.ts';
import { readSqlResult } from '../node/engines/sql/result.ts';
import type { LinkedTable, SqlType } from '../node/engines/sql/table.ts';
import type { CallResult } from '../node/sandbox/executor/instance.ts';
import {
  combine,
  mapItem,
  type OpenedProgram,
  openProgram,
  render,
} from '../node/sandbox/executor/program.ts';
import { utf8 } from '../protocol/bytes.ts';
import { fuelCallMax, itemBytesTarget } from '../protocol/params.ts';
import type { Benchmark, Effort, Row } from './benchmark.ts';
import { interleave, paired, processor, spread } from './measure.ts';

const [orderCount, userCount] = [1_000_000, 20_000];

/** It keeps bytes: a million strings would make each collection of old instances slow. */
function sample(
  name: string,
  types: Readonly<Record<string, SqlType>>,
  lines: string[],
): LinkedTable {
  return {
    name,
    columns: Object.entries(types).map(([name, type]) => ({ name, type })),
    rows: utf8(`${lines.join('\n')}\n`),
  };
}

function sqlSamples(): { orders: LinkedTable; users: LinkedTable } {
  let state = 1;
  const draw = (below: number): number => {
    state = (state * 48_271) % 2_147_483_647;
    return state % below;
  };
  const twoDigits = (most: number): string => String(1 + draw(most)).padStart(2, '0');
  const order = (_: unknown, id: number): string =>
    [
      ...[id, `2026-${twoDigits(12)}-${twoDigits(28)}`, `group${draw(50)}`, `u${draw(userCount)}`],
      ...[draw(1_000), (draw(2_000_000) - 500_000) / 100, `/shop/item/${draw(5_000)}`],
    ].join('\t');
  const user = (_: unknown, id: number): string => `u${id}\tcountry${draw(30)}`;
  const types = {
    id: 'integer',
    day: 'text',
    g: 'text',
    uid: 'text',
    n: 'integer',
    x: 'real',
    path: 'text',
  } as const;
  return {
    orders: sample('orders', types, Array.from({ length: orderCount }, order)),
    users: sample(
      'users',
      { uid: 'text', country: 'text' },
      Array.from({ length: userCount }, user),
    ),
  };
}

const sqlQueries: readonly { what: string; text: string }[] = [
  {
    what: '50 groups',
    text: 'select g, count(*), avg(x) from orders group by g',
  },
  {
    what: 'a filter',
    text: 'select sum(x), min(x), max(x) from orders where n > 500',
  },
  { what: 'top 5 rows', text: 'select * from orders order by x desc limit 5' },
  {
    what: 'expressions',
    text: "select substr(path, 1, 12), sum(n * x) from orders where uid like 'u1%' group by 1",
  },
  { what: '20,000 groups', text: 'select uid, sum(x) from orders group by uid' },
  { what: 'count(distinct)', text: 'select g, count(distinct n) from orders group by g' },
  {
    what: 'a join with 20,000 rows',
    text: 'select country, sum(x) from orders join users using (uid) group by 1',
  },
];

function itemsOf({ rows }: LinkedTable): Uint8Array[] {
  const items: Uint8Array[] = [];
  for (let rest = rows; rest.length > 0; rest = rest.subarray(items.at(-1)!.length))
    items.push(rest.subarray(0, rest.lastIndexOf(10, itemBytesTarget - 1) + 1));
  return items;
}

function returned(result: CallResult): Uint8Array {
  if (!result.ok) throw new Error(result.reason);
  return result.value;
}

/** All maps, a fold from the left and the rendering, metered; returns the number of rows. */
function execute(
  program: OpenedProgram,
  parameters: Uint8Array,
  items: readonly Uint8Array[],
): number {
  const map = (item: Uint8Array): Uint8Array =>
    returned(mapItem(program, parameters, item, fuelCallMax));
  let value = map(items[0]!);
  for (const item of items.slice(1))
    value = returned(combine(program, value, map(item), fuelCallMax));
  return readSqlResult(returned(render(program, parameters, value, fuelCallMax))).rows.length;
}

/** The commands with which each peer reads the files of the tables, and answers the query. */
const peers: Readonly<Record<string, (tables: readonly LinkedTable[], text: string) => string[]>> =
  {
    sqlite3: (tables, text) => [
      ...['-csv', ':memory:'],
      ...tables.flatMap(({ name, columns }) => [
        `create table ${name} (${columns.map((column) => `${column.name} ${column.type}`)})`,
        `.import --skip 1 ${name}.csv ${name}`,
      ]),
      text,
    ],
    duckdb: (tables, text) => {
      const files = tables.map(({ name }) => `${name} as (from '${name}.csv')`);
      return ['-csv', '-noheader', '-c', `set threads = 1; with ${files} ${text}`];
    },
  };

async function run(effort: Effort): Promise<readonly Row[]> {
  const { orders, users } = sqlSamples();
  const items = itemsOf(orders);
  const megabytes = items.reduce((sum, item) => sum + item.length, 0) / 1e6;
  const installed = Object.keys(peers).filter(
    (name) => spawnSync(name, ['--version']).status === 0,
  );
  const engine = await sqlEngine();
  const alone = openProgram(engine);
  const joined = openProgram(withTables(engine, [users]));
  const cwd = temporaryFolder('sql');
  try {
    for (const { name, columns, rows } of [orders, users]) {
      const titles = columns.map((column) => column.name).join(',');
      await writeFile(join(cwd, `${name}.csv`), [
        `${titles}\n`,
        rows.map((byte) => (byte === 9 ? 44 : byte)),
      ]);
    }
    const rows: Row[] = [];
    for (const { what, text } of sqlQueries) {
      const query = parseQuery(text);
      const linked = query.tables.includes(users.name) ? [users] : [];
      const { parameters } = planQuery(query, { input: orders, linked, options: null });
      const ours = (): number => execute(linked.length > 0 ? joined : alone, parameters, items);
      const rowCount = ours();
      const theirs = (name: string) => (): void => {
        const words = peers[name]!([orders, ...linked], text);
        const { stdout, stderr } = spawnSync(name, words, {
          cwd,
          encoding: 'utf8',
          maxBuffer: 2 ** 26,
        });
        if (stdout.split('\n').length !== rowCount + 1)
          throw new Error(`${name} differs: ${stderr}`);
      };
      const acts = Object.fromEntries([
        ['ours', ours],
        ...installed.map((name) => [name, theirs(name)]),
      ]);
      const taken = await interleave<string>(effort.runs(3), acts);
      const speeds = (name: string): number[] =>
        processor(taken[name]!).map((ms) => (megabytes / ms) * 1_000);
      if (installed.length === 0) rows.push({ what, unit: 'MB/s', figure: spread(speeds('ours')) });
      for (const name of installed) {
        rows.push(paired(what, 'MB/s', speeds('ours'), { name, values: speeds(name) }));
      }
    }
    return rows;
  } finally {
    await removeTemporaryFolder(cwd);
  }
}

export const sql: Benchmark = {
  name: 'sql',
  question:
    'How many megabytes of a table does one execution of a query take in a second of processor time?',
  run,
};
