/** Generates the reference of error and exit codes. */
import { codeCatalogue } from '../../node/base/codes.ts';
import { exitCodeMeanings } from '../../node/base/exit-codes.ts';
import { inlineCode, page, table } from './markdown.ts';

export function codesPage(): string {
  return page('Codes', 'node/base/code-table.ts and node/base/exit-codes.ts', [
    'All codes in messages, JSON documents and receipts. `anwansi explain CODE` prints the same text. Whatever the code, [only an id or a stored ticket](tables.md#retrying-and-canceling) makes it safe to repeat a write that may have been applied.',
    table(
      ['code', 'meaning', 'cause', 'what to do', 'exit'],
      codeCatalogue.map(({ code, meaning, cause, remedy, exitCode }) => [
        inlineCode(code),
        meaning,
        cause,
        remedy,
        String(exitCode ?? ''),
      ]),
    ),
    '## Exit codes',
    table(
      ['exit', 'meaning'],
      exitCodeMeanings.map(([exit, meaning]) => [String(exit), meaning]),
    ),
  ]);
}
