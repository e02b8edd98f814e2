/** Walks over the records of delimited text. */

import { lineFeed } from '../../../../protocol/bytes.ts';
import { escapedLineEnds, TableReader } from '../../../../protocol/input/csv.ts';
import { type TableLayout, tableLayout } from '../../../../protocol/input/header-row.ts';
import { headerWidth } from '../../../../protocol/input/records.ts';

const backslash = 92;

export type WalkOptions = {
  /** The line of the header row; 0 for none, null to detect it. */
  readonly headerLine: number | null;
};

/**
 * Yields the records of a file in batches that are not empty, all with the same walk. A *record* is one
 * line of tab-separated cells, in which tabs, line feeds and backslashes are escaped.
 */
export async function* recordBatches(
  texts: AsyncIterable<Uint8Array>,
  options: WalkOptions,
): AsyncGenerator<readonly [walk: RecordWalk, records: Uint8Array], void, undefined> {
  const reader = new TableReader(() => ({ columns: [], dataFrom: 0 }));
  let walk: RecordWalk | undefined;
  async function* read(): AsyncGenerator<Uint8Array, void, undefined> {
    let last = lineFeed;
    for await (const text of texts) {
      last = text.at(-1) ?? last;
      yield reader.push(text);
    }
    yield reader.finish();
    if (walk !== undefined) walk.isUnterminated = last !== lineFeed;
  }
  for await (const records of read()) {
    if (records.length === 0) continue;
    walk ??= new RecordWalk(reader, options);
    yield [walk, records];
  }
}

/** The layout of one file, and the position of the record that is being visited. */
export class RecordWalk {
  readonly layout: TableLayout;
  /** The cells of the header row; empty strings for columns that have no name. */
  readonly names: readonly string[];
  /** Whether a space follows each separator, so that cells must be trimmed. */
  readonly isPadded: boolean;
  readonly separator: ReturnType<TableReader['separator']>;
  /** The index of the current record in the file. */
  index = 0;
  /** The line of the file on which the current record starts. */
  line: number;
  /** Whether the file ends without a line break. It is known after the last batch. */
  isUnterminated = false;

  constructor(reader: TableReader, { headerLine }: WalkOptions) {
    const layout = tableLayout(reader.head()!, { headerLine, names: [], needsTitles: true });
    const header = layout.header === null ? [] : layout.rows[layout.header]!;
    this.layout = layout;
    this.names = Array.from({ length: headerWidth(layout) }, (_, at) => header[at] ?? '');
    this.isPadded =
      this.names.length > 1 && this.names.slice(1).every((name) => name.startsWith(' '));
    this.separator = reader.separator();
    this.line = layout.lines[0]!;
  }

  /**
   * Visits each record of a batch, including those before the data.
   * @param visit - Receives the offset of a record, and returns the offset of its line feed.
   */
  forEach(records: Uint8Array, visit: (start: number) => number): void {
    const hasEscapes = records.includes(backslash);
    for (let start = 0; start < records.length; this.index++) {
      const end = visit(start);
      this.line += hasEscapes ? 1 + escapedLineEnds(records.subarray(start, end)) : 1;
      start = end + 1;
    }
  }
}

/** The number of cells up to the last one that is not blank. */
export function filledCount(cells: readonly string[]): number {
  return cells.findLastIndex((cell) => cell.trim() !== '') + 1;
}

/** Describes a record that is wider than the header row. The text follows the record's location. */
export function tooManyCells(filled: number, width: number): string {
  return `has ${filled} cells, but the header row has ${width}: put quotes around a cell that contains the separator, or select the header row with --header-line`;
}

/** Strips a byte-order mark. Concatenated files have one before each header row. */
export function withoutByteOrderMark(text: string): string {
  return text[0] === '\ufeff' ? text.replace(/^\ufeff(?:"([^"]*)")?/, '$1') : text;
}
