/**
 * Transactions: orders whose messages each read and write any rows of a table in format 2.
 *
 * Each message is one call of the program's `anw_transact`, in a fresh instance. The call reads rows through
 * an import, and returns its writes and a reply. Its *outcome* is that reply, or why it had no effect.
 *
 * A call waits for each read, so the messages of an order run next to their program, in the sandbox:
 *
 * - `message.ts` runs one message and prices it, and `sequence.ts` runs those of an order in turn.
 * - `output.ts` parses a call's output, and `updates.ts` applies its additions to counters and its appends.
 * - `rows.ts` answers their reads from the trie. It runs in the sandbox too if that can read the table's files.
 * - `scout.ts` finds the rows that later messages need, for a host that has to fetch them.
 * - `signatures.ts` has the request that checks a signature, and decides which encodings are valid.
 * - `trace.ts` notes which keys a call has used, for the parts in which a group can run (`../parts/`).
 * - `outcomes.ts` has the format of outcomes, and the Merkle list in which an order commits to them.
 *
 * This file hands an order to the host. The rules are in spec/protocol/transactions.md.
 */
import { assert, mark } from '../../assert.ts';
import {
  affordableFuel,
  orderLimitsOf,
  type TableOrder,
  type TransactionTerms,
} from '../encoding/orders.ts';
import { TableFault, tableFailure } from '../failure.ts';
import type { GroupRow } from '../group-rows.ts';
import type { TableWork } from '../host.ts';
import { byteFuel, largeOrderLimits } from '../limits.ts';
import { encodeLines } from '../lines.ts';
import { numberedLines } from '../messages.ts';
import { divide } from '../parts/division.ts';
import { GroupParts } from '../parts/group-parts.ts';
import type { TrieOverlay } from '../trie/overlay.ts';
import { callContext, callRules } from './context.ts';
import type { TransactCost } from './message.ts';
import { hashOutcomes, isApplied } from './outcomes.ts';
import { OrderRows, type RowsOfGroup } from './rows.ts';
import type { OrderCalls, SequenceResult, SequenceTerms } from './sequence.ts';

/** What the host may spend in one group on scouting. No result depends on it. */
const lookAheadMax: TransactCost = { fuel: 2n ** 35n, bytes: 32 * 1024 * 1024 };
const hintBytesMax = 64 * 1024 * 1024;

/** `done` is null if the order has exceeded its limits. */
export type TransactedOrder = {
  readonly used: TransactCost;
  readonly messages: number;
  readonly done: {
    readonly values: ReadonlyMap<GroupRow, string>;
    readonly outcomes: Uint8Array;
    readonly root: Uint8Array;
    readonly refused: number;
  } | null;
};

/** Runs the transactions of one group. */
export class GroupTransactions {
  /** Null if the calls make fewer than two parts. */
  readonly parts: GroupParts | null;
  /** Whether a call has said that the table has a schedule. */
  hasSchedule = false;
  readonly #terms: TransactionTerms;
  readonly #rows: RowsOfGroup;
  /** Parts and the serial run need the same lines. */
  readonly #calls = new Map<TableOrder, OrderCalls>();
  #spare = lookAheadMax;

  constructor(terms: TransactionTerms, orders: readonly TableOrder[], overlay: TrieOverlay) {
    this.#terms = terms;
    this.#rows = { overlay, hintBytes: hintBytesMax };
    const division = divide(orders);
    this.parts =
      division &&
      new GroupParts(orders, division, {
        table: terms.table,
        view: overlay.view,
        terms: this.#sequenceTerms(),
        callsOf: (order) => this.#callsOf(order),
        openRows: () => new OrderRows(this.#rows),
      });
  }

  get overlay(): TrieOverlay {
    return this.#rows.overlay;
  }

  #sequenceTerms(): SequenceTerms {
    return { ...callRules(this.#terms, this.#rows.overlay.view.separator), spare: this.#spare };
  }

  /** @throws TableFault */
  *#callsOf(order: TableOrder): TableWork<OrderCalls> {
    const known = this.#calls.get(order);
    if (known !== undefined) return known;
    const lines = yield* numberedLines(order.lines);
    assert(lines.length <= largeOrderLimits.messages, 'no more lines fit into an order');
    const calls = {
      context: callContext(this.#terms, order.writer, this.#rows.overlay.view.separator),
      lines,
      fuel: order.fuel,
      limit: affordableFuel(this.#terms.rate, order, orderLimitsOf(order).fuel),
    };
    this.#calls.set(order, calls);
    return calls;
  }

  /**
   * Changes no row.
   * @throws TableFault
   * @see spec/protocol/transactions.md Z131, Z137
   */
  *run(order: TableOrder, place: number): TableWork<TransactedOrder> {
    mark('Z131');
    const { parts } = this;
    const records = parts?.takeRecords(place);
    const calls = yield* this.#callsOf(order);
    const { limit } = calls;
    const messages = calls.lines.length;
    const exceeded = (): TransactedOrder => {
      mark('Z137');
      const bytes = Math.min(largeOrderLimits.rowBytes, Number(limit / byteFuel));
      return { used: { fuel: limit, bytes }, messages, done: null };
    };
    const task = {
      ...this.#sequenceTerms(),
      ...calls,
      ...(parts?.isDivided(place) && { isProfiled: true }),
      ...(records && { records }),
    };
    const rows = new OrderRows(this.#rows);
    const result = (yield { kind: 'transact', place, task, rows }) as SequenceResult;
    if (result.end === 'no-entry') throw new TableFault(tableFailure('TABLE_NO_TRANSACT'));
    this.#spare = result.spare;
    if (parts !== null)
      yield* parts.noteOrder(place, (result.end === 'done' && result.footprints) || []);
    if (result.end === 'exceeded') return exceeded();
    this.hasSchedule ||= result.hasSchedule === true;
    const values = yield* rows.valuesAfter(result.changes);
    const outcomes = yield* encodeLines(result.outcomes);
    const refused = result.outcomes.filter((line) => !isApplied(line)).length;
    const root = yield* hashOutcomes(order.lines, outcomes);
    return { used: result.used, messages, done: { values, outcomes, root, refused } };
  }
}
