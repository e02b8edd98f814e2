// Goal: 10,000 generated queries match SQLite on the whole input, and the built module matches its
// sources.
// Method: as in generated.test.ts, with different linked tables for each thousand queries; a local
// rebuild.
import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { hasClang } from '../../../../programs/build.ts';
import { buildSqlSide, sqlSidePath } from '../../../../programs/runtime/sql/build.ts';
import { drawing, linkedTables, tryQuery } from './generated.ts';
import { openEngine } from './run-query.ts';

test.for([1, 2, 3, 4, 5, 6, 7, 8, 9, 10])(
  'batch %i of 1,000 generated queries matches SQLite',
  async (round) => {
    const linked = linkedTables(drawing(round));
    const program = await openEngine(linked);
    const seeds = Array.from({ length: 1_000 }, (_, at) => 1_000 * round + at);
    const faults = seeds.flatMap((seed) => tryQuery(program, linked, seed).fault ?? []);
    expect(faults.slice(0, 2)).toEqual([]);
  },
);

test('side.wasm is built from its sources', async (context) => {
  if (!hasClang()) context.skip('clang is missing');
  expect(Buffer.compare(await buildSqlSide(), readFileSync(sqlSidePath))).toBe(0);
});
