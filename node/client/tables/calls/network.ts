/** Opens a writer of transactions for a table on a network, and makes each of its packs an order. */

import { roundCountMax } from '../../../../protocol/table/encoding/rounds.ts';
import { transactionFuel } from '../../../base/defaults.ts';
import type { TableBatch } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { checkAccepted, checkFitsOneOrder, entryFor } from '../entry.ts';
import { withSources } from '../local/sources.ts';
import { adviseOfExpiry, orderBudget } from '../order/budget.ts';
import { explainTimeout } from '../order/deadline.ts';
import { followOrder, isOrderQueued } from '../order/follow.ts';
import type { WriteResult } from '../order/outcome.ts';
import { type OrderTerms, sendOrder } from '../order/send.ts';
import { failureCodeOf, fetchOutcomes, namesBatch, outcomesOf } from '../read/outcomes.ts';
import { type OrderBasis, type TableSession, withSignal } from '../session.ts';
import type { BatchTicket, TableWriter } from '../write-types.ts';
import type { AppliedPack } from './message.ts';
import { CallPacker } from './packer.ts';
import { type PackOptions, WriteQueue, type WriterDeps } from './queue.ts';
import { fuelForTransactions } from './size.ts';

/** For a writer that sends a single call, which an interrupted command may have sent already. */
export type CallTicket = {
  readonly get: () => Promise<BatchTicket | undefined>;
  readonly set: (ticket: BatchTicket) => unknown;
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
  session: TableSession,
  table: Uint8Array,
  options: CallWriterOptions,
): WriterDeps {
  return {
    send: async (bytes, count, pack) => {
      const own = pack.signal ? withSignal(session, pack.signal) : session;
      const batch = { bytes, count, lineOf: (line: number) => line };
      const result = await sendCalls(own, table, batch, { ...options, ...pack }).catch(
        (error: unknown) => ({ kind: 'unknown', error }) as const,
      );
      if (result.kind === 'applied') return result;
      return { kind: result.kind, error: await explainTimeout(session.node, result.error) };
    },
    isProgramPinned: options.program !== undefined,
    signal: session.signal,
    isQueued: (tag) => isOrderQueued(session, table, tag),
    outcomesOf: (applied) => outcomesOf(session, table, applied),
    withSources: (applied) => withSources(session, table, applied),
    explain: (reason) => explainTimeout(session.node, reason),
  };
}

/** If it rejects, the outcome is unknown. */
async function sendCalls(
  session: TableSession,
  table: Uint8Array,
  batch: TableBatch,
  options: CallWriterOptions & PackOptions,
): Promise<WriteResult<AppliedPack>> {
  const { ticket, program, fuel } = options;
  const termsFor = async (basis: OrderBasis): Promise<OrderTerms> => {
    const { head } = basis;
    checkAccepted(session, head, { program });
    checkFitsOneOrder(batch);
    await entryFor(session, head, { batch, entry: 'transact' });
    const size = { lines: batch.bytes, ...transactionTerms(batch.count, fuel, options) };
    const budget = orderBudget(session, basis, size, options);
    return { ...size, budget, program: head.program!, rounds: roundCountMax, expected: null };
  };
  const earlier = await ticket?.get();
  let proved = earlier === undefined ? null : await followOrder(session, earlier);
  if (proved !== null && !namesBatch(proved, batch))
    throw new TableError('TABLE_FATE_UNKNOWN', 'the ticket is that of another call');
  // There is no earlier order, or it is proved to have had no effect.
  if (proved === null || failureCodeOf(proved) !== null) {
    const retry = { caller: 'writer', isProgramPinned: program !== undefined } as const;
    const request = { ...options, ...retry, table, termsFor, keep: ticket?.set };
    const result = await sendOrder(session, request);
    if (result.value) adviseOfExpiry(session, { proved: result.value });
    if (result.kind !== 'applied') return result;
    proved = result.value;
  }
  const { record, receipt } = proved;
  const value = { ...record, version: record.version + 1, receipt };
  return { kind: 'applied', value: { ...value, ...(await fetchOutcomes(session, table, proved)) } };
}

/** The fields of an order of transactions. */
export function transactionTerms(
  count: number,
  fuel: bigint = transactionFuel,
  { fuelMax, hints }: Partial<PackOptions> = {},
): Pick<OrderTerms, 'entry' | 'fuel' | 'fuelMax' | 'hints'> {
  return {
    entry: 'transact',
    fuel,
    fuelMax: fuelForTransactions(count, fuel, fuelMax),
    ...(hints?.length ? { hints } : {}),
  };
}
