// Goal: a regular expression that ignores case matches the same letters as in DuckDB.
// Method: letters with no, one or several partners, each as a literal and in sets, against all the others.
import { expect, test } from 'vitest';
import { openDuckdb } from '../dialect/duckdb.ts';
import { loadQuery, resultOf } from './run.ts';

test('irregular letters are folded as in DuckDB', async () => {
  const letters = 'iIıİsSſßẞkK\u212aσςΣµμΜǄǅǆθϑϴΘåÅ\u212bωΩ\u2126éÉ1';
  const patterns = [
    ...[...letters].flatMap((letter) => [letter, `[${letter}]`, `[^${letter}]`]),
    ...['[[:upper:]]', '[[:^lower:]]', '\\w', '\\W', '[a-z]', '[Ā-ſ]'],
  ];
  const calls = patterns.map((pattern) => `regexp_replace('${letters}', '${pattern}', '', 'gi')`);
  const query = `select ${calls.map((call, at) => `${call} c${at}`)}`;
  const { ask, close } = await openDuckdb();
  const theirs = await ask(query).finally(close);
  const ours = await resultOf(await loadQuery(query, expect.unreachable, { dialect: 'duckdb' }));
  expect(ours.rows).toEqual(theirs);
});
