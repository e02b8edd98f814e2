/** Compares all of the reader's copies with what a receipt or bundle claims, before it is audited. */

import { isNumberedForm, programForm } from '../../../protocol/input/form.ts';
import type { InputCopy } from '../../../protocol/receipt/job/question.ts';
import { cannotTell } from '../../../protocol/receipt/verdict.ts';
import type { InputFile, JobInput } from '../../program/input.ts';
import { takesFiles } from '../../program/output.ts';
import { readEnvelope } from '../../python/receipt/envelope.ts';
import { programInput } from '../../reader/program-input.ts';
import { type SqlQuestion, sqlQuestionOf, unknownJobVersion } from '../../sql/question.ts';
import type { SqlTable } from '../../sql/table.ts';
import { type PythonJob, pythonJob } from '../engines/python/verify/python.ts';
import { type PythonFacts, pythonFacts } from '../engines/python/verify/python-facts.ts';
import type { ComparedQuery, QueryCopies } from '../engines/sql/verify/query-input.ts';
import { inputTableCountMax, isExportStart, pageFiles } from '../tables/input.ts';
import { type CopyComparison, type Dependency, notCompared, reportFinding } from './evidence.ts';
import { type ClaimedWork, claimedWork, compareInput, compareItems, mismatch } from './input.ts';
import { linkedFileRows } from './linked-files.ts';
import { type JobProgram, jobProgram } from './program.ts';
import type { VerifyRequest } from './request.ts';
import {
  noSideFile,
  type SideFileEvidence,
  sideFileCheck,
  sideFileEvidence,
} from './table-input.ts';
import { namedPaths } from './text.ts';

export type JobComparison = {
  readonly program: JobProgram;
  readonly python: (PythonJob & PythonFacts) | null;
  readonly sql: SqlQuestion | null;
  /** A version of the SQL engine, planner or reader that the job names and this release lacks. */
  readonly unknownVersion: string | null;
  /** What the audit compares with the job's root. */
  readonly input: InputCopy | undefined;
  readonly tables: Omit<ComparedQuery, 'copy'>;
  readonly linkedFiles: readonly Dependency[];
  readonly fromPrevious: readonly string[];
  readonly side: SideFileEvidence;
};

const nothingCompared: ComparedQuery = {
  input: notCompared,
  columns: notCompared,
  linked: [],
  copy: undefined,
};

export async function compareJob(file: Uint8Array, request: VerifyRequest): Promise<JobComparison> {
  const { copies, host } = request;
  const { signal } = host;
  const { proof: bytes = file, recipe } = readEnvelope(file)?.value ?? {};
  const recipeJob = await pythonJob(bytes, recipe, request);
  const program = recipeJob === null ? await jobProgram(bytes, request) : pythonProgram(recipeJob);
  const files = (await copies.input?.files(takesFiles(program.ran))) ?? [];
  const side =
    copies.table === undefined ? noSideFile : await sideFileEvidence(copies.table, request);
  const linkedCopies = { files: copies.file ?? [], inputs: files, signal };
  const python = recipeJob && {
    ...recipeJob,
    ...(await pythonFacts(recipeJob, copies.program, linkedCopies)),
  };
  const claimed = claimedWork(bytes, program);
  if (claimed === null)
    return {
      program,
      python,
      sql: null,
      unknownVersion: null,
      input: undefined,
      tables: nothingCompared,
      linkedFiles: [],
      fromPrevious: [],
      side,
    };
  const work = { ...claimed, signal, keep: copies.reexecute?.keep };
  const sql = sqlQuestionOf(work.program, work.parameters);
  const results: QueryCopies['results'] =
    sql && request.previous
      ? await (await import('../engines/sql/verify/query-input.ts')).tablesFromResult(
          sql,
          request.previous,
          work,
        )
      : new Map();
  const given = { name: copies.input?.name ?? '', files, tables: side.tables, results };
  const isGiven = copies.input !== undefined || side.tables.length + results.size > 0;
  // If the side file is refused, the files alone are not the whole input.
  const { copy, ...found } =
    isGiven && side.findings.length === 0 ? await compareTables(sql, given, work) : nothingCompared;
  const isExport =
    copies.table === undefined && found.input.status !== 'same' && (await hasExport(files));
  const tables = isExport ? { ...found, input: sideFileNeeded(given.name) } : found;
  const linkedFiles = python === null ? await linkedFileRows(work.program, linkedCopies) : [];
  return {
    program,
    python,
    sql,
    unknownVersion: unknownJobVersion(work.program, work.parameters),
    input: isExport ? { refusal: looksLikeExport } : copy,
    tables,
    linkedFiles,
    fromPrevious: [...results.keys()],
    side: withUse(side, sql && [sql.input, ...sql.linked], [tables.input, ...tables.linked]),
  };
}

/** The reader's copy is left out, because `pythonFacts` compares it. */
function pythonProgram({ program }: PythonJob): JobProgram {
  const { bytes, standsFor } = program.value ?? {};
  return { ran: bytes ?? new Uint8Array(), supplied: bytes, standsFor, copy: undefined };
}

export async function hasExport(files: readonly InputFile[]): Promise<boolean> {
  for (const { slice, bytes } of files.slice(0, inputTableCountMax))
    if (slice !== undefined && isExportStart(await slice(0, Math.min(bytes!, 4_096)))) return true;
  return false;
}

const looksLikeExport =
  'that looks like the export of a table; if the job read one, give RECEIPT.table as the table and the export as its rows';

/** A receipt does not say that its job read a table, and a job does not read a table as it is exported. */
export function sideFileNeeded(copy: string): CopyComparison {
  return mismatch(copy, false, looksLikeExport);
}

async function compareTables(
  sql: SqlQuestion | null,
  copies: QueryCopies,
  work: ClaimedWork,
): Promise<ComparedQuery> {
  // Loaded on demand: it brings the readers of all file formats.
  if (sql !== null)
    return (await import('../engines/sql/verify/query-input.ts')).compareQuery(sql, copies, work);
  const { tables } = copies;
  const name = [...tables.map(({ label }) => label), copies.name].filter(Boolean).join(', ');
  const compared = (input: CopyComparison, copy: InputCopy | undefined): ComparedQuery => ({
    ...nothingCompared,
    input,
    copy,
  });
  if (work.items === 0)
    return compared(mismatch(name, false, 'the job had no input'), { cids: [] });
  const isSingle = tables.length + namedPaths(copies.files).length === 1;
  // Where the pages are the items, their content ids are enough, and no page has to be read.
  const cids = tables
    .flatMap(({ pages }) => pages.filter(({ rows }) => rows > 0))
    .map(({ cid }) => cid);
  if (copies.files.length === 0 && work.keep === undefined && work.match(cids) === 'same')
    return compared(compareItems({ name, isSingle }, cids, work), { cids });
  const files: readonly InputFile[] = [...tables.flatMap(pageFiles), ...copies.files];
  // Opened while it is read, so that refused files count as a mismatch.
  const source: JobInput = {
    files,
    read: async (job, keep) => (await programInput(job.program, files)).read(job, keep),
  };
  const { comparison, copy } = await compareInput({ name, source, isSingle }, work);
  const isRaw = comparison.status === 'same' && !parsesInput(work.program);
  return compared(isRaw ? { ...comparison, isRaw } : comparison, copy);
}

function parsesInput(program: Uint8Array): boolean {
  const form = programForm(program);
  return isNumberedForm(form) ? Boolean(form.header || form.decompress) : form.kind !== 'bytes';
}

/** Marks the tables of the side file that the job did not read, and reports rows that are missing. */
export function withUse(
  side: SideFileEvidence,
  queried: readonly SqlTable[] | null,
  comparisons: readonly CopyComparison[],
): SideFileEvidence {
  const read = queried?.map(({ name }) => name.toLowerCase());
  // A program other than a query reads one table.
  const isUsed = (at: number): boolean =>
    read?.includes(side.tables[at]!.name.toLowerCase()) ?? at === 0;
  const missing = comparisons.flatMap((one) =>
    'code' in one && one.code === 'TABLE_ROWS_NEEDED'
      ? reportFinding(sideFileCheck, cannotTell(one.code, one.reason))
      : [],
  );
  return {
    ...side,
    parts: side.parts.map((part, at) => ({ ...part, isUsed: isUsed(at) })),
    findings: [...side.findings, ...missing],
  };
}
