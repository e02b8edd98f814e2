/** One released file of every kind. The type requires an entry for a new kind. */
import { merkleTree } from '../../../node/base/merkle-tree.ts';
import { deriveStatement } from '../../../node/client/attest/statement.ts';
import type { FileKind } from '../../../node/client/index.ts';
import { attestationCodec, attestationMagic } from '../../../protocol/attest/formats.ts';
import { released3, released4 } from './stored-files.ts';

// No release has made an attestation, so this wraps a released proof. Verifiers do not read the signatures.
const subject = {
  proof: released4.read('row.proof'),
  abi: ['string', 'uint64'],
  fields: ['cents'],
  adversary: '1/5',
  items: [],
} as const;
const attestation = attestationCodec.encode({
  magic: attestationMagic,
  version: 1,
  subject,
  statement: deriveStatement(await released4.report(subject.proof), subject, merkleTree).statement,
  list: { epoch: 0, time: 0, signers: [new Uint8Array(20)] },
  signatures: [],
});
const attested: typeof released4 = {
  ...released4,
  read: (path) => (path === 'row.attestation' ? attestation.slice() : released4.read(path)),
  report: (_, options) => released4.report(attestation, options),
};

export const everyKind: Record<FileKind, readonly [typeof released3, file: string]> = {
  receipt: [released3, 'early.receipt'],
  bundle: [released3, 'orders.receipts'],
  staged: [released4, 'join.receipt'],
  'state-proof': [released3, 'value.proof'],
  'table-proof': [released3, 'row.proof'],
  'table-history': [released4, 'bank.audit'],
  'answer-proof': [released3, 'answer.proof'],
  attestation: [attested, 'row.attestation'],
};
