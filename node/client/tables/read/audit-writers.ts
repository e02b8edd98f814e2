/** Collects the proofs of an audit within the limits of its file, and adds those that only name writers. */
import { ProtocolError } from '../../../../protocol/errors.ts';
import { isGroup } from '../../../../protocol/ledger/tables/order-store.ts';
import { transitionCountMax } from '../../../../protocol/ledger/tables/store.ts';
import { stateProofBytesMax } from '../../../../protocol/receipt/state/proof.ts';
import type { TableHistory } from '../../../../protocol/receipt/table/history.ts';
import { historyLimits } from '../../../../protocol/receipt/table/history-proof.ts';
import { type FeedRecord, nodeSource } from '../../feed/source.ts';
import type { TableSession } from '../session.ts';

/** Number of records that are fetched concurrently. */
export const concurrentCount = 8;

/** `orders` are the state proofs of all orders of a group. */
export type GatheredRecord = FeedRecord & { readonly orders?: readonly Uint8Array[] | undefined };

const bytesOf = (one: GatheredRecord | undefined): number =>
  (one?.orders ?? []).reduce((sum, { length }) => sum + length, one?.proof.length ?? 0);

export class GatheredRecords {
  readonly #known = new Map<number, GatheredRecord>();
  // Leave room for the proofs of the head and the eras, for the decisions, and for the framing.
  #bytesLeft = historyLimits.bytes - 3 * stateProofBytesMax;
  #ordersLeft: number = historyLimits.orders;

  get(number: number): GatheredRecord | undefined {
    return this.#known.get(number);
  }

  /** Replaces a record with the same number. Returns false if the file has no room. */
  add(one: GatheredRecord): boolean {
    const before = this.get(one.record.number);
    const bytes = bytesOf(one) - bytesOf(before);
    const orders = (one.orders?.length ?? 0) - (before?.orders?.length ?? 0);
    const isFull = before === undefined && this.#known.size === historyLimits.records;
    if (isFull || bytes > this.#bytesLeft || orders > this.#ordersLeft) return false;
    this.#bytesLeft -= bytes;
    this.#ordersLeft -= orders;
    this.#known.set(one.record.number, one);
    return true;
  }

  sorted(): readonly GatheredRecord[] {
    return [...this.#known.values()].sort((a, b) => a.record.number - b.record.number);
  }
}

/**
 * Walks back from the head, through the state's records and then the journal. Everything is verified before it is
 * added, and an error only ends the walk, because the audit holds without these proofs.
 */
export async function gatherWriters(
  session: TableSession,
  table: Uint8Array,
  { head: { transitions }, since }: Pick<TableHistory, 'head' | 'since'>,
  known: GatheredRecords,
): Promise<void> {
  const source = nodeSource(session, table);
  const stop = (reason: string): void => session.advise?.(`some writers are not shown: ${reason}`);
  const fetch = async (number: number): Promise<GatheredRecord | null> => {
    const one: GatheredRecord | null = known.get(number) ?? (await source.record(number));
    if (one === null || one.orders !== undefined) return one;
    const { record } = one;
    const isNeeded = isGroup(record) && record.outcome.kind === 'done' && record.version >= since;
    return isNeeded ? { ...one, orders: (await source.orders(record)) ?? undefined } : one;
  };
  for (let end = transitions; end > 0; end -= concurrentCount) {
    const numbers = Array.from({ length: Math.min(concurrentCount, end) }, (_, at) => end - 1 - at);
    let isJournalOver = end <= transitions - transitionCountMax;
    for (const result of await Promise.allSettled(numbers.map(fetch))) {
      session.signal.throwIfAborted();
      if (result.status === 'rejected') {
        if (result.reason instanceof ProtocolError) return stop(result.reason.message);
        throw result.reason;
      }
      if (result.value === null) continue;
      isJournalOver = false;
      if (!known.add(result.value)) return stop('the file of the audit is full');
      if (result.value.record.version < since) return;
    }
    if (isJournalOver) return;
  }
}
