/** Matches the columns of a file with the fields of a schema, whatever their case. */
import type { BigintPlaces } from '../../../definition/bigints.ts';
import { isRecord } from '../../../definition/checks.ts';
import { nameKey } from '../../../engines/reader/column-names.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import type { TriedSample } from './choose.ts';
import { type Conversion, type ImportColumn, toBigints } from './readings.ts';

/** The fields that the schema has asked for or added. For a program without shapes, no others are known. */
export function fieldsShownBy({ rows }: TriedSample): string[] {
  return rows.flatMap(({ outcome, given }) => {
    const stored = outcome.kind === 'stored' && isRecord(outcome.value) ? outcome.value : {};
    const asked = outcome.kind === 'refused' ? /^\.([^.:]+)/.exec(outcome.issue)?.[1] : undefined;
    const names = asked === undefined ? Object.keys(stored) : [asked];
    return names.filter((name) => !Object.hasOwn(Object(given), name));
  });
}

/** Any other field could take the stored form of a `bigint` for an ordinary object. */
export function bigintConversions(bigints: BigintPlaces | null, column: string): Conversion[] {
  const [, named] =
    [...(bigints?.fields ?? [])].find(([one]) => nameKey(one) === nameKey(column)) ?? [];
  const places = named === undefined ? bigints?.rest : named;
  return places ? [toBigints(places)] : [];
}

/**
 * Gives a column the field that differs from it only in case, and returns whether any has got one.
 * @throws TableError TABLE_FILE if two columns would fill one field
 */
export function matchFields(
  columns: Map<string, ImportColumn>,
  fields: ReadonlySet<string>,
): boolean {
  let hasMatched = false;
  for (const [name, column] of columns) {
    const matches = [...fields].filter((one) => nameKey(one) === nameKey(column.field));
    const field = matches[0]!;
    if (matches.length !== 1 || field === column.field) continue;
    const [rival] = [...columns].find(([, other]) => other.field === field) ?? [];
    if (rival !== undefined)
      throw new TableError(
        'TABLE_FILE',
        `the columns ${quoted(rival)} and ${quoted(name)} differ only in case, so both would fill the field ${quoted(field)}: rename or remove one`,
      );
    columns.set(name, { ...column, field });
    hasMatched = true;
  }
  return hasMatched;
}
