/** Decides what a number such as 1,234 or 1.234 means in one file. */
import type { DecimalSign } from '../../../protocol/input/decimal.ts';
import { type ColumnEvidence, currencyOf } from './tally.ts';

/**
 * Adds the traits about decimal signs to the columns of a file that has been read. A column's own cells
 * decide, or else the custom for the delimiter. Other columns never supply a sign: they can only cast
 * doubt on the custom, or confirm it.
 * @param delimiter - Null for a format whose numbers always have a point.
 * @param typedCells - Whether a number that the file stores as one rules out a decimal comma.
 */
export function settleDecimalSigns(
  columns: readonly ColumnEvidence[],
  delimiter: string | null,
  given: DecimalSign | undefined,
  typedCells: boolean,
): void {
  const isShown = (sign: DecimalSign): boolean =>
    columns.some(({ examples }) => examples[`clear${sign}`] && examples.amount && !examples.text);
  const hasPoints = isShown('.');
  const hasCommas = isShown(',');
  // Between commas, 1,2 is more likely a list, but a column with two places in every cell is not.
  const hasCents = columns.some(
    ({ examples, scales }) => examples['clear,'] && !examples.text && scales === 1 << 2,
  );
  for (const { examples } of columns) {
    const point = examples['clear.'];
    const comma = examples['clear,'];
    const written = examples.separatedText ?? examples.formatted;
    const stated = delimiter === null && !written ? undefined : given;
    const contrary = stated === ',' ? point : (stated ?? point) && comma;
    if (contrary) examples.mixedSigns = contrary;
    if (typedCells && examples.declaredPoint && (comma || stated === ','))
      examples.mixedSigns = comma ?? written!;
    if (comma && /^\d+,\d+$/.test(comma.text) && !stated && (delimiter === ',' || hasPoints))
      examples.mayBeList = comma;
    const cell = examples['ambiguous,'] ?? examples['ambiguous.'];
    if (cell === undefined) continue;
    const known = stated ?? (point ? '.' : comma && ',');
    if (known) examples[`means${known}`] = cell;
    else if (examples['ambiguous,']) {
      const isEnglish = hasPoints || /^[$£¥₹]$/.test(currencyOf(examples.currency) ?? '');
      if (delimiter === ';') examples[isEnglish ? 'openSign' : 'means,'] = cell;
      else examples[isEnglish && !hasCommas ? 'means.' : 'openSign'] = cell;
    } else if (currencyOf(examples.currency) === '€') examples.openSign = cell;
    else if (delimiter === null) examples['means.'] = cell;
    else if (delimiter === ',' && !hasCents) {
      examples['means.'] = cell;
      if (hasCommas) examples.doubtedPoint = cell;
    } else
      examples[hasCommas || (delimiter === ';' && !hasPoints) ? 'openSign' : 'assumedPoint'] = cell;
  }
}
