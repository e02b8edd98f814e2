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
 * - `outcomes.ts` has the format of outcomes, and the Merkle list in which an order commits to them.
 *
 * This file hands an order to the host. The rules are in spec/protocol/transactions.md.
 */
import { assert, mark } from '../../assert.ts';
import { hex } from '../../bytes.ts';
import { featuresOf } from '../../versions.ts';
import type { TableOrder, TransactionTerms } from '../encoding/orders.ts';
import { TableFault, tableFailure } from '../failure.ts';
import type { GroupRow } from '../group-rows.ts';
import type { TableWork } from '../host.ts';
import { byteFuel, largeOrderLimits } from '../limits.ts';
import { encodeLines } from '../lines.ts';
import { numberedLines } from '../messages.ts';
import type { TrieOverlay } from '../trie/overlay.ts';
import type { TransactCost } from './message.ts';
import { hashOutcomes, isApplied } from './outcomes.ts';
import { OrderRows, type RowsOfGroup } from './rows.ts';
import type { SequenceResult } from './sequence.ts';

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
  readonly #terms: TransactionTerms;
  readonly #rows: RowsOfGroup;
  #spare = lookAheadMax;

  constructor(terms: TransactionTerms, overlay: TrieOverlay) {
    this.#terms = terms;
    this.#rows = { overlay, hintBytes: hintBytesMax };
  }

  /**
   * Changes no row.
   * @param limit - The fuel that the order may use.
   * @throws TableFault
   * @see spec/protocol/transactions.md Z131, Z137
   */
  *run(order: TableOrder, place: number, limit: bigint): TableWork<TransactedOrder> {
    mark('Z131');
    const { table, owners, createdMs, timeMs, rules } = this.#terms;
    const { overlay } = this.#rows;
    const { separator } = overlay.view;
    const lines = yield* numberedLines(order.lines);
    const messages = lines.length;
    const exceeded = (): TransactedOrder => {
      mark('Z137');
      const bytes = Math.min(largeOrderLimits.rowBytes, Number(limit / byteFuel));
      return { used: { fuel: limit, bytes }, messages, done: null };
    };
    assert(messages <= largeOrderLimits.messages, 'no more lines fit into an order');
    const context = {
      table: hex(table),
      writer: hex(order.writer),
      owners: owners.map(hex),
      createdMs,
      timeMs,
      separator,
      ...(rules !== null && { rules }),
    };
    const task = {
      context: JSON.stringify(context).slice(1, -1),
      separator,
      checksSignatures: rules !== null && featuresOf(rules).signatureRequests,
      appliesUpdates: rules !== null && featuresOf(rules).commutingUpdates,
      lines,
      fuel: order.fuel,
      limit,
      spare: this.#spare,
    };
    const rows = new OrderRows(this.#rows);
    const result = (yield { kind: 'transact', place, task, rows }) as SequenceResult;
    if (result.end === 'no-entry') throw new TableFault(tableFailure('TABLE_NO_TRANSACT'));
    this.#spare = result.spare;
    if (result.end === 'exceeded') return exceeded();
    const values = yield* rows.valuesAfter(result.changes);
    const outcomes = yield* encodeLines(result.outcomes);
    const refused = result.outcomes.filter((line) => !isApplied(line)).length;
    const root = yield* hashOutcomes(order.lines, outcomes);
    return { used: result.used, messages, done: { values, outcomes, root, refused } };
  }
}
