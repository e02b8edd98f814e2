// Goal: generated queries over generated tables match SQLite on the whole input, however the rows are
// split and ordered.
// Method: `node:sqlite` with exact sums is the oracle; a lost row and rounded sums must be detected.

import { expect, test } from 'vitest';
import { rounds, seedsUpTo } from '../../../support/effort.ts';
import { drawing, linkedTables, type Twin, tryQuery } from './generated.ts';
import { openEngine } from './run-query.ts';

const linked = linkedTables(drawing(0));
const program = await openEngine(linked);
const seeds = Array.from({ length: 300 }, (_, seed) => seed);

test.each([0, ...seedsUpTo(rounds(10, 0))])(
  'generated queries match SQLite: tables %i',
  async (round) => {
    const tables = linkedTables(drawing(round));
    const engine = await openEngine(tables);
    const trials = Array.from({ length: rounds(1_000, 300) }, (_, at) =>
      tryQuery(engine, tables, 1_000 * round + at),
    );
    expect(trials.flatMap(({ fault }) => fault ?? []).slice(0, 2)).toEqual([]);
    for (const way of ['direct', 'groups', 'rows', 'whole'])
      expect(trials.filter((one) => one.way === way && one.rowCount > 0).length).toBeGreaterThan(4);
  },
);

test.for<Twin>([{ losesRow: true }, { hasFloatSums: true }])(
  'the injected fault %j is detected',
  (twin) => {
    expect(seeds.some((seed) => tryQuery(program, linked, seed, twin).fault !== null)).toBe(true);
  },
);

test('codes and JSON fields differ from SQLite without the corrections', async () => {
  const others = linkedTables(drawing(1));
  const engine = await openEngine(others);
  for (const seed of [1_256, 1_349, 1_937]) {
    expect(tryQuery(engine, others, seed).fault).toBeNull();
    expect(tryQuery(engine, others, seed, { lacksCorrections: true }).fault).not.toBeNull();
  }
});
