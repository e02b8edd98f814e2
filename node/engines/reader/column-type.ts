/** Decides the type and the notation of a column, from the evidence about its own cells. */

import type { DecimalSign } from '../../../protocol/input/decimal.ts';
import { shellWord } from '../../base/text.ts';
import { commonNesting, type Nesting } from './nested.ts';
import { type ColumnType, type DateOrder, dateOrders } from './options.ts';
import {
  type CellTrait,
  type ColumnEvidence,
  cellKinds,
  currencyOf,
  type ExampleCell,
  type GivenColumn,
  isNumeric,
  isTemporal,
} from './tally.ts';

export type TypedColumn = {
  readonly name: string;
  readonly type: ColumnType;
  /**
   * How cells are written, where they do not all show it: with a decimal comma, in an order of day and
   * month, or booleans as 1 and 0, or as `letters`: strings such as Y that count as booleans on demand.
   * A decimal is `declared` if its file or the user says that it is one. Text may be nested JSON.
   */
  readonly notation?: ',' | DateOrder | 'digits' | 'letters' | 'declared' | Nesting | undefined;
  /** Whether a decimal has more digits than a double preserves. */
  readonly isWide?: boolean | undefined;
};

/** Why a column is text, although it has cells of another type. */
export type TypeObstacle = {
  readonly cell: ExampleCell;
  /** Follows 'line 2 of a.csv has "x" in the column "y", ' and names the option that settles it. */
  readonly reason: string;
  /** `open`: the cells have several readings. `stray`: some do not fit. `code`: they may be identifiers. */
  readonly kind: 'open' | 'stray' | 'code';
};

export type DecidedColumn = TypedColumn & {
  readonly evidence: ColumnEvidence;
  readonly given: GivenColumn;
  readonly obstacle?: TypeObstacle;
};

type TypeDecision = Omit<TypedColumn, 'name'> & { readonly obstacle?: TypeObstacle };
type CellExamples = ColumnEvidence['examples'];

/** The traits of the cells that each family of types accepts. */
const families = {
  number: ['number', 'declaredBoolean', 'infinite'],
  date: ['date', 'timestamp', 'infinite'],
  time: ['time'],
  boolean: ['booleanWord', 'booleanLetter', 'declaredBoolean'],
} as const satisfies Record<string, readonly CellTrait[]>;
type TypeFamily = keyof typeof families;
const valueTraits: readonly CellTrait[] = ['text', ...Object.values(families).flat()];

function blocked(kind: TypeObstacle['kind'], cell: ExampleCell, reason: string): TypeDecision {
  return { type: 'text', obstacle: { kind, cell, reason } };
}

export function decideColumn(
  name: string,
  evidence: ColumnEvidence,
  given: GivenColumn,
): DecidedColumn {
  return { name, evidence, given, ...decideType(name, evidence, given) };
}

export function withNesting(column: DecidedColumn): DecidedColumn {
  const notation = commonNesting((trait) => trait in column.evidence.examples);
  return notation && column.type === 'text' && !column.given.type
    ? { ...column, notation }
    : column;
}

function decideType(name: string, evidence: ColumnEvidence, given: GivenColumn): TypeDecision {
  const { examples, counts } = evidence;
  const family = familyOf(evidence, given.type);
  if (family === null || (family === 'time' && examples.duration && !given.type))
    return { type: 'text' };
  const accepted: readonly CellTrait[] = families[family];
  const stray = valueTraits.find((trait) => examples[trait] && !accepted.includes(trait));
  if (stray !== undefined) {
    const remedy = 'correct the cell, or declare it a missing value with --null';
    if (given.type !== undefined)
      return blocked('open', examples[stray]!, `which is not of the type ${given.type}: ${remedy}`);
    const typed = counts[cellKinds.number]! + counts[cellKinds.moment]!;
    if (family === 'boolean' || typed < counts[cellKinds.text]!) return { type: 'text' };
    const reason = `where other cells are ${family}s: ${remedy}; for strings, add --type ${shellWord(name)}=text`;
    return blocked('stray', examples[stray]!, reason);
  }
  if (family === 'number') return numberType(name, evidence, given.type);
  if (family === 'date') return dateType(name, examples, given);
  if (family === 'time') return { type: 'time' };
  // Beside Yes and No, None and N/A are answers too. Single letters may be codes.
  const areStrings = examples.booleanWord
    ? examples.yesOrNo && examples.wordMarker
    : examples.booleanLetter;
  if (areStrings && given.type === undefined) return { type: 'boolean', notation: 'letters' };
  return examples.booleanWord || examples.booleanLetter
    ? { type: 'boolean' }
    : { type: 'boolean', notation: 'digits' };
}

function familyOf(
  { examples, counts }: ColumnEvidence,
  given: ColumnType | undefined,
): TypeFamily | null {
  if (given === 'text') return null;
  if (given === 'time' || given === 'boolean') return given;
  if (isNumeric(given)) return 'number';
  if (isTemporal(given)) return 'date';
  if (examples.number && counts[cellKinds.number]! >= counts[cellKinds.moment]!) return 'number';
  if (examples.date || examples.timestamp) return 'date';
  if (examples.time) return 'time';
  return families.boolean.some((trait) => examples[trait]) ? 'boolean' : null;
}

function numberType(
  name: string,
  { examples, scales }: ColumnEvidence,
  given: ColumnType | undefined,
): TypeDecision {
  const { currency, otherCurrency, mixedSigns, huge, declaredDecimal, long, veryLong } = examples;
  const asNumbers = `--type ${shellWord(name)}=${examples.fraction || huge ? 'decimal' : 'integer'}`;
  const code =
    examples.code ??
    examples.spelledText ??
    (examples.amount ? undefined : examples.mayBeCode) ??
    (examples.fraction || examples['ambiguous.'] || declaredDecimal ? undefined : huge);
  if (code && given === undefined)
    return blocked(
      'code',
      code,
      `which may be a code, so the column is text: for numbers, add ${asNumbers}; for codes, put quotes around the values in the query (--type ${shellWord(name)}=text turns this check off)`,
    );
  if (otherCurrency && given === undefined)
    return blocked(
      'open',
      otherCurrency,
      `but ${currency!.place} is in ${currencyOf(currency)}: to ignore the currencies, add ${asNumbers}`,
    );
  if (mixedSigns)
    return blocked(
      'open',
      mixedSigns,
      `whose decimal sign differs from that of the other cells or of --decimal: correct the cell, or add --type ${shellWord(name)}=text if you do not calculate with the column`,
    );
  const sign = decimalSign(examples);
  if (typeof sign !== 'string')
    return blocked(
      'open',
      sign,
      'which has either a thousands separator or three decimals: add --decimal point or --decimal comma',
    );
  const fraction = examples.fraction ?? examples[`ambiguous${sign}`] ?? huge;
  const misfit =
    given === 'integer'
      ? (fraction ?? examples.infinite)
      : given === 'decimal' && examples.infinite;
  if (misfit) return blocked('open', misfit, `which is not of the type ${given}: change --type`);
  const looksExact = declaredDecimal || veryLong || !hasScalesOfDoubles(scales);
  const isReal = examples.real || examples.infinite || (long && !looksExact);
  const type = given ?? (isReal ? 'real' : fraction ? 'decimal' : 'integer');
  const isDeclared = type === 'decimal' && (given ?? declaredDecimal) !== undefined;
  const notation = sign === ',' ? sign : isDeclared ? 'declared' : undefined;
  return type === 'decimal' && (long || veryLong || examples.real)
    ? { type, notation, isWide: true }
    : { type, notation };
}

/** The decimal sign of the ambiguous numbers in all files, or a cell for which it stays open. */
function decimalSign(examples: CellExamples): DecimalSign | ExampleCell {
  const comma = examples['means,'] ?? examples['clear,'];
  const point = examples['means.'] ?? examples['clear.'];
  if (examples['means.'] && examples['means,']) return examples['means,'];
  if (examples.assumedPoint && comma) return examples.assumedPoint;
  if (examples.openSign && (comma || !point)) return examples.openSign;
  return comma && !examples['means.'] ? ',' : '.';
}

function dateType(name: string, examples: CellExamples, given: GivenColumn): TypeDecision {
  if (given.type === 'date' && examples.timestamp)
    return blocked(
      'open',
      examples.timestamp,
      `which has a time of day: give it --type ${shellWord(name)}=timestamp, and use date() for the day`,
    );
  const type = given.type ?? (examples.timestamp ? 'timestamp' : 'date');
  const possible = dateOrders.filter((order) => !examples[`not-${order}`]);
  if (given.order !== undefined) {
    const misfit = examples[`not-${given.order}`];
    if (misfit === undefined) return { type, notation: given.order };
    return blocked(
      'open',
      misfit,
      'which does not fit the date format: give each column its own with --date-format COLUMN=FORMAT',
    );
  }
  if (possible.length === 0) {
    const { place, text } = examples['not-mdy']!;
    return blocked(
      'open',
      examples['not-dmy']!,
      `but ${place} has "${text}", so no --date-format fits all cells: correct them`,
    );
  }
  if (possible.length === 1) return { type, notation: possible[0] };
  const ambiguous =
    examples.ambiguousDate ?? (possible[0] === 'dmy' ? undefined : examples.customaryDate);
  if (ambiguous === undefined) return examples.customaryDate ? { type, notation: 'dmy' } : { type };
  const choices = possible.map((order) => `--date-format ${order}`).join(' or ');
  return blocked(
    'open',
    ambiguous,
    `and no cell shows the order of day, month and year: add ${choices}`,
  );
}

/** The most decimal places that count as few. */
const shortScaleMax = 6;

/**
 * Whether a column has many and varying decimal places, as printed doubles do.
 * @param scales - Bit n is set if a cell has n decimal places.
 */
function hasScalesOfDoubles(scales: number): boolean {
  const places = [...Array(32).keys()].filter((count) => (scales & (1 << count)) !== 0);
  return places.length > 1 && Math.max(...places) > shortScaleMax;
}
