/**
 * The versions of the SQL engine, planner and reader, and the features of each.
 * Other code checks for a feature, never for a version number.
 *
 * A verifier plans a query and reads its files again, so a released version never changes. To fix the
 * planner or the reader, add a version with a feature that selects the fix, and make it current. The
 * engine's manifest names all three versions, so the engine gets new bytes, which `versions.ts` must
 * list. Older verifiers do not know those bytes, and so they never refute the new receipts.
 */
import { assert } from '../../../protocol/assert.ts';

export type SqlVersion = 1 | 2 | 3;

export type SqlVersions = {
  /** The version of the engine, and of the parameters that it reads. */
  readonly version: SqlVersion;
  readonly planner: number;
  readonly reader: number;
};

export type PlannerFeatures = {
  /** Accepts the syntax and the functions of DuckDB. */
  readonly dialect: boolean;
  /** Rewrites a query for booleans, dates and decimals, and tells the engine how cells are written. */
  readonly types: boolean;
  /** Limits the number of columns that USING and NATURAL compare. */
  readonly joinLimit: boolean;
  /** Runs a query in stages, or on one item, where a job would disclose more than the result. */
  readonly stages: boolean;
  /** Has the options `dialect` and `params`. */
  readonly settings: boolean;
  /** Accepts lists, series, grouping sets, PIVOT, UNPIVOT, SUMMARIZE and queries without a table. */
  readonly reshaping: boolean;
  /** Corrects overflow, `round`, and comparisons of JSON fields and codes, and avoids slow outer joins. */
  readonly corrections: boolean;
  /** Records the types of the columns in the result, for exports. */
  readonly resultTypes: boolean;
  /** Lets each `read_xlsx` of a query name its own sheet. */
  readonly sheets: boolean;
};

export type ReaderFeatures = {
  /** Has the types and options of `node/engines/reader/`; without it, `legacy/` reads the files. */
  readonly typedColumns: boolean;
  /** Reads only the Parquet columns that a query names, unless the option `allColumns` is set. */
  readonly projection: boolean;
  /** Marks the columns of lists and other nested values, and keeps the types of exports. */
  readonly nestedColumns: boolean;
  /** Keeps the types of a sheet's cells instead of reading it as CSV, and refuses HTML and XML. */
  readonly typedCells: boolean;
  /** Warns about NUL characters, and about Parquet columns that have another type in DuckDB. */
  readonly changedValues: boolean;
};

const engines: readonly unknown[] = [1, 2, 3] satisfies SqlVersion[];
const firstPlanner: PlannerFeatures = {
  dialect: false,
  types: false,
  joinLimit: false,
  stages: false,
  settings: false,
  reshaping: false,
  corrections: false,
  resultTypes: false,
  sheets: false,
};
const secondPlanner = {
  ...firstPlanner,
  dialect: true,
  types: true,
  joinLimit: true,
  stages: true,
};
const planners = new Map<unknown, PlannerFeatures>([
  [1, firstPlanner],
  [2, secondPlanner],
  [
    3,
    {
      ...secondPlanner,
      settings: true,
      reshaping: true,
      corrections: true,
      resultTypes: true,
      sheets: true,
    },
  ],
]);
const readers = new Map<unknown, ReaderFeatures>([
  [
    1,
    {
      typedColumns: false,
      projection: false,
      nestedColumns: false,
      typedCells: false,
      changedValues: false,
    },
  ],
  [
    2,
    {
      typedColumns: true,
      projection: true,
      nestedColumns: false,
      typedCells: false,
      changedValues: false,
    },
  ],
  [
    3,
    {
      typedColumns: true,
      projection: true,
      nestedColumns: true,
      typedCells: true,
      changedValues: true,
    },
  ],
]);

/** The engine, planner and reader that were released together under one number. */
export function numberedVersions(version: SqlVersion): SqlVersions {
  return { version, planner: version, reader: version };
}

/** Those of release 0.2. */
export const legacyVersions: SqlVersions = { version: 1, planner: 1, reader: 1 };
/** Those that new queries use. */
export const currentVersions: SqlVersions = { version: 3, planner: 3, reader: 3 };

export function plannerFeatures({ planner }: SqlVersions): PlannerFeatures {
  assert(planners.has(planner), 'the version of the planner is known');
  return planners.get(planner)!;
}

export function readerFeatures({ reader }: SqlVersions): ReaderFeatures {
  assert(readers.has(reader), 'the version of the reader is known');
  return readers.get(reader)!;
}

/** Copies the versions out of a larger object. */
export function pickVersions({ version, planner, reader }: SqlVersions): SqlVersions {
  return { version, planner, reader };
}

/** The fields with which a receipt records the planner and the reader, if their number is not `version`. */
export function versionFields({ version, planner, reader }: SqlVersions): Partial<SqlVersions> {
  return { ...(planner !== version && { planner }), ...(reader !== version && { reader }) };
}

/** Names a version in untrusted parameters or an untrusted claim that this release lacks; else null. */
export function unknownVersion(json: Uint8Array): string | null {
  let stated: Readonly<Record<string, unknown>>;
  try {
    stated = Object(JSON.parse(new TextDecoder().decode(json)));
  } catch {
    // Bytes that are not JSON name no version.
    return null;
  }
  const parts = [
    ['engine', stated.version, engines.includes(stated.version)],
    ['planner', stated.planner, planners.has(stated.planner)],
    ['reader', stated.reader, readers.has(stated.reader)],
  ] as const;
  const unknown = parts.find(([, number, isKnown]) => !isKnown && Number.isSafeInteger(number));
  return unknown === undefined ? null : `version ${unknown[1]} of the SQL ${unknown[0]}`;
}
