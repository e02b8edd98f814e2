/**
 * What a watcher has read, in a form that a client and a node can both compare with any version.
 *
 * A *span* is the place of one row, or of a range of rows, in a table's trie. Its digest covers the largest
 * subtrees within it. Those depend only on the rows in the span, so a range of any length is compared by
 * opening its two ends.
 */
import { sameBytes } from '../../protocol/bytes.ts';
import { type Codec, codec } from '../../protocol/codec/codec.ts';
import { bytesUpTo, list, struct, uint } from '../../protocol/codec/schema.ts';
import { sha256Text } from '../../protocol/crypto/hash.ts';
import { digestBytes } from '../../protocol/params.ts';
import { type PathSpan, pathBytes, pathBytesMax } from '../../protocol/table/trie/path.ts';
import {
  grains,
  pathQuery,
  spanQuery,
  type TrieQuery,
  type TrieView,
} from '../../protocol/table/trie/view.ts';
import { spanFields } from '../../protocol/table/trie/witness.ts';

/** The spans of one request: twice the keys that one query can read. */
export const requestSpanCountMax = 2_048;
const programIdBytesMax = 64;

export type WatchedSpan = PathSpan & { readonly digest: Uint8Array };

/** The client has read the spans at `version`, when `program` was installed. */
export type WatchRequest = {
  readonly version: number;
  readonly program: Uint8Array;
  readonly spans: readonly WatchedSpan[];
};

export const watchRequestCodec: Codec<WatchRequest> = /* @__PURE__ */ codec(
  'watch request',
  requestSpanCountMax * (2 * pathBytesMax + 64),
  struct({
    version: uint(2 ** 48),
    program: bytesUpTo(programIdBytesMax),
    spans: list(struct({ ...spanFields, digest: bytesUpTo(digestBytes) }), requestSpanCountMax),
  }),
  16 * requestSpanCountMax,
);

/** What a view must have opened for {@link spanDigest}. A node has a faster way to find a single row. */
export function queryOfSpan(span: PathSpan): TrieQuery {
  const row = pathQuery(span.from);
  return span.from.endsWith('\0') && row.to === span.to ? row : spanQuery(grains.whole, span);
}

export function spanDigest(view: TrieView, span: PathSpan): Uint8Array {
  const query = queryOfSpan(span);
  const pieces = query.isPath ? [view.find(query.from).row] : view.pieces(query);
  return pathBytes(sha256Text(pathBytes(pieces.map((piece) => piece?.digest ?? '').join(''))));
}

export function isUnchanged(view: TrieView, span: WatchedSpan): boolean {
  return sameBytes(spanDigest(view, span), span.digest);
}
