/** What a follower needs from its copy of a table, in either table format. */

import { textEnd } from '../../../protocol/json.ts';
import type { TableOutcomeSize } from '../../../protocol/table/encoding/rounds.ts';
import type { TableFailure } from '../../../protocol/table/failure.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
import { emptyTableList } from '../../../protocol/table/legacy/page.ts';
import { bytesOfLines, linesOfBytes, textAt } from '../../../protocol/table/row.ts';
import type { TrieView } from '../../../protocol/table/trie/view.ts';
import type { TableSandbox } from '../../program/local-table.ts';
import type { Streamed } from '../../verifier/tables/batch.ts';
import type { VersionName } from '../tables/read/version.ts';

/** The number of lines that a bucket collects before it encodes them, which takes far less memory. */
const looseLineCountMax = 256;

export const emptyVersion: VersionName = { version: 0, root: emptyTableList.cid };

/** Values are canonical JSON, or null for a row that does not exist. `place` is that of the order. */
export type TextChange = {
  readonly key: string;
  readonly before: string | null;
  readonly after: string | null;
  readonly place: number | null;
};

/** Lines of `[key,value]`, in any order. */
export type LineChunks = Streamed<readonly string[]>;

export type RunEnd = TableOutcomeSize | { readonly failure: TableFailure };

/** Each method fetches what it lacks, and throws TABLE_FEED_GAP if the node lacks that too. */
export type FormatReplica = {
  /** Runs work on a version, and keeps the version that it makes. */
  run<T extends RunEnd>(at: VersionName, work: TableWork<T>, box: TableSandbox | null): Promise<T>;
  /** Reads only what differs. The result can be read until the next `keepOnly`. */
  compare(from: VersionName, to: VersionName): Promise<Iterable<TextChange>>;
  lines(at: VersionName): LineChunks;
  /** Adds the version that has these rows, and returns its root. */
  add(chunks: LineChunks, separator: string | null): Promise<Uint8Array>;
  /** Frees everything that this version does not contain. */
  keepOnly(at: VersionName): Promise<void>;
};

/** A copy of a table of format 2. */
export type TrieFormatReplica = FormatReplica & {
  readonly trieAt: (at: VersionName) => Promise<Pick<TrieView, 'separator' | 'top'>>;
  /** Runs work that makes no version. */
  read<T>(at: VersionName, work: TableWork<T>, box: TableSandbox | null): Promise<T>;
};

/** Yields the lines for each of the 256 first bytes of a path, in order. */
export async function* byFirstByte(
  chunks: LineChunks,
  firstByteOf: (key: string) => number,
): AsyncGenerator<readonly [first: number, lines: readonly string[]]> {
  const buckets = Array.from({ length: 256 }, () => ({
    loose: [] as string[],
    encoded: [] as Uint8Array[],
  }));
  for await (const lines of chunks)
    for (const line of lines) {
      const { loose, encoded } = buckets[firstByteOf(textAt(line))]!;
      if (loose.push(line) === looseLineCountMax) encoded.push(bytesOfLines(loose.splice(0)));
    }
  for (const [first, { loose, encoded }] of buckets.entries())
    yield [first, [...encoded.splice(0).flatMap((one) => linesOfBytes(one)), ...loose.splice(0)]];
}

/** Lines, or their bytes. */
export type LinePage = Uint8Array | readonly string[];

function* rowsIn(pages: Iterable<LinePage>): Generator<readonly [string, string]> {
  for (const page of pages)
    for (const line of page instanceof Uint8Array ? linesOfBytes(page) : page)
      yield [textAt(line), line.slice(textEnd(line, 1) + 1, -1)];
}

/** Compares the lines of two versions. Only the rows of the side `few` are in memory at once. */
export function* changesBetween(
  few: Iterable<LinePage>,
  many: Iterable<LinePage>,
  isFewEarlier: boolean,
): Generator<TextChange> {
  const values = new Map(rowsIn(few));
  const change = (key: string, own: string | null, other: string | null): TextChange =>
    isFewEarlier
      ? { key, before: own, after: other, place: null }
      : { key, before: other, after: own, place: null };
  for (const [key, value] of rowsIn(many)) {
    if (values.get(key) !== value) yield change(key, values.get(key) ?? null, value);
    values.delete(key);
  }
  for (const [key, value] of values) yield change(key, value, null);
}
