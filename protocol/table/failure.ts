/** Why a transition leaves its table as it was. */
import { nullable, type ShapeOf, struct, text, uint } from '../codec/schema.ts';
import { sizedText } from '../machine/value.ts';

/** UTF-16 units of what a program says of a refusal or an error. */
export const tableReasonLengthMax = 200;

export const tableFailureShape = struct({
  code: text(64),
  detail: sizedText(3 * tableReasonLengthMax),
  /** The row, and the line of the batch from 1 on, where they are known. */
  key: nullable(sizedText(200)),
  line: nullable(uint(2 ** 32)),
});
export type TableFailure = ShapeOf<typeof tableFailureShape>;

export function tableFailure(code: string, detail = ''): TableFailure {
  return { code, detail, key: null, line: null };
}

/** Ends the work on a transition. It is the same on every seat, and so part of their result. */
export class TableFault extends Error {
  readonly failure: TableFailure;

  constructor(failure: TableFailure) {
    super(failure.code);
    this.failure = failure;
  }
}
