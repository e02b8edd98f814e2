/**
 * Decides whether allowed programs made every version of a table after a given one.
 *
 * Each version has one origin: a complete transition, which leaves a record, or a deletion, which does
 * not. The audit passes only if it has a proved record or era for each version up to the proved head.
 * So leaving out a proof can prevent a verdict, but cannot hide an edit or feign a deletion.
 *
 * A file can also name writers and approving owners (`history-accounts.ts`).
 */
import { mark } from '../../assert.ts';
import { hex, sameBytes } from '../../bytes.ts';
import { tryDecode } from '../../codec/codec.ts';
import { portableSuite } from '../../crypto/signature.ts';
import {
  eraOf,
  erasKey,
  type TableEra,
  type TableEras,
  tableErasCodec,
} from '../../ledger/tables/eras.ts';
import type { TableHead, TransitionRecord } from '../../ledger/tables/store.ts';
import { type Cid, formatCid } from '../../merkle/cid.ts';
import { isConversion } from '../../table/encoding/change.ts';
import { frontVersion } from '../magic.ts';
import {
  auditStateProof,
  type ProvedEntry,
  type StateAudit,
  type StateAuditOptions,
} from '../state/audit.ts';
import { checkTerms, type StateTerms } from '../state/terms.ts';
import type { Trust } from '../trust/trust.ts';
import {
  type AuditVerdict,
  type CheckOutcome,
  cannotTell,
  fails,
  holds,
  reporter,
  verdictOf,
} from '../verdict.ts';
import { headOfEntry, headTerms, recordOfEntry, type TableFinding } from './audit.ts';
import {
  approvalTest,
  type GroupWriters,
  type ProgramChange,
  writersOfGroups,
} from './history-accounts.ts';
import {
  historyVersionMax,
  historyVersionOf,
  type TableHistoryProof,
  tableHistoryCodec,
  tableHistoryMagic,
} from './history-proof.ts';
import { readDecision, type SignedDecision } from './signed-decision.ts';

/** A claim about a table, with a head and records that are known to be genuine. */
export type TableHistory = {
  readonly since: number;
  readonly programs: readonly Uint8Array[];
  readonly head: TableHead;
  readonly records: readonly TransitionRecord[];
  readonly eras?: TableEras | null;
};

/** Consecutive versions with the same origin. */
export type VersionSpan = Omit<TableEra, 'root'> & { readonly lastVersion: number };

/** The versions from `version` to `lastVersion`, which no allowed program is proved to have made. */
export type HistoryFault = {
  readonly kind: 'edit' | 'program' | 'deletion' | 'gap';
  readonly version: number;
  readonly lastVersion: number;
  /** For `program`: the program that made them. */
  readonly program: Uint8Array | null;
};

/** A file may leave out any group and any approval. */
type NamedAccounts = {
  readonly groupWriters: GroupWriters;
  readonly approvals: readonly SignedDecision[];
};

export type ProvedHistory = TableHistory &
  NamedAccounts & {
    readonly table: Uint8Array;
    /** The block at which the head is proved. */
    readonly height: number;
    readonly timeMs: number;
    readonly terms: StateTerms;
    readonly faults: readonly HistoryFault[];
  };

export type TableHistoryAudit = {
  readonly findings: readonly TableFinding[];
  readonly verdict: AuditVerdict;
  readonly code: string | null;
  /** The audits of the state proofs, beginning with the head, up to the first that is not verified. */
  readonly states: readonly StateAudit[];
  /** Set if all proofs are valid and in order, even if they refute the claim. */
  readonly history: ProvedHistory | null;
};

export type HistoryAuditOptions = StateAuditOptions & {
  /** For a reader who asks about the present: the earliest acceptable chain time of the head. */
  readonly notBeforeMs?: number;
};

/** Returns an audit for any input, even a malformed one. @see spec/protocol/table.md Z54 to Z59 */
export function auditTableHistory(
  bytes: Uint8Array,
  trust: Trust | null,
  options: HistoryAuditOptions = {},
): TableHistoryAudit {
  const states: StateAudit[] = [];
  const read = readHistory(bytes, options, (proof) => {
    states.push(auditStateProof(proof, trust, options));
    return states.at(-1)!;
  });
  const findings: TableFinding[] = [];
  const report = reporter(findings);
  const history = report('file', read);
  if (history !== null) {
    for (const outcome of checkClaim(history)) report('table', outcome);
    report('policy', checkTerms(history.terms, trust!.policy));
  }
  return { findings, ...verdictOf(findings), states, history };
}

function readHistory(
  bytes: Uint8Array,
  { notBeforeMs = 0, suite = portableSuite }: HistoryAuditOptions,
  audit: (proof: Uint8Array) => StateAudit,
): CheckOutcome<ProvedHistory> {
  mark('Z54');
  const version = frontVersion(bytes, tableHistoryMagic);
  if (version === null) return cannotTell('TABLE_PROOF_FOREIGN', 'the file is not a table history');
  if (version < 1 || version > historyVersionMax)
    return cannotTell('TABLE_PROOF_VERSION', `this release cannot read format ${version}`);
  const file = tryDecode(tableHistoryCodec, bytes);
  if (file === null || historyVersionOf(file) !== version)
    return fails('TABLE_PROOF_MALFORMED', 'the file is truncated or damaged');
  const first = audit(file.head);
  if (first.proved === null) return unproved(first);
  const found = headOfEntry(first.proved);
  if (found === null) return fails('AUDIT_TABLE', 'the first proof in the file is not for a table');
  const { table, head } = found;
  const records: TransitionRecord[] = [];
  for (const proof of file.records) {
    const state = audit(proof);
    if (state.proved === null) return unproved(state);
    const entry = recordOfEntry(state.proved);
    if (entry === null || !sameBytes(entry.table, table))
      return fails('AUDIT_TABLE', 'a proof in the file is not for a transition of this table');
    if (entry.record.number === records.at(-1)?.number)
      return fails('AUDIT_DUPLICATE_PART', `transition ${entry.record.number} occurs twice`);
    records.push(entry.record);
  }
  const eras = file.eras && readEras(audit(file.eras), table);
  if (eras?.value === null) return { ...eras, value: null };
  const { network, height, timeMs } = first.proved;
  const { since, programs } = file;
  mark('Z55');
  const shown = `the table is proved at height ${height}, with version ${head.version}`;
  if (timeMs < notBeforeMs || records.some(({ number }) => number >= head.transitions))
    return cannotTell('AUDIT_TABLE_STALE', `${shown}, which is out of date`);
  if (since > head.version)
    return cannotTell('TABLE_VERSION_UNKNOWN', `${shown}, so it has no version ${since} yet`);
  const history = { since, programs, head, records, eras: eras?.value ?? null };
  const faults = historyFaults(history);
  if (faults === null)
    return fails(
      'AUDIT_TABLE_ORDER',
      'the transitions in the file are out of order or contradict each other',
    );
  const accounts = readAccounts(file, table, history, audit, { network, suite });
  if (accounts.value === null) return { ...accounts, value: null };
  const terms = headTerms(head, first.proof!.final.version!);
  return holds(shown, { ...history, ...accounts.value, table, height, timeMs, terms, faults });
}

function readAccounts(
  { orders = [], decisions = [] }: TableHistoryProof,
  table: Uint8Array,
  history: TableHistory,
  audit: (proof: Uint8Array) => StateAudit,
  verifier: Parameters<typeof readDecision>[2],
): CheckOutcome<NamedAccounts> {
  const entries: ProvedEntry[] = [];
  for (const proof of orders) {
    const state = audit(proof);
    if (state.proved === null) return unproved(state);
    entries.push(state.proved);
  }
  const groupWriters = writersOfGroups(entries, table, auditedRecords(history));
  if (groupWriters === null)
    return fails('AUDIT_TABLE_ACCOUNTS', 'the orders in the file are not those of its groups');
  const approvals = decisions
    .filter((bytes, at) => at === 0 || hex(decisions[at - 1]!) < hex(bytes))
    .flatMap((bytes) => readDecision(bytes, table, verifier) ?? [])
    .filter(approvalTest(history, programChanges(history)));
  return approvals.length === decisions.length
    ? holds('the writers and the approvals are proved', { groupWriters, approvals })
    : fails(
        'AUDIT_TABLE_ACCOUNTS',
        "a decision in the file is not an owner's approval of one of its programs",
      );
}

/** The changes of the program after `since`, as far as the versions and the head show them. */
export function programChanges(history: Omit<TableHistory, 'programs'>): readonly ProgramChange[] {
  const { since, head } = history;
  const next = { program: head.program, version: head.version + 1 };
  const runs = [...auditedSpans({ ...history, since: since - 1 }), next].flatMap(
    ({ program, version }) => (program === null ? [] : [{ program, version }]),
  );
  return runs.flatMap((run, at) => {
    const isNew = at === 0 || !sameBytes(runs[at - 1]!.program, run.program);
    return isNew && run.version > since ? [{ ...run, isFirst: at === 0 }] : [];
  });
}

function readEras(state: StateAudit, table: Uint8Array): CheckOutcome<TableEras> {
  mark('Z83');
  if (state.proved === null) return unproved(state);
  const { key, value } = state.proved;
  const eras = value && tryDecode(tableErasCodec, value);
  const isValid = eras?.eras.every(
    ({ origin, program }) => (origin === 'program') === (program !== null),
  );
  return eras !== null && isValid && sameBytes(key, erasKey(table))
    ? holds('the eras are proved', eras)
    : fails('AUDIT_TABLE', 'the last proof in the file is not for the eras of this table');
}

function unproved({ findings, code }: StateAudit): CheckOutcome<never> {
  return { ...findings.find((one) => one.code === code)!, value: null };
}

/** The records that made the versions after `since`. */
export function auditedRecords({
  records,
  since,
}: Pick<TableHistory, 'records' | 'since'>): readonly TransitionRecord[] {
  return records.filter(({ outcome, version }) => outcome.kind === 'done' && version >= since);
}

/** Leaves out a version at either end of a range if the conversion made it. */
function besideConversion(summary: TableHistory['eras'], first: number, last: number) {
  return {
    version: first + Number(first === summary?.converted),
    lastVersion: last - Number(last === summary?.converted),
  };
}

/** The parts of the eras that lie within the versions from `first` to `last`. */
function eraSpans(
  summary: TableHistory['eras'],
  first: number,
  last: number,
): readonly VersionSpan[] {
  const { eras = [], version: end = 0 } = summary ?? {};
  return eras
    .map(({ origin, program, version }, at) => ({
      origin,
      program,
      ...besideConversion(
        summary,
        Math.max(version, first),
        Math.min((eras[at + 1]?.version ?? end + 1) - 1, last),
      ),
    }))
    .filter(({ version, lastVersion }) => version <= lastVersion);
}

/** The versions after `since` that an era or a record describes, each once and in ascending order. */
export function auditedSpans(history: Omit<TableHistory, 'programs'>): readonly VersionSpan[] {
  const spans = eraSpans(history.eras, history.since + 1, history.head.version);
  const others = auditedRecords(history)
    .filter((record) => !isConversion(record))
    .map((record) => ({ ...eraOf(record), lastVersion: record.version + 1 }))
    .filter(
      ({ version }) =>
        !spans.some((span) => span.version <= version && version <= span.lastVersion),
    );
  return [...spans, ...others].sort((a, b) => a.version - b.version);
}

/** The faults of versions that have no record in the history. */
function unrecordedFaults(
  history: TableHistory,
  first: number,
  last: number,
): readonly HistoryFault[] {
  const gap = (from: number, to: number): readonly HistoryFault[] => {
    const range = besideConversion(history.eras, from, to);
    return range.version > range.lastVersion ? [] : [{ kind: 'gap', ...range, program: null }];
  };
  const spans = eraSpans(history.eras, first, last);
  if (spans.length === 0) return gap(first, last);
  return [
    ...gap(first, spans[0]!.version - 1),
    ...spans
      .filter(({ program }) => program === null || !isAllowed(history, program))
      .map(({ origin, ...span }) => ({ kind: origin, ...span })),
    ...gap(spans.at(-1)!.lastVersion + 1, last),
  ];
}

function isAllowed({ programs }: TableHistory, program: Uint8Array): boolean {
  return programs.some((allowed) => sameBytes(allowed, program));
}

/** The faults in ascending order; null if the records and the head cannot follow one another. */
export function historyFaults(history: TableHistory): readonly HistoryFault[] | null {
  const { since, head, records } = history;
  const faults: HistoryFault[] = [];
  const add = (fault: HistoryFault): void => {
    const last = faults.at(-1);
    const continues =
      last?.kind === fault.kind &&
      last.lastVersion + 1 === fault.version &&
      (fault.program === null || sameBytes(last.program!, fault.program));
    faults.push(continues ? { ...fault, version: faults.pop()!.version } : fault);
  };
  // The table as the previous record left it.
  let previous = { number: -1, version: 0, root: null as Uint8Array | null };
  for (const next of [...records, { ...head, number: head.transitions, outcome: null }]) {
    const { number, version, root } = next;
    mark('Z56');
    if (number <= previous.number || version < previous.version) return null;
    if (version === previous.version && !sameBytes(root, previous.root ?? root)) return null;
    const covered = Math.max(previous.version, since);
    if (version > covered) {
      mark('Z57');
      if (number > previous.number + 1)
        unrecordedFaults(history, covered + 1, version).forEach(add);
      else add({ kind: 'deletion', version: covered + 1, lastVersion: version, program: null });
    }
    previous = { number, version, root };
    if (next.outcome === null || next.outcome.kind !== 'done') continue;
    previous = { number, version: version + 1, root: next.outcome.root };
    if (version < since || isConversion(next)) continue;
    mark('Z58');
    const made = { version: version + 1, lastVersion: version + 1 };
    const { isEdit, program } = next;
    if (isEdit || program === null) add({ ...made, kind: 'edit', program: null });
    else if (!isAllowed(history, program)) add({ ...made, kind: 'program', program });
  }
  return faults;
}

function checkClaim(history: ProvedHistory): readonly CheckOutcome<true>[] {
  mark('Z59');
  const { since, head, faults } = history;
  const outcomes = faults.map(faultOutcome);
  if (head.isDeleted) outcomes.push(fails('AUDIT_TABLE_DELETED', 'the table no longer exists'));
  else if (head.program !== null && !isAllowed(history, head.program))
    outcomes.push(fails('AUDIT_TABLE_PROGRAM', `the table now has ${notAllowed(head.program)}`));
  if (outcomes.length > 0) return outcomes;
  return [holds(`every version after ${since} was created by an allowed program`, true)];
}

function notAllowed(program: Uint8Array): string {
  return `the program ${formatCid(program as Cid)}, which the audit does not allow`;
}

export function versionRangeText(first: number, last: number): string {
  return first === last ? `version ${first}` : `versions ${first} to ${last}`;
}

function faultOutcome({ kind, version, lastVersion, program }: HistoryFault): CheckOutcome<true> {
  const versions = versionRangeText(version, lastVersion);
  switch (kind) {
    case 'edit':
      return fails('AUDIT_TABLE_EDITED', `the owner made ${versions} by editing rows`);
    case 'deletion':
      return fails('AUDIT_TABLE_DELETED', `the owner made ${versions} by deleting the table`);
    case 'program':
      return fails('AUDIT_TABLE_PROGRAM', `${versions} came from ${notAllowed(program!)}`);
    case 'gap':
      return cannotTell('AUDIT_TABLE_GAP', `no record of ${versions} is available`);
  }
}
