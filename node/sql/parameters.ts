/** The parameters of an SQL job: JSON with fields in a fixed order, which programs/sql/source/plan.c reads. */
import { utf8 } from '../../protocol/brand.ts';

/** What the planner makes of a query must never change under the same version. */
export const planVersion = 1;

/** Stands for no limit: a result of 16 MiB has fewer rows. */
export const noLimit = 2 ** 30;

/**
 * A column of the input; which of below (1), equal (2) and above (4) one of the constants pass, and
 * whether NULL does (8); and the constants. Without constants, every cell counts as equal.
 */
export type SqlFilter = readonly [column: number, accepted: number, constants: readonly string[]];

/** The form of values, and the order of the result. */
export type SqlShape = {
  readonly mode: 'whole' | 'rows' | 'groups';
  /** The number of keys of a group, and a letter for each of its aggregates (see groups.h). */
  readonly keys: number;
  readonly states: string;
  /** Columns of a row before it is sorted; those after the first `shown` are only sorted by. */
  readonly width: number;
  readonly shown: number;
  readonly sort: readonly (readonly [column: number, descending: number, nullsLast: number])[];
  readonly distinct: number;
  readonly offset: number;
  readonly limit: number;
};

export type SqlSteps = {
  readonly filters: readonly SqlFilter[];
  /** For each key and aggregate, its column of the input; -1 for the next argument of `gather`. */
  readonly sources: readonly number[];
  /** The column of the input that the first sort key is, or -1. With it, a limit skips rows early. */
  readonly bound: number;
  /** Runs on each item; empty if filters and sources say all. */
  readonly partial: string;
  readonly shape: SqlShape;
  /** Runs for each group, with its keys and aggregates as parameters. */
  readonly final: string;
};

/** `types` has I, R or T for each column, in lower case if the query does not read it. */
export type SqlPlannedTable = {
  readonly name: string;
  readonly types: string;
  readonly columns: readonly string[];
};

export type SqlParameters = SqlSteps & {
  /** The input, then the linked tables by their names. */
  readonly tables: readonly SqlPlannedTable[];
  readonly query: string;
  readonly options: unknown;
};

/** The steps of a statement that runs as it is. */
export function wholeSteps(partial: string): SqlSteps {
  const order = { width: 0, shown: 0, sort: [], distinct: 0, offset: 0, limit: noLimit };
  const shape = { mode: 'whole', keys: 0, states: '', ...order } as const;
  return { filters: [], sources: [], bound: -1, partial, shape, final: '' };
}

export function writeParameters(given: SqlParameters): Uint8Array {
  const { tables, filters, sources, bound, partial, final, query, options = null } = given;
  const { mode, keys, states, width, shown, sort, distinct, offset, limit } = given.shape;
  const shape = { mode, keys, states, width, shown, sort, distinct, offset, limit };
  const steps = { filters, sources, bound, partial, shape, final };
  return utf8(JSON.stringify({ version: planVersion, tables, ...steps, query, options }));
}
