/** Runs rows through the installed import on this computer, which costs nothing and changes nothing. */
import { unhex } from '../../../../protocol/bytes.ts';
import { type AddressedRow, runRows, type StepTally } from '../../../../protocol/table/call.ts';
import { messageFuelMax } from '../../../../protocol/table/encoding/rounds.ts';
import { TableFault } from '../../../../protocol/table/failure.ts';
import { newPartTally } from '../../../../protocol/table/part.ts';
import { readRefusal } from '../../../definition/refusals.ts';
import type { RowId } from '../../../definition/types.ts';
import { driveTable, TableBlobs } from '../../../program/local-table.ts';
import { checkedKey, checkedValue } from '../../../verifier/tables/batch.ts';
import type { TableError } from '../../../verifier/tables/error.ts';
import { failureError } from '../../tables/read/outcomes.ts';
import type { TableAccess } from '../access.ts';
import type { RowRunner } from './exported.ts';
import type { ImportedRow, PreparedImport } from './prepare.ts';

/**
 * What an empty table makes of a row. `issue` is the text of a refusal after the collection's name, and
 * `uniqueKeys` has the keys of the row's entries in unique indexes.
 */
export type RowOutcome =
  | { readonly kind: 'stored'; readonly value: unknown; readonly uniqueKeys: Iterable<string> }
  | { readonly kind: 'refused'; readonly issue: string }
  | { readonly kind: 'threw'; readonly error: TableError };

/** An exception ends the run, so the rows after it count as having thrown too. */
export type Trial = (
  rows: readonly ImportedRow<unknown, RowId>[],
) => Promise<readonly RowOutcome[]>;

/** Only the message that adds a unique entry ends like this. See `UniqueChange` in `node/definition/bulk.ts`. */
const uniqueEntryEnd = ',true]]';

function outcomesOf(
  collection: string,
  rows: readonly AddressedRow[],
  { sent, refused }: StepTally,
  error: TableError | undefined,
): RowOutcome[] {
  const uniqueKeys = new Map<string, Set<string>>();
  for (const text of sent) {
    if (!text.endsWith(uniqueEntryEnd)) continue;
    const [entry, sender] = JSON.parse(text) as [string, string];
    uniqueKeys.set(sender, new Set(uniqueKeys.get(sender)).add(entry));
  }
  const outcomes = rows.map(
    ({ key, value }): RowOutcome =>
      value === 'null' && error
        ? { kind: 'threw', error }
        : { kind: 'stored', value: JSON.parse(value), uniqueKeys: uniqueKeys.get(key) ?? [] },
  );
  for (const text of refused) {
    const [, position, reason] = JSON.parse(text) as [string, number, string];
    const issue = readRefusal(reason).reason.slice(collection.length);
    outcomes[position - 1] = { kind: 'refused', issue };
  }
  return outcomes;
}

/** The trial throws TableError TABLE_BATCH, STEP_OUT_OF_FUEL and STEP_TRAPPED. */
export function trialOf(
  access: TableAccess,
  { collection, lineOf }: PreparedImport,
  { version: { timeMs }, sandbox }: RowRunner,
): Trial {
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
  const addressed = (row: ImportedRow<unknown, RowId>, at: number): AddressedRow => {
    const { key, message, line = null } = lineOf(row);
    const name = checkedKey(key, line);
    return {
      key,
      name,
      value: 'null',
      messages: [`[${at + 1},${checkedValue(message, key, line)}]`],
    };
  };
  return async (given) => {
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
    return outcomesOf(collection, rows, tally, error || undefined);
  };
}
