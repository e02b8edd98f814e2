/**
 * Marks collections whose rows were written without the definition.
 *
 * A *mark* is an edit that sets a collection's index state to `{}`. Every definition then refuses the lists and
 * new unique values of that collection until its indexes are repaired, and takes a move out of it for pending.
 */
import { deploymentKey, indexStatePrefix } from '../../definition/keys.ts';
import { oneBatch, type TableBatch } from '../../verifier/tables/batch.ts';
import type { OpenedVersion, TableAccess } from '../typed/access.ts';
import { readRows } from '../typed/reads.ts';
import type { RowSurvey } from './survey.ts';

/** Keeps a running deployment from lifting marks that its survey has not seen. See `finish.ts`. */
const noToken = { key: deploymentKey, value: null };

/** Null for no collection. The order is fixed, because all owners must approve the same bytes. */
export function marksOf(collections: readonly string[]): Promise<TableBatch | null> {
  const marks = collections.toSorted().map((name) => ({ key: indexStatePrefix + name, value: {} }));
  return oneBatch(marks.length > 0 ? [...marks, noToken] : []);
}

export async function deleteToken(access: TableAccess): Promise<void> {
  await access.apply(await oneBatch([noToken]), { isEdit: true });
}

/** Must come before a table's first definition, which takes a collection without an index state for empty. */
export async function markPlainRows(
  access: TableAccess,
  version: OpenedVersion,
  { routes }: RowSurvey,
  needsRepairs: boolean,
  counters: readonly string[] = [],
): Promise<void> {
  const used = new Set([...routes.keys()].map((route) => route.split(' ')[0]!));
  const names = [...used].filter((name) => !counters.includes(name));
  const states = await readRows(
    version,
    names.map((name) => indexStatePrefix + name),
  );
  const lacksMark = (state: unknown): boolean =>
    state === null || (needsRepairs && JSON.stringify(state) !== '{}');
  const marks = await marksOf(names.filter((_, at) => lacksMark(states[at])));
  if (marks !== null) await access.apply(marks, { isEdit: true });
}
