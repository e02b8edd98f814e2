/**
 * The types in Parquet files that `sql --out` has written. Other files get their types from their cells,
 * because many tools save dates as strings. An export keeps its types, even if it has no rows.
 */
import { type DecidedColumn, decideColumn } from './column-type.ts';
import { columnTypes } from './options.ts';

/** The key of the metadata that marks an export. */
export const exportKey = 'anwansi.types';

/** Leaves the type to the cells if the user has named one, or if the table's files disagree. */
export function withExportedType(column: DecidedColumn): DecidedColumn {
  const { name, evidence, given } = column;
  const { examples } = evidence;
  const [type, other] = columnTypes.filter((one) => examples[`exported-${one}`]);
  if (type === undefined || other !== undefined || given.type !== undefined) return column;
  if (type === 'text' && (examples.number || !examples.declaredString)) return column;
  const exported = decideColumn(name, evidence, { ...given, type });
  return exported.obstacle ? column : exported;
}
