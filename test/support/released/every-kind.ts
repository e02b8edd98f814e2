/** One released file of every kind. The type requires an entry for a new kind, once a release has it. */
import type { FileKind } from '../../../node/client/index.ts';
import { released3, released4, released5, released6 } from './stored-files.ts';

export const everyKind: Record<FileKind, readonly [typeof released3, file: string]> = {
  receipt: [released3, 'early.receipt'],
  bundle: [released3, 'orders.receipts'],
  staged: [released4, 'join.receipt'],
  'state-proof': [released3, 'value.proof'],
  'table-proof': [released3, 'row.proof'],
  'table-history': [released4, 'bank.audit'],
  'answer-proof': [released3, 'answer.proof'],
  attestation: [released5, 'sealed.attestation'],
  statement: [released6, 'row.statement'],
};
