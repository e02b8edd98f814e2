/** What the receipt of a staged query claims: all that a verifier needs to plan the query again. */
import { sameBytes, utf8 } from '../../../../../protocol/bytes.ts';
import { type SqlVersions, versionFields } from '../../features.ts';
import { isOfReader } from '../../question.ts';
import type { SqlTable } from '../../table.ts';
import type { QueryReading } from '../../table-reader.ts';
import { knownOptions } from '../../versions.ts';
import { columnCode, columnOfCode } from '../planned-table.ts';

export type StagedClaim = {
  readonly query: string;
  /** In the order in which the query names them. */
  readonly tables: readonly SqlTable[];
  readonly options: QueryReading;
  /** The submitter's answers to the planner. */
  readonly choices: readonly number[];
};

type ClaimedTable = {
  readonly name: string;
  readonly columns: readonly (readonly [name: string, code: string])[];
  readonly nulls: readonly string[];
};

export function writeClaim(
  { query, tables, options, choices }: StagedClaim,
  versions: SqlVersions,
): Uint8Array {
  const claimed = tables.map(
    ({ name, columns, nulls = [] }): ClaimedTable => ({
      name,
      columns: columns.map((column) => [column.name, columnCode(column)]),
      nulls,
    }),
  );
  return utf8(
    JSON.stringify({
      version: versions.version,
      query,
      tables: claimed,
      options,
      choices,
      ...versionFields(versions),
    }),
  );
}

/** Null unless `writeClaim` could have written these untrusted bytes with these versions. */
export function readClaim(bytes: Uint8Array, versions: SqlVersions): StagedClaim | null {
  try {
    const given = JSON.parse(new TextDecoder().decode(bytes));
    const options = knownOptions(given.options, versions);
    const tables = (given.tables as ClaimedTable[]).map(({ name, columns, nulls }) => ({
      name: String(name),
      columns: columns.map(([title, code]) => columnOfCode(String(title), code)),
      nulls: nulls.map(String),
    }));
    if (options === null || !tables.every((table) => isOfReader(table, options, versions)))
      return null;
    const claim = {
      query: String(given.query),
      tables,
      options,
      choices: given.choices.map(Number),
    };
    return sameBytes(writeClaim(claim, versions), bytes) ? claim : null;
  } catch {
    // The JSON can have any shape.
    return null;
  }
}
