/** Warns a person about the validators who signed a proof or a snapshot. */
import type { Signers } from '../../protocol/receipt/signers.ts';
import { counted } from './text.ts';

export function validatorWarnings(signers: readonly Signers[]): readonly string[] {
  return [...new Set(signers.flatMap(warningsAbout))];
}

/** Has one sentence for each of `signerSentences`, whose wording is fixed. */
function warningsAbout(signers: Signers): readonly string[] {
  const { seats, joined, left, lastEpoch, takeover, confirmedEpoch } = signers;
  const mayHaveLeft = signers.mayHaveLeft && !signers.isDevelopment;
  const advice = `Use a newer trust file${confirmedEpoch === undefined ? ', or update yours by verifying a recent receipt with --renew, then one from another node with --renew --confirm' : ''}.`;
  const warnings: string[] = [];
  if (joined > 0) {
    const { seats: needed, tokens } = takeover!;
    const cost =
      tokens === 0n
        ? ''
        : `, and adding that many takes ${tokens} tokens in bonds (validators from the genesis have none), plus their admission if the network requires it`;
    warnings.push(
      `${joined} of the ${seats} validators joined after your trust file was written. ` +
        `Anyone who controls ${counted(needed, 'validator')} can take over the network${cost}.`,
    );
  }
  if (lastEpoch !== null)
    warnings.push(
      `The validator set changed after epoch ${lastEpoch}, so the signers of this file may have nothing at stake. ` +
        'Ask a node to issue the file again with current signatures, for example with `anwansi job receipt`.',
    );
  else if (left > 0)
    warnings.push(
      `This file relies on ${counted(left, 'validator')} that left after your trust file was written and may have nothing at stake. ` +
        advice,
    );
  else if (mayHaveLeft)
    warnings.push(
      'Your trust file is more than two epochs old, so the signers of this file may have left the network. ' +
        advice,
    );
  if (confirmedEpoch !== undefined && (left > 0 || mayHaveLeft))
    warnings.push(
      `Your trust file's renewal after epoch ${confirmedEpoch} comes from a single source, and does not count yet. To confirm it, verify a newer proof from another node with --renew --confirm.`,
    );
  return warnings;
}
