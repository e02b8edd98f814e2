/** The options of a batch, and the checks that reject it before anything is paid. */
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import {
  eachBytesMax,
  messageFuelMax,
  roundCountMax,
} from '../../../../protocol/table/encoding/rounds.ts';
import { bytesOfLines } from '../../../../protocol/table/row.ts';
import { checkedValue, type TableBatch } from '../../../verifier/tables/batch.ts';
import { refuseFlaws } from '../../../verifier/tables/error.ts';
import { type TableEntry, tableEntries } from '../entry.ts';
import { checkDeadline, type WriteDeadline } from '../order/deadline.ts';
import type { TableSession } from '../session.ts';
import type { ApplyProgress } from '../write-types.ts';
import type { AppliedPiece } from './result.ts';
import type { TicketKeeper } from './tickets.ts';

/** The options for applying a batch to a table. */
export type TransitionOptions = WriteDeadline & {
  /** A message for every existing row. It is delivered before the other messages. */
  readonly each?: unknown;
  /**
   * The export of the program that gets the messages. Default: `transact` if the program has it, and else
   * `step`. `each` always goes to `step`.
   */
  readonly entry?: TableEntry | undefined;
  /**
   * Allows transactions to be applied in several orders, one after another. **That is not atomic.** It needs
   * `tickets`, from which a rerun continues after TABLE_PARTLY_APPLIED.
   */
  readonly inPieces?: boolean | undefined;
  /** Awaited after each piece, before the next is sent. A rerun can repeat the last call, and no earlier one. */
  readonly onPiece?: ((piece: AppliedPiece) => unknown) | undefined;
  /**
   * The messages are the new row values, and null deletes a row. Only the owner may edit. A definition checks
   * the edit first (TABLE_EDIT_REFUSED), and its indexes are right when the call returns.
   */
  readonly isEdit?: boolean | undefined;
  /** Sends an edit without those checks, and leaves the indexes as they are, which can falsify lists. */
  readonly unchecked?: boolean | undefined;
  /** Fails unless the table has this version when the transition begins. */
  readonly expected?: number | undefined;
  /** The fuel limit per message. Default: 2^26 for a transaction, all that an order may use for a step, or else measured on a sample. */
  readonly fuel?: bigint | undefined;
  /** The maximum cost of the transition. The rest is refunded. */
  readonly budget?: bigint | undefined;
  readonly rounds?: number | undefined;
  /** The content id of the table's program. If it has another, the batch fails instead of being sent to it. */
  readonly program?: string | undefined;
  /**
   * An idempotency key. All calls of this account that begin **within five minutes** of the first apply
   * the batch once, and return its outcome. For longer, keep a row for each id, as the `ledger2` example
   * does. The batch must fit into an order, which can be large in table format 2.
   */
  readonly id?: string | undefined;
  /**
   * The `Date.now()` before the first call with this `id`, the same in every call. A late call then cannot
   * apply the batch again: after eight minutes, it finds the outcome or fails with TABLE_FATE_UNKNOWN.
   */
  readonly firstSentMs?: number | undefined;
  /**
   * Without an `id`, equal batches share a ticket, so a second equal payment counts as a retry. With one,
   * the ticket keeps the time of the first call, so a late retry is safe too.
   */
  readonly tickets?: TicketKeeper | undefined;
  readonly onProgress?: ((progress: ApplyProgress) => void) | undefined;
};

export type TableEdit = { readonly batch: TableBatch | null; readonly each: string | null };

/** What keeps a definition's table right through an edit. See `../../deploy/edit.ts`. */
export type EditGuard = {
  /** Returns the batch to send. */
  readonly check: (
    session: TableSession,
    work: TableEdit & { readonly table: Uint8Array; readonly head: TableHead },
  ) => Promise<TableBatch | null>;
  /** @param version - The version that the edit has made. */
  readonly repair: (session: TableSession, table: Uint8Array, version: number) => Promise<void>;
};
export type GuardedOptions = TransitionOptions & { readonly guard?: EditGuard | undefined };

/** Validates the options, and returns the message for each row as canonical JSON. */
export function checkedRequest(
  batch: TableBatch | null,
  options: TransitionOptions,
): string | null {
  checkDeadline(options);
  const each = options.each === undefined ? null : checkedValue(options.each, null, null);
  refuseFlaws([
    batch === null && each === null && 'the batch has no messages',
    each !== null &&
      bytesOfLines([each]).length > eachBytesMax + 1 &&
      `the message for each row can have at most ${eachBytesMax} bytes`,
    each !== null && options.entry === 'transact' && 'a message for each row can only go to step',
  ]);
  checkTerms(options);
  return each;
}

/** Validates the options that do not depend on the messages. */
export function checkTerms(options: TransitionOptions): void {
  const { entry, fuel = 1n, rounds = 1, budget = 0n, expected = 0 } = options;
  refuseFlaws([
    entry !== undefined &&
      !tableEntries.includes(entry) &&
      'the entry point must be transact or step',
    entry !== undefined &&
      options.isEdit &&
      'an edit bypasses the program, so it has no entry point',
    options.unchecked && !options.isEdit && 'only an edit can be unchecked',
    (fuel < 1n || fuel > messageFuelMax) &&
      `the fuel per message must be from 1 to ${messageFuelMax}`,
    !(Number.isInteger(rounds) && rounds >= 1 && rounds <= roundCountMax) &&
      `the number of rounds must be from 1 to ${roundCountMax}`,
    options.firstSentMs !== undefined &&
      options.id === undefined &&
      'the time of the first attempt needs an id',
    options.inPieces &&
      options.id !== undefined &&
      'an id covers only one order, so a batch in pieces cannot have one',
    options.inPieces &&
      options.budget !== undefined &&
      'a budget covers only one order, so a batch in pieces cannot have one',
    budget < 0n && 'the budget must not be negative',
    !(Number.isSafeInteger(expected) && expected >= 0) && 'the version must be a whole number',
  ]);
}
