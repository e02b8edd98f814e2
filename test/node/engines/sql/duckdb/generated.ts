/** Compares generated queries with DuckDB, over a table with NULLs, empty values and extremes. */

import type { LoadedTable } from '../../../../../node/engines/sql/load-tables.ts';
import { openDuckdb, sampleTable } from '../dialect/duckdb.ts';
import { dialectQuery } from '../dialect/grammar.ts';
import { drawing } from '../generated.ts';
import { scanned } from '../stages/local.ts';
import { duckdbGrammar } from './grammar.ts';
import { asRefusal, differenceOf, resultOf, warningsOf, withQuery } from './run.ts';

/** Further columns: the name, the type here, the notation, DuckDB's type, and the cells. */
const extras = [
  [
    'big',
    'integer',
    undefined,
    'bigint',
    ['9223372036854775807', '-9223372036854775807', '0', '4294967296', '-1'],
  ],
  [
    'e',
    'real',
    undefined,
    'double',
    ['1e308', '-1e-300', '5e-324', '0', '1e16', '0.00001', '0.30000000000000004', '-1', '1'],
  ],
  [
    'u',
    'text',
    undefined,
    'text',
    ['', ' ', 'Straße', 'ÉvrY\u00a0', '5%', 'a_b', 'µıǅς', '日本', 'a"b\\', '\t1', '%a%'],
  ],
  [
    'w',
    'text',
    undefined,
    'text',
    [
      '1_000',
      '0x1F',
      'true',
      'N',
      'wahr',
      '+5',
      '.5',
      '5.',
      '99999999999999999999',
      '2024-01-05T10:00:00+02:00',
      '2024/1/5',
      '1,5',
    ],
  ],
  [
    'j',
    'text',
    undefined,
    'text',
    [
      '{"a": 1.50, "b": [1, "x", null], "c d": true}',
      '{"a": "\\u00e9\\n", "b": [], "o": {"k": -1e2}}',
      '{"a": null}',
      '[1, [2]]',
      '"a"',
      '{}',
    ],
  ],
  ['l', 'text', 'integer[]', 'bigint[]', ['[]', '[3,1,2,1]', '[null]', '[7,null,-2]']],
  ['tags', 'text', 'text[]', 'text[]', ['[]', '["b","a","B"]', '["a,b","",null]', '["é"]']],
] as const;

export async function openGenerated(seed: number) {
  const base = sampleTable(seed);
  const columns = [
    ...base.columns,
    ...extras.map(([name, type, notation]) => ({ name, type, notation })),
  ];
  const values = base.values.map((row, at) => [
    ...row,
    ...extras.map(([, , , , cells]) => cells[(at + seed) % (cells.length + 1)] ?? null),
  ]);
  const reader = { check: () => [] };
  const tables = [
    {
      ...scanned({ name: 't', columns, values }, 2),
      nulls: [],
      read: { reader, notes: [] },
      rowCount: values.length,
    } as unknown as LoadedTable,
  ];
  const { ask, close } = await openDuckdb();
  await ask(`create table t (id int, g text, n int, k int, x double, m double, p decimal(6, 2), d date, ts timestamp, b boolean, s text, v text, ${extras.map(([name, , , type]) => `${name} ${type}`)});
    insert into t values ${values.map((row) => `(${row.map((cell) => (cell === null ? 'null' : `'${cell}'`))})`)}`);

  /** Every tenth query runs in random stages. Each also runs without a dialect. */
  const compare = async (first: number, count: number) => {
    const found = {
      answered: 0,
      warned: 0,
      names: new Set<string>(),
      refused: [] as string[],
      different: [] as string[],
      silent: [] as string[],
    };
    for (let at = first; at < first + count; at++) {
      const draw = drawing(at);
      const marked = dialectQuery(draw, duckdbGrammar);
      const query = marked.replaceAll('⟦', '(').replaceAll('⟧', ')');
      const theirs = await ask(
        marked.replaceAll('⟦', 'nullif((').replaceAll('⟧', ") + 0e0, 'nan'::double)"),
      ).catch(() => null);
      if (theirs === null) continue;
      found.answered++;
      const run = async (options = {}, isStaged = false) =>
        resultOf(withQuery(query, tables, options), isStaged ? draw : undefined);
      const ours = await run({ dialect: 'duckdb' }, at % 10 === 0).catch(asRefusal);
      const fault = typeof ours === 'string' ? ours : differenceOf(ours.rows, theirs);
      if (fault !== null)
        found[typeof ours === 'string' ? 'refused' : 'different'].push(
          `${at}: ${query}\n  ${fault}`,
        );
      else for (const name of query.match(/\w+(?=\()/g) ?? []) found.names.add(name);
      const plain = await run().catch(asRefusal);
      const change = typeof plain === 'string' ? null : differenceOf(plain.rows, theirs);
      if (change === null) continue;
      if ((await warningsOf(withQuery(query, tables, {}))).length > 0) found.warned++;
      else found.silent.push(`${at}: ${query}\n  ${change}`);
    }
    return found;
  };
  return { compare, close };
}
