/** Changes to the rows of a table that stay in memory, so that each page is read and written only once. */
import { groupBy } from '../group-by.ts';
import { replacePages } from './gather-and-split.ts';
import type { TableWork } from './host.ts';
import {
  type DraftPage,
  joinPages,
  type PageLimits,
  pageFinder,
  planJoins,
  readPageBytes,
  type TablePage,
  writePages,
} from './page.ts';
import { compareKeys, lineAt, type PageText, pageText, pathOf, quoted, textAt } from './row.ts';
import { type PlacedRow, placeOf, withRows } from './step.ts';

/** `page` is an index into the page list. `value` includes the changes so far. */
export type OverlaidRow = PlacedRow & { readonly page: number };

export class RowOverlay {
  readonly pages: readonly TablePage[];
  readonly #find: (path: Uint8Array) => number;
  readonly #texts = new Map<number, PageText>();
  readonly #rows = new Map<string, OverlaidRow>();
  readonly #changed = new Set<OverlaidRow>();

  constructor(pages: readonly TablePage[]) {
    this.pages = pages;
    this.#find = pageFinder(pages);
  }

  get pagesRead(): number {
    return this.#texts.size;
  }

  /** Returns the rows in page order and then key order, including those that do not exist. */
  *read(keys: readonly string[]): TableWork<readonly OverlaidRow[]> {
    const unknown = keys.filter((key) => !this.#rows.has(key));
    const byPage = groupBy(unknown, (key) => this.#find(pathOf(key)));
    const unread = [...byPage.keys()].filter((page) => !this.#texts.has(page));
    const blobs = yield* readPageBytes(unread.map((page) => this.pages[page]!));
    for (const [at, page] of unread.entries()) this.#texts.set(page, pageText(blobs[at]!));
    for (const [page, own] of byPage)
      for (const key of own) this.#rows.set(key, this.#locate(page, key));
    return keys.map((key) => this.#rows.get(key)!).sort(inPageOrder);
  }

  #locate(page: number, key: string): OverlaidRow {
    const text = this.#texts.get(page)!;
    const count = text.starts.length - 1;
    const first = placeOf((index) => textAt(lineAt(text, index)), key, 0, count);
    const name = quoted(key);
    const line = first < count ? lineAt(text, first) : '';
    const exists = line.startsWith(`[${name},`);
    const value = exists ? line.slice(name.length + 2, -1) : 'null';
    return { page, key, name, value, messages: [], first, end: first + Number(exists) };
  }

  set(row: OverlaidRow, value: string): void {
    if (value !== row.value) this.#changed.add(row);
    row.value = value;
  }

  /** Splits, merges and stores the changed pages. Returns all pages of the table. */
  *write(limits: PageLimits): TableWork<readonly TablePage[]> {
    if (this.#changed.size === 0) return this.pages;
    const drafts: DraftPage[] = [];
    for (const [page, rows] of groupBy([...this.#changed].sort(inPageOrder), ({ page }) => page))
      drafts.push(
        ...(yield* withRows(this.pages[page]!.prefix, this.#texts.get(page)!, rows, limits)),
      );
    return yield* joinPages(planJoins(replacePages(this.pages, yield* writePages(drafts)), limits));
  }
}

function inPageOrder(a: OverlaidRow, b: OverlaidRow): number {
  return a.page - b.page || compareKeys(a.key, b.key);
}
