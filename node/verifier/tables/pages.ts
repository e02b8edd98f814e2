/** Reads the pages of a table's version in order. */
import type { TablePage } from '../../../protocol/table/legacy/page.ts';

/** Number of pages that are fetched concurrently. */
const aheadCount = 8;

export type PageSource = {
  readonly pages: readonly TablePage[];
  readonly page: (index: number) => Promise<Uint8Array>;
};

/** Yields the pages in order, prefetching a few. */
export async function* pagesOf({ pages, page }: PageSource): AsyncGenerator<Uint8Array> {
  const ahead: Promise<Uint8Array>[] = [];
  for (let next = 0; next < pages.length || ahead.length > 0; ) {
    while (next < pages.length && ahead.length < aheadCount) {
      ahead.push(page(next++));
      // A failure is thrown later, if the reader gets as far as this page.
      ahead.at(-1)!.catch(() => undefined);
    }
    yield await ahead.shift()!;
  }
}
