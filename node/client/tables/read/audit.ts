/** Gathers the history of a table from an untrusted node, and has it audited. */

import { hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import { tryDecode } from '../../../../protocol/codec/codec.ts';
import type { CryptoSuite } from '../../../../protocol/crypto/suite.ts';
import {
  erasKey,
  type TableEras,
  tableErasCodec,
} from '../../../../protocol/ledger/tables/eras.ts';
import { isGroup, orderEntryCodec } from '../../../../protocol/ledger/tables/order-store.ts';
import {
  type TableHead,
  type TransitionRecord,
  tableKeys,
  transitionCountMax,
} from '../../../../protocol/ledger/tables/store.ts';
import { formatCid } from '../../../../protocol/merkle/blob.ts';
import type { Cid } from '../../../../protocol/merkle/cid.ts';
import { stateProofCodec } from '../../../../protocol/receipt/state/proof.ts';
import { headOfEntry, recordOfEntry } from '../../../../protocol/receipt/table/audit.ts';
import {
  auditedRecords,
  auditedSpans,
  auditTableHistory,
  programChanges,
  type TableHistory,
} from '../../../../protocol/receipt/table/history.ts';
import { approvalTest } from '../../../../protocol/receipt/table/history-accounts.ts';
import {
  historyLimits,
  issueTableHistory,
  tableHistoryCodec,
} from '../../../../protocol/receipt/table/history-proof.ts';
import { tableProofCodec } from '../../../../protocol/receipt/table/proof.ts';
import { readDecision } from '../../../../protocol/receipt/table/signed-decision.ts';
import { type CopyComparison, notCompared } from '../../../verifier/evidence.ts';
import { otherBuildAdvice } from '../../../verifier/other-build.ts';
import { type CommonReport, conclude } from '../../../verifier/report.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import {
  convertedVersion,
  evidenceOfHistory,
  type TableHistoryFields,
} from '../../../verifier/tables/table-history.ts';
import { earliestCurrentMs } from '../../http/catch-up.ts';
import { nullIfCode } from '../../http/error.ts';
import { fetchProgram } from '../../jobs/named-program.ts';
import { installingDecisions } from '../admin/decisions.ts';
import type { TableSession } from '../session.ts';
import {
  concurrentCount,
  type GatheredRecord,
  GatheredRecords,
  gatherWriters,
} from './audit-writers.ts';
import { type ChangedRows, editedRows } from './changed-rows.ts';
import { wrongAnswer } from './read.ts';

/** Rows are looked up for this many edits, because each can take many pages. */
const explainedEditCountMax = 8;
/** This many programs are downloaded to read their release, because each has a megabyte or more. */
const explainedProgramCountMax = 8;

/** The options for auditing the history of a table. */
export type TableAuditOptions = {
  /** The last version that you accept as it is. Required without `saved`. */
  readonly since?: number | undefined;
  /**
   * The content ids of the allowed programs. Default: those of `saved`, or else the one program that
   * made version `since`, or else the first program after it.
   */
  readonly programs?: readonly Uint8Array[] | undefined;
  /**
   * Your own build of a source that you allow. Another release builds that source to another id, so a program
   * that is not allowed then makes the audit inconclusive, instead of refuting it.
   */
  readonly ownBuild?: Uint8Array | undefined;
  /** The `evidence` of an earlier audit. Only the records that it lacks are fetched. */
  readonly saved?: Uint8Array | undefined;
  /** Verifies signatures. Default: a portable implementation. */
  readonly suite?: CryptoSuite;
};

/** The result of auditing the history of a table. */
export type AuditedTable = {
  readonly report: CommonReport & TableHistoryFields;
  /** The first edits, each with the version that it made. `changed` is null if it is unavailable. */
  readonly edits: readonly { readonly version: number; readonly changed: ChangedRows | null }[];
  /** A file for `anwansi verify`, and for the next audit. */
  readonly evidence: Uint8Array;
};

/** A record with its state proof, which has not been verified yet. */
type ClaimedRecord = { readonly record: TransitionRecord; readonly proof: Uint8Array };
type ClaimedEras = { readonly eras: TableEras; readonly proof: Uint8Array };
type ClaimedHistory = Omit<TableHistory, 'programs'>;

/** @throws TableError if a proof is invalid or stale, which says nothing about the table's owner */
export async function auditTable(
  session: TableSession,
  table: Uint8Array,
  options: TableAuditOptions,
): Promise<AuditedTable> {
  const { node, trust, signal } = session;
  const saved = options.saved && readSaved(options.saved, table, options.since);
  const since = options.since ?? saved?.since;
  if (since === undefined || !Number.isInteger(since) || since < 0 || since > 2 ** 48)
    throw new TableError('TABLE_MALFORMED', 'an audit needs a version to start from');
  if ((options.programs?.length ?? 0) > historyLimits.programs)
    throw new TableError(
      'TABLE_MALFORMED',
      `at most ${historyLimits.programs} programs are allowed`,
    );
  const notBeforeMs = Math.max(earliestCurrentMs(trust), saved?.timeMs ?? 0);
  const headProof = await node.stateProof(tableKeys.head(table), { signal });
  if (claimedEntry(headProof)?.value === null)
    throw new TableError('TABLE_UNKNOWN', 'the node has no such table');
  const head = claimedHead(headProof, table);
  if (head === null) throw wrongAnswer('a proof that is not about this table');
  const summary = await latestEras(session, table, saved?.eras);
  const start = { head, since, eras: summary?.eras ?? null };
  const known = new GatheredRecords();
  const missing = await gatherRecords(session, table, start, known, saved?.records);
  await gatherWriters(session, table, start, known);
  const found = known.sorted();
  const records = found.map(({ record }) => record);
  const withheld = missing ?? withheldFromJournal({ ...start, records });
  const chosen = options.programs ?? (saved?.programs.length ? saved.programs : undefined);
  const evidence = issueTableHistory({
    since,
    programs: chosen ?? defaultPrograms({ ...start, records }),
    head: headProof,
    records: found.map(({ proof }) => proof),
    ...(summary && { eras: summary.proof }),
    orders: found.flatMap(({ orders = [] }) => orders),
    decisions: await gatherDecisions(session, table, { ...start, records }, saved?.decisions),
  });
  const audit = auditTableHistory(evidence, trust, { ...options, nowMs: Date.now(), notBeforeMs });
  if (audit.history === null) throw new TableError(audit.code!, audit.findings[0]!.because);
  const failsAnyway = audit.history.faults.some(
    ({ kind }) => kind === 'edit' || kind === 'deletion',
  );
  // A node must not be able to choose the allowed program by hiding the record that made `since`.
  if (withheld !== null && chosen === undefined && !failsAnyway && !hasEra(start.eras, since))
    throw new TableError('AUDIT_TABLE_GAP', `the node does not provide transition ${withheld}`);
  const allowed: CopyComparison =
    options.programs === undefined
      ? notCompared
      : { status: 'same', copy: 'a program that you allowed' };
  const others = await otherBuilds(session, audit.history, options.ownBuild);
  const complete = auditedRecords(audit.history);
  const edits = await Promise.all(
    firstEdits(audit.history).map(async (version) => {
      const record = complete.find((one) => one.version + 1 === version);
      return { version, changed: record ? await editedRows(session, table, record) : null };
    }),
  );
  // The comparisons report these programs instead.
  const findings = audit.findings.filter(
    ({ code }) => others.size === 0 || code !== 'AUDIT_TABLE_PROGRAM',
  );
  const report = conclude(
    evidenceOfHistory({ ...audit, findings }, trust, (id) => others.get(hex(id)) ?? allowed),
    trust,
  );
  return { report, edits, evidence };
}

/** The number of the record before the audited ones, if the journal has those but not this one. */
export function withheldFromJournal({ head, since, records }: ClaimedHistory): number | null {
  const at = records.findIndex(({ version }) => version >= since);
  const first = records[at];
  if (since === 0 || first?.version !== since) return null;
  const isInJournal = first.number > 0 && first.number < head.transitions - transitionCountMax;
  return isInJournal && records[at - 1]?.number !== first.number - 1 ? first.number - 1 : null;
}

/** Leaves out what the verifier would refuse, such as the approval of an owner whom no record shows. */
async function gatherDecisions(
  session: TableSession,
  table: Uint8Array,
  history: ClaimedHistory,
  saved: readonly Uint8Array[] = [],
): Promise<readonly Uint8Array[]> {
  const changes = programChanges(history);
  if (changes.length === 0) return [];
  const programs = changes.map(({ program }) => program);
  const all = [
    ...saved.flatMap((bytes) => readDecision(bytes, table, session) ?? []),
    ...(await installingDecisions(session, table, programs)),
  ];
  const texts = new Set(all.filter(approvalTest(history, changes)).map(({ bytes }) => hex(bytes)));
  return [...texts]
    .slice(0, historyLimits.decisions)
    .sort()
    .map((text) => unhex(text)!);
}

/** For each program that is not allowed, the release with which the reader's source may build it. */
async function otherBuilds(
  { node, signal }: TableSession,
  history: TableHistory,
  ownBuild: Uint8Array | undefined,
): Promise<ReadonlyMap<string, CopyComparison>> {
  const others = new Map<string, CopyComparison>();
  if (ownBuild === undefined) return others;
  for (const { program } of [...auditedSpans(history), history.head]) {
    if (program === null || others.has(hex(program))) continue;
    if (history.programs.some((one) => sameBytes(one, program))) continue;
    const isFetched = others.size < explainedProgramCountMax;
    const ran = isFetched ? await fetchProgram(node, program as Cid, signal) : null;
    const where = otherBuildAdvice(ownBuild, ran);
    const reason = `your source does not build the table's program ${formatCid(program as Cid)}; ${where}`;
    const copy = 'a new build of your source';
    others.set(hex(program), {
      status: 'different',
      copy,
      code: 'AUDIT_OTHER_BUILD',
      reason,
      where,
    });
  }
  return others;
}

/** The versions that the first edits made. */
function firstEdits(history: ClaimedHistory): readonly number[] {
  const versions: number[] = [];
  const converted = convertedVersion(history);
  for (const span of auditedSpans(history).filter(({ origin }) => origin === 'edit'))
    for (
      let at = span.version;
      at <= span.lastVersion && versions.length < explainedEditCountMax;
      at++
    )
      if (at !== converted) versions.push(at);
  return versions;
}

/** Nothing made version 0, so the era of version 1 counts for it. */
function hasEra(summary: TableHistory['eras'], version: number): boolean {
  const first = summary?.eras[0];
  return (
    first !== undefined && first.version <= Math.max(version, 1) && version <= summary!.version
  );
}

/** Fetched after the head, so that the eras reach its version. A node cannot replace saved eras with older ones. */
async function latestEras(
  { node, signal }: TableSession,
  table: Uint8Array,
  saved: Uint8Array | undefined,
): Promise<ClaimedEras | undefined> {
  const fresh = await node.stateProof(erasKey(table), { signal });
  const found = [fresh, saved].flatMap((proof) => {
    const value = proof && claimedEntry(proof)?.value;
    const eras = value && tryDecode(tableErasCodec, value);
    return proof && eras ? [{ eras, proof }] : [];
  });
  return found.sort((a, b) => b.eras.next - a.eras.next)[0];
}

function defaultPrograms(history: ClaimedHistory): readonly Uint8Array[] {
  const sources = [...auditedSpans({ ...history, since: history.since - 1 }), history.head];
  return sources.flatMap(({ program }) => program ?? []).slice(0, 1);
}

function claimedEntry(bytes: Uint8Array) {
  const proof = tryDecode(stateProofCodec, bytes);
  return proof && { ...proof, network: proof.final.network };
}

function claimedHead(proof: Uint8Array, table: Uint8Array): TableHead | null {
  const entry = claimedEntry(proof);
  const found = entry && headOfEntry(entry);
  return found !== null && sameBytes(found.table, table) ? found.head : null;
}

function claimedRecord(proof: Uint8Array): ClaimedRecord | null {
  const entry = claimedEntry(proof);
  const found = entry && recordOfEntry(entry);
  return found && { record: found.record, proof };
}

function readSaved(bytes: Uint8Array, table: Uint8Array, since: number | undefined) {
  const refuse = (reason: string): never => {
    throw new TableError('TABLE_AUDIT_FILE', `the saved file ${reason}`);
  };
  const file = tryDecode(tableHistoryCodec, bytes) ?? refuse('is not a readable table audit');
  if (claimedHead(file.head, table) === null) refuse('is the audit of another table');
  if (file.since !== (since ?? file.since)) refuse(`starts at version ${file.since}, not ${since}`);
  const orders = new Map<number, Uint8Array[]>();
  for (const proof of file.orders ?? []) {
    const value = claimedEntry(proof)?.value;
    const entry = value && tryDecode(orderEntryCodec, value);
    const { number } = entry?.kind === 'ended' ? entry.record : refuse('is damaged');
    orders.set(number, [...(orders.get(number) ?? []), proof]);
  }
  const records = file.records
    .map((proof) => claimedRecord(proof) ?? refuse('is damaged'))
    .map((one) => ({ ...one, orders: orders.get(one.record.number) }));
  return { ...file, records, timeMs: claimedEntry(file.head)!.final.timeMs };
}

/**
 * Walks back from the head to the record that made `since`. Returns the number of a record that the node did
 * not provide, although the state at the head had it.
 *
 * Records add only their writers to what the eras prove. So the walk ends within the eras if the state's records
 * cannot name all writers: at a group, or if the history is longer than they are. `gatherWriters` goes on.
 */
async function gatherRecords(
  { ask }: TableSession,
  table: Uint8Array,
  start: Omit<ClaimedHistory, 'records'>,
  known: GatheredRecords,
  saved: readonly GatheredRecord[] = [],
): Promise<number | null> {
  const { head, since, eras } = start;
  const { transitions } = head;
  const isLong = head.version - since > transitionCountMax;
  // Saved records can lead up to eras that begin after `since`.
  const savedVersion = auditedRecords({ records: saved.map(({ record }) => record), since }).reduce(
    (reached, { version }) => (version === reached ? reached + 1 : reached),
    since,
  );
  const erasSuffice = (record: TransitionRecord): boolean =>
    record.number < (eras?.next ?? 0) && (isLong || isGroup(record)) && hasEra(eras, savedVersion);
  // A saved file that writers have filled can still be continued, as long as the eras cover the new versions.
  const keep = (one: GatheredRecord): void => {
    const { number, version, outcome } = one.record;
    const isKept = known.get(number) !== undefined || known.add(one);
    if (!isKept && outcome.kind === 'done' && !hasEra(eras, version + 1))
      throw new TableError('TABLE_AUDIT_FILE', 'the history is too long for one audit');
  };
  const fetch = async (number: number): Promise<ClaimedRecord | null> => {
    const bytes = await ask.receipt(table, number).catch(nullIfCode('API_TABLE_UNKNOWN'));
    if (bytes === null) return null;
    const receipt = tryDecode(tableProofCodec, bytes);
    const claimed = receipt && claimedRecord(receipt.state);
    if (claimed?.record.number === number) return claimed;
    throw wrongAnswer(`something other than the receipt of transition ${number}`);
  };
  saved.forEach(keep);
  const oldest = Math.max(0, transitions - transitionCountMax);
  let withheld: number | null = null;
  let isComplete = false;
  for (let end = transitions; end > oldest && !isComplete; end -= concurrentCount) {
    const length = Math.min(concurrentCount, end - oldest);
    const numbers = Array.from({ length }, (_, index) => end - 1 - index);
    const group = await Promise.all(numbers.map((number) => known.get(number) ?? fetch(number)));
    for (const [index, one] of group.entries()) {
      if (one === null) withheld = numbers[index]!;
      else keep(one);
      isComplete = one !== null && (one.record.version < since || erasSuffice(one.record));
      if (isComplete) break;
    }
  }
  // The report also shows the root of `since`, and the rows of the first edits.
  const records = known.sorted().map(({ record }) => record);
  const made = new Set(auditedRecords({ records, since }).map(({ version }) => version + 1));
  for (const version of new Set([since + 1, ...firstEdits({ ...start, records })])) {
    if (made.has(version) || !hasEra(eras, version)) continue;
    const [view] = (await ask.transitions(table, { limit: 1 }, { version: `${version - 1}` })).data;
    const one = view && view.number < transitions && (await fetch(view.number));
    if (one) keep(one);
  }
  return withheld;
}
