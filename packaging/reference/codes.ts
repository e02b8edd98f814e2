/** Generates the reference of error and exit codes. */
import { type CodeEntry, codeCatalogue } from '../../node/base/codes.ts';
import { exitCodeMeanings, exitCodes } from '../../node/base/exit-codes.ts';
import { inlineCode, page, table } from './markdown.ts';

/** A remedy for refuted evidence is given only once if at least this many codes have it. */
const sharedUsesMin = 4;

/** Whether a code only tells another node why its message was rejected. Its reader has nothing to do. */
const isInternal = ({ code, exitCode, remedy }: CodeEntry): boolean =>
  remedy.startsWith('Nothing to do') &&
  (exitCode === null || /^(BLOCK|PRESENCE|READY)_/.test(code));

/** A cause with a number states a limit, which a reader may look for before the error occurs. */
const meaningOf = ({ meaning, cause }: CodeEntry): string =>
  /\b\d/.test(cause) ? `${meaning} ${cause}` : meaning;

export function codesPage(): string {
  const listed = codeCatalogue.filter((entry) => !isInternal(entry));
  const byRemedy = Map.groupBy(listed, ({ remedy }) => remedy);
  const isFailedCheck = ({ exitCode, remedy }: CodeEntry): boolean =>
    exitCode === exitCodes.refuted && byRemedy.get(remedy)!.length >= sharedUsesMin;
  return page('Codes', 'node/base/code-table.ts and node/base/exit-codes.ts', [
    'This page lists the codes in messages, JSON documents and receipts. `anwansi explain CODE` also gives the likely cause of each. It explains the codes with which nodes reject each other’s messages too, which need no action and are left out here.',
    'Whatever the code, [only an id or a stored ticket](tables.md#retrying-and-canceling) makes it safe to repeat a write that may have been applied.',
    table(
      ['code', 'meaning', 'what to do', 'exit'],
      listed
        .filter((entry) => !isFailedCheck(entry))
        .map((entry) => [
          inlineCode(entry.code),
          meaningOf(entry),
          entry.remedy,
          String(entry.exitCode ?? ''),
        ]),
    ),
    '## Damaged or forged evidence',
    `These codes name the check that a receipt, a proof or a certificate has failed, and give exit code ${exitCodes.refuted}. The file was changed, or was not issued by an honest node. Do not rely on it, and get a new copy from a node.`,
    table(
      ['code', 'meaning'],
      listed.filter(isFailedCheck).map((entry) => [inlineCode(entry.code), meaningOf(entry)]),
    ),
    '## Exit codes',
    table(
      ['exit', 'meaning'],
      exitCodeMeanings.map(([exit, meaning]) => [String(exit), meaning]),
    ),
  ]);
}
