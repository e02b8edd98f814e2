/** The routes of attestations, with the encodings of their bodies. */
import { z } from '@hono/zod-openapi';
import {
  attestRequestShape,
  holderShape,
  seatSignaturesShape,
  signedListShape,
  subjectBytesMax,
} from '../../../protocol/attest/formats.ts';
import { type CodecOf, codec } from '../../../protocol/codec/codec.ts';
import {
  bytesUpTo,
  fixedBytes,
  list,
  type ShapeOf,
  struct,
  text,
  union,
} from '../../../protocol/codec/schema.ts';
import { publicKeyBytes, seatCountMax } from '../../../protocol/params.ts';
import { cborBody, cborContent, type RouteDeclarations } from './declaration.ts';

export const refusalLengthMax = 1_000;
const responseBytesMax = 64 * 1024 * 1024;
const responseHeadsMax = 2 ** 21;

export const attestBodyCodec = codec(
  'request for an attestation',
  subjectBytesMax + 1_024,
  struct({ request: attestRequestShape, subject: bytesUpTo(subjectBytesMax) }),
);
export type AttestBody = CodecOf<typeof attestBodyCodec>;

export const seatAnswerShape = union({
  signed: struct({ signatures: seatSignaturesShape }),
  refused: struct({ code: text(64), reason: text(4 * refusalLengthMax) }),
  waiting: struct<Record<never, never>>({}),
});
export type SeatAnswer = ShapeOf<typeof seatAnswerShape>;

export const seatAnswersCodec = codec(
  'answers of validators',
  responseBytesMax,
  list(struct({ key: fixedBytes(publicKeyBytes), answer: seatAnswerShape }), 2 * seatCountMax),
  responseHeadsMax,
);
export type SeatAnswers = CodecOf<typeof seatAnswersCodec>;

export const signedListsCodec = codec(
  'signer lists',
  responseBytesMax,
  struct({ lists: list(signedListShape, 65_536), peerId: holderShape }),
  responseHeadsMax,
);
export type NodeLists = CodecOf<typeof signedListsCodec>;

export const attestationDeclarations = {
  attest: {
    method: 'post',
    path: '/v1/attestations',
    summary: 'Ask the validators to sign the result of a query, or the row of a table',
    body: cborBody(attestBodyCodec),
    answers: { 200: { description: 'The answer of each validator.', content: cborContent } },
    problems: [404, 429],
  },
  signerLists: {
    method: 'get',
    path: '/v1/signer-lists',
    summary:
      'The signer list that was current in an epoch, and all later ones; by default only the latest',
    query: z.strictObject({
      epoch: z
        .string()
        .regex(/^\d{1,15}$/, 'the number of an epoch')
        .optional(),
    }),
    answers: {
      200: {
        description:
          'The lists with their signatures, oldest first, and the peer id to name in a request.',
        content: cborContent,
      },
    },
    problems: [404],
  },
} as const satisfies RouteDeclarations;
