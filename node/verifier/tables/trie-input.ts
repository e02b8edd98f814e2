/** The pages of a version in format 2, from the outline in a side file or from the rows of an export. */
import type { TablePage } from '../../../protocol/table/legacy/page.ts';
import { bytesOfLines } from '../../../protocol/table/row.ts';
import { TrieNode, trieOf } from '../../../protocol/table/trie/node.ts';
import { outlineQuery, pagesOfOutline, stubOfPage } from '../../../protocol/table/trie/pages.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import { encodeWitness, rowOfLine, viewOfWitness } from '../../../protocol/table/trie/witness.ts';
import type { PageSource } from './pages.ts';

/** Present for a version in format 2. */
export type TrieLayout = { readonly separator: string | null };

export function encodeOutline({ separator }: TrieLayout, pages: readonly TablePage[]): Uint8Array {
  return encodeWitness(separator, pages.map(stubOfPage));
}

/** Null unless the witness matches the root, and shows all its pages. */
export function readOutline(
  root: Uint8Array,
  witness: Uint8Array,
): { readonly pages: readonly TablePage[]; readonly trie: TrieLayout } | null {
  const view = viewOfWitness(root, witness);
  if (view === null || view.gaps([outlineQuery]).length > 0) return null;
  return { pages: pagesOfOutline(view), trie: { separator: view.separator } };
}

/** @param lines - In any order, each key once. */
export function rowsInPathOrder(lines: readonly string[], { separator }: TrieLayout): TrieNode[] {
  const rows = lines.map((line) => rowOfLine(line, separator));
  return rows.sort((a, b) => (a.prefix < b.prefix ? -1 : 1));
}

export function trieVersionOfLines(
  lines: readonly string[],
  layout: TrieLayout,
): PageSource & { readonly root: Uint8Array } {
  const { separator } = layout;
  const rows = rowsInPathOrder(lines, layout);
  let end = 0;
  const pages = new TrieView(separator, trieOf(rows)).pieces(outlineQuery).map((page) => {
    end += page.rows;
    const own = rows.slice(end - page.rows, end);
    // A copy is hashed, so that the digests of only one page are in memory.
    const copy = trieOf(own.map(({ prefix, line }) => TrieNode.row(prefix, line!)))!;
    return { stub: TrieNode.stub(copy), lines: own.map(({ line }) => line!) };
  });
  const outline = new TrieView(separator, trieOf(pages.map(({ stub }) => stub)));
  const page = async (index: number): Promise<Uint8Array> => bytesOfLines(pages[index]!.lines);
  return { root: outline.root, pages: pagesOfOutline(outline), page };
}
