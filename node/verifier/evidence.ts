/** What the reader of one kind of file finds out. `report.ts` turns it into a verdict. */

import type { Assurance } from '../../protocol/receipt/job/assurance.ts';
import type { Receipt } from '../../protocol/receipt/job/receipt.ts';
import type { Signers } from '../../protocol/receipt/signers.ts';
import type { StateTerms } from '../../protocol/receipt/state/terms.ts';
import type { SignedHistory } from '../../protocol/receipt/trust/renewal.ts';
import type { CheckOutcome, Finding } from '../../protocol/receipt/verdict.ts';
import type { CopyRole } from './kinds.ts';

/** The outcome of one check. Only the checks of jobs have a `lane`. */
export type ReportFinding = Omit<Finding, 'check' | 'lane'> & {
  readonly check: string;
  readonly lane?: number | null;
};

export function reportFinding(check: string, outcome: CheckOutcome<unknown>): ReportFinding {
  const { status, code, because } = outcome;
  return { check, status, code, because };
}

/** A `writer` is the submitter of a table's batch, and a `caller` that of one transaction. */
export type AccountInRole = {
  readonly role: 'submitter' | 'owner' | 'writer';
  readonly key: Uint8Array;
};

/** A receipt or state proof inside a file, with the quorum that signed it. */
export type SignedPiece = {
  /** What messages call it. */
  readonly name: string;
  /** Equal for two parts that say something about the same thing. */
  readonly id: string;
  /** Whether the result depends on it. */
  readonly isUsed: boolean;
  readonly signers: Signers;
  readonly history: SignedHistory & Pick<Receipt, 'genesis' | 'votes'>;
  /** Whose job or table it is proved to be. Absent for a table that a job only read. */
  readonly accounts?: readonly AccountInRole[];
  /** For a valid job: the hash of the seats that it was drawn from, and those that agreed in each lane. */
  readonly computed?: {
    readonly seatSet: Uint8Array;
    readonly agreed: readonly (readonly number[])[];
  };
};

/** Why the result can be believed. Each bound is printed and compared with the reader's policy. */
export type ErrorBound =
  | { readonly kind: 'job' | 'stages'; readonly assurance: Assurance }
  | {
      readonly kind: 'chain';
      readonly steps: readonly Assurance[];
      /** Whether a query joins the previous result with other tables. */
      readonly hasOtherTables: boolean;
    }
  | { readonly kind: 'state'; readonly terms: StateTerms }
  /** No job was sampled: the value is what a quorum of the seats signed. */
  | { readonly kind: 'consensus' };

/** One labeled row of a report. The text is safe to print on one line. */
export type Fact = {
  readonly name: string;
  readonly text: string;
  readonly details?: readonly string[];
  /** Lines of source code. Invisible characters other than tabs are escaped. */
  readonly lines?: readonly string[];
  /** It may not be what the reader takes it for. */
  readonly doubtful?: boolean;
  /** The copy that would settle it. A front end says how to give that. */
  readonly give?: CopyRole;
};

/** Why a comparison keeps a file from being verified. */
type Objection = { readonly code: string; readonly reason: string };

/** `copy` names the reader's file. */
export type CopyComparison =
  /** `isRaw`: an input was compared without being parsed. */
  | { readonly status: 'same'; readonly copy: string; readonly isRaw?: true }
  /** `where` says which file of a folder differs, why that is unknown, or which release to try. */
  | ({ readonly status: 'different'; readonly copy: string; readonly where?: string } & Objection)
  /** The copies do not add up to it, but each of them may be right. */
  | ({ readonly status: 'unmatched'; readonly copy: string } & Objection)
  /** The reader has to give this file before there can be a verdict. */
  | ({ readonly status: 'needed' } & Objection)
  | { readonly status: 'not-compared' }
  /** A program or engine of a release of Anwansi, known by its content id. */
  | { readonly status: 'released' };

/** Something that the result depends on, and that the file alone cannot vouch for. */
export type Dependency = CopyComparison & {
  readonly role: 'program' | 'engine' | 'input' | 'columns' | 'table' | 'file' | 'batch' | 'writer';
  /** What the file says that it is; empty if it says nothing. */
  readonly description: string;
  readonly details?: readonly string[];
  /** The copy that it is compared with; absent if there is none. */
  readonly give?: CopyRole;
};

export const notCompared: CopyComparison = { status: 'not-compared' };

/** The fields of a report that only one kind has. `proved` becomes null unless the file is verified. */
export type KindFields = { readonly kind: string; readonly proved: object | null };

export type FileEvidence<Fields extends KindFields> = {
  readonly fields: Fields;
  /** What the file claims to be about, such as `job 1a2b…`; empty if it cannot be read. */
  readonly title: string;
  readonly findings: readonly ReportFinding[];
  readonly parts: readonly SignedPiece[];
  readonly bounds: readonly ErrorBound[];
  /** What was asked. It is shown unless the file is refuted. */
  readonly question: readonly (Fact | Dependency)[];
  /** What is shown only if the file is verified; null if the checks so far have ruled that out. */
  readonly outcome: ProvedOutcome | null;
  /** Remarks about the reader's request. */
  readonly notes?: readonly string[];
};

export type ProvedOutcome = {
  /** Replaces the title. */
  readonly title?: string;
  /** What the verdict means, in a sentence. */
  readonly summary: string;
  /** What did not happen, as a clause such as `the job failed`. Absent if all of it happened. */
  readonly failure?: string | undefined;
  readonly facts?: readonly Fact[];
  readonly result?: Uint8Array | null;
  /** Warnings that do not come from the signers. */
  readonly warnings?: readonly Caution[];
};

/** A reason for doubt, as a sentence. One that shows the result to be wrong prevents a verdict. */
export type Caution = string | { readonly contradiction: string };
