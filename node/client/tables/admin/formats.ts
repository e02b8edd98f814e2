/** Checks the format that is requested for a table. */
import { utf8 } from '../../../../protocol/bytes.ts';
import { separatorBytesMax } from '../../../../protocol/table/trie/path.ts';
import { refuseFlaws, TableError } from '../../../verifier/tables/error.ts';

/** How a new table stores its rows. */
export type TableFormatOptions = {
  /** Default: 2. In format 1, a row proof shows other rows. */
  readonly tableFormat?: 1 | 2 | undefined;
  /** Rows whose keys are equal up to this text of 1 to 8 bytes are stored together, in key order. */
  readonly separator?: string | null | undefined;
};

/** @throws TableError TABLE_MALFORMED, TABLE_NEEDS_FORMAT_2 */
export function chosenFormat(
  options: TableFormatOptions,
  { hasTransact }: { readonly hasTransact: boolean },
): { readonly tableFormat: 1 | 2; readonly separator: string | null } {
  const { tableFormat = 2, separator = null } = options;
  const isText = typeof separator === 'string' && separator.isWellFormed();
  const fits = isText && separator !== '' && utf8(separator).length <= separatorBytesMax;
  refuseFlaws([
    tableFormat !== 1 && tableFormat !== 2 && 'the table format must be the number 1 or 2',
    separator !== null && !fits && `a separator must be 1 to ${separatorBytesMax} bytes of UTF-8`,
    separator !== null && tableFormat === 1 && 'a separator needs table format 2',
  ]);
  if (hasTransact && tableFormat === 1)
    throw new TableError(
      'TABLE_NEEDS_FORMAT_2',
      'the program exports transact, which needs table format 2; leave out the format',
    );
  return { tableFormat, separator };
}
