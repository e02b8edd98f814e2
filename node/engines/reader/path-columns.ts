/** Adds the columns that come from a file's path: Hive partitions such as `year=2024/`, and `filename`. */
import { lineFeed } from '../../../protocol/bytes.ts';
import { lineEnds } from '../../../protocol/input/text.ts';
import type { InputFile } from '../../program/input.ts';
import { nameKey } from './column-names.ts';

const tab = 9;
const noBytes = new Uint8Array(0);

export type PathColumn = readonly [name: string, value: string | null];

function percentDecoded(text: string): string {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

function partitionsOf(path: string): PathColumn[] {
  return path
    .split(/[/\\]/)
    .slice(0, -1)
    .flatMap((folder): PathColumn[] => {
      const [, name, value] = /^([^=]+)=([^=]*)$/.exec(folder) ?? [];
      if (name === undefined) return [];
      return [
        [
          percentDecoded(name),
          value === '__HIVE_DEFAULT_PARTITION__' ? null : percentDecoded(value!),
        ],
      ];
    });
}

/**
 * Partitions below the table's folder are always columns. Those above it, and `filename`, are columns
 * only if they are named.
 */
export function pathColumns(
  { path, name }: InputFile,
  named: ReadonlySet<string>,
): readonly PathColumn[] {
  const optional: PathColumn[] = [...partitionsOf(path), ['filename', name]];
  const all = [...partitionsOf(name), ...optional.filter(([key]) => named.has(nameKey(key)))];
  return [...new Map(all.map((column) => [nameKey(column[0]), column])).values()];
}

/** Fills these cells in each row, unless the row has a value of its own there. */
export function withCells(
  rows: Uint8Array,
  cells: readonly (Uint8Array | undefined)[],
): Uint8Array {
  if (cells.length === 0) return rows;
  const growth = cells.reduce((sum, cell) => sum + (cell?.length ?? 0), cells.length);
  const out = new Uint8Array(rows.length + lineEnds(rows) * growth);
  let to = 0;
  for (let at = 0; at < rows.length; at++) {
    for (let column = 0; ; column++) {
      const start = to;
      while (rows[at] !== tab && rows[at] !== lineFeed) out[to++] = rows[at++]!;
      if (to === start) for (const byte of cells[column] ?? noBytes) out[to++] = byte;
      if (rows[at] === tab) at++;
      else if (column + 1 >= cells.length) break;
      out[to++] = tab;
    }
    out[to++] = lineFeed;
  }
  return out.subarray(0, to);
}
