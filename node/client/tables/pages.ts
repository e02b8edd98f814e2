/** Reads the pages of a table's version in order. */
import type { TablePage } from '../../../protocol/table/page.ts';

/** Pages that are under way at the same time. */
const aheadCount = 8;

export type PageSource = {
  readonly pages: readonly TablePage[];
  readonly page: (index: number) => Promise<Uint8Array>;
};

/** The pages in their order; a few are fetched ahead. */
export async function* pagesOf({ pages, page }: PageSource): AsyncGenerator<Uint8Array> {
  const ahead: Promise<Uint8Array>[] = [];
  for (let next = 0; next < pages.length || ahead.length > 0; ) {
    while (next < pages.length && ahead.length < aheadCount) {
      ahead.push(page(next++));
      // Its failure is thrown when its turn comes, if the reader gets that far.
      ahead.at(-1)!.catch(() => undefined);
    }
    yield await ahead.shift()!;
  }
}
