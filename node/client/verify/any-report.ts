/** The type of a report about any kind of file. */
import type { AnswerFields } from './answer.ts';
import type { ChainFields } from './chain.ts';
import type { JobFields } from './job.ts';
import type { CommonReport } from './report.ts';
import type { StateFields } from './state.ts';
import type { TableFields } from './table.ts';
import type { TableHistoryFields } from './table-history.ts';

export type UnknownFields = { readonly kind: 'unknown'; readonly proved: null };

export type AnyFields =
  | JobFields
  | ChainFields
  | StateFields
  | TableFields
  | TableHistoryFields
  | AnswerFields
  | UnknownFields;

/** What a file proves and how sure that is. `kind` says which further fields there are. */
export type VerifyReport = CommonReport & AnyFields;
