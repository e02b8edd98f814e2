/** Finds the network that a file says it is from, so that its claim can be read without a trust file. */

import { withoutEnvelope } from '../../node/engines/python/receipt/envelope.ts';
import { readAttestation } from '../../node/verifier/attest/file.ts';
import { type FileKind, fileKindOf } from '../../node/verifier/kinds.ts';
import { tryDecode } from '../../protocol/codec/codec.ts';
import { tiers } from '../../protocol/job/job.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { readBundle } from '../../protocol/receipt/job/bundle.ts';
import { receiptCodec } from '../../protocol/receipt/job/receipt.ts';
import { stagedCodec } from '../../protocol/receipt/job/staged.ts';
import { answerProofCodec } from '../../protocol/receipt/state/answer-proof.ts';
import { stateProofCodec } from '../../protocol/receipt/state/proof.ts';
import { tableHistoryCodec } from '../../protocol/receipt/table/history-proof.ts';
import { tableProofCodec } from '../../protocol/receipt/table/proof.ts';
import { decodeRowsProof } from '../../protocol/receipt/table/rows-proof.ts';
import { statementFileCodec } from '../../protocol/receipt/table/statement.ts';
import { checkpointOf, devPolicy, type Trust } from '../../protocol/receipt/trust/trust.ts';

/** The first part with a genesis in each kind of file. */
const firstParts: Record<FileKind, (bytes: Uint8Array) => Uint8Array | undefined> = {
  receipt: withoutEnvelope,
  bundle: (bytes) => readBundle(withoutEnvelope(bytes)).value?.segments[0]?.receipt,
  staged: (bytes) => tryDecode(stagedCodec, bytes)?.stages[0]?.[0],
  'state-proof': (bytes) => bytes,
  'table-proof': (bytes) => (tryDecode(tableProofCodec, bytes) ?? decodeRowsProof(bytes))?.state,
  statement: (bytes) => bytes,
  'table-history': (bytes) => tryDecode(tableHistoryCodec, bytes)?.head,
  'answer-proof': (bytes) => tryDecode(answerProofCodec, bytes)?.proofs[0],
  attestation: (bytes) => {
    const proof = readAttestation(bytes).value?.subject.proof;
    return proof && firstParts[fileKindOf(proof)!](proof);
  },
};

/** Anyone can invent a network, so never show the verdict that this gives. Null for a damaged file. */
export function claimedNetwork(bytes: Uint8Array): Trust | null {
  const kind = fileKindOf(bytes);
  const first = kind && firstParts[kind](bytes);
  const part =
    first &&
    (tryDecode(receiptCodec, first) ??
      tryDecode(stateProofCodec, first) ??
      tryDecode(statementFileCodec, first)?.seats);
  const genesis = part && tryDecode(genesisCodec, part.genesis);
  return genesis ? checkpointOf(genesis, { ...devPolicy, tiers }) : null;
}
