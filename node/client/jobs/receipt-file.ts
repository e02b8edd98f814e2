/** What a submitter keeps of a job, so that others can verify it. */
import { programBytesMax } from '../../../protocol/params.ts';
import { bundleBytesMax } from '../../../protocol/receipt/job/bundle.ts';
import { encodeEnvelope, withoutEnvelope } from '../../engines/python/receipt/envelope.ts';
import { readLinkedModules } from '../../program/linked-modules.ts';
import type { EngineContext } from './engine.ts';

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
  const { envelopeVersion, recipeOf } = await import('../../engines/python/receipt/receipt.ts');
  const recipe = await recipeOf(program, readLinkedModules);
  return recipe === null
    ? { receipt: proof, supplied: program }
    : { receipt: encodeEnvelope({ proof, recipe }, envelopeVersion(recipe)) };
}

/** The bundle that an incremental run continues; null if there is none. */
export async function earlierReceipts(
  since: string | undefined,
  { host }: EngineContext,
): Promise<Uint8Array | null> {
  if (since === undefined) return null;
  const read = (path: string) => host.readFile(path, bundleBytesMax);
  const earlier = (await read(since)) ?? (await read(`${since}.part`));
  return earlier === null || earlier === 'too-long' ? null : withoutEnvelope(earlier);
}
