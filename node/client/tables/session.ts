/** The state that all table operations share (node, account, trust), and how a change is ordered. */
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { TableChange } from '../../../protocol/table/change.ts';
import type { TableView } from '../../api-schema/table-views.ts';
import type { FiledExecutor } from '../../executor/thread.ts';
import { type TransactionRequest, transact } from '../accounts/transaction.ts';
import { ApiError } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import type { TableEndpoints } from './endpoints.ts';
import { TableError } from './error.ts';

export type TableSession = Pick<TransactionRequest, 'keys' | 'retryPolicy'> & {
  readonly node: Client;
  readonly ask: TableEndpoints;
  readonly genesis: Genesis;
  readonly network: Uint8Array;
  readonly account: Uint8Array;
  readonly trust: Trust;
  readonly signal: AbortSignal;
  readonly executor: () => Promise<FiledExecutor>;
};

/** Signs a change, and waits until it is final. Returns the price of the transaction. */
export async function orderChange(session: TableSession, change: TableChange): Promise<bigint> {
  const { node, keys, signal, retryPolicy = {} } = session;
  const actions = [{ kind: 'table', change } as const];
  const { id, state, reason, price } = await transact({ node, keys, signal, retryPolicy, actions });
  if (state !== 'ordered')
    throw new TableError(reason ?? 'TRANSACTION_FATE_UNKNOWN', `transaction ${id} is ${state}`);
  return price;
}

/** Converts the node's 404 into the ledger's error for an unknown table. */
export async function ofKnownTable<T>(answer: Promise<T>): Promise<T> {
  try {
    return await answer;
  } catch (error) {
    if (error instanceof ApiError && error.code === 'API_TABLE_UNKNOWN')
      throw new TableError('TABLE_UNKNOWN', error.message, {}, { cause: error });
    throw error;
  }
}

/** The table's status as reported by the node. @throws TableError TABLE_UNKNOWN */
export async function liveTable({ ask }: TableSession, table: Uint8Array): Promise<TableView> {
  const view = await ofKnownTable(ask.table(table));
  if (view.deleted) throw new TableError('TABLE_UNKNOWN', `the table ${view.name} was deleted`);
  return view;
}
