/** The type of a report about any kind of file. */
import type { AttestedResult } from '../../protocol/attest/messages.ts';
import type { AnswerFields } from './answer.ts';
import type { ChainFields } from './jobs/chain.ts';
import type { JobFields } from './jobs/job.ts';
import type { CommonReport } from './report.ts';
import type { StateFields } from './state.ts';
import type { RowStatementFields } from './tables/row-statement.ts';
import type { TableFields } from './tables/table.ts';
import type { TableHistoryFields } from './tables/table-history.ts';
import type { TableRowsFields } from './tables/table-rows.ts';

export type UnknownFields = { readonly kind: 'unknown'; readonly proved: null };

type FieldsByKind =
  | JobFields
  | ChainFields
  | StateFields
  | TableFields
  | TableHistoryFields
  | TableRowsFields
  | RowStatementFields
  | AnswerFields
  | UnknownFields;

/** An attestation gets the report of the receipt or proof inside it, with the `statement` that follows from it. */
export type AnyFields = FieldsByKind & { readonly statement?: AttestedResult };

/** What a file proves and how sure that is. `kind` says which further fields there are. */
export type VerifyReport = CommonReport & AnyFields;
