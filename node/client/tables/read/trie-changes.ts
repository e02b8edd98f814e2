/** Finds the rows that differ between two versions of a table in format 2. */
import { linesOfBytes, quoted, textAt } from '../../../../protocol/table/row.ts';
import type { TrieNode } from '../../../../protocol/table/trie/node.ts';
import { valueOfLine } from '../../../../protocol/table/trie/overlay.ts';
import { patchCodec } from '../../../../protocol/table/trie/patch.ts';
import { allPaths, isBefore, type PathSpan, spanOf } from '../../../../protocol/table/trie/path.ts';
import { grains, spanQuery } from '../../../../protocol/table/trie/view.ts';
import type { TableBlobs } from '../../../program/local-table.ts';
import type { RowValues, TrieOpener, VersionRows } from './version-reader.ts';

/** The subtrees or keys in one request. */
const askedCount = 128;
/** Each step of a comparison divides a subtree into about this many. */
const fanOut = 8;

/** Opens only the subtrees whose digests differ. The versions must have the same separator. */
export async function* differingRows(
  before: TrieOpener,
  after: TrieOpener,
): AsyncGenerator<RowValues> {
  async function* compare(spans: readonly PathSpan[], size: number): AsyncGenerator<RowValues> {
    const rows = Math.floor(size / fanOut);
    const queries = spans.map((span) => spanQuery({ ...grains.whole, rows }, span));
    const piecesIn = async (open: TrieOpener): Promise<readonly TrieNode[]> => {
      const view = await open(queries);
      return queries.flatMap((query) => view.pieces(query));
    };
    const [old, made] = await Promise.all([piecesIn(before), piecesIn(after)]);
    if (rows === 0) return yield* pairedRows(old, made);
    const differing = spansOf([...missingFrom(made, old), ...missingFrom(old, made)]);
    for (let at = 0; at < differing.length; at += askedCount)
      yield* compare(differing.slice(at, at + askedCount), rows);
  }
  const views = await Promise.all([before([]), after([])]);
  yield* compare([allPaths], Math.max(...views.map(({ top }) => top?.rows ?? 0)));
}

function missingFrom(others: readonly TrieNode[], pieces: readonly TrieNode[]): TrieNode[] {
  const digests = new Set(others.map(({ digest }) => digest));
  return pieces.filter(({ digest }) => !digests.has(digest));
}

/** In path order, without those that lie within another. */
function spansOf(pieces: readonly TrieNode[]): readonly PathSpan[] {
  const spans: PathSpan[] = [];
  const sorted = pieces
    .map((piece) => ({ ...spanOf(piece), bits: piece.bits }))
    .sort((a, b) => (a.from === b.from ? a.bits - b.bits : a.from < b.from ? -1 : 1));
  for (const { from, to } of sorted)
    if (spans.length === 0 || !isBefore(from, spans.at(-1)!.to)) spans.push({ from, to });
  return spans;
}

function* pairedRows(old: readonly TrieNode[], made: readonly TrieNode[]): Generator<RowValues> {
  const byKey = (rows: readonly TrieNode[]) =>
    new Map(rows.map(({ line }) => [textAt(line!), line]));
  const before = byKey(old);
  const after = byKey(made);
  for (const key of new Set([...after.keys(), ...before.keys()]))
    yield [
      key,
      valueOfLine(before.get(key), quoted(key)),
      valueOfLine(after.get(key), quoted(key)),
    ];
}

/** The rows that a local run has written. `blobs` must have its patch and change lists. */
export async function* patchedRows(
  before: VersionRows,
  patch: Uint8Array | null,
  blobs: TableBlobs,
): AsyncGenerator<RowValues> {
  for (const { cid } of patch === null ? [] : patchCodec.decode(blobs.get(patch)!).lists) {
    const lines = linesOfBytes(blobs.get(cid)!);
    for (let from = 0; from < lines.length; from += askedCount) {
      const keys = lines.slice(from, from + askedCount).map((line) => textAt(line));
      const values = await before.valuesOf(keys);
      for (const [at, key] of keys.entries())
        yield [key, values[at] ?? 'null', valueOfLine(lines[from + at], quoted(key))];
    }
  }
}
