/** The state that all table operations share (node, account, trust), and how a change is ordered. */

import type { Action } from '../../../protocol/account/transaction.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import type { TableHead } from '../../../protocol/ledger/tables/store.ts';
import type { Recent } from '../../../protocol/lru.ts';
import type { ProofTrace } from '../../../protocol/receipt/trace.ts';
import { type TableChange, tableAddress } from '../../../protocol/table/encoding/change.ts';
import type { ReportedFreshness } from '../../api-schema/schemas.ts';
import type { TableView } from '../../api-schema/table-views.ts';
import type { FiledExecutor } from '../../sandbox/executor/thread.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { balanceWarning } from '../accounts/low-balance.ts';
import {
  outcomeText,
  type TransactionOptions,
  type TransactionRequest,
  transactOn,
} from '../accounts/transaction.ts';
import { ApiError } from '../http/error.ts';
import type { Status } from '../http/http.ts';
import { type TableEndpoints, tableEndpoints } from './endpoints.ts';
import type { SpaceWarner } from './low-space.ts';
import { writeError } from './order/outcome.ts';
import { type NodeSession, proveChange, readLatest } from './recency.ts';

/** See `order/basis.ts`. Only the head is proved. The times are those of this computer. */
export type OrderBasis = {
  readonly head: TableHead;
  readonly status: Status;
  readonly tokens: bigint;
  /** The tokens that a million units of fuel are expected to cost. */
  readonly rate: bigint;
  readonly readMs: number;
  readonly usedMs: number;
};

/** The export of a table's program that gets the lines of a batch. */
export type TableEntry = 'transact' | 'step';
export type KnownProgram = { readonly bytes: Uint8Array; readonly entries: readonly TableEntry[] };

/** Runs a search for source lines, or skips it. See `local/sources.ts`. */
export type SearchPacer = (search: () => Promise<void>) => Promise<void>;

/** What verified reads need. It has no account. */
export type ReadSession = NodeSession & {
  /** Receives the links of the proofs of rows and records that the session verifies. */
  readonly trace?: ProofTrace;
};

export interface TableSession
  extends ReadSession,
    Pick<TransactionRequest, 'keys' | 'priceLimit' | 'retryPolicy'> {
  readonly genesis: Genesis;
  readonly account: Uint8Array;
  /** By the address of the table. */
  readonly orderBases: Recent<OrderBasis>;
  readonly basisReads: Map<string, Promise<OrderBasis>>;
  /** By content id. Null after a failed download. */
  readonly programs: Recent<Promise<KnownProgram> | null>;
  readonly paceSearch: SearchPacer;
  /** Whether a write also looks for the source lines of its first refusals. */
  readonly explainsRefusals?: boolean;
  readonly executor: () => Promise<FiledExecutor>;
  readonly onLowBalance?: ((warning: string) => void) | undefined;
  /** Passes on each text only once. */
  readonly advise?: (advice: string) => void;
  readonly allowOtherRows?: boolean | undefined;
  readonly warnOfSpace?: SpaceWarner;
  /** Set if `signal` belongs to one call. Work that calls share must not end with that call. */
  readonly parent?: TableSession | undefined;
}

/** The session of a call that has its own signal. */
export function withSignal<Session extends ReadSession & { readonly parent?: Session | undefined }>(
  session: Session,
  own: AbortSignal,
): Session {
  const signal = AbortSignal.any([session.signal, own]);
  const ask = tableEndpoints(session.node, { signal });
  return { ...session, signal, ask, parent: session.parent ?? session };
}

/** {@link readLatest} for a report without a proof, whose time is the node's claim. */
export function readReport<T extends ReportedFreshness>(
  session: ReadSession,
  table: Uint8Array | null,
  read: (ask: TableEndpoints) => Promise<T>,
): Promise<T> {
  const pointOf = ({ blockTimeMs }: T) => ({ timeMs: blockTimeMs });
  return ofKnownTable(readLatest(session, table, ({ ask }) => read(ask), pointOf));
}

/** Reads the tokens of the session's account, and warns if they are running out. */
export async function ownTokens(session: TableSession): Promise<bigint> {
  const { node, account, genesis, signal, onLowBalance = console.warn } = session;
  const { key, tokens } = await node.account(account, { signal });
  const warning = balanceWarning(node, { key, tokens }, genesis);
  if (warning !== null) onLowBalance(warning);
  return BigInt(tokens);
}

export function orderChange(
  session: TableSession,
  change: TableChange,
  beforeSend?: TransactionOptions['beforeSend'],
): Promise<bigint> {
  return orderAction(session, { kind: 'table', change }, beforeSend);
}

/** Signs an action, and waits until it is final. Returns the price of the transaction. */
export async function orderAction(
  session: TableSession,
  action: Action,
  beforeSend?: TransactionOptions['beforeSend'],
): Promise<bigint> {
  // The session's genesis is used, because the proofs about this change are checked against it.
  const { node, genesis, signal } = session;
  const status = await node.status({ signal });
  session.warnOfSpace?.(status);
  const outcome = await transactOn(
    { ...session, actions: [action] },
    { genesis, status, beforeSend },
  );
  if (outcome.state === 'ordered') {
    const table = tableChangedBy(session, action);
    // The change stands, even if no node proves it.
    if (table !== null)
      await proveChange(session, table, outcome.height ?? 0).catch(() => undefined);
    return outcome.price;
  }
  const error = new TableError(outcome.reason ?? 'TRANSACTION_FATE_UNKNOWN', outcomeText(outcome));
  throw writeError(error, outcome.state !== 'gone');
}

/** The table that an action changes at once. Any other change of a table ends with a receipt. */
function tableChangedBy({ network, account }: TableSession, action: Action): Uint8Array | null {
  if (action.kind !== 'table') return null;
  const { change } = action;
  if (change.kind === 'create') return tableAddress(network, account, change.name);
  return change.kind === 'configure' || change.kind === 'delete' ? change.table : null;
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
export async function liveTable(session: TableSession, table: Uint8Array): Promise<TableView> {
  const view = await readReport(session, table, (ask) => ask.table(table));
  if (view.deleted) throw new TableError('TABLE_UNKNOWN', `the table ${view.name} was deleted`);
  return view;
}
