/** Generates tables and queries from a seed, and compares the engine with `node:sqlite` on them. */

import { isDeepStrictEqual } from 'node:util';
import { legacyVersions } from '../../../../node/engines/sql/features.ts';
import { parseQuery } from '../../../../node/engines/sql/planner/parse.ts';
import { planQuery } from '../../../../node/engines/sql/planner/plan.ts';
import type { SqlResult, SqlValue } from '../../../../node/engines/sql/result.ts';
import type { OpenedProgram } from '../../../../node/sandbox/executor/program.ts';
import { sameBytes } from '../../../../protocol/bytes.ts';
import { withCorrections } from './corrections.ts';
import { sqliteAnswer } from './oracle.ts';
import { type Rows, rowBytes, runItems, type Table, table } from './run-query.ts';

/** Returns a random integer from 0 up to, but not including, the argument. */
export type Draw = (below: number) => number;

export function drawing(seed: number): Draw {
  let state = Math.imul(seed + 1, 0x9e3779b1);
  return (below) => {
    state = (state + 0x6d2b79f5) | 0;
    let bits = Math.imul(state ^ (state >>> 16), 0x21f0aaad);
    bits = Math.imul(bits ^ (bits >>> 15), 0x735a2d97);
    return ((bits ^ (bits >>> 15)) >>> 0) % below;
  };
}

export const pick = <T>(draw: Draw, list: readonly T[]): T => list[draw(list.length)]!;
export const some = <T>(count: number, make: () => T): T[] => Array.from({ length: count }, make);

const texts = [
  ...['a', 'A', 'b', 'ab', '', ' ', '1', '01', '2', '2.0', ' 2', '1e1', '3 apples', "it's", '"'],
  ...['tab\there', 'two\nlines', 'back\\slash', '\\e', 'é', '日本語', '😀', '%', '\u0001'],
  ...['a long common prefix 1', 'a long common prefix 2', 'x'.repeat(70), 'x'.repeat(71)],
];
const reals = [0.1, 0.2, 0.3, 1, 2, -1, 0, 2.5, 1e16, -1e16, 1e-7, 1e300, -1e300, 5e-324, 2 ** 53];
const large = [
  2n ** 63n - 1n,
  -(2n ** 63n) + 1n,
  2n ** 53n,
  2n ** 53n + 1n,
  12345678n,
  -123456789n,
];

function tableOf(draw: Draw, count: number, cells: readonly (() => SqlValue)[]): Rows {
  return some(count, () => cells.map((cell) => (draw(7) === 0 ? null : cell())));
}

export function inputTable(draw: Draw): Table {
  const few = some(1 + draw(6), () => pick(draw, texts));
  const rows = tableOf(draw, pick(draw, [0, 1, 5, 20, 20, 40, 40, 40, 60, 450]), [
    () => BigInt(draw(5)),
    () => pick(draw, few),
    () => BigInt(draw(200) - 100),
    () => (draw(2) ? (draw(20_000) - 5_000) / 100 : draw(9) - 2),
    () => (draw(2) ? pick(draw, reals) : draw(1e9) / (1 + draw(1e6))),
    () => pick(draw, texts),
    () => pick(draw, large),
    () => `20${10 + draw(3)}-0${1 + draw(9)}-1${draw(9)}`,
    () => JSON.stringify({ a: draw(3), list: some(draw(3), () => draw(4)) }),
  ]);
  const columns =
    'k integer, g text, n integer, x real, y real, s text, big integer, day text, j text';
  return table('t.csv', columns, rows);
}

export function linkedTables(draw: Draw): Table[] {
  const key = (): bigint => BigInt(draw(7));
  const text = (): string => pick(draw, texts.slice(0, 12));
  return [
    table(
      'u.csv',
      'k integer, label text, w real',
      tableOf(draw, 9, [key, text, () => draw(6) / 2]),
    ),
    table('v.csv', 'code text, m integer', tableOf(draw, 14, [text, key])),
  ];
}

/** The leaves that expressions are built from. */
type Leaves = { readonly numbers: readonly string[]; readonly texts: readonly string[] };

function numberOf(draw: Draw, leaves: Leaves, depth: number): string {
  if (depth === 0 || draw(2)) return pick(draw, leaves.numbers);
  const number = (): string =>
    draw(3) ? numberOf(draw, leaves, depth - 1) : pick(draw, ['0', '1', '2', '7', '0.5', '(-3)']);
  return pick(draw, [
    () => `${number()} ${pick(draw, ['+', '-', '*', '/', '%'])} ${number()}`,
    () => `(${number()} + ${number()})`,
    () => `- ${pick(draw, leaves.numbers)}`,
    () => `round(${number()}, 1)`,
    () => `abs(${number()} % 1000)`,
    () => `cast(${number()} as real)`,
    () => `cast(${textOf(draw, leaves, depth - 1)} as integer) % 100`,
    () => `length(${textOf(draw, leaves, depth - 1)})`,
    () => `(${conditionOf(draw, leaves, depth - 1)})`,
    () => `case when ${conditionOf(draw, leaves, depth - 1)} then 0.25 else 1.0 * ${number()} end`,
  ])();
}

function textOf(draw: Draw, leaves: Leaves, depth: number): string {
  if (depth === 0 || draw(2)) return pick(draw, leaves.texts);
  const text = (): string => textOf(draw, leaves, depth - 1);
  return pick(draw, [
    () => `${pick(draw, ['lower', 'UPPER', 'trim', 'typeof', 'quote'])}(${text()})`,
    () => `substr(${text()}, 1, ${1 + draw(7)})`,
    () => `${text()} || '-' || ${text()}`,
    () => `coalesce(${text()}, 'none')`,
    () => `cast(${text()} as text)`,
    () => `iif(${conditionOf(draw, leaves, depth - 1)}, 'yes', ${text()})`,
  ])();
}

function conditionOf(draw: Draw, leaves: Leaves, depth: number): string {
  const isText = draw(3) === 0;
  const value = (): string => (isText ? textOf : numberOf)(draw, leaves, depth);
  // One constant in six has the other type, which SQLite converts according to the column's affinity.
  const constant = (): string =>
    isText === draw(6) > 0
      ? `'${pick(draw, texts).replaceAll("'", "''")}'`
      : pick(draw, ['0', '1', '2', '2.0', '-20', '0.3', '2.5', '50', '1e16', '9007199254740993']);
  const not = pick(draw, ['', '', 'not ']);
  const op = pick(draw, ['=', '<', '<=', '>', '>=', '<>', '!=', '==', 'is', 'is not']);
  const inner = (): string => conditionOf(draw, leaves, Math.max(0, depth - 1));
  return pick(draw, [
    () => `${value()} ${op} ${constant()}`,
    () => `${value()} ${op} ${constant()}`,
    () => `${constant()} ${op} ${value()}`,
    () => `${value()} ${op} ${pick(draw, [...leaves.numbers, ...leaves.texts])}`,
    () => `${value()} ${not}between ${constant()} and ${constant()}`,
    () => `${value()} ${not}in (${some(draw(4), constant)})`,
    () => `${value()} ${pick(draw, ['is null', 'is not null', 'notnull', 'isnull'])}`,
    () => `${pick(draw, leaves.texts)} ${not}like '${pick(draw, ['a%', '%2%', '_'])}'`,
    () => `${inner()} and ${inner()}`,
    () => `${not}(${inner()} or ${inner()})`,
  ])();
}

const own: Leaves = {
  numbers: ['t.k', 'n', 'x', 'y', '"n"', 'T.X', "(j ->> '$.a')"],
  texts: ['g', 's', 't.g', 'day', "strftime('%Y', day)"],
};

function sourceOf(draw: Draw): { from: string; leaves: Leaves; starWidth: number } {
  const kind = pick(draw, ['', '', 'left ', 'left ', 'cross ', 'right ', 'full ']);
  const on = pick(draw, ['t.k = u.k', 'g = label', 's = u.k', 'x = u.k and g = label', 'n < w']);
  const withU = { numbers: [...own.numbers, 'w', 'u.k'], texts: [...own.texts, 'label'] };
  const joined = (from: string, starWidth = 12, leaves: Leaves = withU) => ({
    from,
    leaves,
    starWidth,
  });
  if (draw(5) < 3) return joined("'t.csv' t", 9, own);
  return pick(draw, [
    joined(`'t.csv' t ${kind}join "u.csv" u on ${on}`),
    joined(`'u.csv' u ${kind}join 't.csv' as t on ${on}`),
    joined(`'t.csv' t ${kind}join 'u.csv' u using (k)`, 11, { ...withU, numbers: ['k', 'x', 'w'] }),
    joined(`'u.csv' u natural ${kind}join 't.csv' t`, 11, { ...withU, numbers: ['k', 'n', 't.k'] }),
    joined(`'t.csv' t ${kind}join 'u.csv' u on ${on} left join 'v.csv' v on code = t.k`, 14),
    joined(`'v.csv' v join 't.csv' t on m = s ${kind}join 'u.csv' u on u.k = m`, 14),
    joined("'t.csv' t, json_each(j, '$.list') e", 0, { ...own, numbers: ['e.value', 'n', 'x'] }),
  ]);
}

/** 1 in some rows and 1.0 in others: SQLite keeps whichever comes first. */
export const mixed = 'iif(n % 2, t.k, t.k * 1.0)';

function aggregateOf(draw: Draw, leaves: Leaves, depth: number): { text: string; isText: boolean } {
  const name = pick(draw, ['count', 'count', 'sum', 'SUM', 'avg', 'total', 'min', 'max']);
  const filter = draw(6) ? '' : ` filter (where ${conditionOf(draw, leaves, 0)})`;
  if (name === 'count' && draw(2)) return { text: `count(*)${filter}`, isText: false };
  const isText = draw(4) === 0;
  const isLarge = !isText && draw(8) === 0 && name.toLowerCase() !== 'sum';
  const argument = isLarge ? 'big' : (isText ? textOf : numberOf)(draw, leaves, depth);
  const text = `${name}(${draw(4) ? '' : 'distinct '}${argument})${filter}`;
  return { text, isText: isText && name.startsWith('m') };
}

type Core = { columns: string[]; rest: string; sortable: readonly string[]; width: number };

function groupsOf(draw: Draw, leaves: Leaves): Core {
  // Queries with only plain columns take a separate code path in the engine.
  const depth = draw(2);
  const keys = some(draw(3), () => {
    const isText = draw(2) === 0;
    return { text: isText ? textOf(draw, leaves, depth) : numberOf(draw, leaves, depth), isText };
  });
  const aggregates = some(1 + draw(3), () => aggregateOf(draw, leaves, 2 * depth));
  const parts = [...keys, ...aggregates, aggregateOf(draw, leaves, 2 * depth)];
  const of = (isText: boolean): string[] =>
    parts.filter((part) => part.isText === isText).map(({ text }) => `(${text})`);
  const after = { numbers: [...of(false), 'count(*)'], texts: [...of(true), 'min(g)'] };
  const columns = [...keys, ...aggregates].map(({ text }, at) =>
    draw(2) ? text : `${text} as c${at}`,
  );
  const terms = keys.map(({ text }, at) =>
    pick(draw, [text, `${at + 1}`, columns[at] === text ? text : `c${at}`]),
  );
  if (draw(3) === 0) columns.push((draw(2) ? numberOf : textOf)(draw, after, 2));
  if (draw(10) === 0) columns.push(`${pick(draw, ['min(', 'max(', 'sum(distinct '])}${mixed})`);
  if (draw(10) === 0) terms.push(columns[columns.push(mixed) - 1]!);
  const aliases = columns.flatMap((column) => /c\d$/.exec(column) ?? []);
  const seen = { ...after, numbers: [...after.numbers, ...aliases] };
  const having = draw(4) ? '' : ` having ${conditionOf(draw, seen, 1)}`;
  const rest = `${terms.length > 0 ? ` group by ${terms.join(', ')}` : ''}${having}`;
  return { columns, rest, sortable: [...seen.numbers, ...seen.texts], width: columns.length };
}

function rowsOf(draw: Draw, leaves: Leaves, starWidth: number): Core {
  const value = (): string => (draw(9) ? (draw(2) ? numberOf : textOf)(draw, leaves, 2) : 'big');
  const columns = some(1 + draw(3), value).map((text, at) => (draw(2) ? text : `${text} c${at}`));
  if (draw(12) === 0) columns.push(mixed);
  const aliases = columns.flatMap((column) => /c\d$/.exec(column) ?? []);
  let width = columns.length;
  if (starWidth > 0 && draw(5) === 0) {
    // SQLite versions differ in what `t.*` returns for a USING column.
    const star = starWidth === 11 ? '*' : pick(draw, ['*', 't.*']);
    columns.splice(draw(width + 1), 0, star);
    width += star === '*' ? starWidth : 9;
  }
  return { columns, rest: '', sortable: [...aliases, ...some(3, value)], width };
}

/** A two-column query that cannot be split, usually wrapped around one that could be. */
function wholeOf(draw: Draw, source: string, leaves: Leaves): string {
  const [number, text] = [numberOf(draw, leaves, 1), textOf(draw, leaves, 1)];
  const sum = pick(draw, ['sum', 'avg', 'total']);
  const inner = `select ${text} as a, ${number} as b ${source}`;
  const frame = 'partition by a order by b rows between 2 preceding and current row';
  return pick(draw, [
    `select a, ${sum}(b) from (${inner}) group by a`,
    `with w as (${inner}) select a, (select ${sum}(b) from w o where o.a = w.a) from w`,
    `with w(p, q) as (${inner}) select p, rank() over (order by q) from w`,
    `select a, ${sum}(b * 1.0) over (${frame}) from (${inner})`,
    `${inner} union all select code, m from 'v.csv'`,
    `select p.g, count(*) from 't.csv' p join 't.csv' q on p.k = q.n or p.s = q.g group by 1`,
    `select g, (select count(*) from 'v.csv' where code in (t.s, t.k)) from 't.csv' t`,
  ]);
}

/** A query, and the same query with an ORDER BY that fully determines the row order. */
export function queryOf(draw: Draw): { text: string; ordered: string } {
  const { from, leaves, starWidth } = sourceOf(draw);
  const conditions = some(pick(draw, [0, 0, 0, 1, 1, 1, 2]), () =>
    draw(10)
      ? conditionOf(draw, leaves, draw(2))
      : pick(draw, [
          "t.k in (select m from 'v.csv')",
          "exists (select 1 from 'v.csv' z where z.code = s)",
        ]),
  );
  const source = `from ${from}${conditions.length > 0 ? ` where ${conditions.join(' and ')}` : ''}`;
  if (draw(10) === 0) {
    const text = `${wholeOf(draw, source, leaves)} order by 1, 2`;
    return { text, ordered: text };
  }
  const isDistinct = draw(5) === 0;
  const { columns, rest, sortable, width } =
    draw(5) < 3 ? groupsOf(draw, leaves) : rowsOf(draw, leaves, starWidth);
  const order = some(draw(3), () => {
    const term = isDistinct || draw(2) ? 1 + draw(width) : pick(draw, sortable);
    return `${term}${pick(draw, ['', ' desc', ' asc nulls last', ' desc nulls first'])}`;
  });
  const limit = pick(draw, [
    '',
    '',
    '',
    ` limit ${draw(9)}`,
    ' limit 3 offset 2',
    ' limit -1 offset 1',
  ]);
  const head = `select ${isDistinct ? 'distinct ' : ''}${columns.join(', ')} ${source}${rest}`;
  const all = [...order, ...Array.from({ length: width }, (_, at) => at + 1)];
  return {
    text: `${head}${order.length > 0 ? ` order by ${order.join(', ')}` : ''}${limit}`,
    ordered: `${head} order by ${all.join(', ')}${limit}`,
  };
}

/** The rows, shuffled and split randomly into items. */
function divided(draw: Draw, rows: Rows): Uint8Array[] {
  const items = some(1 + draw(4), (): Rows[number][] => []);
  for (const row of rows) {
    const item = pick(draw, items);
    item.splice(draw(item.length + 1), 0, row);
  }
  return items.map(rowBytes);
}

export type Trial = {
  readonly text: string;
  readonly way: string;
  readonly rowCount: number;
  /** Null if the engine agrees with SQLite, and with itself when the rows are split differently. */
  readonly fault: string | null;
};

/** Faults to inject, which the comparison must detect. */
export type Twin = {
  readonly hasFloatSums?: boolean;
  readonly losesRow?: boolean;
  readonly lacksCorrections?: boolean;
};

export function tryQuery(
  program: OpenedProgram,
  linked: readonly Table[],
  seed: number,
  { hasFloatSums = false, losesRow = false, lacksCorrections = false }: Twin = {},
): Trial {
  const draw = drawing(seed);
  const input = inputTable(draw);
  const plan = (text: string) => planQuery(parseQuery(text), { input, linked, options: null });
  // Some queries compare strings with numbers, which the planner refuses.
  let generated = queryOf(draw);
  for (let tries = 0; tries < 30; tries++)
    try {
      plan(generated.text);
      break;
    } catch (error) {
      if ((error as { code?: string }).code !== 'SQL_CELL') throw error;
      generated = queryOf(draw);
    }
  const isWhole = plan(generated.text).whyWhole !== null;
  const text = isWhole ? generated.ordered : generated.text;
  const tables = [input, ...linked];
  const reference = lacksCorrections
    ? generated.ordered
    : withCorrections(generated.ordered, tables);
  const expected = sqliteAnswer(tables, reference, !hasFloatSums);
  const { parameters } = plan(text);
  const rows = input.values.slice(losesRow ? 1 : 0);
  const [first, second] = some(isWhole ? 1 : 2, () =>
    runItems(program, parameters, isWhole ? [rowBytes(rows)] : divided(draw, rows), draw),
  );
  const comparable = ({ columns, rows: all }: SqlResult): unknown => {
    const alike = (value: SqlValue): SqlValue =>
      typeof value === 'bigint' ? Number(value) : value;
    return [columns, text.includes(mixed) ? all.map((row) => row.map(alike)) : all];
  };
  const shown = (result: SqlResult): string =>
    JSON.stringify(result, (_, value) => (typeof value === 'bigint' ? `${value}n` : value));
  let fault: string | null = null;
  if (!isDeepStrictEqual(comparable(first!.result), comparable(expected)))
    fault = `${shown(first!.result)}\ninstead of\n${shown(expected)}`;
  else if (second && !sameBytes(first!.value, second.value))
    fault = 'the value depends on the division';
  const { shape, partial } = JSON.parse(new TextDecoder().decode(parameters));
  const way = partial === '' ? 'direct' : shape.mode;
  return {
    text,
    way,
    rowCount: expected.rows.length,
    fault: fault && `seed ${seed}: ${text}\n${fault}`,
  };
}

/**
 * The parameters of a generated query. plan.test.ts pins them, and therefore also pins this generator.
 */
export function generatedPlan(linked: readonly Table[], seed: number): Uint8Array {
  const draw = drawing(seed);
  const input = inputTable(draw);
  return planQuery(parseQuery(queryOf(draw).text), {
    input,
    linked,
    options: null,
    versions: legacyVersions,
  }).parameters;
}
