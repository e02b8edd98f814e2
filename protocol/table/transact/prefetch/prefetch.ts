/**
 * Prepares a group's next order while the sandbox runs the present one: reads its lines, and looks up its rows.
 *
 * A host may do any part of that work, or none. The order does the rest itself, so no result depends on it.
 */
import { isDue, type Paced, pause } from '../../../pace.ts';
import type { TableOrder } from '../../encoding/orders.ts';
import { TableFault } from '../../failure.ts';
import { numberedLines } from '../../messages.ts';
import type { TrieOverlay, TrieRow } from '../../trie/overlay.ts';
import { levelWork } from '../../trie/view.ts';
import { type KeyPattern, keysOfLine, lookAheadCount } from './look-ahead.ts';

/**
 * Nobody pays for rows that the order never reads. These are the limits for each of its first lines and for
 * the group, in the unit of `isDue`. A typical row counts about 500.
 */
const workMax = { line: 4_096, group: 32 * 1024 * 1024 } as const;
const lookupWork = 64;

/** The rows are those of the overlay, so their values include the changes of all earlier orders. */
type PreparedOrder = { readonly lines: readonly string[]; readonly rows: ReadonlySet<TrieRow> };

export class OrderPrefetcher {
  readonly #orders: readonly TableOrder[];
  readonly #overlay: TrieOverlay;
  #next: (PreparedOrder & { readonly place: number }) | null = null;
  #workLeft: number = workMax.group;

  constructor(orders: readonly TableOrder[], overlay: TrieOverlay) {
    this.#orders = orders;
    this.#overlay = overlay;
  }

  canPrepare(place: number): boolean {
    return this.#orders[place]?.entry === 'transact' && this.#workLeft > 0;
  }

  /** The numbered lines of an order, and the rows that were found for it. @throws TableFault */
  *take(place: number): Paced<PreparedOrder> {
    if (this.#next?.place === place) return this.#next;
    return { lines: yield* numberedLines(this.#orders[place]!.lines), rows: new Set() };
  }

  /** @param patterns - Those that the order before it has followed. */
  *prepare(place: number, patterns: readonly KeyPattern[]): Paced<void> {
    const lines = yield* validLines(this.#orders[place]!);
    if (lines === null) return;
    const rows = new Set<TrieRow>();
    this.#next = { place, lines, rows };
    const allowed = workMax.line * Math.min(lines.length, lookAheadCount);
    const workKept = Math.max(this.#workLeft - allowed, 0);
    for (const line of lines) {
      for (const key of keysOfLine(line, patterns)) {
        if (this.#workLeft <= workKept) return;
        const row = this.#overlay.rowAtHand(key);
        // The order itself must fetch rows from other seats, and would repeat these lookups to do so.
        if (row === null) return;
        const work = lookupWork + (rows.has(row) ? 0 : levelWork * row.depth + row.value.length);
        rows.add(row);
        this.#workLeft -= work;
        if (isDue(work)) yield pause;
      }
      if (isDue(line.length)) yield pause;
    }
  }
}

/** Null for an order that will fail when its turn comes. */
function* validLines({ lines }: TableOrder): Paced<readonly string[] | null> {
  try {
    return yield* numberedLines(lines);
  } catch (error) {
    if (error instanceof TableFault) return null;
    throw error;
  }
}
