/** One table in DuckDB and for the engine, and the comparison of their answers. */
import { DuckDBDecimalValue, DuckDBInstance } from '@duckdb/node-api';
import { parseQuery } from '../../../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../../../node/engines/sql/planner/plan.ts';
import { drawing } from '../generated.ts';
import { openEngine, type Rows, rowBytes, runItems, type Table, table } from '../run-query.ts';
import { runRandom, scanned } from '../stages/local.ts';
import { dialectQuery } from './grammar.ts';

/** `m` is a decimal as a CSV file has it, which is a double for DuckDB. `p` is a declared one. */
export function sampleTable(seed: number): Table {
  const below = drawing(seed);
  const pick = <T>(...list: T[]): T => list[below(list.length)]!;
  const stamp = (): string =>
    new Date(
      Date.UTC(pick(1969, 1999, 2020, 2023, 2023), 11, 25 + below(70)) +
        pick(0, 1_000, 250) * below(86_400),
    )
      .toISOString()
      .replace('T', ' ')
      .replace(/\.?0*Z/, '');
  const rows = Array.from({ length: 25 }, (_, id) => [
    id,
    ...[
      pick('a', 'B', 'ab'),
      below(400) - 150,
      below(7) - 2,
      (below(1e9) - 4e8) / 7e6,
      (below(80) - 30) / 4,
      (below(400) - 100) / 20,
      stamp().slice(0, 10),
      stamp(),
      pick('true', 'false'),
      Array.from({ length: below(8) }, () => pick(...'aaabbA1é É,,')).join(''),
      pick(
        '12',
        ' -7 ',
        '2.5',
        '1e2',
        '1234.56',
        'x',
        '',
        '3x',
        '2024-02-29',
        '2023-02-29',
        '5/11/2021',
        '2021-1-5 10:30',
      ),
    ].map((cell) => (below(9) === 0 ? null : cell)),
  ]);
  const made = table(
    't',
    'id integer, g text, n integer, k integer, x real, m decimal, p decimal, d date, ts timestamp, b boolean, s text, v text',
    rows,
  );
  return {
    ...made,
    columns: made.columns.map((one) => (one.name === 'p' ? { ...one, notation: 'declared' } : one)),
  };
}

/** Booleans are 1 and 0 here, or spelled as in the file, and NaN is NULL. */
function isSame(ours: unknown, theirs: unknown): boolean {
  if (theirs === null || Number.isNaN(theirs)) return ours === null;
  if (typeof theirs === 'boolean') return `${ours}` === `${theirs}` || `${ours}` === `${+theirs}`;
  if (typeof theirs === 'bigint') return typeof ours !== 'string' && `${ours}` === `${theirs}`;
  const number = theirs instanceof DuckDBDecimalValue ? theirs.toDouble() : theirs;
  if (typeof number !== 'number') return ours === `${theirs}`;
  return (
    ours !== null &&
    typeof ours !== 'string' &&
    Math.abs(Number(ours) - number) <= 1e-9 + 1e-11 * Math.abs(number)
  );
}

export function firstDifference(
  ours: Rows,
  theirs: readonly (readonly unknown[])[],
): string | null {
  if (ours.length !== theirs.length) return `${ours.length} rows, not ${theirs.length}`;
  const at = ours.findIndex(
    (row, at) =>
      row.length !== theirs[at]!.length ||
      !row.every((cell, column) => isSame(cell, theirs[at]![column])),
  );
  return at < 0
    ? null
    : `${ours[at]!.map(String).join('|')}, not ${theirs[at]!.map(String).join('|')}`;
}

export async function openDuckdb() {
  const database = await DuckDBInstance.create(':memory:', {
    threads: '1',
    autoinstall_known_extensions: 'false',
  });
  const connection = await database.connect();
  return {
    ask: async (query: string) => (await connection.runAndReadAll(query)).getRows(),
    close: (): void => {
      connection.closeSync();
      database.closeSync();
    },
  };
}

export async function openComparison(seed: number) {
  const input = sampleTable(seed);
  const [program, { ask, close }] = await Promise.all([openEngine(), openDuckdb()]);
  await ask(`create table t (id int, g text, n int, k int, x double, m double, p decimal(6, 2), d date, ts timestamp, b boolean, s text, v text);
    insert into t values ${input.values.map((row) => `(${row.map((cell) => (cell === null ? 'null' : `'${cell}'`))})`)}`);
  /** @param count - The number of items, if the query can be split. */
  const run = (query: string, count = 2) => {
    const { parameters, whyWhole } = planQuery(parseQuery(query), {
      input,
      linked: [],
      options: null,
    });
    const length = whyWhole === null ? count : 1;
    const items = Array.from({ length }, (_, item) =>
      rowBytes(input.values.filter((_, at) => at % length === item)),
    );
    return { ...runItems(program, parameters, items), whyWhole };
  };
  const difference = async (
    query: string,
    answer = async () => run(query).result.rows,
  ): Promise<string | null> => {
    const expected = await ask(query);
    return answer().then((rows) => firstDifference(rows, expected), String);
  };
  /** The differences for generated queries, each as one job or as a random plan of stages. */
  const faults = async (first: number, count: number, isStaged = false): Promise<string[]> => {
    const found: string[] = [];
    for (let at = first; at < first + count; at++) {
      const draw = drawing(at);
      const query = dialectQuery(draw);
      const staged = async () => (await runRandom(query, [scanned(input, 2, draw)], draw)).rows;
      const fault = await difference(query, isStaged ? staged : undefined);
      if (fault !== null) found.push(`${query}\n${fault}`);
    }
    return found;
  };
  return { faults, run, difference, close };
}
