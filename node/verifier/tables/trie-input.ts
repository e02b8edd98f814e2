/** The pages of a version in format 2, from the outline in a side file or from the rows of an export. */
import { bytesOfLines } from '../../../protocol/table/row.ts';
import { TrieNode, trieOf } from '../../../protocol/table/trie/node.ts';
import { outlineQuery, pagesOfOutline, stubOfPage } from '../../../protocol/table/trie/pages.ts';
import { TrieView } from '../../../protocol/table/trie/view.ts';
import { encodeWitness, rowOfLine, viewOfWitness } from '../../../protocol/table/trie/witness.ts';
import type { InputFormat, RebuiltVersion, VersionLayout } from './pages.ts';

export const trieInput: InputFormat = {
  encodeList: ({ layout, pages }) => encodeWitness(layout.separator, pages.map(stubOfPage)),
  readList: readOutline,
  rebuild: async (lines, { separator }) => trieVersionOfLines(lines, separator),
};

function readOutline(root: Uint8Array, witness: Uint8Array): VersionLayout | null {
  const view = viewOfWitness(root, witness);
  if (view === null || view.gaps([outlineQuery]).length > 0) return null;
  return { pages: pagesOfOutline(view), layout: { format: 2, separator: view.separator } };
}

/** @param lines - In any order, each key once. */
export function rowsInPathOrder(lines: readonly string[], separator: string | null): TrieNode[] {
  const rows = lines.map((line) => rowOfLine(line, separator));
  return rows.sort((a, b) => (a.prefix < b.prefix ? -1 : 1));
}

function trieVersionOfLines(lines: readonly string[], separator: string | null): RebuiltVersion {
  const rows = rowsInPathOrder(lines, separator);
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
