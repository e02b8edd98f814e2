/** One released file of every kind. The type requires an entry for a new kind, once a release has it. */
import type { FileKind } from '../../../node/client/index.ts';
import { release02, release03, release04, release05 } from './stored-files.ts';

export const everyKind: Record<FileKind, readonly [typeof release02, file: string]> = {
  receipt: [release02, 'early.receipt'],
  bundle: [release02, 'orders.receipts'],
  staged: [release03, 'join.receipt'],
  'state-proof': [release02, 'value.proof'],
  'table-proof': [release02, 'row.proof'],
  'table-history': [release03, 'bank.audit'],
  'answer-proof': [release02, 'answer.proof'],
  attestation: [release04, 'sealed.attestation'],
  statement: [release05, 'row.statement'],
};
