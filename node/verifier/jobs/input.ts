/** Cuts the reader's copy of an input into items as the job's program does, and compares them. */

import { hex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { countsOf } from '../../../protocol/group-by.ts';
import { InputError } from '../../../protocol/input/error.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { claimedJob, readBundle } from '../../../protocol/receipt/job/bundle.ts';
import { type InputCopy, isInputOf } from '../../../protocol/receipt/job/question.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { ProgramError } from '../../../protocol/wasm/error.ts';
import { SqlError } from '../../base/sql-error.ts';
import { counted } from '../../base/text.ts';
import { ClientError } from '../../program/error.ts';
import type { InputOf, JobInput } from '../../program/input.ts';
import type { CopyComparison } from '../evidence.ts';
import { TableError } from '../tables/error.ts';
import type { JobProgram } from './program.ts';

/** What a receipt or bundle says that it ran, before any of that is proved. */
export type ClaimedWork = InputOf & {
  /** Zero if the program generates its items. */
  readonly items: number;
  /** `fewer` means that these may be some of the items. */
  readonly match: (cids: readonly Uint8Array[]) => 'same' | 'fewer' | 'different';
  /** The content ids of the items, which only a bundle has. */
  readonly listed: readonly Uint8Array[] | null;
  /** Receives each item of the reader's copy. */
  readonly keep?: ((item: Uint8Array) => Promise<void>) | undefined;
};

/** Null if the file cannot be read, or its program is missing. The audit reports either. */
export function claimedWork(
  bytes: Uint8Array,
  { supplied, standsFor }: JobProgram,
): ClaimedWork | null {
  const claimed = claimedJob(bytes, [supplied]);
  if (claimed === null || (claimed.lacking !== null && standsFor === undefined)) return null;
  const { parameters, input } = claimed;
  const program = standsFor === undefined ? claimed.program : supplied!;
  const items = input.kind === 'generated' ? 0 : input.items;
  const job = tryDecode(receiptCodec, bytes)?.job.job;
  const listed =
    job === undefined ? readBundle(bytes).value!.segments.flatMap((one) => one.cids) : null;
  const match: ClaimedWork['match'] = (cids) => {
    if (job !== undefined && isInputOf(job, cids)) return 'same';
    if (listed !== null && firstUnlisted(listed, cids) >= 0) return 'different';
    if (cids.length < items) return 'fewer';
    return listed === null ? 'different' : 'same';
  };
  return { program, parameters, items, listed, match };
}

/** The index of the first of `some` that `all` lacks, counting duplicates; -1 if there is none. */
function firstUnlisted(all: readonly Uint8Array[], some: readonly Uint8Array[]): number {
  const counts = countsOf(all.map(hex));
  return some.map(hex).findIndex((name) => {
    const left = counts.get(name) ?? 0;
    counts.set(name, left - 1);
    return left === 0;
  });
}

/** The reader's files for one input, and what the report calls them. */
export type InputCandidate = {
  readonly name: string;
  readonly source: JobInput;
  /** Whether they are one file or folder that stands for the whole input. */
  readonly isSingle: boolean;
};

export type ComparedInput = {
  readonly comparison: CopyComparison;
  /** What the audit compares; undefined if there is nothing to compare. */
  readonly copy: InputCopy | undefined;
  /** The parameters that a job over the copy would have; null if it could not be read. */
  readonly parameters: Uint8Array | null;
};

export async function compareInput(
  { name, source, isSingle }: InputCandidate,
  work: ClaimedWork,
): Promise<ComparedInput> {
  const cids: Uint8Array[] = [];
  const paths: (string | undefined)[] = [];
  try {
    const read = await source.read(work, async ({ bytes, file }) => {
      paths.push(file);
      await work.keep?.(bytes);
      // One item too many settles it, even for an endless input.
      return cids.push(blobCid(bytes)) <= work.items;
    });
    const notes = [...(read.reading === null ? [] : [read.reading]), ...read.notes];
    const found = compareItems({ name, isSingle }, cids, work);
    const comparison =
      found.status === 'different' && source.files.length > 1
        ? { ...found, where: locateDifference(work, cids, paths) }
        : found;
    return { comparison, copy: { cids, notes }, parameters: read.parameters };
  } catch (error) {
    const needed = neededRows(error);
    if (needed !== null) return { comparison: needed, copy: undefined, parameters: null };
    if (!isUnreadable(error)) throw error;
    const comparison = mismatch(name, isSingle, error.message);
    return { comparison, copy: { refusal: error.message }, parameters: null };
  }
}

/** @param paths - The file that each item came from, if that is known. */
function locateDifference(
  { listed }: ClaimedWork,
  cids: readonly Uint8Array[],
  paths: readonly (string | undefined)[],
): string {
  if (listed === null)
    return 'the receipt has one hash for the whole input, so it cannot show which file differs or is out of order';
  const path = paths[firstUnlisted(listed, cids)];
  return path === undefined ? 'at least one file differs' : `the first mismatch is in ${path}`;
}

export function compareItems(
  { name, isSingle }: Omit<InputCandidate, 'source'>,
  cids: readonly Uint8Array[],
  work: ClaimedWork,
): CopyComparison {
  const match = work.match(cids);
  if (match === 'same') return { status: 'same', copy: name };
  if (match === 'fewer') {
    const counts = `your input has ${counted(cids.length, 'item')} and the job had ${work.items.toLocaleString('en')}`;
    return mismatch(name, false, `${counts}, so a file is missing or differs`);
  }
  const several = 'a file is changed, missing or extra, or the files are in a different order';
  return mismatch(name, isSingle, isSingle ? "your input differs from the job's input" : several);
}

/** A receipt has one root over all files, so it cannot show which of several is the wrong one. */
export function mismatch(copy: string, isSingle: boolean, reason: string): CopyComparison {
  return { status: isSingle ? 'different' : 'unmatched', copy, code: 'AUDIT_OTHER_INPUT', reason };
}

/** The comparison for an error that says that the rows of a table could not be had; null for others. */
export function neededRows(error: unknown): CopyComparison | null {
  if (!(error instanceof TableError && error.code === 'TABLE_ROWS_NEEDED')) return null;
  return { status: 'needed', code: error.code, reason: error.message };
}

/** Whether an error is about the content of a file, and not about this computer. */
export function isUnreadable(error: unknown): error is Error {
  return (
    error instanceof InputError ||
    error instanceof ProgramError ||
    error instanceof SqlError ||
    (error instanceof ClientError && ['INPUT_EMPTY', 'INPUT_DAMAGED'].includes(error.code))
  );
}
