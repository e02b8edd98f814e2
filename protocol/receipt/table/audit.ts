/**
 * Audits the proof of a row, a range or an outcome, or the receipt of a transition or an order, offline.
 *
 * All are built on a state proof (`../state/audit.ts`), and `proof.ts` has their format:
 *
 * - A *row proof* proves the table's head in the state, and a witness of the row or of its absence under
 *   the head's root (`trie-rows.ts`). In table format 1, it has the row's page instead (`legacy/pages.ts`).
 * - A *range proof* proves the head, and a witness of the rows with a prefix (`range.ts`).
 * - A *transition receipt* proves the record that the ledger wrote when a batch was applied or failed.
 * - An *order receipt* proves the outcome of one order, which contains a record of its own.
 * - An *outcome proof* adds one transaction of that order, with its reply or refusal (`outcome.ts`).
 *
 * All rely on the seats that computed the table's transitions, so the audit also compares the
 * table's error bound with the reader's policy (`../state/terms.ts`).
 *
 * `history.ts` audits a sequence of records, to show that only programs changed a table.
 * `rows-proof.ts` proves rows of earlier versions, and `statement.ts` shows one row without its page.
 *
 * Users call these audits through `released.ts`. The rules are in spec/protocol/table.md.
 */

import { mark } from '../../assert.ts';
import { sameBytes } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import type { OmitEach } from '../../codec/layouts.ts';
import { type EndedOrder, orderEntryCodec, orderKeys } from '../../ledger/tables/order-store.ts';
import {
  type TableHead,
  type TransitionRecord,
  tableHeadCodec,
  tableKeys,
  transitionCodec,
} from '../../ledger/tables/store.ts';
import { tableAddress } from '../../table/encoding/change.ts';
import { outcomesRootOf } from '../../table/encoding/orders.ts';
import { frontVersion } from '../magic.ts';
import {
  auditStateProof,
  type ProvedEntry,
  type StateAudit,
  type StateAuditOptions,
  type StateFinding,
} from '../state/audit.ts';
import { checkTerms, type StateTerms } from '../state/terms.ts';
import type { ProofTrace } from '../trace.ts';
import type { Trust } from '../trust/trust.ts';
import {
  type AuditVerdict,
  type CheckOutcome,
  cannotTell,
  fails,
  holds,
  reporter,
  skips,
  verdictOf,
} from '../verdict.ts';
import { checkPage } from './legacy/pages.ts';
import { checkOutcome, type ProvedMessage } from './outcome.ts';
import {
  isAboutRow,
  proofVersions,
  type TableProof,
  tableProofCodec,
  tableProofMagic,
} from './proof.ts';
import { checkRange, type ProvedRange } from './range.ts';
import { checkTrieRows } from './trie-rows.ts';

/**
 * One line of an audit. The checks are `file`, the state proof checks, `table`, `row` (for the proof of
 * a row or a range), `outcome` (for that of an outcome), and `policy`.
 */
export type TableFinding = Omit<StateFinding, 'check'> & {
  readonly check:
    | StateFinding['check']
    | 'file'
    | 'table'
    | 'row'
    | 'outcome'
    | 'policy'
    | 'same-input'
    | 'same-program'
    | 'reexecution';
};

/** An order's place in its group, the group's log, and what the order cost. */
export type TaggedOrder = OmitEach<EndedOrder, 'kind' | 'record'>;

/** What a file proves about a table. It says nothing about later blocks. */
export type ProvedAbout<Head, Order> = { readonly table: Uint8Array } & (
  | {
      readonly kind: 'row';
      readonly head: Head;
      readonly key: string;
      /** As JSON; null if the table has no such row. */
      readonly value: string | null;
    }
  | {
      readonly kind: 'transition';
      readonly record: TransitionRecord;
      /** Set in the receipt of an order. The record's number and roots are then those of its group. */
      readonly order?: Order;
    }
  | ({ readonly kind: 'range'; readonly head: Head } & ProvedRange)
  | ({
      readonly kind: 'outcome';
      /** The order has succeeded, even if this message has not. */
      readonly record: TransitionRecord;
      readonly order: Order;
    } & ProvedMessage)
);
export type TaggedProof = ProvedAbout<TableHead, TaggedOrder>;

/** The head or the record on which a proof rests. */
export function entryOf<Head>(proved: ProvedAbout<Head, unknown>): Head | TransitionRecord {
  return 'head' in proved ? proved.head : proved.record;
}

export type TableAuditOf<Proved> = {
  readonly findings: readonly TableFinding[];
  readonly verdict: AuditVerdict;
  /** The code of the deciding finding; null if verified. */
  readonly code: string | null;
  /** The audit of the embedded state proof; null if the file cannot be read. */
  readonly state: StateAudit | null;
  /** Null unless verified. A verified receipt can show that its transition has failed. */
  readonly proved: Proved | null;
};

/**
 * Audits the bytes of a table proof.
 * Returns an audit for any input, even a malformed one. @see spec/protocol/table.md Z50 to Z53
 */
export function auditTableProof(
  bytes: Uint8Array,
  trust: Trust | null,
  options: StateAuditOptions = {},
): TableAuditOf<TaggedProof> {
  const findings: TableFinding[] = [];
  const report = reporter(findings);
  const skipped = skips('AUDIT_NOT_REACHED', 'not checked, because an earlier check did not pass');
  const file = report('file', readFile(bytes));
  const state = file && auditStateProof(file.state, trust, options);
  findings.push(...(state?.findings ?? []));
  let shown = report('table', state?.proved ? checkEntry(file!, state.proved) : skipped);
  const about = file?.about;
  if (about && isAboutHead(about))
    shown = report('row', shown?.kind === 'row' ? checkRows(shown, about, options.trace) : skipped);
  if (about?.kind === 'outcome')
    shown = report(
      'outcome',
      shown?.kind === 'transition' ? checkMessage(shown, about, options.trace) : skipped,
    );
  const terms = shown && tableTerms(shown, state!.proof!.final.version!);
  report('policy', terms ? checkTerms(terms, trust!.policy) : skipped);
  const { verdict, code } = verdictOf(findings);
  return { findings, verdict, code, state, proved: verdict === 'verified' ? shown : null };
}

function readFile(bytes: Uint8Array): CheckOutcome<TableProof> {
  mark('Z50');
  const version = frontVersion(bytes, tableProofMagic);
  if (version === null)
    return cannotTell('TABLE_PROOF_FOREIGN', 'the file is not a row proof or a transition receipt');
  if (!Object.values<number>(proofVersions).includes(version))
    return cannotTell(
      'TABLE_PROOF_VERSION',
      `the file has format version ${version}, but this release reads versions 1 to ${proofVersions.outcome}`,
    );
  const file = tryDecode(tableProofCodec, bytes);
  if (file === null || version !== proofVersions[file.about.kind])
    return fails('TABLE_PROOF_MALFORMED', 'the file is truncated or damaged');
  const kind = isAboutRow(file.about) ? 'row' : file.about.kind;
  return holds(`the file is a well-formed ${kind} proof (${bytes.length} bytes)`, file);
}

type TableStateEntry = Pick<ProvedEntry, 'key' | 'value'> & { readonly network: Uint8Array };

/**
 * The head in a state entry, or null. The key must match the one derived from the value, because a
 * machine can write arbitrary bytes under its own keys.
 */
export function headOfEntry({
  network,
  key,
  value,
}: TableStateEntry): { readonly table: Uint8Array; readonly head: TableHead } | null {
  const head = value && tryDecode(tableHeadCodec, value);
  if (head === null) return null;
  const table = tableAddress(network, head.owner, head.name);
  return sameBytes(key, tableKeys.head(table)) ? { table, head } : null;
}

/** Like {@link headOfEntry}, for the record of a transition. */
export function recordOfEntry({
  network,
  key,
  value,
}: TableStateEntry): { readonly table: Uint8Array; readonly record: TransitionRecord } | null {
  const record = value && tryDecode(transitionCodec, value);
  if (record === null) return null;
  const table = tableAddress(network, record.owner, record.name);
  return sameBytes(key, tableKeys.transition(table, record.number)) ? { table, record } : null;
}

/** For example, "order 3 of 40 in version 812". A failed order is in no version. */
export function orderText({ version, outcome }: TransitionRecord, order: TaggedOrder): string {
  const where = outcome.kind === 'done' ? `in version ${version + 1}` : `after version ${version}`;
  return `order ${order.place + 1} of ${order.count} ${where}`;
}

export function checkOrder({ network, key, value }: ProvedEntry): CheckOutcome<TaggedProof> {
  mark('Z80');
  const other = fails(
    'AUDIT_TABLE',
    'the state proof in the file is not for an order that has ended',
  );
  const entry = value && tryDecode(orderEntryCodec, value);
  if (entry?.kind !== 'ended') return other;
  const { kind: _, record, ...order } = entry;
  const table = tableAddress(network, record.owner, record.name);
  if (!sameBytes(key, orderKeys.order(table, record))) return other;
  const done = outcomesRootOf(order)
    ? 'ran its transactions, each with its own outcome'
    : 'was applied';
  const end = record.outcome.kind === 'done' ? done : 'failed, so it had no effect';
  return holds(`${orderText(record, order)} ${end}`, { kind: 'transition', table, record, order });
}

function checkMessage(
  { table, record, order }: Extract<TaggedProof, { kind: 'transition' }>,
  about: About<'outcome'>,
  trace: ProofTrace | undefined,
): CheckOutcome<TaggedProof> {
  mark('Z144');
  if (record.outcome.kind !== 'done' || order?.entry !== 'transact' || order.outcomes === null)
    return fails('AUDIT_OUTCOME', 'the order is not a successful order of transactions');
  const { value, ...outcome } = checkOutcome(order.outcomes, record.messages, about, trace);
  return { ...outcome, value: value && { kind: 'outcome', table, record, order, ...value } };
}

type About<Kind> = Extract<TableProof['about'], { kind: Kind }>;

function isAboutHead(about: TableProof['about']): about is About<'row' | 'trieRow' | 'range'> {
  return isAboutRow(about) || about.kind === 'range';
}

function checkEntry({ about }: TableProof, entry: ProvedEntry): CheckOutcome<TaggedProof> {
  if (about.kind === 'order' || about.kind === 'outcome') return checkOrder(entry);
  mark('Z51');
  const other = fails(
    'AUDIT_TABLE',
    `the state proof in the file is not for ${isAboutHead(about) ? 'a table' : 'a transition'}`,
  );
  if (isAboutHead(about)) {
    const found = headOfEntry(entry);
    if (found === null) return other;
    const { table, head } = found;
    if (head.isDeleted) return fails('AUDIT_TABLE', 'the table was deleted');
    const pages = head.format === 1 ? ` in ${head.pages} pages` : '';
    return holds(`version ${head.version}, with ${head.rows} rows${pages}`, {
      kind: 'row',
      table,
      head,
      key: about.kind === 'range' ? about.range.prefix : about.key,
      value: null,
    });
  }
  const found = recordOfEntry(entry);
  if (found === null) return other;
  const { table, record } = found;
  const { number, version, outcome } = record;
  const end =
    outcome.kind === 'done'
      ? `created version ${version + 1}`
      : `failed, so the table stayed at version ${version}`;
  return holds(`transition ${number} ${end}`, { kind: 'transition', table, record });
}

function checkRows(
  shown: Extract<TaggedProof, { kind: 'row' }>,
  about: About<'row' | 'trieRow' | 'range'>,
  trace: ProofTrace | undefined,
): CheckOutcome<TaggedProof> {
  const { table, head } = shown;
  if (about.kind === 'range') {
    const { value, ...outcome } = checkRange(head.root, about.range, about.witness, trace);
    return { ...outcome, value: value && { kind: 'range', table, head, ...value } };
  }
  if (about.kind === 'row') {
    const { value, ...outcome } = checkPage(head, about, trace);
    return { ...outcome, value: value && { ...shown, ...value } };
  }
  const { value: rows, ...outcome } = checkTrieRows(head.root, about.witness, [about.key], trace);
  return { ...outcome, value: rows && { ...shown, ...rows[0] } };
}

/** The error bound of what a file proves. It starts over when a table is deleted and recreated. */
export function tableTerms(shown: TaggedProof, rules: number, table = 'the table'): StateTerms {
  if ('head' in shown) return headTerms(shown.head, rules, table);
  const { lossExponent, adversary } = shown.record;
  return { lossExponent, adversary, rules, subject: `any version since ${table} was last created` };
}

export function headTerms(head: TableHead, rules: number, table = 'the table'): StateTerms {
  const { lossExponent, adversary, createdHeight } = head;
  const subject = `any version since ${table} was created at height ${createdHeight}`;
  return { lossExponent, adversary, rules, subject };
}
