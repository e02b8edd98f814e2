/** The reasons why a transition fails and leaves its table unchanged. */
import { nullable, type ShapeOf, struct, text, uint } from '../codec/schema.ts';
import { sizedText } from '../machine/value.ts';

/** Maximum length of a program's reason for a refusal or an error, in UTF-16 code units. */
export const tableReasonLengthMax = 200;

export const tableFailureShape = struct({
  code: text(64),
  detail: sizedText(3 * tableReasonLengthMax),
  /** The row's key and the 1-based line of the batch, if they are known. */
  key: nullable(sizedText(200)),
  line: nullable(uint(2 ** 32)),
});
export type TableFailure = ShapeOf<typeof tableFailureShape>;

/** @param detail - Stored in the state, so its wording is sealed (test/sealed-strings.test.ts). */
export function tableFailure(code: string, detail = ''): TableFailure {
  return { code, detail, key: null, line: null };
}

/** Aborts a transition. The failure is the same on every seat, so it is part of their result. */
export class TableFault extends Error {
  readonly failure: TableFailure;

  constructor(failure: TableFailure) {
    super(failure.code);
    this.failure = failure;
  }
}
