/** The format of a proof of what a machine would answer: a message, a program, and state proofs. */
import { type Codec, codec } from '../../codec/codec.ts';
import { bytesUpTo, list, type ShapeOf, struct, text, uint } from '../../codec/schema.ts';
import { messageShape } from '../../machine/value.ts';
import { programBytesMax } from '../../params.ts';
import { frontVersion } from '../magic.ts';

export const answerProofMagic = 'anwansi-answer-proof';
export const answerProofVersion = 1;
const bytesMax = 256 * 1024 * 1024;

const answerProofShape = struct({
  magic: text(23),
  version: uint(answerProofVersion, answerProofVersion),
  message: messageShape,
  program: bytesUpTo(programBytesMax),
  /** The machine; the entries and revocations that the step depends on; the machine again. */
  proofs: list(bytesUpTo(bytesMax), 512, 2),
});

/** The proof does not contain the answer: the reader runs the step. @see spec/protocol/machine.md */
export type AnswerProof = ShapeOf<typeof answerProofShape>;
export const answerProofCodec: Codec<AnswerProof> = codec(
  'answer proof',
  bytesMax,
  answerProofShape,
);

/** Whether a file starts like an answer proof of any version. */
export function isAnswerProof(bytes: Uint8Array): boolean {
  return frontVersion(bytes, answerProofMagic) !== null;
}
