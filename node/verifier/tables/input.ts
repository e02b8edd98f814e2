/**
 * Uses a table version as a job's input, and writes the file that lets a reader verify this.
 *
 * A reader can compare a table with a file of its rows, so this folder also has the code that turns
 * files into rows. The client uses the same code to create tables and batches.
 *
 * - `rows-file.ts` reads JSON (`json-file.ts`) or any format of the reader (`tabular-file.ts`).
 * - `batch.ts` validates rows and messages as the seats will.
 * - `collections.ts` and `collection-input.ts` make each collection of a definition an input of its own.
 * - `pages.ts` reads the pages of a version in order. `trie-input.ts` divides a version into pages, and
 *   `legacy/paged-input.ts` does that for table format 1.
 *
 * The input derived from a version must never change, because receipts are compared with it.
 */

import { type Codec, codec, tryDecode } from '../../../protocol/codec/codec.ts';
import {
  bytesUpTo,
  extended,
  list,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../../../protocol/codec/schema.ts';
import { textEnd } from '../../../protocol/json.ts';
import { listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { parameterBytesMax, programBytesMax } from '../../../protocol/params.ts';
import { frontVersion } from '../../../protocol/receipt/magic.ts';
import {
  isAboutRow,
  isTableProof,
  tableProofCodec,
} from '../../../protocol/receipt/table/proof.ts';
import { formatOf, type TableFormat } from '../../../protocol/table/encoding/format.ts';
import {
  bytesOfLines,
  compareKeys,
  linesOfBytes,
  parseJsonText,
  valueText,
} from '../../../protocol/table/row.ts';
import { oneLine } from '../../base/text.ts';
import { type InputFile, memoryFile } from '../../program/input.ts';
import { checkedLine, keyTwice, type Streamed, type TableRow } from './batch.ts';
import { TableError } from './error.ts';
import { pagedInput } from './legacy/paged-input.ts';
import {
  type InputFormat,
  type PageSource,
  pagesOf,
  type RebuiltVersion,
  type TableLayout,
  type VersionLayout,
} from './pages.ts';
import { trieInput } from './trie-input.ts';

const inputFormats: Record<TableFormat, InputFormat> = { 1: pagedInput, 2: trieInput };

export type InputVersion = PageSource & { readonly name: string };

export function hasNoRows({ pages }: PageSource): boolean {
  return pages.every(({ rows }) => rows === 0);
}

/** Each non-empty page becomes a file, and therefore an item, unless the program's input is rewritten. */
export function pageFiles({ name, pages, page }: InputVersion): readonly InputFile[] {
  const indexes = [...pages.keys()].filter((index) => pages[index]!.rows > 0);
  const ahead = new Map<number, Promise<Uint8Array>>();
  return indexes.map((index, at) => {
    const path = `${name}-${index}.jsonl`;
    async function* open(): AsyncGenerator<Uint8Array> {
      for (const next of indexes.slice(at, at + 8).filter((one) => !ahead.has(one))) {
        ahead.set(next, page(next));
        // A failure is thrown later, when this page is awaited.
        ahead.get(next)!.catch(() => undefined);
      }
      const bytes = ahead.get(index)!;
      ahead.delete(index);
      yield await bytes;
    }
    return { path, name: path, bytes: pages[index]!.bytes, open };
  });
}

/**
 * The input of a query: one object per row, with `key` and the row's fields. A row that is not an object
 * goes into the field `value`. An empty table is a header row with the column `key`.
 * @param onPage - Receives the stored lines of each page, in order.
 */
export function rowsFile(
  version: InputVersion,
  onPage?: (lines: readonly string[]) => void,
): InputFile {
  const { name, pages } = version;
  if (hasNoRows(version)) return memoryFile(name, bytesOfLines(['key']));
  async function* open(): AsyncGenerator<Uint8Array> {
    for await (const page of pagesOf(version)) {
      if (page.length === 0) continue;
      const lines = linesOfBytes(page);
      onPage?.(lines);
      yield bytesOfLines(lines.map(rowObject));
    }
  }
  return { path: name, name, bytes: pages.reduce((sum, { bytes }) => sum + bytes, 0), open };
}

/** Renames a field that would shadow the key. SQL names are case-insensitive. */
export function nameBesideKey(field: string): string {
  return /^key$/i.test(field) ? `value_${field}` : field;
}

function rowObject(line: string): string {
  const end = textEnd(line, 1);
  const front = `{"key":${line.slice(1, end)}`;
  const value = line.slice(end + 1, -1);
  if (value[0] !== '{') return `${front},"value":${value}}`;
  if (value === '{}') return `${front}}`;
  if (!/"key":/i.test(value)) return `${front},${value.slice(1)}`;
  const fields = Object.entries(parseJsonText(value) as object).map(
    ([field, part]) => `${JSON.stringify(nameBesideKey(field))}:${valueText(part)}`,
  );
  return `${front},${fields.join()}}`;
}

const magic = 'anwansi-table-input';
/** Maximum number of tables in one query. */
export const inputTableCountMax = 8;

/** In version 4 of the file, for a table whose collections a query reads. */
const collectionFields = {
  /** The installed program, whose outline describes the collections. */
  program: bytesUpTo(programBytesMax),
  /** What a program without an outline replies to `$describe`. Nothing proves it. */
  described: bytesUpTo(parameterBytesMax * 8),
  /** The names in the query that are collections of this table. */
  names: list(text(512), 1_000, 1),
};
export type SavedCollections = {
  readonly [Name in keyof typeof collectionFields]: ShapeOf<(typeof collectionFields)[Name]>;
};

const savedShape = struct({
  magic: text(magic.length),
  version: uint(4, 1),
  /**
   * For each table: its page list, and the receipt of a transition from that version. For the latest
   * version, it is a state proof of the head, or in version 1 of the file the proof of a row. In table
   * format 2, which needs version 3 of the file, the list is the outline as a witness.
   */
  tables: list(
    extended(
      { proof: bytesUpTo(tableProofCodec.bytesMax), list: bytesUpTo(listBlobBytesMax) },
      collectionFields,
    ),
    inputTableCountMax,
    1,
  ),
});
const savedCodec: Codec<ShapeOf<typeof savedShape>> = codec(
  'table input',
  inputTableCountMax * (tableProofCodec.bytesMax + listBlobBytesMax + 2 * programBytesMax),
  savedShape,
);

/**
 * Encodes the side file that is saved next to a receipt. It is not trusted: a reader compares it with
 * the job.
 */
export function saveVersions(
  versions: readonly (VersionLayout & {
    readonly proof: Uint8Array;
    readonly read?: SavedCollections | undefined;
  })[],
): Uint8Array {
  const tables = versions.map(({ proof, pages, layout, read }) => {
    const { state, about } = tableProofCodec.decode(proof);
    return {
      proof: isAboutRow(about) ? state : proof,
      list: inputFormats[layout.format].encodeList({ pages, layout }),
      ...read,
    };
  });
  // Earlier releases can read a file that has only receipts.
  const pagedVersion = tables.every(({ proof }) => isTableProof(proof)) ? 1 : 2;
  const version = versions.some(({ layout }) => layout.format === 2) ? 3 : pagedVersion;
  return savedCodec.encode({
    magic,
    version: versions.some(({ read }) => read) ? 4 : version,
    tables,
  });
}

/** Null unless the list of a side file matches the root. */
export function savedLayout(root: Uint8Array, list: Uint8Array): VersionLayout | null {
  return inputFormats[formatOf({ root })].readList(root, list);
}

export type SavedVersion = VersionLayout & {
  readonly table: Uint8Array;
  readonly name: string;
  readonly version: number;
  readonly root: Uint8Array;
};

export function versionText({ name, version }: Pick<SavedVersion, 'name' | 'version'>): string {
  return `version ${version} of the table ${oneLine(JSON.stringify(name))}`;
}

/** Whether a file starts like the output of `table export`. */
export function isExportStart(start: Uint8Array): boolean {
  return /^\{"key":".*?","value":/.test(new TextDecoder().decode(start));
}

/** Whether a file begins like a side file, of any version. */
export function isSideFile(bytes: Uint8Array): boolean {
  return frontVersion(bytes, magic) !== null;
}

/**
 * The proofs and page lists in a side file, not yet audited; null if the file is damaged.
 * @throws TableError TABLE_INPUT_FOREIGN
 */
export function readSavedVersions(bytes: Uint8Array): ShapeOf<typeof savedShape>['tables'] | null {
  if (![1, 2, 3, 4].includes(frontVersion(bytes, magic)!))
    throw new TableError('TABLE_INPUT_FOREIGN', 'this file was not saved by --table');
  return tryDecode(savedCodec, bytes)?.tables ?? null;
}

/**
 * The stored lines of rows, in key order.
 * @param given - The rows, in any order.
 * @throws TableError TABLE_BATCH, TABLE_KEY_TWICE
 */
export async function linesOfRows(given: Streamed<TableRow>): Promise<readonly string[]> {
  const rows: { readonly key: string; readonly line: number; readonly text: string }[] = [];
  for await (const { key, value, line = rows.length + 1 } of given)
    rows.push({ key, line, text: checkedLine(key, value, line) });
  rows.sort((a, b) => compareKeys(a.key, b.key));
  return rows.map(({ key, line, text }, at) => {
    if (key === rows[at - 1]?.key) throw keyTwice(key, rows[at - 1]!.line, line);
    return text;
  });
}

/** Rebuilds the pages in memory. The rows and the layout alone determine them. */
export function versionOfLines(
  sorted: readonly string[],
  layout: TableLayout,
): Promise<RebuiltVersion> {
  return inputFormats[layout.format].rebuild(sorted, layout);
}
