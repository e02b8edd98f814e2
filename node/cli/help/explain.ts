/** The command `explain`: describes an error code or a status code. */

import { distance as editDistance } from 'fastest-levenshtein';
import { type CodeEntry, codeCatalogue, codeEntry } from '../../base/codes.ts';
import { defineCommand } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import { table } from '../frame/output.ts';

export const explain = defineCommand({
  name: 'explain',
  summary: 'Explain an error or status code, and how to fix the problem.',
  examples: [
    ['anwansi explain STORE_LOCKED', 'Explain one code.'],
    ['anwansi explain out-of-fuel', 'Explain a failure reason from a receipt.'],
    ['anwansi explain', 'List all codes.'],
  ],
  arguments: {
    code: { kind: 'text', optional: true, describe: 'A code from a message.' },
  },
  run: async ({ output }, { code }) => {
    if (code === undefined) {
      const rows = codeCatalogue.map((entry) => [entry.code, entry.meaning]);
      output.result({ codes: codeCatalogue.map(document) }, table([['code', 'meaning'], ...rows]));
      return;
    }
    const entry = codeEntry(code.toUpperCase().replaceAll('-', '_'));
    if (entry === undefined) {
      const near = nearestCodes(code);
      throw new CliError({
        code: 'CODE_UNKNOWN',
        message: `there is no code ${code}`,
        hint:
          near.length > 0
            ? `Did you mean ${near.join(' or ')}?`
            : 'See `anwansi explain` for the list of all codes.',
        exitCode: exitCodes.notFound,
      });
    }
    output.result(document(entry), explainEntry(entry));
  },
});

function document({ code, meaning, cause, remedy, exitCode }: (typeof codeCatalogue)[number]) {
  return { code, meaning, cause, remedy, exit_code: exitCode };
}

// Formats a code's entry, and suggests corrections for a misspelled code.

/** Maximum number of suggestions for an unknown code. */
const suggestionCountMax = 3;

/** Formats the catalog entry of a code. */
export function explainEntry({ code, meaning, cause, remedy, exitCode }: CodeEntry): string {
  return [
    code,
    `  what   ${meaning}`,
    `  why    ${cause}`,
    `  remedy ${remedy}`,
    exitCode === null ? '  exit   none (this code does not end a command)' : `  exit   ${exitCode}`,
  ].join('\n');
}

/** Codes that are similar to the given one, most similar first. */
export function nearestCodes(asked: string): readonly string[] {
  const wanted = asked.toUpperCase().replaceAll('-', '_');
  const reach = Math.max(2, Math.floor(wanted.length / 3));
  return codeCatalogue
    .map(({ code }) => ({ code, distance: code.includes(wanted) ? 1 : editDistance(wanted, code) }))
    .filter(({ distance }) => wanted !== '' && distance <= reach)
    .sort((a, b) => a.distance - b.distance || (a.code < b.code ? -1 : 1))
    .slice(0, suggestionCountMax)
    .map(({ code }) => code);
}
