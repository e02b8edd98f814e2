/** The format of a file that has a receipt or a bundle, and the recipe of its Python program. */
import { codec, tryDecode } from '../../../../protocol/codec/codec.ts';
import { bytesUpTo, struct, text, uint } from '../../../../protocol/codec/schema.ts';
import { largeProgramBytesMax } from '../../../../protocol/params.ts';
import { bundleBytesMax, isBundle } from '../../../../protocol/receipt/job/bundle.ts';
import { frontVersion } from '../../../../protocol/receipt/magic.ts';
import {
  type CheckOutcome,
  cannotTell,
  fails,
  holds,
} from '../../../../protocol/receipt/verdict.ts';

const magics = { receipt: 'anwansi-python-receipt', bundle: 'anwansi-python-bundle' } as const;

const envelopeVersions = [1, 2];

export type RecipeEnvelope = { readonly proof: Uint8Array; readonly recipe: Uint8Array };

const envelopeCodec = codec(
  'envelope',
  bundleBytesMax + 2 * largeProgramBytesMax,
  struct({
    magic: text(magics.receipt.length),
    version: uint(2, 1),
    proof: bytesUpTo(bundleBytesMax),
    recipe: bytesUpTo(largeProgramBytesMax),
  }),
);

const magicFor = (proof: Uint8Array): string => (isBundle(proof) ? magics.bundle : magics.receipt);

/** What an envelope of any version says that it contains; null for other bytes. */
export function envelopeKind(bytes: Uint8Array): keyof typeof magics | null {
  if (frontVersion(bytes, magics.receipt) !== null) return 'receipt';
  return frontVersion(bytes, magics.bundle) === null ? null : 'bundle';
}

/** @param version - 2 for packed modules, which a verifier that knows only 1 would take for damage. */
export function encodeEnvelope({ proof, recipe }: RecipeEnvelope, version: 1 | 2 = 1): Uint8Array {
  return envelopeCodec.encode({ magic: magicFor(proof), version, proof, recipe });
}

/** Null if the bytes do not start like an envelope. */
export function readEnvelope(bytes: Uint8Array): CheckOutcome<RecipeEnvelope> | null {
  const kind = envelopeKind(bytes);
  if (kind === null) return null;
  const version = frontVersion(bytes, magics[kind]);
  if (!envelopeVersions.includes(version!))
    return cannotTell('RECEIPT_VERSION', `the file has version ${version}, not 1 or 2`);
  const envelope = tryDecode(envelopeCodec, bytes);
  return envelope === null || envelope.magic !== magicFor(envelope.proof)
    ? fails('RECEIPT_MALFORMED', 'the file is truncated or damaged')
    : holds(`a ${kind} with a recipe`, envelope);
}

/** The receipt or bundle in an envelope. Any other bytes are returned unchanged. */
export function withoutEnvelope(bytes: Uint8Array): Uint8Array {
  return readEnvelope(bytes)?.value?.proof ?? bytes;
}
