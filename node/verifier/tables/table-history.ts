/** Reads the history of a table, which `table audit` gathers. */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { isGroup } from '../../../protocol/ledger/tables/order-store.ts';
import {
  auditedRecords,
  auditedSpans,
  auditTableHistory,
  type HistoryFault,
  type ProvedHistory,
  programChanges,
  type TableHistory,
  type TableHistoryAudit,
  versionRangeText,
} from '../../../protocol/receipt/table/history.ts';
import type { Trust } from '../../../protocol/receipt/trust/trust.ts';
import { isConversion } from '../../../protocol/table/encoding/change.ts';
import { counted, oneLine } from '../../base/text.ts';
import {
  type CopyComparison,
  type Dependency,
  type Fact,
  type FileEvidence,
  notCompared,
  type ProvedOutcome,
} from '../evidence.ts';
import type { BuiltProgram, VerifyRequest } from '../request.ts';
import { stateParts } from '../state.ts';
import { accountText } from '../submitters.ts';
import { dateText } from '../text.ts';
import type { ControlView } from './control-text.ts';
import { compareBlob } from './table.ts';
import { controlFacts, idText, provedAtText } from './table-facts.ts';

/** A program or a writer, with the number of audited versions that it made. */
type VersionMaker = { readonly id: string; readonly versions: number };

/** A signature does not show that its approval was counted, nor for which installation of the program. */
type ApprovedProgram = {
  readonly program: string;
  /** For each installation, the first version that the program made, or would make. */
  readonly versions: readonly number[];
  /** `latestMs` is the deadline of the signed transaction. */
  readonly signatures: readonly { readonly owner: string; readonly latestMs: number }[];
};

type HistorySummary = {
  readonly table: string;
  readonly name: string;
  readonly owner: string;
  readonly control?: ControlView;
  readonly since: number;
  /** Null if that version lies inside an era, and the file does not have its record. */
  readonly sinceRoot: string | null;
  readonly version: number;
  readonly root: string;
  readonly height: number;
  readonly timeMs: number;
  readonly programs: readonly VersionMaker[];
  /** A version counts for each account that has a successful order or batch in it. */
  readonly writers: readonly VersionMaker[];
  /** The number of versions whose writers the file does not show. */
  readonly unnamedVersions: number;
  readonly approvals: readonly ApprovedProgram[];
  /** The audited version that converted the table to format 2. No program or writer is counted for it. */
  readonly converted?: number;
};

export type TableHistoryFields = {
  readonly kind: 'table-history';
  readonly proved: HistorySummary | null;
  readonly faults: readonly (Omit<HistoryFault, 'program'> & { readonly program: string | null })[];
};

export async function tableHistoryEvidence(
  bytes: Uint8Array,
  { trust, host, copies }: VerifyRequest,
): Promise<FileEvidence<TableHistoryFields>> {
  const built: BuiltProgram[] = [];
  for (const source of [copies.program ?? [], copies.morePrograms ?? []].flat())
    built.push(await source.build(new Uint8Array(), (module) => module));
  const reason = 'the history includes a program other than yours';
  return evidenceOfHistory(auditTableHistory(bytes, trust, host), trust, (program) => {
    const compared = built.map((copy) =>
      compareBlob(program, copy, { code: 'AUDIT_OTHER_PROGRAM', reason }),
    );
    const isOtherBuild = (one: CopyComparison): boolean =>
      'code' in one && one.code === 'AUDIT_OTHER_BUILD';
    return (
      compared.find(({ status }) => status === 'same') ??
      compared.find(isOtherBuild) ??
      compared[0] ??
      notCompared
    );
  });
}

/** @param compare - The file's author chose the allowed programs, so the reader must compare them. */
export function evidenceOfHistory(
  { findings, verdict, states, history }: TableHistoryAudit,
  trust: Trust | null,
  compare: (program: Uint8Array) => CopyComparison,
): FileEvidence<TableHistoryFields> {
  // State keys repeat every 8,192 records. The audit has already rejected true duplicates.
  const parts = states.flatMap(stateParts).map((part, index) => ({ ...part, id: `${index}` }));
  const faults = (history?.faults ?? []).map((fault) => ({
    ...fault,
    program: fault.program && idText(fault.program),
  }));
  const proved = verdict === 'verified' ? summaryOf(history!) : null;
  const common = { fields: { kind: 'table-history', proved, faults } as const, findings, parts };
  if (history === null) return { ...common, title: '', bounds: [], question: [], outcome: null };
  const { head, table, since, terms } = history;
  const name = oneLine(JSON.stringify(head.name));
  // A refuted report shows only the title, and anybody can use the same name for a table.
  const address = proved === null ? ` (${hex(table)})` : '';
  const context =
    proved === null
      ? `, ${head.control ? 'created' : 'owned'} by ${accountText(hex(head.owner), trust)}, as of ${dateText(history.timeMs)}`
      : '';
  return {
    ...common,
    parts: parts.map((part) => ({ ...part, accounts: [{ role: 'owner', key: head.owner }] })),
    title: `history of ${name}${address} from version ${since} to ${head.version}${context}`,
    bounds: [{ kind: 'state', terms }],
    question: [
      { name: 'table', text: `${name}, ${hex(table)}` },
      ...controlFacts(head, trust),
      ...programRows(history, compare),
    ],
    outcome: proved && historyOutcome(proved, trust),
  };
}

/** The programs that made audited versions, and the table's current program. */
function programRows(
  history: ProvedHistory,
  compare: (program: Uint8Array) => CopyComparison,
): readonly Dependency[] {
  const counts = new Map(makersOf(history, 'program').map(({ id, versions }) => [id, versions]));
  const used = [...auditedSpans(history), history.head].flatMap(({ program }) => program ?? []);
  return [...new Map(used.map((program) => [idText(program), program]))].map(([id, program]) => ({
    role: 'program',
    description: `${id}, ${counted(counts.get(id) ?? 0, 'version')}`,
    give: 'program',
    ...compare(program),
  }));
}

/** The audited version that a conversion made, if there is one. */
export function convertedVersion(history: Omit<TableHistory, 'programs'>): number | undefined {
  const record = auditedRecords(history).findLast(isConversion);
  const version = record === undefined ? history.eras?.converted : record.version + 1;
  const isAudited =
    version !== undefined && version > history.since && version <= history.head.version;
  return isAudited ? version : undefined;
}

function makersOf(history: ProvedHistory, role: 'program' | 'writer'): readonly VersionMaker[] {
  const counts = new Map<string, number>();
  const add = (maker: Uint8Array | null, versions: number): void => {
    if (maker !== null) counts.set(idText(maker), (counts.get(idText(maker)) ?? 0) + versions);
  };
  const converted = convertedVersion(history) ?? -1;
  if (role === 'program')
    for (const { program, version, lastVersion } of auditedSpans(history))
      add(program, lastVersion - version + Number(converted < version || converted > lastVersion));
  else
    for (const writers of writersOfVersions(history))
      for (const writer of new Map(writers.map((one) => [hex(one), one])).values()) add(writer, 1);
  return [...counts].map(([id, versions]) => ({ id, versions }));
}

/** One list for each version whose writers the file shows. */
function writersOfVersions(history: ProvedHistory): readonly (readonly Uint8Array[])[] {
  return auditedRecords(history)
    .filter((record) => !isConversion(record))
    .map((record) => (isGroup(record) ? history.groupWriters.get(record.number) : [record.writer]))
    .filter((writers) => writers !== undefined);
}

/** A table's first program needs no approval, so it is listed only if it has one. */
function approvedPrograms(history: ProvedHistory): readonly ApprovedProgram[] {
  const changes = programChanges(history);
  const programs = new Map(changes.map(({ program }) => [idText(program), program]));
  return [...programs].flatMap(([id, program]) => {
    const own = changes.filter((one) => sameBytes(one.program, program));
    const signatures = history.approvals
      .filter(({ change }) => sameBytes(change.program!, program))
      .map(({ signer, latestMs }) => ({ owner: hex(signer), latestMs }))
      .sort((a, b) => a.latestMs - b.latestMs);
    if (signatures.length === 0 && own.every(({ isFirst }) => isFirst)) return [];
    return [{ program: id, versions: own.map(({ version }) => version), signatures }];
  });
}

function approvalFact(
  { program, versions, signatures }: ApprovedProgram,
  trust: Trust | null,
): Fact {
  const subject = `program ${program}, used from version ${versions.join(' and from version ')}`;
  if (signatures.length === 0) return { name: 'approval', text: `not shown for ${subject}` };
  const count = new Set(signatures.map(({ owner }) => owner)).size;
  return {
    name: 'approval',
    text: `${counted(count, 'owner')} signed an approval of ${subject}`,
    details: [
      ...signatures.map(
        ({ owner, latestMs }) =>
          `${accountText(owner, trust)}, in a transaction that was valid until ${dateText(latestMs)}`,
      ),
      'each signed settings that name this program; the file does not show which approvals counted, and may omit some',
    ],
  };
}

function summaryOf(history: ProvedHistory): HistorySummary {
  const { table, head, since, height, timeMs, records, eras } = history;
  const converted = convertedVersion(history);
  const written = head.version - since - Number(converted !== undefined);
  const start =
    [...records, head].find(({ version }) => version === since) ??
    eras?.eras.find(({ version }) => version === since + 1);
  return {
    table: hex(table),
    name: head.name,
    owner: hex(head.owner),
    ...(head.control && { control: { ...head.control, owners: head.control.owners.map(hex) } }),
    since,
    sinceRoot: start?.root ? idText(start.root) : null,
    version: head.version,
    root: idText(head.root),
    height,
    timeMs,
    programs: makersOf(history, 'program'),
    writers: makersOf(history, 'writer'),
    unnamedVersions: written - writersOfVersions(history).length,
    approvals: approvedPrograms(history),
    ...(converted !== undefined && { converted }),
  };
}

function historyOutcome(summary: HistorySummary, trust: Trust | null): ProvedOutcome {
  const { since, sinceRoot, version, root, writers, converted, unnamedVersions: unnamed } = summary;
  const others = { name: 'writer', text: `not shown for ${counted(unnamed, 'version')}` };
  const exception =
    converted === undefined
      ? ''
      : `, except that version ${converted} converted the table to format 2 and changed no row`;
  const claim =
    since === version
      ? `The table has no version after ${since}.`
      : `Only the listed programs made ${versionRangeText(since + 1, version)}${exception}: there was no edit and no deletion.`;
  return {
    summary: claim,
    facts: [
      ...writers.map(({ id, versions }) => ({
        name: 'writer',
        text: `${accountText(id, trust)}, ${counted(versions, 'version')}`,
      })),
      ...(unnamed > 0 ? [others] : []),
      ...summary.approvals.map((one) => approvalFact(one, trust)),
      { name: 'from', text: `version ${since}, root ${sinceRoot ?? 'not shown'}` },
      { name: 'to', text: `version ${version}, root ${root}` },
      { name: 'at', text: provedAtText(summary) },
      { name: 'history', text: claim },
    ],
  };
}
