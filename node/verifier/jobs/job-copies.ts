/** Compares the reader's input with what a receipt or bundle claims, before it is audited. */

import { isNumberedForm, programForm } from '../../../protocol/input/form.ts';
import type { InputCopy } from '../../../protocol/receipt/job/question.ts';
import { cannotTell } from '../../../protocol/receipt/verdict.ts';
import { programInput } from '../../engines/reader/program-input.ts';
import type { InputFile, JobInput, ReadInput } from '../../program/input.ts';
import { takesFiles } from '../../program/output.ts';
import { type CopyComparison, notCompared, reportFinding } from '../evidence.ts';
import type { VerifyRequest } from '../request.ts';
import { inputTableCountMax, isExportStart, pageFiles } from '../tables/input.ts';
import {
  type NetworkTable,
  noSideFile,
  type SideFileEvidence,
  sideFileCheck,
  sideFileEvidence,
  tableOfCollection,
} from '../tables/table-input.ts';
import { namedPaths } from '../text.ts';
import {
  type ClaimedWork,
  claimedWork,
  compareInput,
  compareItems,
  type InputCandidate,
  isUnreadable,
  mismatch,
} from './input.ts';
import type { LinkedCopies } from './linked-files.ts';
import type { JobProgram } from './program.ts';

/** The reader's copies of a job's input. */
export type InputCopies = {
  /** What the report calls all files together. */
  readonly name: string;
  readonly files: readonly InputFile[];
  readonly tables: readonly NetworkTable[];
};

export type JobCopies = {
  readonly program: JobProgram;
  /** Null if the file cannot be read, or its program is missing. */
  readonly work: ClaimedWork | null;
  readonly given: InputCopies;
  readonly linked: LinkedCopies;
  readonly side: SideFileEvidence;
};

export type InputComparison = {
  readonly input: CopyComparison;
  /** What the audit compares with the job's root; undefined if there is nothing to compare. */
  readonly copy: InputCopy | undefined;
  /** What reading the reader's files showed, if they match. */
  readonly matched?: ReadInput & { readonly largestItem: Uint8Array };
  /** Whether the files match only as version 2 of the table reader reads them. */
  readonly isEarlierReader?: boolean;
};

/** Opens files as the submitter's command does. */
export type InputOpener = typeof programInput;

export const inputNotCompared: InputComparison = { input: notCompared, copy: undefined };

export async function readJobCopies(
  proof: Uint8Array,
  program: JobProgram,
  request: VerifyRequest,
): Promise<JobCopies> {
  const { copies } = request;
  const { signal } = request.host;
  const files = (await copies.input?.files(takesFiles(program.ran))) ?? [];
  const side =
    copies.table === undefined ? noSideFile : await sideFileEvidence(copies.table, request);
  const claimed = claimedWork(proof, program);
  return {
    program,
    work: claimed && { ...claimed, signal, keep: copies.reexecute?.keep },
    given: { name: copies.input?.name ?? '', files, tables: side.tables },
    linked: { files: copies.file ?? [], inputs: files, signal },
    side,
  };
}

/** @param resultCount - The number of results of an earlier query that can stand in for files. */
export function canCompareInput(
  { tables, findings }: SideFileEvidence,
  { copies }: VerifyRequest,
  resultCount = 0,
): boolean {
  // If the side file is refused, the files alone are not the whole input.
  return findings.length === 0 && (copies.input !== undefined || tables.length + resultCount > 0);
}

/** Compares the input of a job that reads files or one table, as all jobs but queries do. */
export async function compareJobInput(
  { work, given, side }: JobCopies,
  request: VerifyRequest,
  open: InputOpener = programInput,
): Promise<InputComparison & Pick<JobCopies, 'side'>> {
  if (work === null) return { ...inputNotCompared, side };
  const found = canCompareInput(side, request)
    ? await compareFiles(given, work, open)
    : inputNotCompared;
  const compared = await withExportHint(found, given, request);
  return { ...compared, side: withUse(side, null, [compared.input]) };
}

/** Explains a mismatch if the reader gave the export of a table without the side file. */
export async function withExportHint(
  found: InputComparison,
  { name, files }: InputCopies,
  { copies }: VerifyRequest,
): Promise<InputComparison> {
  const isExport =
    copies.table === undefined && found.input.status !== 'same' && (await hasExport(files));
  return isExport ? { input: sideFileNeeded(name), copy: { refusal: looksLikeExport } } : found;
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

async function compareFiles(
  copies: InputCopies,
  work: ClaimedWork,
  open: InputOpener,
): Promise<InputComparison> {
  const { tables } = copies;
  const name = [...tables.map(({ label }) => label), copies.name].filter(Boolean).join(', ');
  if (work.items === 0)
    return { input: mismatch(name, false, 'the job had no input'), copy: { cids: [] } };
  const isSingle = tables.length + namedPaths(copies.files).length === 1;
  // Where the pages are the items, their content ids are enough, and no page has to be fetched.
  // An export is read like any file, which also shows whether the program takes pages as they are.
  const cids = tables
    .flatMap(({ pages }) => pages.filter(({ rows }) => rows > 0))
    .map(({ cid }) => cid);
  const hasCopy = copies.files.length > 0 || tables.some(({ exported }) => exported !== undefined);
  if (!hasCopy && work.keep === undefined && work.match(cids) === 'same')
    return { input: compareItems({ name, isSingle }, cids, work), copy: { cids } };
  const files: readonly InputFile[] = [...tables.flatMap(pageFiles), ...copies.files];
  // A program's receipt does not record the version of the reader. A stream cannot be read again.
  const mayBeEarlier =
    takesTypedRows(work.program) &&
    tables.length === 0 &&
    files.every(({ bytes }) => bytes !== null);
  const compare = (opener: InputOpener, keep?: ClaimedWork['keep']) =>
    compareOpened({ name, isSingle }, files, { ...work, keep }, opener);
  if (!mayBeEarlier) return compare(open, work.keep);
  const openEarlier: InputOpener = (program) => programInput(program, files, false);
  const current = await compare(open);
  const found = current.matched ? current : await compare(openEarlier);
  if (!found.matched) return current;
  // Only the items that match are kept.
  const kept = work.keep ? await compare(current.matched ? open : openEarlier, work.keep) : found;
  return { ...kept, isEarlierReader: !current.matched };
}

/** False for a damaged program, which the comparison itself reports. */
function takesTypedRows(program: Uint8Array): boolean {
  try {
    return programForm(program).kind === 'rows-2';
  } catch (error) {
    if (isUnreadable(error)) return false;
    throw error;
  }
}

async function compareOpened(
  { name, isSingle }: Omit<InputCandidate, 'source'>,
  files: readonly InputFile[],
  work: ClaimedWork,
  open: InputOpener,
): Promise<InputComparison> {
  let read: ReadInput | undefined;
  let largestItem: Uint8Array = new Uint8Array();
  // Opened while it is read, so that refused files count as a mismatch.
  const source: JobInput = {
    files,
    read: async (job, keep) => {
      read = await (await open(job.program, files)).read(job, (item) => {
        if (item.bytes.length > largestItem.length) largestItem = new Uint8Array(item.bytes);
        return keep(item);
      });
      return read;
    },
  };
  const { comparison, copy } = await compareInput({ name, source, isSingle }, work);
  if (comparison.status !== 'same') return { input: comparison, copy };
  const input = parsesInput(work.program) ? comparison : { ...comparison, isRaw: true as const };
  return { input, copy, matched: { ...read!, largestItem } };
}

function parsesInput(program: Uint8Array): boolean {
  const form = programForm(program);
  return isNumberedForm(form) ? Boolean(form.header || form.decompress) : form.kind !== 'bytes';
}

/** Marks the tables of the side file that the job did not read, and reports rows that are missing. */
export function withUse(
  side: SideFileEvidence,
  queried: readonly { readonly name: string }[] | null,
  comparisons: readonly CopyComparison[],
): SideFileEvidence {
  const read = queried?.map(({ name }) => name.toLowerCase());
  // A program other than a query reads one table.
  const isUsed = (at: number): boolean =>
    (read?.includes(side.tables[at]!.name.toLowerCase()) ?? at === 0) ||
    (queried ?? []).some(({ name }) => tableOfCollection(name, side.tables) === side.tables[at]);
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
