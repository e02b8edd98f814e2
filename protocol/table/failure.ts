/** The reasons why a transition fails and leaves its table unchanged. */

/** Maximum length of a program's reason for a refusal or an error, in UTF-16 code units. */
export const tableReasonLengthMax = 200;

/** The row's key and the 1-based line of the batch are null unless they are known. */
export type TableFailure = {
  readonly code: string;
  readonly detail: string;
  readonly key: string | null;
  readonly line: number | null;
};

/** @param detail - Stored in the state, so its wording is sealed (test/compatibility/sealed-strings.test.ts). */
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
