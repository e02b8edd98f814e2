/** Changes to the rows of a table that stay in memory, so that each page is read and written only once. */
import { groupBy } from '../../group-by.ts';
import { groupPaced, isDue, pause, sortedBy } from '../../pace.ts';
import type { PageLimits, TablePage } from '../encoding/page.ts';
import { listEntryCost, pageCountMax, type TableOutcomeSize } from '../encoding/rounds.ts';
import { TableFault, tableFailure } from '../failure.ts';
import type { GroupRows, ReadCost, RowsRead } from '../group-rows.ts';
import { pathOf } from '../holders.ts';
import type { TableWork } from '../host.ts';
import { byteFuel } from '../limits.ts';
import { sum } from '../messages.ts';
import { compareKeys, lineAt, type PageText, placeOf, quoted, textAt } from '../row.ts';
import { replacePages } from './gather.ts';
import {
  type DraftPage,
  joinPages,
  planJoins,
  readPageTexts,
  writePageList,
  writePages,
} from './page.ts';
import { type PlacedRow, withRows } from './step.ts';

/** `page` is an index into the page list. `value` includes the changes so far. */
type OverlaidRow = PlacedRow & { readonly page: number };

export class PageOverlay implements GroupRows {
  readonly rowWeight = 0;
  readonly #root: Uint8Array;
  readonly #pages: readonly TablePage[];
  readonly #limits: PageLimits;
  readonly #find: (path: Uint8Array) => number;
  readonly #texts = new Map<number, PageText>();
  readonly #rows = new Map<string, OverlaidRow>();
  readonly #changed = new Set<OverlaidRow>();

  constructor(
    root: Uint8Array,
    pages: readonly TablePage[],
    find: (path: Uint8Array) => number,
    limits: PageLimits,
  ) {
    this.#root = root;
    this.#pages = pages;
    this.#limits = limits;
    this.#find = find;
  }

  get listBytes(): number {
    return listEntryCost * this.#pages.length;
  }

  get pagesRead(): number {
    return this.#texts.size;
  }

  /** Returns the rows in page order and then key order, including those that do not exist. */
  *read(keys: readonly string[], allowance: ReadCost): TableWork<RowsRead> {
    const byPage = yield* groupPaced(
      keys,
      (key) => this.#rows.get(key)?.page ?? this.#find(pathOf(key)),
    );
    const bytes = sum([...byPage.keys()], (page) => this.#pages[page]!.bytes);
    const cost = { fuel: byteFuel * BigInt(bytes), pages: byPage.size };
    if (cost.fuel > allowance.fuel || cost.pages > allowance.pages) return { ...cost, rows: null };
    const unread = [...byPage.keys()].filter((page) => !this.#texts.has(page));
    const texts = yield* readPageTexts(unread.map((page) => this.#pages[page]!));
    for (const [at, page] of unread.entries()) this.#texts.set(page, texts[at]!);
    for (const [page, own] of byPage)
      for (const key of own) {
        if (!this.#rows.has(key)) this.#rows.set(key, this.#locate(page, key));
        if (isDue(key.length)) yield pause;
      }
    const rows = keys.map((key) => this.#rows.get(key)!);
    return { ...cost, rows: yield* sortedBy(rows, inPageOrder) };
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

  *write(): TableWork<TableOutcomeSize> {
    const pages = yield* this.#writePages();
    if (pages.length > pageCountMax) throw new TableFault(tableFailure('TABLE_TOO_LARGE'));
    return {
      format: 1,
      root: pages === this.#pages ? this.#root : yield* writePageList(pages),
      pages: pages.length,
      rows: sum(pages, ({ rows }) => rows),
      bytes: sum(pages, ({ bytes }) => bytes),
    };
  }

  /** Splits, merges and stores the changed pages. Returns all pages of the table. */
  *#writePages(): TableWork<readonly TablePage[]> {
    const limits = this.#limits;
    if (this.#changed.size === 0) return this.#pages;
    const drafts: DraftPage[] = [];
    const changed = yield* sortedBy([...this.#changed], inPageOrder);
    for (const [page, rows] of groupBy(changed, ({ page }) => page))
      drafts.push(
        ...(yield* withRows(this.#pages[page]!.prefix, this.#texts.get(page)!, rows, limits)),
      );
    return yield* joinPages(
      planJoins(replacePages(this.#pages, yield* writePages(drafts)), limits),
    );
  }
}

function inPageOrder(a: OverlaidRow, b: OverlaidRow): number {
  return a.page - b.page || compareKeys(a.key, b.key);
}
