/** Chooses the owners of a table, and tells an owner when a change needs further approvals. */

import { hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import {
  approvalsKey,
  approvalsPlace,
  type Decision,
  decisionId,
} from '../../../../protocol/ledger/tables/owners.ts';
import {
  type TableControl,
  tableKeys,
  tableStore,
} from '../../../../protocol/ledger/tables/store.ts';
import { ownerCountMax } from '../../../../protocol/table/encoding/change.ts';
import { poll } from '../../../base/async.ts';
import { refuseFlaws, TableError } from '../../../verifier/tables/error.ts';
import { checkRecipient } from '../../accounts/identifiers.ts';
import { provedAfter } from '../read/later-state.ts';
import { wrongAnswer } from '../read/read.ts';
import type { TableSession } from '../session.ts';

/** Who controls a table. */
export type OwnerSettings = {
  /** The complete list of owners, up to 16. Default: the creator. */
  readonly owners?: readonly Uint8Array[] | undefined;
  /**
   * How many owners must make the same edit, configuration, cancellation or deletion. Until then, those calls
   * record an approval and reject with TABLE_APPROVAL_PENDING. Required with several `owners`.
   */
  readonly threshold?: number | undefined;
  /** Nobody can ever edit, configure or delete the table again. */
  readonly seal?: boolean | undefined;
  /** Who may send batches that are too large for an order. Default: all writers. */
  readonly bulk?: 'owners' | 'writers' | undefined;
};

type Control = Omit<TableControl, 'since'>;

export function changesControl({ owners, threshold, seal, bulk }: OwnerSettings): boolean {
  return seal === true || (owners ?? threshold ?? bulk) !== undefined;
}

/** Owners who list the same accounts in another order must approve the same change. */
export function sortedAccounts(accounts: readonly Uint8Array[]): readonly Uint8Array[] {
  return [...new Set(accounts.map(hex))].sort().map((key) => unhex(key)!);
}

/** @throws TableError TABLE_MALFORMED or TABLE_SEALED */
export async function chosenControl(
  { node, signal, account }: TableSession,
  settings: OwnerSettings,
  before: Control,
): Promise<Control> {
  if (before.threshold === null) throw new TableError('TABLE_SEALED', 'the table is sealed');
  const { seal = false, bulk, threshold = settings.owners ? 1 : before.threshold } = settings;
  const owners = sortedAccounts(settings.owners ?? before.owners);
  const hasThreshold = settings.threshold !== undefined;
  refuseFlaws([
    (owners.length < 1 || owners.length > ownerCountMax) &&
      `a table has 1 to ${ownerCountMax} owners`,
    owners.length < (settings.owners?.length ?? 0) && 'an owner is listed twice',
    seal && hasThreshold && 'a sealed table has no threshold',
    settings.owners &&
      owners.length > 1 &&
      !seal &&
      !hasThreshold &&
      'several owners need a threshold: how many of them must approve a change',
    !(Number.isInteger(threshold) && threshold >= 1 && threshold <= owners.length) &&
      `the threshold must be from 1 to ${owners.length}, the number of owners`,
    ![undefined, 'owners', 'writers'].includes(bulk) && 'bulk must be owners or writers',
  ]);
  for (const owner of settings.owners ?? [])
    await checkRecipient(owner, 'account', { node, signal, own: account });
  const reservesBulk = bulk === undefined ? before.reservesBulk : bulk === 'owners';
  return { owners, threshold: seal ? null : threshold, reservesBulk };
}

export async function provedApprovals(session: TableSession, table: Uint8Array) {
  const read = async () => {
    const state = await provedAfter(session, 0, [tableKeys.head(table), approvalsKey(table)]);
    return state === 'open' ? undefined : state.cursor;
  };
  const cursor = await poll(read, { intervalMs: 200, timeoutMs: 30_000, signal: session.signal });
  if (!cursor) throw wrongAnswer('no current proof of the approvals');
  const { pending = [], used = [] } = approvalsPlace(cursor, table).get() ?? {};
  const { control } = tableStore(cursor).head(table).get() ?? {};
  return { control, pending, used };
}

/** The first try of an interrupted edit may have counted already. @throws TableError TABLE_ALREADY_DECIDED */
export async function checkUndecided(session: TableSession, decision: Decision): Promise<void> {
  const { used } = await provedApprovals(session, decision.table);
  const own = used.find(({ owner }) => sameBytes(owner, session.account));
  if (own !== undefined && sameBytes(own.id, decisionId(decision)))
    throw new TableError('TABLE_ALREADY_DECIDED', 'this edit was made with your earlier approval');
}

/** Call this once the decision's transaction is final. @throws TableError TABLE_APPROVAL_PENDING */
export async function checkApproved(session: TableSession, decision: Decision): Promise<void> {
  const { control, pending } = await provedApprovals(session, decision.table);
  const same = pending.filter(({ id }) => sameBytes(id, decisionId(decision)));
  const count = same.findIndex(({ owner }) => sameBytes(owner, session.account)) + 1;
  if (count === 0 || count >= (control?.threshold ?? 0)) return;
  const others =
    same.length < pending.length ? '; another owner has approved a different change' : '';
  throw new TableError(
    'TABLE_APPROVAL_PENDING',
    `approval ${count} of ${control!.threshold} is recorded, so the change has not been made yet${others}`,
  );
}
