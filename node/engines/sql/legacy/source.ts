/** The options shared by the readers of all formats, and the cell writers for formats with typed values. */
import { hex } from '../../../../protocol/bytes.ts';
import type { DecimalSign } from '../../../../protocol/input/decimal.ts';
import { utf8Text } from '../../../base/text.ts';
import type { ReportLoss } from '../../reader/losses.ts';
import { type Columns, type ColumnTally, fits64Bits, missingWord } from './columns.ts';

export type SourceOptions = {
  readonly path: string;
  readonly columns: Columns;
  /** The line of the header row; 0 for none. */
  readonly headerLine?: number | undefined;
  readonly decimal?: DecimalSign | undefined;
  readonly note: (text: string) => void;
  readonly lose: ReportLoss;
};

/** Chunks that consist of complete rows. */
export type RowSource = AsyncGenerator<Uint8Array, void, undefined>;

const escapes: Readonly<Record<string, string>> = { '\t': '\\t', '\n': '\\n', '\\': '\\\\' };

/** @param place - Describes the row. It is called only for the few cells that a message may need. */
export function textCell(text: string, tally: ColumnTally, place: () => string): string {
  if (text === '') return '\\e';
  const isNumeric = tally.given === 'integer' || tally.given === 'real';
  if (isNumeric && /^-?\d+(\.\d+)?([eE][+-]?\d+)?$/.test(text))
    return numberCell(text, tally, place);
  if (text.length > 4 || !missingWord.test(text)) {
    tally.texts++;
    tally.text ??= { place: place(), text };
  }
  return /[\t\n\\]/.test(text) ? text.replace(/[\t\n\\]/g, (sign) => escapes[sign]!) : text;
}

/** @param text - A plain number. */
export function numberCell(text: string, tally: ColumnTally, place: () => string): string {
  if (/[.eE]/.test(text)) {
    tally.reals++;
    tally.real ??= { place: place(), text };
  } else {
    tally.integers++;
    if (!fits64Bits(text)) tally.huge ??= { place: place(), text };
  }
  return text;
}

/**
 * Writes a JSON or Parquet value. Booleans become 1 and 0, as in SQLite; lists and objects become JSON.
 */
export function valueCell(value: unknown, tally: ColumnTally, place: () => string): string {
  switch (typeof value) {
    case 'string':
      return textCell(value, tally, place);
    case 'number':
      if (Number.isNaN(value)) return '';
      return numberCell(
        Number.isFinite(value) ? `${value}` : `${Math.sign(value)}e999`,
        tally,
        place,
      );
    case 'bigint':
      return numberCell(`${value}`, tally, place);
    case 'boolean':
      return numberCell(value ? '1' : '0', tally, place);
    default:
      if (value === null || value === undefined) return '';
      if (value instanceof Uint8Array) return textCell(bytesText(value), tally, place);
      return textCell(JSON.stringify(value, inJson), tally, place);
  }
}

/** Older Parquet writers do not mark strings as strings. */
function bytesText(bytes: Uint8Array): string {
  return utf8Text(bytes) ?? `0x${hex(bytes)}`;
}

function inJson(_: string, value: unknown): unknown {
  if (value instanceof Uint8Array) return bytesText(value);
  if (typeof value !== 'bigint') return value;
  return Number.isSafeInteger(Number(value)) ? Number(value) : `${value}`;
}
