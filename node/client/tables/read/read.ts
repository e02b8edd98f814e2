/** Reads the rows, versions and records of a table, and accepts only what is proved. */

import { sameBytes, unhex } from '../../../../protocol/bytes.ts';
import { parseJson } from '../../../../protocol/json.ts';
import {
  type TableHead,
  type TransitionRecord,
  tableKeys,
  transitionCountMax,
} from '../../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../../protocol/merkle/blob.ts';
import { auditStateProof } from '../../../../protocol/receipt/state/audit.ts';
import { checkTerms } from '../../../../protocol/receipt/state/terms.ts';
import {
  auditTableProof,
  headOfEntry,
  headTerms,
  type TaggedOrder,
  type TaggedProof,
} from '../../../../protocol/receipt/table/audit.ts';
import { tableAddress } from '../../../../protocol/table/encoding/change.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import type { FailureCause } from '../../../../protocol/table/transact/message.ts';
import type { Freshness } from '../../../api-schema/freshness.ts';
import { cidView } from '../../../api-schema/table-views.ts';
import { ClientError } from '../../../program/error.ts';
import { checkedKey } from '../../../verifier/tables/batch.ts';
import { TableError, wrongAnswer } from '../../../verifier/tables/error.ts';
import { provedBy } from '../../http/any-node.ts';
import { ApiError } from '../../http/error.ts';
import { currentRead, latestOf } from '../../http/latest.ts';
import { type AnswerPoint, anyAge, lagCheck, type Recency } from '../../http/proved.ts';
import { checkedAnswer } from '../endpoints.ts';
import { noteProvedVersion, readLatest } from '../recency.ts';
import { ofKnownTable, type ReadSession, type TableSession } from '../session.ts';
import { type NamedPages, openVersion } from './version.ts';

export { openVersion, wrongAnswer };

/** For optional data: turns a missing or wrong response into null, and rethrows other errors. */
export function nullIfUnavailable(error: unknown): null {
  if ([ApiError, ClientError, TableError].some((kind) => error instanceof kind)) return null;
  throw error;
}

/** The address of a table, by any of its names. A name without an owner needs an account. */
export function namedTable(
  { network, account }: { readonly network: Uint8Array; readonly account?: Uint8Array },
  text: string,
): Uint8Array {
  // The text may be the content of a file, with a line ending or a byte order mark.
  const table = text?.trim();
  if (/^[0-9a-f]{64}$/i.test(table)) return unhex(table.toLowerCase())!;
  const [, given, name = table] = /^([0-9a-f]{64})\/(.+)$/is.exec(table) ?? [];
  const owner = given === undefined ? account : unhex(given.toLowerCase())!;
  if (owner === undefined)
    throw new TableError(
      'USAGE',
      "expected the table's address, or OWNER/NAME with the owner's public key in hexadecimal",
    );
  return tableAddress(network, owner, name);
}

type AuditedProof = TaggedProof & { readonly blockTimeMs: number };

/** Audits a proof that a node has sent about this table. */
export function audited(session: ReadSession, table: Uint8Array, bytes: Uint8Array): AuditedProof {
  const proved = auditedProof(session, bytes);
  if (!sameBytes(proved.table, table)) throw wrongAnswer('a proof of another table');
  return proved;
}

export function auditedProof(
  { node, trust, suite, network, trace }: ReadSession,
  bytes: Uint8Array,
): AuditedProof {
  const { proved, code, findings, state } = auditTableProof(bytes, trust, {
    suite,
    trace,
    nowMs: Date.now(),
  });
  if (proved === null)
    throw new TableError(code!, findings.find((finding) => finding.code === code)!.because);
  if (!sameBytes(state!.proved!.network, network)) throw wrongAnswer('a proof of another network');
  noteProvedVersion(node, proved.table, versionShownBy(proved), state!.proved!.timeMs);
  return { ...proved, blockTimeMs: state!.proved!.timeMs };
}

function versionShownBy(proved: TaggedProof): number {
  if ('head' in proved) return proved.head.version;
  return proved.record.version + Number(proved.record.outcome.kind === 'done');
}

type DatedHead = { readonly head: TableHead; readonly blockTimeMs: number };

function pointOfHead({ head, blockTimeMs }: DatedHead): AnswerPoint {
  return { version: head.version, timeMs: blockTimeMs };
}

async function rowFromNode(session: ReadSession, table: Uint8Array, key: string) {
  const proof = await session.ask.rowProof(table, key);
  const proved = audited(session, table, proof);
  if (proved.kind !== 'row' || proved.key !== key) throw wrongAnswer('a proof of another row');
  return { head: proved.head, text: proved.value, proof, blockTimeMs: proved.blockTimeMs };
}

/** Only a read that names its version accepts an old block by default. */
export async function provedRow(
  session: ReadSession,
  table: Uint8Array,
  key: string,
  recency: Recency = {},
) {
  checkedKey(key, null);
  const { maxAgeMs } = recency.at === undefined ? recency : anyAge;
  const attempt = async (one: ReadSession) => {
    const { current } = latestOf(one.node);
    const { value, age } = await current(rowFromNode(one, table, key), { ...one, maxAgeMs });
    return { ...value, age };
  };
  const lagOf = lagCheck(provedBy(session.node), table, recency);
  const read = await ofKnownTable(readLatest(session, table, attempt, pointOfHead, lagOf));
  return recency.at === undefined ? latestOf(session.node).announce(read) : read;
}

/** A verified row. `value` is null if there is no such row; `proof` is a file for `anwansi verify`. */
export type VerifiedRow<Value = unknown> = Freshness & {
  value: Value | null;
  version: number;
  root: string;
  loss: string;
  proof: Uint8Array;
};

export async function latestRow<Value>(
  session: ReadSession,
  table: Uint8Array,
  key: string,
): Promise<VerifiedRow<Value>> {
  const { head, text, proof, blockTimeMs, staleWarning } = await provedRow(session, table, key);
  const root = cidView(head.root);
  const loss = `1e-${head.lossExponent}`;
  const value = parseJson(text ?? 'null') as Value | null;
  return { value, version: head.version, root, loss, proof, blockTimeMs, staleWarning };
}

/** For a write. Uses the proof of an arbitrary row, so that the reader's policy is applied to the table's terms. */
export async function provedHead(session: TableSession, table: Uint8Array): Promise<TableHead> {
  return (await provedRow(session, table, '-', anyAge)).head;
}

export type ProvedRecord = {
  readonly record: TransitionRecord;
  readonly receipt: Uint8Array;
  readonly order?: TaggedOrder;
  /** What the node has attached to the receipt. Only `provedOutcomes` reads it. */
  readonly unverifiedOutcomes?: Uint8Array;
};
export type AuditedOrder = ProvedRecord & {
  readonly order: TaggedOrder;
  readonly blockTimeMs: number;
};

/** Reads a receipt that this client has already accepted. */
export function provedReceipt(
  session: TableSession,
  table: Uint8Array,
  receipt: Uint8Array,
): ProvedRecord {
  const proved = audited(session, table, receipt);
  if (proved.kind !== 'transition') throw wrongAnswer('a proof that is not a receipt');
  return { ...proved, receipt };
}

/** Checks the receipt of one of this account's orders. */
export function provedOutcome(
  session: TableSession,
  table: Uint8Array,
  tag: string,
  receipt: Uint8Array,
): AuditedOrder {
  const proved = audited(session, table, receipt);
  if (proved.kind !== 'transition' || proved.order === undefined)
    throw wrongAnswer('a proof that is not the receipt of an order');
  const { record, order, blockTimeMs } = proved;
  if (`${record.tag}` !== tag || !sameBytes(record.writer, session.account))
    throw wrongAnswer('the receipt of another order');
  return { record, receipt, order, blockTimeMs };
}

export async function provedRecord(
  session: ReadSession,
  table: Uint8Array,
  number: number,
): Promise<ProvedRecord> {
  return checkedAnswer(session.ask, async (ask) => {
    const receipt = await ask.receipt(table, number);
    const proved = audited(session, table, receipt);
    if (
      proved.kind !== 'transition' ||
      proved.order !== undefined ||
      proved.record.number !== number
    )
      throw wrongAnswer('the receipt of another transition');
    return { record: proved.record, receipt };
  });
}

/**
 * A message of a batch that was rejected.
 * `line` is the 1-based line in the batch, or the number given with the message; null for `each`.
 */
export type TableRefusal = {
  readonly key: string;
  readonly line: number | null;
  readonly reason: string;
  /** Only for a transaction: whether the program refused it, or how the program failed. */
  readonly cause?: FailureCause;
  /** Only for a transaction: where that happened, if a run on this computer has shown it. */
  readonly source?: string | null;
};

export async function provedRefusals(
  session: TableSession,
  table: Uint8Array,
  { record: { number, refusals, writer, tag }, order }: ProvedRecord,
  lineOf?: (line: number) => number,
): Promise<readonly TableRefusal[]> {
  if (refusals === null) return [];
  return checkedAnswer(session.ask, async (ask) => {
    const bytes = await (order
      ? ask.orderRefusals(table, writer, `${tag}`)
      : ask.refusals(table, number));
    if (!sameBytes(blobCid(bytes), refusals))
      throw wrongAnswer('refusals that do not match the record');
    return refusalsIn(bytes, lineOf);
  });
}

export function refusalsIn(
  bytes: Uint8Array,
  lineOf: (line: number) => number = (line) => line,
): readonly TableRefusal[] {
  return linesOfBytes(bytes).map((text) => {
    const [key, line, reason] = JSON.parse(text);
    return { key, line: line === 0 ? null : lineOf(line), reason };
  });
}

type RootProof = Freshness & { readonly proof: Uint8Array; readonly name: string };

/** Opens the latest version or an earlier one. */
export async function provedVersion(
  session: TableSession,
  table: Uint8Array,
  requested?: number | 'before',
): Promise<NamedPages & RootProof> {
  const { version, root, ...proved } = await provedRoot(session, table, requested);
  return { ...(await openVersion(session, table, { version, root })), ...proved };
}

/** Needs no page of an earlier version, whose root is proved by a transition from it. */
export async function provedRoot(
  session: ReadSession,
  table: Uint8Array,
  requested?: number | 'before',
): Promise<Pick<TableHead, 'version' | 'root'> & RootProof> {
  const at = typeof requested === 'number' ? requested : undefined;
  const { head, proof, blockTimeMs, staleWarning } = await provedRow(session, table, '-', { at });
  const latest = { name: head.name, blockTimeMs, staleWarning };
  const version = requested === 'before' ? head.version - 1 : (requested ?? head.version);
  if (version === head.version) return { version, root: head.root, proof, ...latest };
  const filter = { version: `${version}` };
  const [left] = filter.version.startsWith('-')
    ? []
    : (await session.ask.transitions(table, { limit: 1 }, filter)).data;
  const isOverwritten = version < head.version && head.transitions > transitionCountMax;
  const reason = isOverwritten
    ? `: only its last ${transitionCountMax} transitions are kept, even if they cover less than a day`
    : '';
  if (left === undefined)
    throw new TableError(
      'TABLE_VERSION_UNKNOWN',
      `the table is at version ${head.version}, and has no record of a version ${version}${reason}`,
    );
  const { record, receipt } = await provedRecord(session, table, left.number);
  if (record.version !== version) throw wrongAnswer('the receipt of another version');
  return { version, root: record.root, proof: receipt, ...latest };
}

/** Like {@link provedHead}, but needs no page. */
export async function latestHead(session: TableSession, table: Uint8Array): Promise<TableHead> {
  const read = readLatest(session, table, (one) => headWithoutPage(one, table), pointOfHead);
  return (await ofKnownTable(currentRead(session.node, read, { ...session, ...anyAge }))).head;
}

/** If this cheaper proof does not pass, a row proof reports the reason. */
async function headWithoutPage(session: TableSession, table: Uint8Array): Promise<DatedHead> {
  const { node, trust, suite, signal, network } = session;
  const bytes = await node.stateProof(tableKeys.head(table), { signal }).catch(nullIfUnavailable);
  const audit = bytes && auditStateProof(bytes, trust, { suite, nowMs: Date.now() });
  const found = audit?.proved && headOfEntry(audit.proved);
  if (found && sameBytes(found.table, table) && sameBytes(audit.proved.network, network)) {
    const { head } = found;
    const { code } = checkTerms(headTerms(head, audit.proof!.final.version!), trust.policy);
    if (code === null && !head.isDeleted) {
      noteProvedVersion(node, table, head.version, audit.proved.timeMs);
      return { head, blockTimeMs: audit.proved.timeMs };
    }
  }
  return rowFromNode(session, table, '-');
}
