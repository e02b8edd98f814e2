/** The kinds of files that can be verified, and how to recognize each by its first bytes. */

import { attestationMagic } from '../../protocol/attest/formats.ts';
import { isBundle } from '../../protocol/receipt/job/bundle.ts';
import { isStaged } from '../../protocol/receipt/job/staged.ts';
import { proofKindOf } from '../../protocol/receipt/kind.ts';
import { frontVersion } from '../../protocol/receipt/magic.ts';
import { isAnswerProof } from '../../protocol/receipt/state/answer-proof.ts';
import { isTableHistory } from '../../protocol/receipt/table/history-proof.ts';
import { isTableProof } from '../../protocol/receipt/table/proof.ts';
import { statementMagic } from '../../protocol/receipt/table/statement.ts';
import { envelopeKind } from '../engines/python/receipt/envelope.ts';

/** The kinds of files that `verify` accepts. */
export type FileKind =
  | 'receipt'
  | 'bundle'
  | 'staged'
  | 'state-proof'
  | 'table-proof'
  | 'statement'
  | 'table-history'
  | 'answer-proof'
  | 'attestation';

/** What a reader can add to a file: a copy to compare, further receipts, or a re-execution. */
export type CopyRole =
  | 'input'
  | 'program'
  | 'file'
  | 'table'
  | 'rows'
  | 'output'
  | 'next'
  | 'opening'
  | 'reexecute';

type KindDescription = {
  readonly matches: (bytes: Uint8Array) => boolean;
  /** What messages call such a file. */
  readonly noun: string;
  readonly accepts: readonly CopyRole[];
  /** Why it does not accept a copy that a reader may expect it to. */
  readonly reasons?: Readonly<Partial<Record<CopyRole, string>>>;
  /** Whether it proves a result that can be saved as a file. */
  readonly hasResult: boolean;
};

const jobCopies = ['input', 'program', 'file', 'table', 'rows', 'output', 'next'] as const;

export const fileKinds: Readonly<Record<FileKind, KindDescription>> = {
  receipt: {
    matches: (bytes) => (envelopeKind(bytes) ?? proofKindOf(bytes)) === 'receipt',
    noun: 'the receipt of a job',
    accepts: [...jobCopies, 'reexecute'],
    hasResult: true,
  },
  bundle: {
    matches: (bytes) => isBundle(bytes) || envelopeKind(bytes) === 'bundle',
    noun: 'a bundle with the receipts of several jobs',
    accepts: jobCopies,
    hasResult: true,
  },
  staged: {
    matches: isStaged,
    noun: 'the receipt of a staged query',
    accepts: ['input', 'table', 'rows', 'output', 'next', 'reexecute'],
    reasons: {
      program: 'its program is always compared with the released SQL engines',
    },
    hasResult: true,
  },
  'state-proof': {
    matches: (bytes) => proofKindOf(bytes) === 'state-proof',
    noun: 'a state proof',
    accepts: [],
    hasResult: false,
  },
  'table-proof': {
    matches: isTableProof,
    noun: 'a proof about a table',
    accepts: ['input', 'program', 'reexecute'],
    reasons: { opening: 'an opening is checked against the statement of its row' },
    hasResult: false,
  },
  statement: {
    matches: (bytes) => frontVersion(bytes, statementMagic) !== null,
    noun: 'the statement of a row',
    accepts: ['program', 'opening'],
    hasResult: false,
  },
  'table-history': {
    matches: isTableHistory,
    noun: 'the history of a table',
    accepts: ['program'],
    hasResult: false,
  },
  'answer-proof': {
    matches: isAnswerProof,
    noun: "the proof of a machine's answer",
    accepts: ['program'],
    hasResult: false,
  },
  attestation: {
    matches: (bytes) => frontVersion(bytes, attestationMagic) !== null,
    noun: 'an attestation',
    accepts: ['input', 'program', 'table', 'rows', 'output', 'reexecute'],
    hasResult: false,
  },
};

/** The kind of a file of any version; null for other bytes. The first 32 bytes are enough. */
export function fileKindOf(bytes: Uint8Array): FileKind | null {
  return (
    (Object.keys(fileKinds) as FileKind[]).find((kind) => fileKinds[kind].matches(bytes)) ?? null
  );
}
