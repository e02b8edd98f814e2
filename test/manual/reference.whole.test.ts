// Goal: the generated reference pages match the code, and cover the whole public interface.
// Method: generate the pages, compare them with the files, and look up commands, flags and exports.
// The compiler checks the examples of the library.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { libraryPages } from '../../packaging/reference/library.ts';
import { prose, table } from '../../packaging/reference/markdown.ts';
import { generatePages, stalePages } from '../../packaging/reference/pages.ts';
import { typeErrorsOf } from '../support/manual/type-errors.ts';
import { commandsOf } from '../support/released/surface.ts';

const root = join(import.meta.dirname, '../..');
const pages = await generatePages();

/** The text between a heading and the next one. */
const sectionOf = (page: string, heading: string): string | undefined =>
  pages[page]!.split(/^##+ /m).find((section) => section.startsWith(`${heading}\n`));

test('the reference pages are up to date', () => {
  expect(stalePages(pages), 'Pages in docs/reference/ are stale. Run `npm run docs`.').toEqual([]);
});

test('a page is stale if it has changed, is missing or is left over', () => {
  const { 'library/react.md': _, ...others } = pages;
  const changed = { ...others, 'http.md': `${pages['http.md']}A new route.\n`, 'missing.md': '' };
  expect(stalePages(changed)).toEqual(['http.md', 'missing.md', 'library/react.md']);
});

test('the section of each command names all of its flags', async () => {
  const flags = (await commandsOf(root)).filter(([name]) => name.startsWith('flag '));
  expect(flags.length).toBeGreaterThan(100);
  for (const [name] of flags) {
    const [, command, flag] = /^flag (.*) (\S+)$/.exec(name)!;
    const text = sectionOf('commands.md', command!)! + sectionOf('commands.md', 'Global options');
    expect(text, name).toMatch(new RegExp(`${flag}[ \`]`));
  }
});

test('the page of each entry point but the core links to everything that it exports at run time', async () => {
  const { exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  for (const [entry, file] of Object.entries<string>(exports)) {
    // A pattern is not a module, and importing a worker would start it.
    if (entry === '.' || /\*|worker/.test(entry)) continue;
    const page = pages['library.md']!.split(`[\`anwansi${entry.slice(1)}\`](`)[1]!.split(')')[0]!;
    for (const name of Object.keys(await import(join(root, file))))
      expect(pages[page], entry).toContain(`[\`${name}\`](`);
  }
});

test('the page of the core has what the manual imports, and no part of a node', () => {
  for (const name of ['hex', 'portableKeys'])
    expect(pages['library/anwansi.md']).toContain(`## function \`${name}\``);
  expect(pages['library/anwansi.md']).not.toContain('applyBlock');
});

test('the examples of the library have no type errors, but one with a mistake has', () => {
  const text = Object.values(pages).join('');
  const found = text.matchAll(/^\*\*Example:\*\*\n\n```ts\n(.*?)^```/gms);
  const examples = [...found].map(([, code]) => code!);
  expect(examples, 'Put each @example into a ```ts block.').toHaveLength(
    text.split('**Example:**').length - 1,
  );
  const payment = examples.find((code) => code.includes('shop.pay({'))!;
  const [mistake, ...errors] = typeErrorsOf([payment.replace('30', "'30'"), ...examples]);
  for (const [at, code] of examples.entries()) expect(errors[at], code).toEqual([]);
  expect(mistake).toEqual(["Type 'string' is not assignable to type 'number'."]);
});

test('the pages do not contain the path of the checkout', () => {
  expect(Object.keys(pages).filter((name) => pages[name]!.includes(`${root}/`))).toEqual([]);
});

test('an export without a doc comment is an error', () => {
  const bare = { id: '1', name: 'Bare', kind: 'type', signature: '', comment: '' } as const;
  const entries = [{ name: 'anwansi/client', summary: '', exports: [bare] }];
  expect(() => libraryPages(entries)).toThrow('Add a doc comment to: Bare');
});

test('help text is escaped in tables, and empty columns are left out', () => {
  expect(table(['A', 'B'], [[prose('<a> *.csv `<b>|c` --out'), '']])).toBe(
    '| A |\n| --- |\n| \\<a> \\*.csv `<b>\\|c` `--out` |',
  );
});

test('the HTTP page describes nested fields with their comments', () => {
  expect(pages['http.md']).toMatch(/`provisional\.lanes\[\]\.votes` \| integer \| Votes for/);
});
