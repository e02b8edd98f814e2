/** Runs rows through the installed import on this computer, which costs nothing and changes nothing. */
import { unhex } from '../../../../protocol/bytes.ts';
import { type AddressedRow, runRows } from '../../../../protocol/table/call.ts';
import { messageFuelMax } from '../../../../protocol/table/encoding/rounds.ts';
import { TableFault } from '../../../../protocol/table/failure.ts';
import { newPartTally } from '../../../../protocol/table/part.ts';
import { failureError } from '../../../client/tables/write/result.ts';
import type { TableAccess } from '../../../client/typed/access.ts';
import type { ImportedRow, PreparedImport } from '../../../client/typed/bulk-calls.ts';
import { readRefusal } from '../../../definition/refusals.ts';
import { driveTable, TableBlobs } from '../../../program/local-table.ts';
import { checkedKey, checkedValue } from '../../../verifier/tables/batch.ts';
import type { TableError } from '../../../verifier/tables/error.ts';

/** What an empty table makes of a row. `issue` is the text of a refusal after the collection's name. */
export type RowOutcome =
  | { readonly kind: 'stored'; readonly value: unknown }
  | { readonly kind: 'refused'; readonly issue: string }
  | { readonly kind: 'threw'; readonly error: TableError };

/** An exception ends the run, so the rows after it count as having thrown too. */
export type Trial = (rows: readonly ImportedRow[]) => Promise<readonly RowOutcome[]>;

/** The trial throws TableError TABLE_BATCH, STEP_OUT_OF_FUEL and STEP_TRAPPED. */
export async function withTrial<T>(
  access: TableAccess,
  { collection, lineOf }: PreparedImport,
  use: (trial: Trial) => Promise<T>,
): Promise<T> {
  const { timeMs, withProgram } = await access.latest({});
  const table = unhex(access.address)!;
  const writer = unhex(access.writer)!;
  const round = {
    table,
    writer,
    timeMs,
    round: 1,
    each: null,
    isEdit: false,
    fuel: messageFuelMax,
  };
  const addressed = (row: ImportedRow, at: number): AddressedRow => {
    const { key, message, line = null } = lineOf(row);
    const name = checkedKey(key, line);
    return {
      key,
      name,
      value: 'null',
      messages: [`[${at + 1},${checkedValue(message, key, line)}]`],
    };
  };
  return withProgram((sandbox) =>
    use(async (given) => {
      const rows = given.map(addressed);
      const tally = newPartTally();
      const work = runRows(rows, round, tally, () => {});
      const error = await driveTable(work, { blobs: new TableBlobs(), sandbox }).catch(
        (fault: unknown) => {
          if (!(fault instanceof TableFault)) throw fault;
          const { failure } = fault;
          const line = (failure.line && given[failure.line - 1]?.line) ?? null;
          const error = failureError(
            { ...failure, line },
            null,
            (at) => `the import would fail${at}`,
          );
          if (failure.code !== 'TABLE_STEP_THREW') throw error;
          return error;
        },
      );
      const outcomes = rows.map(
        ({ value }): RowOutcome =>
          value === 'null' && error
            ? { kind: 'threw', error }
            : { kind: 'stored', value: JSON.parse(value) },
      );
      for (const text of tally.refused) {
        const [, position, reason] = JSON.parse(text) as [string, number, string];
        const issue = readRefusal(reason).reason.slice(collection.length);
        outcomes[position - 1] = { kind: 'refused', issue };
      }
      return outcomes;
    }),
  );
}
