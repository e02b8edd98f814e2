/** Compares random plans of generated queries with `node:sqlite`, and with one another. */
import type { SqlResult } from '../../../../../node/engines/sql/result.ts';
import { withCorrections } from '../corrections.ts';
import { drawing, inputTable, linkedTables, mixed, queryOf } from '../generated.ts';
import { sqliteAnswer } from '../oracle.ts';
import { runRandom, scanned } from './local.ts';
import { nestedQuery, nestedTables } from './nested-queries.ts';

/** `flat` has rich expressions, `nested` a rich structure, and `open` no single right answer. */
export type QueryKind = 'flat' | 'nested' | 'open';

/** `rowCount` is null if the planner refuses the query. With `losesRow`, a fault must be found. */
export async function tryStages(
  kind: QueryKind,
  seed: number,
  losesRow = false,
): Promise<{ rowCount: number | null; fault: string | null }> {
  const draw = drawing(seed);
  const tables = kind === 'flat' ? [inputTable(draw), ...linkedTables(draw)] : nestedTables(draw);
  const nested = kind === 'flat' ? '' : nestedQuery(draw, kind === 'open');
  const { text, ordered } = kind === 'flat' ? queryOf(draw) : { text: nested, ordered: nested };
  const run = (skipped: number) =>
    runRandom(
      text,
      tables.map((one) =>
        scanned({ ...one, values: one.values.slice(skipped) }, 1 + draw(3), draw),
      ),
      draw,
    );
  const shown = ({ columns, rows }: SqlResult): string => {
    const integer = (cell: bigint) => (text.includes(mixed) ? Number(cell) : `${cell}n`);
    const lines = rows.map((row) =>
      JSON.stringify(row, (_, cell) => (typeof cell === 'bigint' ? integer(cell) : cell)),
    );
    return `${columns}: ${kind === 'nested' ? lines.sort() : lines}`;
  };
  try {
    const found = await run(Number(losesRow));
    const reference = kind === 'flat' ? withCorrections(ordered, tables) : ordered;
    const expected = kind === 'open' ? await run(0) : sqliteAnswer(tables, reference);
    const fault =
      shown(found) === shown(expected)
        ? null
        : `${kind} ${seed}: ${text}\n${shown(found)}\ninstead of\n${shown(expected)}`;
    return { rowCount: found.rows.length, fault };
  } catch (error) {
    // Some queries compare strings with numbers, and some plans have more than 100 stages.
    const isRefused = ['SQL_CELL', 'SQL_TOO_LARGE'].includes((error as { code: string }).code);
    return {
      rowCount: null,
      fault: isRefused ? null : `${kind} ${seed}: ${text}\n${(error as Error).stack}`,
    };
  }
}

export async function tryMany(kind: QueryKind, first: number, count: number, losesRow = false) {
  const trials = [];
  for (let seed = first; seed < first + count; seed++)
    trials.push(await tryStages(kind, seed, losesRow));
  return {
    faults: trials.flatMap(({ fault }) => fault ?? []),
    compared: trials.filter(({ rowCount }) => rowCount !== null).length,
    withRows: trials.filter(({ rowCount }) => rowCount).length,
  };
}
