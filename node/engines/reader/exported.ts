/**
 * The types in Parquet files that `sql --out` has written.
 *
 * Other files get their types from their cells, because many tools save dates as strings.
 * An export keeps its types, even if it has no rows.
 */
import { type DecidedColumn, decideColumn } from './column-type.ts';
import { type ColumnType, columnTypes } from './options.ts';
import type { ColumnEvidence } from './tally.ts';

/** The key of the metadata that marks an export. */
export const exportKey = 'anwansi.types';

export function exportedTypes({ examples }: ColumnEvidence): readonly ColumnType[] {
  return columnTypes.filter((type) => examples[`exported-${type}`]);
}

/** For a column that only exports have. The cells still decide if those disagree. */
export function withExportedType(column: DecidedColumn): DecidedColumn {
  const { name, evidence, given } = column;
  const [type, other] = exportedTypes(evidence);
  if (type === undefined || other !== undefined || given.type !== undefined) return column;
  // Strings keep the checks against using them as numbers or dates, and Y and N remain conditions.
  if (type === 'text' && (column.type === 'text' || column.notation === 'letters')) return column;
  const exported = decideColumn(name, evidence, { ...given, type });
  return exported.obstacle ? column : { ...exported, given };
}
