/** What a client must know to sign an order. A writer that sends one order after another reuses it. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { type TableHead, tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { checkTerms } from '../../../protocol/receipt/state/terms.ts';
import { headOfEntry, headTerms } from '../../../protocol/receipt/table/audit.ts';
import type { Status } from '../http/http.ts';
import { latestOf } from '../http/latest.ts';
import { type AuditedOrder, nullIfUnavailable, provedRow } from './read.ts';
import type { OrderBasis, TableSession } from './session.ts';

/** For how many milliseconds a basis is reused: after the last receipt, and after it was read. */
const reuseMs = { idle: 2_000, all: 60_000 };

export async function readBasis(
  session: TableSession,
  table: Uint8Array,
  status: Status,
): Promise<OrderBasis> {
  const { node, account, signal } = session;
  const [{ head }, { tokens }] = await Promise.all([
    latestOf(node).proved(headWithoutPage(session, table), session),
    node.account(account, { signal }),
  ]);
  return { head, status, tokens: BigInt(tokens), readMs: Date.now(), usedMs: Date.now() };
}

/** If this cheaper proof does not pass, a row proof reports the reason. */
async function headWithoutPage(
  session: TableSession,
  table: Uint8Array,
): Promise<{ readonly head: TableHead; readonly blockTimeMs: number }> {
  const { node, trust, signal, network } = session;
  const bytes = await node.stateProof(tableKeys.head(table), { signal }).catch(nullIfUnavailable);
  const audit = bytes && auditStateProof(bytes, trust, { nowMs: Date.now() });
  const found = audit?.proved && headOfEntry(audit.proved);
  if (found && sameBytes(found.table, table) && sameBytes(audit.proved.network, network)) {
    const { head } = found;
    const { code } = checkTerms(headTerms(head, audit.proof!.final.version!), trust.policy);
    if (code === null && !head.isDeleted) return { head, blockTimeMs: audit.proved.timeMs };
  }
  return provedRow(session, table, '-');
}

export function recentBasis({ orderBases }: TableSession, table: Uint8Array): OrderBasis | null {
  const basis = orderBases.get(hex(table));
  if (basis === undefined || basis.status.catchUp !== undefined) return null;
  const isWithin = (sinceMs: number, ms: number): boolean => Math.abs(Date.now() - sinceMs) < ms;
  return isWithin(basis.usedMs, reuseMs.idle) && isWithin(basis.readMs, reuseMs.all) ? basis : null;
}

/** A receipt has passed the reader's policy too, and gives the chain time for the next order. */
export function keepBasis(
  { orderBases }: TableSession,
  table: Uint8Array,
  basis: OrderBasis,
  { blockTimeMs }: AuditedOrder,
): void {
  const status = { ...basis.status, final: { ...basis.status.final, timeMs: blockTimeMs } };
  orderBases.set(hex(table), { ...basis, status, usedMs: Date.now() });
}
