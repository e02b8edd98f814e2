/** Refuses a file that cannot be attested before the verifier runs its program. */
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { type Genesis, genesisCodec } from '../../../protocol/ledger/genesis.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { isStaged, readStaged } from '../../../protocol/receipt/job/staged.ts';
import { auditTableProof } from '../../../protocol/receipt/table/audit.ts';
import { isTableProof } from '../../../protocol/receipt/table/proof.ts';
import { sqlQuestionOf } from '../../engines/sql/question.ts';
import { notAttestable } from './statement.ts';

/** Returns the genesis that the file claims. @throws AttestError ATTEST_KIND */
export function checkAttestable(proof: Uint8Array): Genesis {
  const claimed = claimedGenesis(proof);
  const genesis = claimed && tryDecode(genesisCodec, claimed);
  if (!genesis) throw notAttestable();
  return genesis;
}

function claimedGenesis(proof: Uint8Array): Uint8Array | undefined {
  if (isTableProof(proof)) return auditTableProof(proof, null).state?.proof?.genesis;
  // The verifier runs no program for a staged receipt.
  if (isStaged(proof))
    return tryDecode(receiptCodec, readStaged(proof).value?.stages[0]?.[0] ?? proof)?.genesis;
  const receipt = tryDecode(receiptCodec, proof);
  return receipt && sqlQuestionOf(receipt.program, receipt.job.job.parameters)?.query
    ? receipt.genesis
    : undefined;
}
