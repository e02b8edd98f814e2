/** Opens a writer of transactions for a table on a network, and makes each of its packs an order. */
import { hex } from '../../../../protocol/bytes.ts';
import { roundCountMax } from '../../../../protocol/table/encoding/rounds.ts';
import { featuresOf } from '../../../../protocol/versions.ts';
import { transactionFuel } from '../../../base/defaults.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { checkAccepted, checkFitsOneOrder, entryFor } from '../entry.ts';
import { withSources } from '../local/sources.ts';
import { waitsForDownSeat } from '../order/basis.ts';
import { adviseOfExpiry, orderBudget } from '../order/budget.ts';
import { explainTimeout } from '../order/deadline.ts';
import { followOrder, isOrderQueued } from '../order/follow.ts';
import { type OrderTerms, sendOrder } from '../order/send.ts';
import type { OrderTicket } from '../order/ticket.ts';
import { failureCodeOf, fetchOutcomes, namesBatch, outcomesOf } from '../read/outcomes.ts';
import type { AuditedOrder } from '../read/read.ts';
import { type OrderBasis, type TableSession, withSignal } from '../session.ts';
import type { TableWriter } from './message.ts';
import { CallPacker } from './packer.ts';
import { type PackOptions, WriteQueue, type WriterDeps } from './queue.ts';
import { fuelForTransactions, leanFuel } from './size.ts';

/** For a writer that sends a single call, which an interrupted command may have sent already. */
export type CallTicket = {
  readonly get: () => Promise<OrderTicket | undefined>;
  readonly set: (ticket: OrderTicket) => unknown;
};

export type CallWriterOptions = {
  readonly fuel?: bigint | undefined;
  /** The content id of the program that the calls are meant for. Default: whichever is installed. */
  readonly program?: string | undefined;
  readonly ticket?: CallTicket | undefined;
};

export function openCalls(
  session: TableSession,
  table: Uint8Array,
  options: CallWriterOptions,
): TableWriter {
  const deps = callDeps(session, table, options);
  return new WriteQueue(deps, new CallPacker(deps));
}

export function callDeps(
  shared: TableSession,
  table: Uint8Array,
  options: CallWriterOptions,
): WriterDeps {
  const isProgramPinned = options.program !== undefined;
  const send: WriterDeps['send'] = async (bytes, count, pack) => {
    const session = pack.signal ? withSignal(shared, pack.signal) : shared;
    const batch = { bytes, count, lineOf: (line: number) => line };
    const termsFor = async (basis: OrderBasis): Promise<OrderTerms> => {
      checkAccepted(session, basis.head, options);
      checkFitsOneOrder(batch);
      await entryFor(session, basis.head, { batch, entry: 'transact' });
      const size = { lines: bytes, ...transactionTerms(basis, count, options.fuel, pack) };
      const budget = orderBudget(session, basis, size, pack);
      return {
        ...size,
        budget,
        program: basis.head.program!,
        rounds: roundCountMax,
        expected: null,
      };
    };
    try {
      let proved = await appliedEarlier(session, await options.ticket?.get(), bytes);
      if (proved === null) {
        const request = { ...pack, table, termsFor, isProgramPinned, keep: options.ticket?.set };
        const result = await sendOrder(session, { ...request, caller: 'writer' });
        if (result.value) adviseOfExpiry(session, result.value);
        if (result.kind !== 'applied')
          return { kind: result.kind, error: await explainTimeout(session.node, result.error) };
        proved = result.value.proved;
      }
      const { record, receipt } = proved;
      const outcomes = await fetchOutcomes(session, table, proved);
      return {
        kind: 'applied',
        value: { ...record, ...outcomes, version: record.version + 1, receipt },
      };
    } catch (error) {
      return { kind: 'unknown', error: await explainTimeout(session.node, error) };
    }
  };
  return {
    send,
    isProgramPinned,
    signal: shared.signal,
    isSeatDown: () => waitsForDownSeat(shared.orderBases.get(hex(table))?.status),
    isQueued: (tag) => isOrderQueued(shared, table, tag),
    outcomesOf: (applied) => outcomesOf(shared, table, applied),
    withSources: (applied) => withSources(shared, table, applied),
    explain: (reason) => explainTimeout(shared.node, reason),
  };
}

/** The fields of an order of transactions. Rules without hints would refuse them, and they change no result. */
export function transactionTerms(
  { status }: OrderBasis,
  count: number,
  fuel: bigint = transactionFuel,
  { isLean, fuelMax, hints }: Partial<PackOptions> = {},
): Pick<OrderTerms, 'entry' | 'fuel' | 'fuelMax' | 'hints'> {
  return {
    entry: 'transact',
    fuel,
    fuelMax: isLean ? leanFuel(fuel) : fuelForTransactions(count, fuel, fuelMax),
    ...(hints?.length && featuresOf(status.rules).orderHints ? { hints } : {}),
  };
}

/** Returns null only if there is no ticket, or if its order is proved to have had no effect. */
async function appliedEarlier(
  session: TableSession,
  ticket: OrderTicket | undefined,
  bytes: Uint8Array,
): Promise<AuditedOrder | null> {
  const proved = ticket === undefined ? null : await followOrder(session, ticket);
  if (proved !== null && !namesBatch(proved, { bytes }))
    throw new TableError('TABLE_FATE_UNKNOWN', 'the ticket is that of another call');
  return proved !== null && failureCodeOf(proved) === null ? proved : null;
}
