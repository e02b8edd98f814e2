/** Prints the changes that wait for the approval of further owners. */
import { ProtocolError } from '../../../protocol/errors.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import type { PendingChange } from '../../client/tables/admin/decisions.ts';
import { howMany } from '../../client/tables/text.ts';
import { accountText } from '../../verifier/submitters.ts';
import { shortened } from '../connection/connect.ts';
import type { Context } from '../frame/command.ts';
import { type Opened, printResult, withTables } from './open.ts';

function settingLines({ kind, settings }: PendingChange, trust: Trust | null): readonly string[] {
  if (settings === null)
    return kind === 'configure' ? ['settings not shown: the node does not provide them'] : [];
  const { program, writers, control } = settings;
  const writerLines = writers?.map((key) => `writer ${accountText(key, trust)}`);
  return [
    `program ${program ?? 'none'}`,
    ...(writerLines?.length ? writerLines : [`writers ${writers ? 'only the owners' : 'anybody'}`]),
    ...(control === null
      ? []
      : [
          ...control.owners.map((key) => `owner ${accountText(key, trust)}`),
          control.threshold === null ? 'sealed forever' : `threshold ${control.threshold}`,
          `bulk batches from ${control.reservesBulk ? 'owners' : 'writers'}`,
        ]),
  ];
}

export function pendingLines(change: PendingChange, trust: Trust | null): readonly string[] {
  const { kind, id, approvers, needed, untilMs } = change;
  const details = [
    ...approvers.map(
      (key, at) => `${at === 0 ? 'proposed' : 'approved'} by ${accountText(key, trust)}`,
    ),
    ...settingLines(change, trust),
  ];
  return [
    `pending  ${kind === 'apply' ? 'edit' : kind} ${shortened(id)}, needs ${howMany(needed, 'more approval')} before ${new Date(untilMs).toJSON()}`,
    ...details.map((line) => `         ${line}`),
  ];
}

/** Null if the node does not prove them. */
export async function pendingOf({
  session,
  tables,
  table,
}: Opened): Promise<readonly PendingChange[] | null> {
  const { provedPendingChanges } = await import('../../client/tables/admin/decisions.ts');
  return provedPendingChanges(session, tables.address(table)).catch((error: unknown) => {
    if (error instanceof ProtocolError && !session.signal.aborted) return null;
    throw error;
  });
}

/** Like `withTables`, for a change that may need other owners. An approval that is recorded is a success. */
export function withApproval<T>(
  context: Context,
  values: Parameters<typeof withTables>[1],
  use: 'read' | 'write',
  work: (opened: Opened, shownIds: Set<string>) => Promise<T>,
): Promise<T | undefined> {
  // The result does not repeat the changes that a plan has shown.
  const shownIds = new Set<string>();
  return withTables(context, values, use, (opened) =>
    work(opened, shownIds).catch(async (error: unknown) => {
      if (!(error instanceof ProtocolError) || error.code !== 'TABLE_APPROVAL_PENDING') throw error;
      const pending = await pendingOf(opened);
      const unseen = (pending ?? []).filter(({ id }) => !shownIds.has(id));
      const lines = unseen.flatMap((one) => pendingLines(one, opened.session.trust));
      printResult(context, { approvalPending: true, pending }, [error.message, ...lines]);
      context.output.note('The change takes effect when enough other owners run the same command.');
      return undefined;
    }),
  );
}
