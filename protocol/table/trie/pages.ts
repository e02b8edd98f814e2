/** The pages of a version in format 2, in which readers download it. They have the form of those of format 1. */
import { type Cid, cidDigest, rawCid } from '../../merkle/cid.ts';
import type { TablePage } from '../paged/page.ts';
import { bytesOfLines } from '../row.ts';
import { TrieNode } from './node.ts';
import { bitText, prefixOfBitText, spanOf } from './path.ts';
import { grains, spanQuery, type TrieQuery, type TrieView } from './view.ts';

/** Asks for the summaries of all pages, which are the version's *outline*. */
export const outlineQuery: TrieQuery = /* @__PURE__ */ spanQuery(grains.pages);

/** The id of a page has the digest of its subtree, and not that of its lines. */
export function pagesOfOutline(view: TrieView): readonly TablePage[] {
  return view.pieces(outlineQuery).map((page) => ({
    prefix: bitText(page),
    cid: rawCid(page.digest),
    rows: page.rows,
    bytes: page.bytes,
  }));
}

export function stubOfPage({ prefix, cid, rows, bytes }: TablePage): TrieNode {
  return TrieNode.stub({ ...prefixOfBitText(prefix), rows, bytes, digest: cidDigest(cid as Cid) });
}

export function pageQuery({ prefix }: TablePage): TrieQuery {
  return spanQuery(grains.rows, spanOf(prefixOfBitText(prefix)));
}

/** In path order. The view must have no gaps for the page's query. */
export function linesOfPage(view: TrieView, page: TablePage): Uint8Array {
  return bytesOfLines(view.pieces(pageQuery(page)).map(({ line }) => line!));
}
