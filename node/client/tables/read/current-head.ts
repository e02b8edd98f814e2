/** Reads a table's settings so that a node cannot pass off old ones as current. */
import type { Transaction } from '../../../../protocol/account/transaction.ts';
import { type StateCursor, stateKeys } from '../../../../protocol/ledger/state.ts';
import { type TableHead, tableKeys, tableStore } from '../../../../protocol/ledger/tables/store.ts';
import { poll } from '../../../base/async.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { provedFate } from '../../accounts/fate.ts';
import { orderAction, type TableSession } from '../session.ts';
import { provedAfter } from './later-state.ts';
import { wrongAnswer } from './read.ts';

/**
 * Pays for a transaction without an effect. Its nonce is random, so a state that is proved to come at or
 * after it is newer than this call.
 */
export async function currentHead(session: TableSession, table: Uint8Array): Promise<TableHead> {
  const { node, genesis, account, signal } = session;
  let sent: Transaction;
  await orderAction(session, { kind: 'transfer', to: account, tokens: 1n }, ({ transaction }) => {
    sent = transaction;
  });
  const headKey = tableKeys.head(table);
  const read = async (): Promise<StateCursor | undefined> => {
    const state = await provedAfter(session, 0, [stateKeys.nonce(account, sent.nonce), headKey]);
    if (state !== 'open' && state.cursor.usedNonce(account, sent.nonce)) return state.cursor;
    // While chain time catches up, the ledger forgets a nonce within a few blocks.
    const later = await provedAfter(session, sent.latestMs, [headKey]);
    if (later === 'open') return undefined;
    const fate = await provedFate({ node, genesis, retrier: { signal } }, sent, 0);
    return fate?.isUsed ? later.cursor : undefined;
  };
  const cursor = await poll(read, { intervalMs: 200, timeoutMs: 30_000, signal });
  if (!cursor) throw wrongAnswer('no current proof of the settings');
  const head = tableStore(cursor).head(table).get();
  if (head === null || head.isDeleted)
    throw new TableError('TABLE_UNKNOWN', 'the table was deleted');
  return head;
}
