/** The command `spec`: prints a page of spec/desiderata/. */
import { readdirSync, readFileSync } from 'node:fs';
import { nearestWord } from '../../base/text.ts';
import { defineCommand } from '../frame/command.ts';
import { CliError, exitCodes } from '../frame/error.ts';
import { table } from '../frame/output.ts';

const folder = new URL('../../../spec/desiderata/', import.meta.url);

type SpecPage = {
  readonly word: string;
  /** The number at the start of the page's heading, such as `D1`. */
  readonly number: string;
  /** The first sentence of the page. */
  readonly summary: string;
  readonly text: string;
};

export const spec = defineCommand({
  name: 'spec',
  summary: 'Print a page of the specification, such as the one on consistency.',
  examples: [
    ['anwansi spec consistency', 'Show the consistency guarantees and their limits.'],
    ['anwansi spec D6.2', 'Find a page by its number.'],
    ['anwansi spec', 'List all pages.'],
  ],
  arguments: {
    word: { kind: 'text', optional: true, describe: 'The topic or number of a page.' },
  },
  run: async ({ output }, { word }) => {
    const pages = readPages();
    if (word === undefined) {
      const rows = pages.map((page) => [page.word, page.number, page.summary]);
      const document = pages.map(({ text: _, ...page }) => page);
      output.result({ pages: document }, table([['word', 'number', 'in short'], ...rows]));
      return;
    }
    const page = findPage(pages, word);
    if (page === undefined)
      throw new CliError({
        code: 'PAGE_UNKNOWN',
        message: `there is no page about ${word}`,
        hint: `${otherPages(pages, word)} \`anwansi spec\` lists all pages.`,
        exitCode: exitCodes.notFound,
      });
    output.result(page, page.text.trimEnd());
  },
});

/** Reads all pages, sorted by number. */
function readPages(): readonly SpecPage[] {
  return readdirSync(folder)
    .filter((file) => file.endsWith('.md'))
    .map((file) => {
      const text = readFileSync(new URL(file, folder), 'utf8');
      const [heading = '', , summary = ''] = text.split('\n');
      const number = heading.slice(2).split(':')[0]!;
      return { word: file.slice(0, -'.md'.length), number, summary, text };
    })
    .sort((a, b) => a.number.localeCompare(b.number, 'en', { numeric: true }));
}

/** Finds a page by its word (singular or plural) or its number. D6, 6 and D6.2 are the same page. */
function findPage(pages: readonly SpecPage[], asked: string): SpecPage | undefined {
  const wanted = asked.toLowerCase();
  const number = /^d?(\d+)(\.\d)?$/.exec(wanted)?.[1];
  return pages.find(
    (page) => page.word === wanted || `${page.word}s` === wanted || page.number === `D${number}`,
  );
}

/** Suggests alternatives: the pages that mention the word, such as `paxos`, or a similar page name. */
function otherPages(pages: readonly SpecPage[], asked: string): string {
  const wanted = asked.toLowerCase();
  const mention = pages.filter(({ text }) =>
    text
      .toLowerCase()
      .split(/[^a-z-]+/)
      .some((word) => word === wanted || word === `${wanted}s`),
  );
  if (mention.length > 0) return `See ${mention.map(({ word }) => word).join(', ')}.`;
  const names = pages.map(({ word }) => word);
  const meant = nearestWord(wanted, names);
  return meant === null ? 'No page has this word.' : `Did you mean ${meant}?`;
}
