/** What a submitter keeps of a job, so that others can verify it. */
import { programBytesMax } from '../../../protocol/params.ts';
import { readLinkedModules } from '../../program/linked-modules.ts';
import { encodeEnvelope } from '../../python/receipt/envelope.ts';

export type ReceiptFiles = {
  readonly receipt: Uint8Array;
  /** The program, if the receipt has neither the program nor its recipe. */
  readonly supplied?: Uint8Array;
};

/** @param proof - A receipt or a bundle, as the network issued it. */
export async function receiptFiles(
  proof: Uint8Array,
  program: Uint8Array | undefined,
): Promise<ReceiptFiles> {
  if (program === undefined || program.length <= programBytesMax) return { receipt: proof };
  const { envelopeVersion, recipeOf } = await import('../../python/receipt/receipt.ts');
  const recipe = await recipeOf(program, readLinkedModules);
  return recipe === null
    ? { receipt: proof, supplied: program }
    : { receipt: encodeEnvelope({ proof, recipe }, envelopeVersion(recipe)) };
}
