/** Reads all rows of one version, without keeping more than a few pages in memory. */
import { trieVersion } from '../tables/read/trie-version.ts';
import type { OpenedVersion } from './access.ts';

/** Yields the stored lines of each page. All are checked against the version's root. */
export async function* scanPages({
  open,
  editedPages,
}: OpenedVersion): AsyncGenerator<readonly string[]> {
  if (editedPages) return yield* editedPages();
  const { pages, page } = await trieVersion(open);
  const decoder = new TextDecoder();
  for (let at = 0; at < pages.length; at++)
    yield decoder
      .decode(await page(at))
      .split('\n')
      .slice(0, -1);
}
