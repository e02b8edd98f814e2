/** The pages of a version in format 2, in which readers download it. They have the form of those of format 1. */

import { byteText } from '../../bytes.ts';
import { codec, tryDecode } from '../../codec/codec.ts';
import { bytesUpTo, struct } from '../../codec/schema.ts';
import { type Cid, cidDigest, rawCid } from '../../merkle/cid.ts';
import type { Paced } from '../../pace.ts';
import type { TablePage } from '../encoding/page.ts';
import { bucketBits } from '../holders.ts';
import { bytesOfLines } from '../row.ts';
import { TrieNode } from './node.ts';
import { bitText, pathBytes, prefixOfBitText, separatorShape, spanOf } from './path.ts';
import { grains, spanQuery, type TrieGrain, type TrieQuery, type TrieView } from './view.ts';
import { checkWitness } from './witness.ts';

/** Asks for the summaries of all pages, which are the version's *outline*. */
export const outlineQuery: TrieQuery = /* @__PURE__ */ spanQuery(grains.pages);

export function pagesOfOutline(view: TrieView): readonly TablePage[] {
  return view.pieces(outlineQuery).map(pageOfSubtree);
}

/** The id of a page has the digest of its subtree, and not that of its lines. */
export function pageOfSubtree(page: TrieNode): TablePage {
  return {
    prefix: bitText(page),
    cid: rawCid(pathBytes(page.digest)),
    rows: page.rows,
    bytes: page.bytes,
  };
}

export function stubOfPage({ prefix, cid, rows, bytes }: TablePage): TrieNode {
  return TrieNode.stub({
    ...prefixOfBitText(prefix),
    rows,
    bytes,
    digest: byteText(cidDigest(cid as Cid)),
  });
}

export function pageQuery({ prefix }: TablePage): TrieQuery {
  return spanQuery(grains.rows, spanOf(prefixOfBitText(prefix)));
}

/** In path order. The view must have no gaps for the page's query. */
export function linesOfPage(view: TrieView, page: TablePage): Uint8Array {
  return bytesOfLines(view.pieces(pageQuery(page)).map(({ line }) => line!));
}

/** The pages of each bucket. They differ from those of the table only if that is small. */
export const bucketPageGrain: TrieGrain = { ...grains.pages, bits: bucketBits };

/** The way to the deepest page fits. */
const offeredStubBytesMax = 512 * 1024;
export const offerBytesMax = offeredStubBytesMax + 128 * 1024;
/** A witness with the lines of one page, which a client offers in place of a lost one. */
const offerCodec = /* @__PURE__ */ codec(
  'offered page',
  offerBytesMax,
  struct({
    separator: separatorShape,
    stubs: bytesUpTo(offeredStubBytesMax),
    lines: bytesUpTo(grains.pages.bytes),
  }),
);

/** Null unless the witness matches the root. Its size is checked first, because that bounds the hashing. */
export function* readOffer(root: Uint8Array, witness: Uint8Array): Paced<TrieView | null> {
  return tryDecode(offerCodec, witness) && (yield* checkWitness(root, witness));
}
