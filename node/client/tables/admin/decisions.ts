/**
 * Finds what the owners of a table have signed. The node's index of administrative changes says where to look, and
 * each signature is verified here. A node can therefore hide a decision, but cannot invent one.
 */
import { hex, unhex } from '../../../../protocol/bytes.ts';
import { decisionId } from '../../../../protocol/ledger/tables/owners.ts';
import { historyLimits } from '../../../../protocol/receipt/table/history-proof.ts';
import {
  readDecision,
  type SignedDecision,
} from '../../../../protocol/receipt/table/signed-decision.ts';
import type { AdminChangeView } from '../../../api-schema/admin-log-view.ts';
import { cidView, type TableView } from '../../../api-schema/table-views.ts';
import { nullIfFailed } from '../../http/error.ts';
import type { TableSession } from '../session.ts';
import { provedApprovals } from './owners.ts';

/** A search reads at most this many pages of the index, with 1,000 changes each. */
const pageCountMax = 16;

/** The newest first. The list ends early if the node fails. */
async function* indexedChanges(
  { ask, signal }: TableSession,
  table: Uint8Array,
): AsyncGenerator<AdminChangeView> {
  let cursor: string | undefined;
  for (let count = 0; count < pageCountMax; count++) {
    const page = await ask.changes(table, { cursor, limit: 1_000 }).catch(nullIfFailed(signal));
    yield* page?.data ?? [];
    if (!page?.next) return;
    cursor = page.next;
  }
}

/** The first decision that fits, of those that an entry's actor has signed in its block. */
async function decisionAt(
  session: TableSession,
  table: Uint8Array,
  { height, actor }: AdminChangeView,
  fits: (decision: SignedDecision) => boolean,
): Promise<SignedDecision | undefined> {
  const { ask, signal } = session;
  const found = await ask.decisions(table, height, actor).catch(nullIfFailed(signal));
  return (found?.data ?? [])
    .flatMap((text) => readDecision(unhex(text)!, table, session) ?? [])
    .find((one) => hex(one.signer) === actor && fits(one));
}

const idOf = ({ change }: SignedDecision): string => hex(decisionId(change));

/** The decisions that installed any of these programs, according to the node. */
export async function installingDecisions(
  session: TableSession,
  table: Uint8Array,
  programs: readonly Uint8Array[],
): Promise<readonly SignedDecision[]> {
  const wanted = new Set<unknown>(programs.map(cidView));
  const found: SignedDecision[] = [];
  let requestsLeft = historyLimits.decisions;
  let id: string | null = null;
  for await (const entry of indexedChanges(session, table)) {
    const { action, details } = entry;
    // An installation is listed before its approvals, and no approval outlasts another change.
    if (action === 'configure') id = null;
    if (action === 'configure' ? !wanted.has(details.program) : details.id !== id) continue;
    if (requestsLeft-- === 0) break;
    const fits = (one: SignedDecision): boolean =>
      id === null
        ? !!one.change.program && cidView(one.change.program) === details.program
        : idOf(one) === id;
    const decision = await decisionAt(session, table, entry, fits);
    if (decision === undefined) continue;
    found.push(decision);
    id = idOf(decision);
  }
  return found;
}

type ApprovalView = NonNullable<TableView['approvals']>[number];

/** A change that some owners have approved, but that has not taken effect. */
export type PendingChange = Pick<ApprovalView, 'kind' | 'id'> & {
  /** The owner whose approval is the oldest. */
  readonly proposer: string;
  readonly approvers: readonly string[];
  /** How many more owners must approve it. */
  readonly needed: number;
  /** When its oldest approval expires. */
  readonly untilMs: number;
  /** All settings that a `configure` would give the table. Null for other kinds, or if the node lacks them. */
  readonly settings:
    | (Pick<TableView, 'program' | 'writers'> & {
        readonly control: Omit<NonNullable<TableView['control']>, 'since'> | null;
      })
    | null;
};

/** The id is a hash of the settings, so the node cannot show other ones than the owners have approved. */
async function settingsWithId(
  session: TableSession,
  table: Uint8Array,
  id: string,
): Promise<PendingChange['settings']> {
  for await (const entry of indexedChanges(session, table)) {
    if (entry.details.id !== id) continue;
    const decision = await decisionAt(session, table, entry, (one) => idOf(one) === id);
    if (decision === undefined) return null;
    const { program, writers, control } = decision.change;
    return {
      program: program && cidView(program),
      writers: writers?.map(hex) ?? null,
      control: control ? { ...control, owners: control.owners.map(hex) } : null,
    };
  }
  return null;
}

/** @param approvals - The pending ones, oldest first. */
export function pendingChanges(
  session: TableSession,
  table: Uint8Array,
  approvals: readonly ApprovalView[],
  threshold: number,
): Promise<readonly PendingChange[]> {
  return Promise.all(
    [...Map.groupBy(approvals, ({ id }) => id).values()].map(async (same) => {
      const { kind, id, owner, untilMs } = same[0]!;
      const approvers = same.map((one) => one.owner);
      const needed = Math.max(0, threshold - approvers.length);
      const settings = kind === 'configure' ? await settingsWithId(session, table, id) : null;
      return { kind, id, proposer: owner, approvers, needed, untilMs, settings };
    }),
  );
}

/** Like {@link pendingChanges}, with approvals from a proof of the state. */
export async function provedPendingChanges(
  session: TableSession,
  table: Uint8Array,
): Promise<readonly PendingChange[]> {
  const { control, pending } = await provedApprovals(session, table);
  const approvals = pending
    .filter(({ untilMs }) => Date.now() < untilMs)
    .map((one) => ({ ...one, owner: hex(one.owner), id: hex(one.id) }));
  return pendingChanges(session, table, approvals, control?.threshold ?? 0);
}
