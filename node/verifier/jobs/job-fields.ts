/** The parts of a job's report that do not depend on its engine. */
import { hex } from '../../../protocol/bytes.ts';
import type { Audit, JobFailure } from '../../../protocol/receipt/job/audit.ts';
import type { SqlResult } from '../../engines/sql/result.ts';
import type { SignedPiece } from '../evidence.ts';
import { idText } from '../tables/table-facts.ts';
import type { SideFileEvidence } from '../tables/table-input.ts';

/** How one of the reader's folders or files compares with the outputs of a job. */
export type ComparedOutput = {
  readonly name: string;
  /** Paths of the outputs that it has, lacks, or has with other content, and of its other files. */
  readonly proved: readonly string[];
  readonly missing: readonly string[];
  readonly changed: readonly string[];
  readonly foreign: readonly string[];
};

export type ProvedResult = {
  readonly failure: JobFailure | null;
  /** The result as a table, if the job was a query. */
  readonly rows: SqlResult | null;
  /** Whether the result is a set of files. */
  readonly hasFiles: boolean;
  /** Set if the result has only the hashes of its files: a sentence that says what that proves. */
  readonly hashesOnly: string | null;
  /** The versions of the network's tables that the job read, if you gave the side file. */
  readonly tables: readonly Readonly<{
    table: string;
    name: string;
    version: number;
    root: string;
  }>[];
};

export type CommonJobFields = {
  readonly kind: 'receipt' | 'bundle' | 'staged';
  /** Everything that the audit read and computed. Rely on it only if the report says `verified`. */
  readonly audit: Audit;
  readonly outputs: readonly ComparedOutput[];
  readonly proved: ProvedResult | null;
};

export function jobParts(audit: Audit): readonly SignedPiece[] {
  const { job, jobId, signers, receipt, record, lanes } = audit;
  if (signers === null) return [];
  const name = jobId === null ? 'a job' : `job ${hex(jobId)}`;
  // Without an id the receipt is not valid, and its findings say so.
  const id = jobId === null ? hex(receipt!.final.stateRoot) : name;
  const computed = lanes && {
    seatSet: record!.plan!.seatSetHash,
    agreed: lanes.map(({ seats }) =>
      seats.filter(({ verdict }) => verdict === 'agreed').map(({ seat }) => seat),
    ),
  };
  const accounts = job === null ? [] : [{ role: 'submitter', key: job.submitter } as const];
  return [
    { name, id, isUsed: true, signers, history: receipt!, accounts, ...(computed && { computed }) },
  ];
}

export function provedTables(side: SideFileEvidence): ProvedResult['tables'] {
  return side.tables.map(({ table, name, version, root }) => ({
    table: hex(table),
    name,
    version,
    root: idText(root),
  }));
}
