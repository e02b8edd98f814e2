/** The route that has validators sign statements of rows, with the encoding of its response. */
import { type CodecOf, codec } from '../../../protocol/codec/codec.ts';
import {
  bool,
  fixedBytes,
  list,
  type ShapeOf,
  struct,
  text,
  uint,
  union,
} from '../../../protocol/codec/schema.ts';
import { publicKeyBytes, seatCountMax, signatureBytes } from '../../../protocol/params.ts';
import {
  statementRequestBytesMax,
  statementRequestCodec,
  trieStatementRequestCodec,
} from '../../../protocol/receipt/table/statement.ts';
import { cborType } from '../schemas.ts';
import { cborContent, type RouteDeclarations } from './declaration.ts';

const answerShape = union({
  signed: struct({ signature: fixedBytes(signatureBytes) }),
  refused: struct({ reason: text(800), isTransient: bool }),
});
export type StatementAnswer = ShapeOf<typeof answerShape>;
export const statementAnswerCodec = codec('answer about a statement', 4_096, answerShape);

export const statementAnswersCodec = codec(
  'answers about a statement',
  4_096 * seatCountMax,
  list(
    struct({ seat: uint(seatCountMax - 1), key: fixedBytes(publicKeyBytes), answer: answerShape }),
    seatCountMax,
  ),
);
export type StatementAnswers = CodecOf<typeof statementAnswersCodec>;

export const statementDeclarations = {
  statements: {
    method: 'post',
    path: '/v1/statements',
    summary: 'Ask the validators to sign statements of one row, or of all rows of a page',
    body: {
      types: [cborType],
      bytesMax: statementRequestBytesMax,
      codecs: [statementRequestCodec, trieStatementRequestCodec],
    },
    answers: {
      200: {
        description: 'The answers so far, once a quorum has signed or all have answered.',
        content: cborContent,
      },
    },
    problems: [404, 429],
    changesNothing: true,
  },
} as const satisfies RouteDeclarations;
