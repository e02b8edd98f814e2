/**
 * The owners of a table, and their approvals.
 *
 * A *decision* is a change that only owners may make. Sending it approves it, and it takes effect with the
 * approval that reaches the threshold. An edit uses up its approvals only when it completes. Otherwise one
 * owner could waste the approvals of the others by sending the edit without a budget.
 */
import { code, mark } from '../../assert.ts';
import { hex, sameBytes } from '../../bytes.ts';
import { codec } from '../../codec/codec.ts';
import { addressShape } from '../../codec/common.ts';
import { list, oneOf, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { hash } from '../../crypto/hash.ts';
import { timeMsMax } from '../../params.ts';
import {
  isConversion,
  ownerCountMax,
  type TableChangeOf,
  tableChangeShape,
} from '../../table/encoding/change.ts';
import { logAdmin } from '../events.ts';
import { type StateCursor, stateKey } from '../state.ts';
import type { TaskLedger } from '../tasks/store.ts';
import { type TableControl, type TableHead, type TransitionRequest, tableStore } from './store.ts';

/** A week, so that organizations can agree across a weekend. */
export const approvalLifeMs = 7 * 86_400_000;

export const decisionKinds = ['apply', 'configure', 'cancel', 'delete', 'convert'] as const;
/** A conversion is decided as the edit that it becomes. */
export type Decision = TableChangeOf<Exclude<(typeof decisionKinds)[number], 'convert'>>;

const approvalShape = struct({
  owner: addressShape,
  kind: oneOf(decisionKinds),
  id: addressShape,
  untilMs: uint(timeMsMax),
});
const approvalsShape = struct({
  /** At most one for each owner, oldest first. */
  pending: list(approvalShape, ownerCountMax),
  /** The approvals of the last decision that took effect. */
  used: list(approvalShape, ownerCountMax),
});
type Approvals = ShapeOf<typeof approvalsShape>;
const approvalsCodec = /* @__PURE__ */ codec('table approvals', 4_096, approvalsShape);
const decisionCodec = /* @__PURE__ */ codec('table decision', 8_192, tableChangeShape);

export function approvalsKey(table: Uint8Array): Uint8Array {
  return stateKey('table-approvals/', table);
}

export function approvalsPlace(cursor: StateCursor, table: Uint8Array) {
  return cursor.place(approvalsCodec, approvalsKey(table));
}

/** The approvals that have not expired. */
export function approvalsOf(
  { cursor, timeMs }: Pick<TaskLedger, 'cursor' | 'timeMs'>,
  table: Uint8Array,
): Approvals {
  const { pending = [], used = [] } = approvalsPlace(cursor, table).get() ?? {};
  return {
    pending: pending.filter(({ untilMs }) => timeMs < untilMs),
    used: used.filter(({ untilMs }) => timeMs < untilMs),
  };
}

export function controlOf({
  owner,
  control,
}: Pick<TableHead, 'owner' | 'control'>): Omit<TableControl, 'since'> {
  return control ?? { owners: [owner], threshold: 1, reservesBulk: false };
}

export function isOwner(head: TableHead, account: Uint8Array): boolean {
  return controlOf(head).owners.some((owner) => sameBytes(owner, account));
}

/** Returns why the terms of a table forbid a bulk batch, or null. @see spec/protocol/table.md Z85 */
export function bulkFault(
  head: TableHead,
  { writer, isEdit }: Pick<TransitionRequest, 'writer' | 'isEdit'>,
): string | null {
  const { threshold, reservesBulk } = controlOf(head);
  if (isEdit && threshold === null) return code('Z85', 'TABLE_SEALED');
  return reservesBulk && !isOwner(head, writer) ? code('Z85', 'TABLE_BULK_RESERVED') : null;
}

export function conversionFault(head: TableHead, request: TransitionRequest): string | null {
  return isConversion(request) && head.format === 2 ? code('Z113', 'TABLE_CONVERTED') : null;
}

/** Identifies everything that `configure` can replace. @see spec/protocol/table.md Z166 */
export function settingsId(table: Uint8Array, head: TableHead): Uint8Array {
  const { program, writers, createdHeight } = head;
  const same = { kind: 'configure', table, program, writers, control: controlOf(head) } as const;
  return hash('table-decision', decisionCodec.encode(same), createdHeight);
}

/** Returns why a change was made for other settings than those of its table, or null. */
export function settingsFault(head: TableHead, decision: Decision): string | null {
  if (decision.kind !== 'configure' || decision.replaces === undefined) return null;
  return sameBytes(decision.replaces, settingsId(decision.table, head))
    ? null
    : code('Z166', 'TABLE_SETTINGS_CHANGED');
}

/** Owners need not agree on the fields of a decision that cannot affect its result. */
function sharedFields(decision: Decision): Decision {
  if (decision.kind === 'apply') return { ...decision, tag: 0n, fuel: 1n, rounds: 1, budget: 0n };
  if (decision.kind !== 'configure') return decision;
  const { replaces: _, ...settings } = decision;
  return settings;
}

export function decisionId(decision: Decision): Uint8Array {
  return hash('table-decision', decisionCodec.encode(sharedFields(decision)));
}

function approvalsFor(ledger: TaskLedger, decision: Decision): Approvals {
  const id = decisionId(decision);
  const { pending, used } = approvalsOf(ledger, decision.table);
  return {
    pending: pending.filter((one) => sameBytes(one.id, id)),
    used: used.filter((one) => sameBytes(one.id, id)),
  };
}

/** Records an approval. Returns null, or the code of a refusal. @see spec/protocol/table.md Z86 */
export function approve(
  ledger: TaskLedger,
  head: TableHead,
  owner: Uint8Array,
  decision: Decision,
): string | null {
  const { threshold } = controlOf(head);
  if (threshold === null) return code('Z85', 'TABLE_SEALED');
  if (!isOwner(head, owner)) return code('Z30', 'TABLE_NOT_OWNER');
  if (threshold === 1) return null;
  mark('Z86');
  const { table } = decision;
  const kind: (typeof decisionKinds)[number] =
    decision.kind === 'apply' && isConversion(decision) ? 'convert' : decision.kind;
  const isOther = (one: { readonly owner: Uint8Array }): boolean => !sameBytes(one.owner, owner);
  const same = approvalsFor(ledger, decision);
  // An approval that comes too late must not count toward making the change a second time.
  if (same.pending.length === 0 && same.used.length > 0 && same.used.every(isOther))
    return 'TABLE_ALREADY_DECIDED';
  const { pending, used } = approvalsOf(ledger, table);
  const id = decisionId(decision);
  const own = { owner, kind, id, untilMs: Math.min(ledger.timeMs + approvalLifeMs, timeMsMax) };
  approvalsPlace(ledger.cursor, table).set({ pending: [...pending.filter(isOther), own], used });
  logAdmin(ledger.cursor, table, owner, 'approve', { change: kind, id: hex(id) });
  return null;
}

/** Whether a decision that an owner has sent may take effect. */
export function isApproved(ledger: TaskLedger, head: TableHead, decision: Decision): boolean {
  const { threshold } = controlOf(head);
  return (
    threshold === 1 ||
    (threshold !== null && approvalsFor(ledger, decision).pending.length >= threshold)
  );
}

/** Other approvals lapse too, because they were given for the table as it was. @see spec/protocol/table.md Z87 */
export function useApprovals(ledger: TaskLedger, head: TableHead, decision: Decision): void {
  if (head.control === undefined) return;
  mark('Z87');
  const used = decision.kind === 'delete' ? [] : approvalsFor(ledger, decision).pending;
  approvalsPlace(ledger.cursor, decision.table).set(used.length > 0 ? { pending: [], used } : null);
}

export function isValidControl({ owners, threshold }: Omit<TableControl, 'since'>): boolean {
  return (
    (threshold ?? 1) <= owners.length &&
    owners.every((owner, at) => at === 0 || hex(owners[at - 1]!) < hex(owner))
  );
}

/** Whether a running edit or an earlier program could still write rows after new terms were set. */
export function hasForeignRun(
  { cursor }: TaskLedger,
  { table, program }: TableChangeOf<'configure'>,
): boolean {
  const run = tableStore(cursor).run(table).get();
  return run !== null && !(run.program && program && sameBytes(run.program, program));
}
