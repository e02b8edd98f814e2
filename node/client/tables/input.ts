/**
 * A version of a table as the input of a job, and the file that lets a reader check that it was.
 *
 * What a version gives a job never changes, because receipts are compared with it.
 */

import { type Codec, codec, tryDecode } from '../../../protocol/codec/codec.ts';
import {
  bytesUpTo,
  list,
  type ShapeOf,
  struct,
  text,
  uint,
} from '../../../protocol/codec/schema.ts';
import { textEnd } from '../../../protocol/json.ts';
import { listBlob, listBlobBytesMax } from '../../../protocol/merkle/blob.ts';
import { frontVersion } from '../../../protocol/receipt/magic.ts';
import { tableProofCodec } from '../../../protocol/receipt/table-proof.ts';
import {
  pageCodec,
  pageLimits,
  splitPage,
  type TablePage,
  writePages,
} from '../../../protocol/table/page.ts';
import {
  bytesOfLines,
  compareKeys,
  InvalidRow,
  keyText,
  linesOfBytes,
  parseJsonText,
  valueText,
} from '../../../protocol/table/row.ts';
import type { InputFile } from '../../program/input.ts';
import { driveTable, TableBlobs } from '../../program/table.ts';
import { oneLine } from '../../text.ts';
import { TableError } from './error.ts';
import { type PageSource, pagesOf } from './pages.ts';

export type InputVersion = PageSource & { readonly name: string };

/** Each page that has rows is a file. So it is an item, unless the program has its input rewritten. */
export function pageFiles({ name, pages, page }: InputVersion): readonly InputFile[] {
  const places = [...pages.keys()].filter((index) => pages[index]!.rows > 0);
  const ahead = new Map<number, Promise<Uint8Array>>();
  return places.map((index, at) => {
    const path = `${name}-${index}.jsonl`;
    async function* open(): AsyncGenerator<Uint8Array> {
      for (const next of places.slice(at, at + 8).filter((one) => !ahead.has(one))) {
        ahead.set(next, page(next));
        // Its failure is thrown when its turn comes.
        ahead.get(next)!.catch(() => undefined);
      }
      const bytes = ahead.get(index)!;
      ahead.delete(index);
      yield await bytes;
    }
    return { path, name: path, bytes: pages[index]!.bytes, open };
  });
}

/** For a query: an object for each row, with `key` and its fields; a row that is no object is `value`. */
export function rowsFile(version: InputVersion): InputFile {
  const { name, pages } = version;
  async function* open(): AsyncGenerator<Uint8Array> {
    for await (const page of pagesOf(version))
      if (page.length > 0) yield bytesOfLines(linesOfBytes(page).map(rowObject));
  }
  return { path: name, name, bytes: pages.reduce((sum, { bytes }) => sum + bytes, 0), open };
}

function rowObject(line: string): string {
  const end = textEnd(line, 1);
  const front = `{"key":${line.slice(1, end)}`;
  const value = line.slice(end + 1, -1);
  if (value[0] !== '{') return `${front},"value":${value}}`;
  if (value === '{}') return `${front}}`;
  if (!/"key":/i.test(value)) return `${front},${value.slice(1)}`;
  // No field may take the place of the key, and SQL ignores the case of names.
  const fields = Object.entries(parseJsonText(value) as object).map(
    ([field, part]) =>
      `${JSON.stringify(/^key$/i.test(field) ? `value_${field}` : field)}:${valueText(part)}`,
  );
  return `${front},${fields.join()}}`;
}

const magic = 'anwansi-table-input';
/** The tables of one query. */
export const inputTableCountMax = 8;

const savedShape = struct({
  magic: text(magic.length),
  version: uint(1, 1),
  /** Of each: the proof of a row of that version, or of a transition that began with it; and its list of pages. */
  tables: list(
    struct({ proof: bytesUpTo(tableProofCodec.bytesMax), list: bytesUpTo(listBlobBytesMax) }),
    inputTableCountMax,
    1,
  ),
});
const savedCodec: Codec<ShapeOf<typeof savedShape>> = codec(
  'table input',
  inputTableCountMax * (tableProofCodec.bytesMax + listBlobBytesMax + 64),
  savedShape,
);

/** The file that is saved beside a receipt. It claims nothing: a reader compares it with the job. */
export function saveVersions(
  versions: readonly { readonly proof: Uint8Array; readonly pages: readonly TablePage[] }[],
): Uint8Array {
  const tables = versions.map(({ proof, pages }) => ({
    proof,
    list: listBlob(pages.map(pageCodec.encode)).bytes,
  }));
  return savedCodec.encode({ magic, version: 1, tables });
}

export type SavedVersion = {
  readonly table: Uint8Array;
  readonly name: string;
  readonly version: number;
  readonly root: Uint8Array;
  readonly pages: readonly TablePage[];
};

export function versionText({ name, version }: Pick<SavedVersion, 'name' | 'version'>): string {
  return `version ${version} of the table ${oneLine(JSON.stringify(name))}`;
}

/** Whether a file begins like what `table export` writes. */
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
  if (frontVersion(bytes, magic) !== 1)
    throw new TableError('TABLE_INPUT_FOREIGN', 'this is not the file that --table has saved');
  return tryDecode(savedCodec, bytes)?.tables ?? null;
}

/**
 * Makes the pages of exported rows again, in memory: they follow from the rows alone.
 * @param lines - Of `{"key":…,"value":…}`, in any order.
 * @throws TableError TABLE_BATCH
 */
export async function versionOfRows(
  lines: AsyncIterable<string>,
): Promise<Pick<InputVersion, 'pages' | 'page'> & { readonly root: Uint8Array }> {
  const rows: { readonly key: string; readonly line: string }[] = [];
  const blobs = new TableBlobs();
  try {
    for await (const line of lines) {
      if (line.trim() === '') continue;
      const { key, value = null } = Object(parseJsonText(line));
      rows.push({ key, line: `[${keyText(key)},${valueText(value)}]` });
    }
    const sorted = rows.sort((a, b) => compareKeys(a.key, b.key)).map(({ line }) => line);
    const host = { blobs, sandbox: null };
    const drafts = await driveTable(splitPage('', sorted, pageLimits), host);
    const pages = await driveTable(writePages(drafts), host);
    const page = async (index: number) => drafts[index]!.blob;
    return { root: listBlob(pages.map(pageCodec.encode)).cid, pages, page };
  } catch (error) {
    if (!(error instanceof InvalidRow)) throw error;
    throw new TableError('TABLE_BATCH', `these are no exported rows: ${error.message}`);
  }
}
