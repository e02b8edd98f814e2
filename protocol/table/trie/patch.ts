/** Patches and change lists, which publish the rows that a transition has changed. */
import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { bytesUpTo, list, nullable, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { isDue, type Paced, pause, sortedBy } from '../../pace.ts';
import { blobBlockBytes } from '../../params.ts';
import { cidShape, type TrieOutcomeSize } from '../encoding/rounds.ts';
import { bucketBits } from '../holders.ts';
import { blobsOf, type TableWork, type TrieRequest } from '../host.ts';
import { decodeLines } from '../lines.ts';
import { tooLarge } from '../messages.ts';
import { bytesOfLines, textAt, utf8Length } from '../row.ts';
import type { RowChange } from './changes.ts';
import { TrieNode, trieRoot } from './node.ts';
import { bitText, commonSpan, inPathOrder, isBefore, type PathSpan, triePathOf } from './path.ts';
import { grains, select, spanQuery, type TrieQuery, TrieView } from './view.ts';
import { encodeWitness, pathShape } from './witness.ts';

export const changeListCountMax = 2 ** 18;
/** Enough for that many lists with the longest paths. */
export const patchBytesMax = 128 * 1024 * 1024;

export function checkListCount(count: number): void {
  if (count > changeListCountMax) throw tooLarge('a round changes too many rows');
}

const changeListShape = struct({
  first: pathShape,
  cid: cidShape,
  rows: uint(blobBlockBytes, 1),
  bytes: uint(blobBlockBytes, 1),
});
/** Names a blob of changed rows, which covers the paths from `first` up to the next list. */
export type ChangeList = ShapeOf<typeof changeListShape>;
export const changeListsShape = list(changeListShape, changeListCountMax);

const patchShape = struct({
  base: cidShape,
  previous: nullable(cidShape),
  /** A witness of the new root. A seat takes from it the buckets that it does not hold. */
  buckets: bytesUpTo(32_768),
  lists: changeListsShape,
});
export type TablePatch = ShapeOf<typeof patchShape>;
export const patchCodec: Codec<TablePatch> = /* @__PURE__ */ codec(
  'table patch',
  patchBytesMax,
  patchShape,
  8 * changeListCountMax,
);

/** The root of an empty table without a separator, which no host has to know. */
export const emptyTrieRoot: Uint8Array = /* @__PURE__ */ trieRoot(null, null);

/** Returns a view that can answer the queries. Without `more.view`, a later request can end that ability. */
export function* openTrie(
  root: Uint8Array,
  queries: readonly TrieQuery[],
  more: Pick<TrieRequest, 'view' | 'hints'> = {},
): TableWork<TrieView> {
  if (sameBytes(root, emptyTrieRoot)) return more.view ?? new TrieView(null, null);
  return (yield { kind: 'trie', root, queries, ...more }) as TrieView;
}

/** Writes changes, which must come in path order, as lists. @see spec/protocol/trie.md Z106 */
export class ChangeWriter {
  readonly #lists: ChangeList[] = [];
  #lines: string[] = [];
  #first = '';
  #bytes = 0;

  *add(changes: readonly RowChange[]): TableWork<void> {
    mark('Z106');
    for (const { path, line } of changes) {
      const bytes = utf8Length(line) + 1;
      if (this.#bytes + bytes > blobBlockBytes) yield* this.#flush();
      if (this.#lines.push(line) === 1) this.#first = path;
      this.#bytes += bytes;
    }
  }

  *#flush(): TableWork<void> {
    if (this.#lines.length === 0) return;
    checkListCount(this.#lists.length + 1);
    const blobs = [bytesOfLines(this.#lines)];
    const [cid] = yield* blobsOf({ kind: 'write', of: 'page', blobs });
    const rows = this.#lines.length;
    this.#lists.push({ first: this.#first, cid: cid!, rows, bytes: this.#bytes });
    this.#lines = [];
    this.#bytes = 0;
  }

  *finish(): TableWork<readonly ChangeList[]> {
    yield* this.#flush();
    return this.#lists;
  }
}

/** The bucket of a list's first row, in the form of a page's prefix. */
export function listPrefix({ first }: ChangeList): string {
  return bitText({ prefix: first, bits: bucketBits });
}

/** The changes of a list that are in a span, in path order. @throws InvalidRow */
export function* changesIn(
  blob: Uint8Array,
  separator: string | null,
  { from, to }: PathSpan,
): Paced<RowChange[]> {
  const changes: RowChange[] = [];
  for (const line of yield* decodeLines(blob)) {
    const path = triePathOf(textAt(line), separator);
    if (path >= from && isBefore(path, to)) changes.push({ path, line });
    if (isDue(line.length)) yield pause;
  }
  // In a conversion, the list is a page of format 1, which is in key order.
  return yield* sortedBy(changes, inPathOrder);
}

export function* readChanges(
  { list: named, ...span }: ListSegment,
  separator: string | null,
): TableWork<RowChange[]> {
  if (named === null) return [];
  const [blob] = yield* blobsOf({
    kind: 'read',
    of: 'page',
    cids: [named.cid],
    prefixes: [listPrefix(named)],
    bytesMax: named.bytes,
  });
  return yield* changesIn(blob!, separator, span);
}

export type ListSegment = PathSpan & { readonly list: ChangeList | null };

/** Cuts a span at the first path of each list. Each segment has the list that covers it, if any. */
export function segmentsOf(span: PathSpan, lists: readonly ChangeList[]): readonly ListSegment[] {
  return [null, ...lists]
    .map((named, at) => {
      const covered = { from: named?.first ?? '', to: lists[at]?.first ?? null };
      return { ...commonSpan(span, covered), list: named };
    })
    .filter(({ from, to }) => isBefore(from, to));
}

export function trieSize(separator: string | null, top: TrieNode | null): TrieOutcomeSize {
  const { rows = 0, bytes = 0 } = top ?? {};
  return { format: 2, root: trieRoot(separator, top), pages: 0, rows, bytes, patch: null };
}

/** Describes a new version, and writes its patch. The view must be able to open its buckets. */
export function* publishVersion(
  { separator, top, open }: Pick<TrieView, 'separator' | 'top' | 'open'>,
  changes: Omit<TablePatch, 'buckets'>,
): TableWork<TrieOutcomeSize> {
  const size = trieSize(separator, top);
  if (sameBytes(size.root, changes.base)) return size;
  const { pieces } = select(top, spanQuery(grains.buckets), open);
  const stubs = pieces.map((piece) => TrieNode.stub(piece));
  const blobs = [patchCodec.encode({ ...changes, buckets: encodeWitness(separator, stubs) })];
  const [patch] = yield* blobsOf({ kind: 'write', of: 'other', blobs });
  return { ...size, patch: patch! };
}
