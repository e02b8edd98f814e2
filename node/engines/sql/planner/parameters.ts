/** The parameters of an SQL job: JSON with a fixed field order, read by programs/runtime/sql/source/plan.c. */
import { utf8 } from '../../../../protocol/bytes.ts';
import { type SqlVersions, versionFields } from '../features.ts';
import type { SqlPlannedTable } from './planned-table.ts';

/** Means no limit, because a 16 MiB result cannot have this many rows. */
export const noLimit = 2 ** 30;

/**
 * An input column, a bit mask, and constants. The mask says which cells pass: those below (1), equal to
 * (2) or above (4) one of the constants, and NULL (8). Without constants, every cell counts as equal.
 */
export type SqlFilter = readonly [column: number, accepted: number, constants: readonly string[]];

/** The format of the job's values, and the order of the result. */
export type SqlShape = {
  readonly mode: 'whole' | 'rows' | 'groups';
  /** The number of keys in a group, and a letter for each of its aggregates (see groups.h). */
  readonly keys: number;
  readonly states: string;
  /**
   * The number of columns in a row before sorting. Columns after the first `shown` are only sort keys.
   */
  readonly width: number;
  readonly shown: number;
  readonly sort: readonly (readonly [column: number, descending: number, nullsLast: number])[];
  readonly distinct: number;
  readonly offset: number;
  readonly limit: number;
};

export type SqlSteps = {
  readonly filters: readonly SqlFilter[];
  /** For each key and aggregate, its input column; -1 for the next argument of `gather`. */
  readonly sources: readonly number[];
  /** The input column of the first sort key, or -1. It lets a LIMIT skip rows early. */
  readonly bound: number;
  /** Runs on each item. Empty if `filters` and `sources` are sufficient. */
  readonly partial: string;
  readonly shape: SqlShape;
  /** Runs for each group, with its keys and aggregates as parameters. */
  readonly final: string;
};

export type SqlParameters = SqlSteps & {
  /** The input, followed by the linked tables sorted by name. */
  readonly tables: readonly SqlPlannedTable[];
  /** The input is one item, whose value is the rendered result. */
  readonly finishes?: true | undefined;
  readonly resultTypes?: string | undefined;
  readonly query: string;
  readonly options: unknown;
};

/** The steps for a statement that runs without being split. */
export function wholeSteps(partial: string): SqlSteps {
  const order = { width: 0, shown: 0, sort: [], distinct: 0, offset: 0, limit: noLimit };
  const shape = { mode: 'whole', keys: 0, states: '', ...order } as const;
  return { filters: [], sources: [], bound: -1, partial, shape, final: '' };
}

/** The fields in the order in which the engine reads them. */
export function orderedSteps(given: SqlSteps): SqlSteps {
  const { filters, sources, bound, partial, final } = given;
  const { mode, keys, states, width, shown, sort, distinct, offset, limit } = given.shape;
  const shape = { mode, keys, states, width, shown, sort, distinct, offset, limit };
  return { filters, sources, bound, partial, shape, final };
}

export function writeParameters(given: SqlParameters, versions: SqlVersions): Uint8Array {
  const { tables, finishes, resultTypes, query, options = null } = given;
  return utf8(
    JSON.stringify({
      version: versions.version,
      tables,
      ...orderedSteps(given),
      finishes,
      resultTypes,
      query,
      options,
      ...versionFields(versions),
    }),
  );
}
