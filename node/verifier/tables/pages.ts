/** Describes the pages of a table's version in either format, and reads them in order. */
import type { TableFormat } from '../../../protocol/table/encoding/format.ts';
import type { TablePage } from '../../../protocol/table/encoding/page.ts';

/** Number of pages that are fetched concurrently. */
const aheadCount = 8;

export type PageSource = {
  readonly pages: readonly TablePage[];
  readonly page: (index: number) => Promise<Uint8Array>;
};

/** What decides the pages of a version, apart from its rows. Format 1 has no separator. */
export type TableLayout = { readonly format: TableFormat; readonly separator: string | null };
export type VersionLayout = Pick<PageSource, 'pages'> & { readonly layout: TableLayout };
export type RebuiltVersion = PageSource & { readonly root: Uint8Array };

/** How a format lists its pages in a side file, and divides rows among them. */
export type InputFormat = {
  readonly encodeList: (version: VersionLayout) => Uint8Array;
  /** Null unless the list matches the root, and shows all its pages. */
  readonly readList: (root: Uint8Array, list: Uint8Array) => VersionLayout | null;
  /** @param sorted - The lines of all rows, in key order. */
  readonly rebuild: (sorted: readonly string[], layout: TableLayout) => Promise<RebuiltVersion>;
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
