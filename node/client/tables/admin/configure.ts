/** Sends the decisions of a table's owners. A new program gets here only through `../../deploy/install.ts`. */

import { hex } from '../../../../protocol/bytes.ts';
import {
  controlOf,
  type Decision,
  isOwner,
  settingsId,
} from '../../../../protocol/ledger/tables/owners.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import type { Cid } from '../../../../protocol/merkle/cid.ts';
import { writerCountMax } from '../../../../protocol/table/encoding/change.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { checkRecipient } from '../../accounts/identifiers.ts';
import { anyTerms } from '../../trust-option.ts';
import type { TableSettings } from '../options.ts';
import { latestHead } from '../read/read.ts';
import { liveTable, orderChange, type TableSession } from '../session.ts';
import { changesControl, checkApproved, chosenControl, sortedAccounts } from './owners.ts';

type StoredSettings = Pick<TableHead, 'program' | 'writers'>;

export async function settingsOf(
  { node, signal, account }: TableSession,
  { program, writers }: TableSettings,
  before: StoredSettings,
): Promise<StoredSettings> {
  if (Array.isArray(writers) && writers.length > writerCountMax)
    throw new TableError('TABLE_MALFORMED', `a table can have at most ${writerCountMax} writers`);
  for (const writer of writers === 'anybody' ? [] : (writers ?? []))
    await checkRecipient(writer, 'account', { node, signal, own: account });
  const cid: Cid | null | undefined = program && (await node.putBlob(program, { signal }));
  return {
    program: cid === undefined ? before.program : cid,
    writers: writers === 'anybody' ? null : (writers ?? before.writers),
  };
}

export async function decide(session: TableSession, asked: Decision): Promise<void> {
  const { control } = await liveTable(session, asked.table);
  await orderChange(session, asked);
  if (control !== undefined) await checkApproved(session, asked);
}

/** The node can serve an old head here, so nothing is signed on the strength of this read alone. */
export function headToConfigure(session: TableSession, table: Uint8Array): Promise<TableHead> {
  return latestHead({ ...session, trust: anyTerms(session.trust) }, table);
}

/** Returns false if the control stays. @throws TableError TABLE_SEALED, TABLE_NOT_OWNER */
export async function requestedControl(
  session: TableSession,
  head: TableHead,
  requested: TableSettings,
) {
  const before = controlOf(head);
  if (before.threshold === null) throw new TableError('TABLE_SEALED', 'the table is sealed');
  if (!isOwner(head, session.account))
    throw new TableError(
      'TABLE_NOT_OWNER',
      `${hex(session.account)} does not own the table ${head.name}`,
    );
  return changesControl(requested) && chosenControl(session, requested, before);
}

/** The ledger rejects the change unless the table still has the settings of `head`. */
export async function replaceSettings(
  session: TableSession,
  table: Uint8Array,
  head: TableHead,
  requested: TableSettings,
): Promise<void> {
  const control = await requestedControl(session, head, requested);
  const { program, writers } = await settingsOf(session, requested, head);
  await decide(session, {
    kind: 'configure',
    table,
    program,
    writers: writers && head.control ? sortedAccounts(writers) : writers,
    ...(control && { control }),
    replaces: settingsId(table, head),
  });
}
