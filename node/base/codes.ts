/** The catalog of error and status codes, which are defined in `code-table.ts`. */
import { codeTable } from './code-table.ts';
import { type ExitCode, exitCodes } from './exit-codes.ts';

export type CodeEntry = {
  readonly code: string;
  readonly meaning: string;
  readonly cause: string;
  readonly remedy: string;
  /** The exit code of a command that fails with this error; null if no command does. */
  readonly exitCode: ExitCode | null;
};

/** All codes, in alphabetical order. */
export const codeCatalogue: readonly CodeEntry[] = Object.entries(codeTable).map(
  ([code, [meaning, cause, remedy, exit]]) => ({
    code,
    meaning,
    cause,
    remedy,
    exitCode: exit === null ? null : exitCodes[exit],
  }),
);

const byCode = new Map(codeCatalogue.map((entry) => [entry.code, entry]));

export function codeEntry(code: string): CodeEntry | undefined {
  return byCode.get(code);
}
