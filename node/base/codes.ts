/** The catalog of error codes, read from docs/reference/codes.md. */
import { readFileSync } from 'node:fs';
import type { ExitCode } from './exit-codes.ts';

export type CodeEntry = {
  readonly code: string;
  readonly meaning: string;
  readonly cause: string;
  readonly remedy: string;
  /** The exit code of a command that fails with this error; null if no command does. */
  readonly exitCode: ExitCode | null;
};

const page = readFileSync(new URL('../../docs/reference/codes.md', import.meta.url), 'utf8');

/** The rows of docs/reference/codes.md, in alphabetical order. */
export const codeCatalogue: readonly CodeEntry[] = page
  .split('\n')
  .filter((line) => line.startsWith('| `'))
  .map((line) => {
    const cells = line.slice(2).split(/(?<!\\)\|/);
    const [code, meaning, cause, remedy, exit] = cells.map((cell) =>
      cell.trim().replaceAll('\\|', '|'),
    );
    const exitCode = exit === '' ? null : (Number(exit) as ExitCode);
    return {
      code: code!.replaceAll('`', ''),
      meaning: meaning!,
      cause: cause!,
      remedy: remedy!,
      exitCode,
    };
  });

const byCode = new Map(codeCatalogue.map((entry) => [entry.code, entry]));

export function codeEntry(code: string): CodeEntry | undefined {
  return byCode.get(code);
}
