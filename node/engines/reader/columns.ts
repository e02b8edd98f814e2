/** The columns of one file while it is read, and those of a table across all its files. */
import { utf8 } from '../../../protocol/bytes.ts';
import { TallyingWriter } from './cell-writer.ts';
import { defaultNulls } from './cells/words.ts';
import { ColumnNames, nameKey } from './column-names.ts';
import { type DecidedColumn, decideColumn } from './column-type.ts';
import { dateOrderOf, type ReadOptions } from './options.ts';
import type { PathColumn } from './path-columns.ts';
import { emptyString, escapeCell } from './rows.ts';
import {
  addEvidence,
  CellTally,
  type ColumnEvidence,
  type GivenColumn,
  noEvidence,
} from './tally.ts';

/** What decides where the cells of the next file go. */
export type ColumnLayout = {
  readonly names: readonly string[];
  readonly spellings: readonly (readonly [name: string, index: number])[];
};

/** What a file adds to the columns of its table, as plain JSON. */
export type ColumnsOfFile = ColumnLayout & {
  /** Null for a column that the file lacks. */
  readonly columns: readonly (ColumnEvidence | null)[];
  readonly nulls: readonly string[];
};

/** The escaped cells that are NULL in every file. */
export function markersOf({ nulls = defaultNulls }: ReadOptions): readonly string[] {
  return nulls.filter((one) => one !== '').map(escapeCell);
}

/** The marker of a writer that quotes all cells, and that of R, which quotes all strings. */
export const writersMarkers = { all: emptyString, strings: 'NA' } as const;

function layoutOf({ all, spellings }: ColumnNames): ColumnLayout {
  return { names: [...all], spellings: [...spellings] };
}

function extend(names: ColumnNames, layout: ColumnLayout): void {
  for (const name of layout.names) names.add(name);
  for (const [name, index] of layout.spellings) names.spellings.set(name, index);
}

function givenFor(name: string, { types = {}, dateFormat = {} }: ReadOptions): GivenColumn {
  const find = <T>(byName: Readonly<Record<string, T>>): T | undefined =>
    Object.entries(byName).findLast(([key]) => nameKey(key) === nameKey(name))?.[1];
  const format = typeof dateFormat === 'string' ? dateFormat : find(dateFormat);
  return { type: find(types), order: dateOrderOf(format ?? '') ?? undefined };
}

export class FileColumns {
  readonly names = new ColumnNames();
  /** The escaped cells that are NULL. A format may add those that the file's writer uses. */
  readonly nulls: Set<string>;
  /** Whether a later row may add a column. */
  mayGrow = false;
  /** Whether a column was left NULL because it is not needed. */
  isPartial = false;
  /** The current row for messages; 0 before the first. */
  position = 0;
  unit: 'line' | 'row' = 'line';
  /** Names a row or one of its cells, in a format that has addresses. */
  address: ((position: number, index?: number) => string) | undefined;
  /** The cells that come from the file's path, by column. */
  readonly pathCells: (Uint8Array | undefined)[] = [];
  readonly #pending: PathColumn[];
  readonly #path: string;
  readonly #options: ReadOptions;
  readonly #tallies: CellTally[] = [];
  readonly #writers: TallyingWriter[] = [];

  constructor(
    path: string,
    layout: ColumnLayout,
    options: ReadOptions,
    ofPath: readonly PathColumn[],
  ) {
    extend(this.names, layout);
    this.#pending = [...ofPath];
    this.nulls = new Set(markersOf(options));
    this.#path = path;
    this.#options = options;
  }

  /** @param index - The column, if the place is a cell. */
  place(index?: number, position: number = this.position): string {
    if (position === 0) return this.#path;
    return `${this.address?.(position, index) ?? `${this.unit} ${position}`} of ${this.#path}`;
  }

  /** Finds or adds columns. Those of the path follow the first that the file names, and yield to them. */
  indexesOf(names: readonly string[]): readonly number[] {
    const indexes = this.names.indexesOf(names);
    for (const [name, value] of this.#pending.splice(0)) {
      const index = this.names.add(name);
      if (indexes.includes(index)) continue;
      const tally = this.tally(index);
      if (value === null) continue;
      tally.evidence.counts[tally.examine(escapeCell(value), name === 'filename')]!++;
      tally.note('fromPath', value);
      this.pathCells[index] = utf8(escapeCell(value));
    }
    return indexes;
  }

  tally(index: number): CellTally {
    return (this.#tallies[index] ??= new CellTally(
      givenFor(this.names.all[index]!, this.#options),
      this.nulls,
      () => ({ place: this.place(index), line: this.position }),
    ));
  }

  writer(index: number): TallyingWriter {
    return (this.#writers[index] ??= new TallyingWriter(
      index,
      this.tally(index),
      this.#options.nulls !== undefined,
    ));
  }

  evidence(): ColumnsOfFile {
    const columns = this.names.all.map((_, index) => this.#tallies[index]?.evidence ?? null);
    return { ...layoutOf(this.names), columns, nulls: [...this.nulls] };
  }
}

export class TableColumns {
  readonly names = new ColumnNames();
  /** The escaped cells that are NULL in every column. */
  readonly nulls = new Set<string>();
  readonly #evidence: ColumnEvidence[] = [];
  readonly #options: ReadOptions;

  constructor(options: ReadOptions) {
    this.#options = options;
  }

  layout(): ColumnLayout {
    return layoutOf(this.names);
  }

  /** Adds a file that was read with the current layout. */
  add(file: ColumnsOfFile): void {
    extend(this.names, file);
    for (const marker of file.nulls) this.nulls.add(marker);
    for (const [index, evidence] of file.columns.entries())
      addEvidence((this.#evidence[index] ??= noEvidence()), evidence ?? noEvidence());
  }

  decided(): readonly DecidedColumn[] {
    return this.names.all.map((name, index) =>
      decideColumn(name, this.#evidence[index]!, givenFor(name, this.#options)),
    );
  }
}
