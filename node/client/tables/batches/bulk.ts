/** Uploads a bulk batch, chooses its fuel and budget, and waits for its proved outcome. */

import { hex } from '../../../../protocol/bytes.ts';
import { machinePrice } from '../../../../protocol/ledger/contract-calls.ts';
import { bulkFault, controlOf, isOwner } from '../../../../protocol/ledger/tables/owners.ts';
import {
  queuedCountMax,
  type TransitionRequest,
} from '../../../../protocol/ledger/tables/store.ts';
import { queueFee } from '../../../../protocol/ledger/tables/tables.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { roundCountMax } from '../../../../protocol/table/encoding/rounds.ts';
import { freshNonce } from '../../../api-schema/nonce.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { checkApproved, checkUndecided } from '../admin/owners.ts';
import { forecastOf, type SampledWork, type TransitionForecast } from '../local/sample.ts';
import { affordableBudget } from '../order/budget.ts';
import { liveTable, orderChange, ownTokens, type TableSession } from '../session.ts';
import { budgetFor, fuelFor, withReserve } from './budget.ts';
import { followBatch } from './follow.ts';
import type { BatchOrder } from './order.ts';
import type { TransitionOptions } from './request.ts';
import type { BatchAttempt } from './result.ts';

type Work = Omit<SampledWork, 'rounds'>;
export type NamedWork = Omit<Work, 'head'> & { readonly named: TransitionRequest['batch'] };
export type SendHooks = Pick<BatchOrder, 'keep' | 'fate'>;

export const nameOfBatch = (batch: Work['batch']): NamedWork['named'] =>
  batch && { cid: blobCid(batch.bytes), bytes: batch.bytes.length };

/** Returns an error, instead of throwing it, if the transaction is proved to have failed. */
export async function sendBulk(
  session: TableSession,
  { table, head, batch, each, named }: NamedWork & Work,
  options: TransitionOptions & SendHooks & { readonly isRetry: boolean },
): Promise<BatchAttempt | TableError> {
  const { isEdit = false, onProgress, keep, fate } = options;
  const terms = await termsOf(session, { table, head, batch, each }, options);
  if (batch !== null)
    await session.node.putBlob(batch.bytes, { signal: session.signal, ifLacking: true });
  const tag = freshNonce();
  onProgress?.({ stage: 'sending', tag: `${tag}`, fuel: terms.fuel, budget: terms.budget });
  let ticket = {
    network: hex(session.network),
    table: hex(table),
    tag: `${tag}`,
    since: head.transitions,
    latestMs: 0,
  };
  const program = isEdit ? null : head.program;
  const change = {
    kind: 'apply',
    table,
    tag,
    batch: named,
    each,
    isEdit,
    program,
    ...terms,
  } as const;
  const needsApprovals = isEdit && (controlOf(head).threshold ?? 0) > 1;
  if (needsApprovals && options.isRetry) await checkUndecided(session, change);
  const price = await orderChange(session, change, ({ transaction }) => {
    ticket = { ...ticket, latestMs: Math.max(ticket.latestMs, transaction.latestMs) };
    return fate.beforeSend(ticket.tag, () => keep(ticket));
  }).catch((error: unknown) => {
    // A caller can abort with any error, also with that of another write.
    session.signal.throwIfAborted();
    // If the node cannot tell what became of the transaction, the table's state can.
    if (!(error instanceof TableError)) throw error;
    if (error.code === 'TRANSACTION_FATE_UNKNOWN') return null;
    fate.ruleOutAttempt();
    return error;
  });
  if (price instanceof TableError) return price;
  if (needsApprovals) await checkApproved(session, change);
  const proved = await followBatch(session, ticket, onProgress);
  if (proved !== null) return { proved, price };
  fate.ruleOutAttempt();
  throw new TableError('TRANSACTION_NOT_INCLUDED_IN_TIME', 'the batch was not accepted in time');
}

/** Chooses a batch's limits on fuel and rounds. */
export async function limitsOf(
  session: TableSession,
  work: Work,
  options: TransitionOptions,
): Promise<{ fuel: bigint; rounds: number; forecast: TransitionForecast }> {
  const { isEdit = false, rounds = isEdit ? 1 : roundCountMax } = options;
  const isGiven = options.fuel !== undefined && options.budget !== undefined;
  const forecast =
    isEdit || isGiven ? editForecast(work) : await forecastOf(session, { ...work, rounds });
  return { fuel: options.fuel ?? (isEdit ? 1n : fuelFor(forecast)), rounds, forecast };
}

/** Rejects early what the ledger would reject, so that nothing is paid or left in doubt. */
async function termsOf(
  session: TableSession,
  work: Work,
  options: TransitionOptions,
): Promise<Pick<TransitionRequest, 'fuel' | 'budget' | 'rounds' | 'expected'>> {
  const { node, signal, genesis, account } = session;
  const { table, head } = work;
  const { isEdit = false, expected = null } = options;
  const { fuel, rounds, forecast } = await limitsOf(session, work, options);
  const fault = bulkFault(head, { writer: account, isEdit });
  if (fault !== null)
    throw new TableError(
      fault,
      `the table ${head.name} ${isEdit ? 'is sealed' : 'takes bulk batches only from its owners'}`,
    );
  const [{ queue: waiting }, { seats }, tokens] = await Promise.all([
    liveTable(session, table),
    node.status({ signal }),
    ownTokens(session),
  ]);
  const queue = waiting.filter(({ order }) => !order);
  if (queue.length >= queuedCountMax + Number(isOwner(head, account)))
    throw new TableError('TABLE_BUSY', `${queue.length} batches are already queued for the table`);
  const terms = { genesis, seats, head, fuel, isEdit };
  const budget = affordableBudget(session, {
    tokens,
    fee: queueFee(queue.length, work.each, machinePrice({ genesis })),
    least: options.budget ?? budgetFor(terms, forecast),
    ample: options.budget ?? budgetFor(terms, withReserve(forecast, rounds)),
  });
  return { fuel, rounds, expected, budget };
}

function editForecast({ head, batch, each }: Work): TransitionForecast {
  const rows = each === null ? 0 : head.rows;
  const bytes = (batch?.bytes.length ?? 0) + rows * (each?.length ?? 0);
  return { fuel: 0n, rounds: [{ messages: (batch?.count ?? 0) + rows, bytes }], growth: bytes };
}
