/** Reads the receipt of a query that ran in stages. */
import { hex } from '../../../protocol/bytes.ts';
import type { Question } from '../../../protocol/receipt/job/question.ts';
import { type CheckOutcome, cannotTell, skips } from '../../../protocol/receipt/verdict.ts';
import { counted } from '../../base/text.ts';
import { pickVersions } from '../../engines/sql/features.ts';
import { tableOf } from '../../engines/sql/format.ts';
import { byName } from '../../engines/sql/linked-tables.ts';
import type { SqlQuestion } from '../../engines/sql/question.ts';
import { pathsOf } from '../../program/input.ts';
import { type FileEvidence, notCompared, reportFinding } from '../evidence.ts';
import { canCompareInput, hasExport, sideFileNeeded, withUse } from '../jobs/job-copies.ts';
import { type CommonJobFields, jobParts, provedTables } from '../jobs/job-fields.ts';
import type { Reexecution, VerifyRequest } from '../request.ts';
import {
  noSideFile,
  type SideFileEvidence,
  sideFileEvidence,
  tableCautions,
} from '../tables/table-input.ts';
import { commandCaution, queryCautions } from './cautions.ts';
import type { JoinedTable, QueryFields } from './query.ts';
import { spellingFindings } from './spellings.ts';
import { auditStaged, provedJob, type StagedQuery, scannedItems } from './staged-audit.ts';
import { stagedRows } from './staged-facts.ts';
import type { ComparedTables } from './staged-input.ts';

export async function stagedEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<CommonJobFields & QueryFields>> {
  const { trust, copies, host } = request;
  const { audit, conclusion, query } = auditStaged(bytes, trust, {
    suite: host.suite,
    nowMs: host.nowMs,
    trace: request.trace,
  });
  const fields = { kind: 'staged', outputs: [] } as const;
  const parts = (audit.segments ?? []).flatMap(jobParts);
  if (query === null)
    return {
      fields: {
        ...fields,
        audit: { ...audit, question: null },
        sql: null,
        fromPrevious: [],
        proved: null,
      },
      title: 'staged query',
      findings: conclusion.findings,
      parts,
      bounds: [],
      question: [],
      outcome: null,
    };
  const given =
    copies.table === undefined ? noSideFile : await sideFileEvidence(copies.table, request);
  const compared = await compareCopies(query, given, request);
  const { comparisons, unused, fromPrevious } = compared;
  const side = withUse(given, query.tables, comparisons);
  const sql = sqlQuestion(query, compared);
  const question = { ...audit.question!, input: inputOf(query, sql, compared) };
  const { result } = conclusion;
  const rerun = result && copies.reexecute && (await reexecute(query, compared, copies.reexecute));
  const title = `query in ${counted(query.stages.length, 'stage')}, job ${hex(audit.jobId!)}`;
  const isSideRefuted = side.findings.some(({ status }) => status === 'failed');
  const extra = () =>
    cannotTell(
      'AUDIT_OTHER_INPUT',
      `no table of the query matches ${pathsOf(unused)}; the content differs, or the query does not read it`,
    );
  return {
    fields: {
      ...fields,
      audit: { ...audit, question },
      sql,
      staged: {
        ...query,
        linked: joinedTables(query, sql, compared),
        items: new Map([...compared.matches].map(([name, { cids }]) => [name, cids])),
      },
      fromPrevious,
      proved: result && {
        failure: null,
        rows: tableOf(result),
        hasFiles: false,
        hashesOnly: null,
        tables: provedTables(side),
      },
    },
    title: isSideRefuted ? `the side file of the ${title}` : title,
    findings: [
      ...conclusion.findings,
      ...side.findings,
      ...(unused.length > 0 ? [reportFinding('same-input', extra())] : []),
      ...spellingFindings(query, comparisons),
      ...compared.findings,
      ...(rerun ? [reportFinding('reexecution', rerun)] : []),
    ],
    parts: [...parts, ...side.parts],
    bounds:
      audit.assurance === null
        ? []
        : [{ kind: 'stages', assurance: audit.assurance }, ...side.bounds],
    question: stagedRows(query, sql, compared, question.timeMs),
    outcome: result && {
      summary: 'The network ran the query below in stages, and this is its result.',
      result,
      facts: rerun ? [{ name: 'run again', text: rerun.because }] : [],
      warnings: [
        ...queryCautions(sql, query.tables),
        ...tableCautions(side, audit.assurance),
        ...query.warnings.map(commandCaution),
        ...compared.cautions,
      ],
    },
  };
}

async function reexecute(
  query: StagedQuery,
  { matches, comparisons }: ComparedTables,
  { stages }: Reexecution,
): Promise<CheckOutcome<true>> {
  if ([...query.scans.keys()].some((name) => !matches.has(name)))
    return skips(
      comparisons.find((one) => 'code' in one)?.code ?? 'AUDIT_NO_INPUT',
      'rerunning the stages requires a matching copy of every table',
    );
  return stages({
    program: query.stages[0]!.jobs[0]!.receipt!.program,
    versions: pickVersions(query),
    claim: query,
    stages: query.stages.map(({ jobs }) => jobs.map(provedJob)),
    files: new Map([...matches].map(([name, { files }]) => [name, files])),
  });
}

function joinedTables(
  { tables, scans }: StagedQuery,
  { input }: SqlQuestion,
  { matches }: ComparedTables,
): readonly JoinedTable[] {
  return byName(tables.filter((table) => table !== input)).map((table) => {
    const match = scans.has(table.name) ? matches.get(table.name) : undefined;
    return { ...table, ...(match?.sha256 && { sha256: match.sha256, bytes: match.bytes }) };
  });
}

async function compareCopies(
  query: StagedQuery,
  side: SideFileEvidence,
  request: VerifyRequest,
): Promise<ComparedTables> {
  const { copies, previous = [], host } = request;
  const { tables } = side;
  if (!canCompareInput(side, request, previous.length))
    return {
      comparisons: query.tables.map(() => notCompared),
      unused: [],
      fromPrevious: [],
      notes: new Map(),
      matches: new Map(),
      findings: [],
      cautions: [],
    };
  const files = (await copies.input?.files(false)) ?? [];
  // Loaded on demand: it brings the readers of all file formats.
  const { compareStagedTables } = await import('./staged-input.ts');
  const compared = await compareStagedTables(query, { files, tables }, previous, host.signal);
  if (copies.table !== undefined || !(await hasExport(compared.unused))) return compared;
  const hint = sideFileNeeded(pathsOf(compared.unused));
  return {
    ...compared,
    comparisons: compared.comparisons.map((one) => ('code' in one ? hint : one)),
  };
}

/** The fields that a query of one job has. As there, the input is the largest table. */
function sqlQuestion(staged: StagedQuery, { matches }: ComparedTables): SqlQuestion {
  const { engine, query, options, tables, stages } = staged;
  // Fillers give all small tables the same number of items.
  const bytesOf = (name: string): number => matches.get(name)?.bytes ?? 0;
  const [input = { name: '', columns: [] }] = tables.toSorted(
    (a, b) =>
      scannedItems(staged, b) - scannedItems(staged, a) || bytesOf(b.name) - bytesOf(a.name),
  );
  const statements = stages
    .map(
      ({ jobs }): string => JSON.parse(new TextDecoder().decode(jobs[0]!.job!.parameters)).partial,
    )
    .filter((statement) => statement !== '');
  return { engine, ...pickVersions(staged), query, statements, input, linked: [], options };
}

/** The comparison covers all tables. */
function inputOf(
  query: StagedQuery,
  { input }: SqlQuestion,
  { comparisons, unused, notes }: ComparedTables,
): Question['input'] {
  const [scan] = query.scans.get(input.name) ?? [];
  const statuses = comparisons.map(({ status }) => status);
  const isOther =
    unused.length > 0 || statuses.includes('different') || statuses.includes('unmatched');
  const isSame = statuses.includes('same') && !statuses.includes('needed');
  return {
    items: scan?.items ?? 0,
    root: scan === undefined ? null : hex(scan.root),
    comparison: isOther ? 'other' : isSame ? 'same' : null,
    notes: [...notes.values()].flat(),
  };
}
