/**
 * Converts a table to format 2. The ledger runs a conversion like a bulk batch, and owners decide it like
 * an edit. It needs no ticket, because a table can be converted only once.
 * @see spec/protocol/trie.md Z113
 */
import { hex, unhex } from '../../../../protocol/bytes.ts';
import { machinePrice } from '../../../../protocol/ledger/contract-calls.ts';
import { controlOf, isOwner } from '../../../../protocol/ledger/tables/owners.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { queueFee } from '../../../../protocol/ledger/tables/tables.ts';
import { conversionRequest, isConversion } from '../../../../protocol/table/encoding/change.ts';
import { freshNonce } from '../../../api-schema/nonce.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { conversionBudget } from '../batches/budget.ts';
import { followBatch } from '../batches/follow.ts';
import type { TransitionOptions } from '../batches/request.ts';
import { type AppliedBatch, costOf, resultOf } from '../batches/result.ts';
import { affordableBudget } from '../order/budget.ts';
import { writeError } from '../order/outcome.ts';
import { latestHead, wrongAnswer } from '../read/read.ts';
import { liveTable, orderChange, ownTokens, type TableSession } from '../session.ts';
import { checkApproved } from './owners.ts';

export type ConversionOptions = Pick<TransitionOptions, 'onProgress'>;

/** The budget allows the table to double while the conversion waits, and to grow by this much more. */
const spareGrowth = { rows: 8_192, bytes: 2 ** 20 };

export async function convertTable(
  session: TableSession,
  table: Uint8Array,
  { onProgress }: ConversionOptions,
): Promise<AppliedBatch> {
  let isInDoubt = false;
  try {
    const status = await session.node.status({ signal: session.signal });
    const head = await latestHead(session, table);
    checkConvertible(session, head);
    const { run, queue, timeMs } = await liveTable(session, table);
    const begun = [run, ...queue].find((one) => one?.conversion);
    const tag = begun ? BigInt(begun.tag) : freshNonce();
    const ticket = { table: hex(table), tag: `${tag}`, since: head.transitions, latestMs: timeMs };
    let price: bigint | null = null;
    if (begun) {
      isInDoubt = true;
    } else {
      const queued = queue.filter(({ order }) => !order).length;
      const budget = await budgetOf(session, head, status.seats, queued);
      const change = { kind: 'convert', table, tag, budget } as const;
      onProgress?.({ stage: 'sending', tag: ticket.tag, fuel: 1n, budget });
      price = await orderChange(session, change, ({ transaction }) => {
        ticket.latestMs = Math.max(ticket.latestMs, transaction.latestMs);
        isInDoubt = true;
      }).catch((error: unknown) => {
        if (error instanceof TableError) isInDoubt = error.code === 'TRANSACTION_FATE_UNKNOWN';
        throw error;
      });
      if (head.control !== undefined) await checkApproved(session, conversionRequest(change));
    }
    const sender = begun ? { ...session, account: unhex(begun.writer)! } : session;
    const proved = await followBatch(sender, ticket, onProgress);
    isInDoubt = false;
    if (proved === null)
      throw new TableError('TRANSACTION_NOT_INCLUDED_IN_TIME', 'the conversion was not accepted');
    if (!isConversion(proved.record)) throw wrongAnswer('a batch in place of a conversion');
    if (proved.record.number < head.transitions) throw wrongAnswer('an earlier conversion');
    const cost = await costOf(session, table, [{ proved, price }]);
    return { ...(await resultOf(session, table, proved, null, cost)), resumed: Boolean(begun) };
  } catch (error) {
    throw writeError(error, isInDoubt);
  }
}

/** Rejects early what the ledger would reject, so that nothing is paid. */
function checkConvertible({ account }: TableSession, head: TableHead): void {
  const { name } = head;
  if (head.format === 2)
    throw new TableError('TABLE_CONVERTED', `the table ${name} already has format 2`);
  if (controlOf(head).threshold === null)
    throw new TableError('TABLE_SEALED', `the table ${name} is sealed, so it keeps its format`);
  if (!isOwner(head, account))
    throw new TableError('TABLE_NOT_OWNER', `${hex(account)} does not own the table ${name}`);
}

async function budgetOf(
  session: TableSession,
  head: TableHead,
  seats: number,
  queuedCount: number,
): Promise<bigint> {
  const { genesis } = session;
  const rows = 2 * head.rows + spareGrowth.rows;
  const bytes = 2 * head.bytes + spareGrowth.bytes;
  return affordableBudget(session, {
    tokens: await ownTokens(session),
    fee: queueFee(queuedCount, null, machinePrice({ genesis })),
    least: conversionBudget({ genesis, seats, head }),
    ample: conversionBudget({ genesis, seats, head: { ...head, rows, bytes } }),
  });
}
