/** Parses the values of rows in the format of node/engines/sql/table.ts. */
import type { TypedColumn } from '../../../node/engines/reader/column-type.ts';

type Value = null | bigint | number | string;

const escaped: Readonly<Record<string, string>> = { t: '\t', n: '\n', e: '', '\\': '\\' };

export function cellsOfRows(rows: Uint8Array, columns: readonly TypedColumn[]): Value[][] {
  const lines = new TextDecoder('utf-8', { fatal: true }).decode(rows).split('\n').slice(0, -1);
  return lines.map((line) => {
    const cells = line.split('\t');
    return columns.map(({ type }, at) => {
      const cell = cells[at] ?? '';
      if (type === 'text')
        return cell === '' ? null : cell.replace(/\\(.)/g, (_, sign) => escaped[sign]!);
      if (!/\d/.test(cell)) return null;
      return type === 'integer' && /^-?\d+$/.test(cell) ? BigInt(cell) : Number(cell);
    });
  });
}
