/** Reads all rows of one version, without keeping more than a few pages in memory. */
import { hex } from '../../../protocol/bytes.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { outlineQuery, pagesOfOutline } from '../../../protocol/table/trie/pages.ts';
import { pageReader } from '../tables/read/trie-version.ts';
import type { ReadableVersion } from './access.ts';

/** `id` is the digest of the lines, so it names the same lines in every version. */
export type ScannedPage = { readonly id?: string; readonly lines: readonly string[] };

/**
 * Yields the stored lines of each page. All are checked against the version's root.
 * @param known - The lines of pages that need no download, by their ids.
 */
export async function* scanPages(
  { open, editedPages }: ReadableVersion,
  known: ReadonlyMap<string, readonly string[]> = new Map(),
): AsyncGenerator<ScannedPage> {
  if (editedPages) return yield* editedPages();
  const pages = pagesOfOutline(await open([outlineQuery]));
  const page = pageReader(
    open,
    pages.filter(({ cid }) => !known.has(hex(cid))),
  );
  let readCount = 0;
  for (const id of pages.map(({ cid }) => hex(cid)))
    yield { id, lines: known.get(id) ?? linesOfBytes(await page(readCount++)) };
}
