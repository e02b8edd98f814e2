/**
 * Sorts rows by their paths, so that each batch of an import rewrites only its own part of the trie. A
 * mirror builds its trie in the same way.
 *
 * This is an external merge sort, whose memory does not depend on the keys. The rows are read once, and
 * sorted in *runs*. Every run except the last is written to scratch space. The runs are then merged twice:
 * to find duplicate keys before anything is paid, and to make the batches.
 */
import { assert } from '../../protocol/assert.ts';
import { isDue, type Paced, pause, sortedBy } from '../../protocol/pace.ts';
import { textAt } from '../../protocol/table/row.ts';
import { triePathOf } from '../../protocol/table/trie/path.ts';
import { runInSlices } from '../base/async.ts';
import type { PreparedRows, RowSorting } from '../client/tables/admin/load.ts';
import {
  checkedKey,
  checkedValue,
  keyTwice,
  type Streamed,
  type TableBatch,
  type TableRow,
} from '../verifier/tables/batch.ts';
import { type FileScratch, openScratch } from './scratch.ts';

/** The unit in which records are allocated and read. The longest record has under 18 KiB. */
const blockBytes = 64 * 1024;

/**
 * A row within a block. Its bytes are its length, the length of its path, the caller's line number, the
 * path, its position in the input, and its line of a batch. `lead` repeats the first bytes of the path,
 * so that most comparisons need not read the block.
 */
type RowRecord = { readonly block: Buffer; readonly start: number; readonly lead: number };
const offsets = { pathLength: 2, line: 3, path: 11 } as const;
const positionBytes = 6;
type SortedRun = () => IterableIterator<RowRecord>;

function recordAt(block: Buffer, start: number): RowRecord {
  return { block, start, lead: block.readUIntBE(start + offsets.path, 3) };
}

const endOf = ({ block, start }: RowRecord): number => start + block.readUInt16BE(start);
const pathLengthOf = ({ block, start }: RowRecord): number => block[start + offsets.pathLength]!;
const pathEndOf = (row: RowRecord): number => row.start + offsets.path + pathLengthOf(row);
const textStartOf = (row: RowRecord): number => pathEndOf(row) + positionBytes;
const positionOf = (row: RowRecord): number => row.block.readUIntBE(pathEndOf(row), positionBytes);
const lineOf = ({ block, start }: RowRecord): number => block.readDoubleBE(start + offsets.line);

/** No path is a prefix of another, so the length of either one bounds the comparison. */
function comparePaths(a: RowRecord, b: RowRecord): number {
  if (a.lead !== b.lead) return a.lead - b.lead;
  for (let at = offsets.path, end = at + pathLengthOf(a); at < end; at++) {
    const difference = a.block[a.start + at]! - b.block[b.start + at]!;
    if (difference !== 0) return difference;
  }
  return 0;
}

/** `text` is the row as a line of a batch, and `line` its number for error messages. */
type RowText = { readonly key: string; readonly text: string; readonly line: number };

function recordWriter(separator: string | null): (row: RowText, position: number) => RowRecord {
  let block = Buffer.alloc(0);
  let end = 0;
  return ({ key, text, line }, position) => {
    const path = triePathOf(key, separator);
    const length = offsets.path + path.length + positionBytes + Buffer.byteLength(text);
    if (end + length > block.length) [block, end] = [Buffer.alloc(blockBytes), 0];
    const start = end;
    end = block.writeUInt16BE(length, end);
    end = block.writeUInt8(path.length, end);
    end = block.writeDoubleBE(line, end);
    end += block.write(path, end, 'latin1');
    end = block.writeUIntBE(position, end, positionBytes);
    end += block.write(text, end);
    assert(end === start + length, 'a record fits into a block');
    return recordAt(block, start);
  };
}

/** Joins the bytes of records, each from an offset in its block to its end. */
function* joined(rows: readonly RowRecord[], from: (row: RowRecord) => number): Paced<Uint8Array> {
  const bytes = new Uint8Array(rows.reduce((sum, row) => sum + endOf(row) - from(row), 0));
  let length = 0;
  for (const row of rows) {
    length += row.block.copy(bytes, length, from(row), endOf(row));
    if (isDue()) yield pause;
  }
  return bytes;
}

async function storeRun(scratch: FileScratch, bytes: Uint8Array): Promise<SortedRun> {
  const { length } = bytes;
  const { read } = await scratch.store(bytes);
  return function* () {
    for (let offset = 0; offset < length; ) {
      const block = Buffer.alloc(Math.min(blockBytes, length - offset));
      read(block, offset);
      let start = 0;
      while (start + offsets.path <= block.length) {
        const end = start + block.readUInt16BE(start);
        if (end > block.length) break;
        yield recordAt(block, start);
        start = end;
      }
      assert(start > 0, 'a block begins with a whole record');
      offset += start;
    }
  };
}

/** Rows with the same path keep the order of the input. */
function merged(runs: readonly SortedRun[]): IterableIterator<RowRecord> {
  if (runs.length === 1) return runs[0]!();
  const half = runs.length >> 1;
  return mergedPair(merged(runs.slice(0, half)), merged(runs.slice(half)));
}

function* mergedPair(left: Iterable<RowRecord>, right: Iterator<RowRecord>): Generator<RowRecord> {
  let next = right.next();
  for (const row of left) {
    for (; !next.done && comparePaths(next.value, row) < 0; next = right.next()) yield next.value;
    yield row;
  }
  for (; !next.done; next = right.next()) yield next.value;
}

/** Reports the first row of the input that repeats a key. @throws TableError TABLE_KEY_TWICE */
function* rejectDuplicates(sorted: Iterable<RowRecord>): Paced<void> {
  let previous: RowRecord | undefined;
  let found: { readonly first: RowRecord; readonly repeat: RowRecord } | undefined;
  for (const row of sorted) {
    const isEarlier = found === undefined || positionOf(row) < positionOf(found.repeat);
    if (isEarlier && previous !== undefined && comparePaths(previous, row) === 0)
      found = { first: previous, repeat: row };
    previous = row;
    if (isDue()) yield pause;
  }
  if (found === undefined) return;
  const { first, repeat } = found;
  const key = textAt(first.block.toString('utf8', textStartOf(first), endOf(first)));
  throw keyTwice(key, lineOf(first), lineOf(repeat));
}

/** A batch ends once it has reached `bytesTarget`. Null after the last row. */
function* nextBatch(source: Iterator<RowRecord>, bytesTarget: number): Paced<TableBatch | null> {
  const rows: RowRecord[] = [];
  const lines: number[] = [];
  let length = 0;
  for (let next = source.next(); !next.done; next = source.next()) {
    rows.push(next.value);
    lines.push(lineOf(next.value));
    length += endOf(next.value) - textStartOf(next.value);
    if (length >= bytesTarget) break;
    if (isDue()) yield pause;
  }
  if (rows.length === 0) return null;
  const bytes = yield* joined(rows, textStartOf);
  return { bytes, count: lines.length, lineOf: (line) => lines[line - 1] ?? line };
}

/** @throws TableError TABLE_BATCH, TABLE_KEY_TWICE; TEMPORARY_FOLDER */
export function sortRows(
  source: Streamed<TableRow>,
  sorting: RowSorting,
  open: () => Promise<FileScratch> = openScratch,
): Promise<PreparedRows> {
  return sortItems(source, sorting, open, (row, position) => {
    const { key, value, line = position } = row;
    const text = `[${checkedKey(key, line)},${checkedValue(value, key, line)}]\n`;
    return { key, text, line: Number(line) };
  });
}

/**
 * The same for lines of `[key,value]`, which the caller has checked against the limits of a row.
 * @param parent - The folder for the scratch space.
 */
export function sortLines(
  lines: Streamed<string>,
  sorting: RowSorting,
  parent: string,
): Promise<PreparedRows> {
  const textOf = (text: string, line: number) => ({ key: textAt(text), text: `${text}\n`, line });
  return sortItems(lines, sorting, () => openScratch(parent), textOf);
}

async function sortItems<Item>(
  source: Streamed<Item>,
  { separator, batchBytes, runBytes, signal }: RowSorting,
  open: () => Promise<FileScratch>,
  textOf: (item: Item, position: number) => RowText,
): Promise<PreparedRows> {
  const recordOf = recordWriter(separator);
  const runs: SortedRun[] = [];
  const pending: RowRecord[] = [];
  const size = { rows: 0, bytes: 0 };
  let storedBytes = 0;
  let isOneBatch = true;
  let scratch: FileScratch | undefined;
  const close = async (): Promise<void> => scratch?.close();
  const storePending = async (): Promise<void> => {
    scratch ??= await open();
    const sorted = await runInSlices(sortedBy(pending.splice(0), comparePaths), signal);
    runs.push(await storeRun(scratch, await runInSlices(joined(sorted, ({ start }) => start))));
    storedBytes = size.bytes;
  };
  try {
    for await (const item of source) {
      if (size.bytes >= batchBytes) isOneBatch = false;
      if (!isOneBatch && size.bytes - storedBytes >= runBytes) await storePending();
      const position = ++size.rows;
      const record = recordOf(textOf(item, position), position);
      pending.push(record);
      size.bytes += endOf(record) - textStartOf(record);
    }
    const last = await runInSlices(sortedBy(pending, comparePaths), signal);
    runs.push(() => last.values());
    await runInSlices(rejectDuplicates(merged(runs)), signal);
  } catch (error) {
    await close();
    throw error;
  }
  // A single batch keeps the order of its file, so that its receipt can be compared with that file.
  const ordered = isOneBatch ? pending.values() : merged(runs);
  return { ...size, next: () => runInSlices(nextBatch(ordered, batchBytes), signal), close };
}
