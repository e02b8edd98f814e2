// Goal: consistency, finality, liveness and the other properties each have a page on which every claim
// is backed by something that can be run.
// Method: read the pages of spec/desiderata/ and look up each test, benchmark and link that they name.
// A page with one planted fault must be reported.
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { spec } from '../node/cli/help/spec.ts';
import { runWords } from './support/cli/command-line.ts';

const root = fileURLToPath(new URL('..', import.meta.url));
const folder = 'spec/desiderata';
const read = (path: string): string => readFileSync(join(root, path), 'utf8');

const namedTest = /`(test\/[\w./-]+)` ((?:"[^"]+"(?:, )?)+)/g;
const namedBenchmark = /`npm run bench -- (\w+)`/g;
/** Matches a measured figure: a number with a unit, or a decimal number. */
const figure =
  /(?<![\w.])\d[\d ,.]*(?:%|(?:ms|s|seconds|minutes|hops|[kKMG]i?B|bytes)\b)|(?<![\w.])\d+\.\d/;
const benchmarks = [...read('bench/main.ts').matchAll(/^ {2}(\w+): async \(\) =>/gm)].map(
  ([, name]) => name!,
);

/** The test and group titles in a source file, including the `name` fields of table rows. */
function titlesOf(source: string): ReadonlySet<string> {
  const found = source.matchAll(/(?:\(\s*|\bname: )(['"`])(.+?)\1,/g);
  return new Set([...found].map(([, , title]) => title!));
}

/** Reports the tests, benchmarks and links in `text` that do not exist or are not run. */
function missing(text: string): string[] {
  const faults: string[] = [];
  for (const [, path = '', titles = ''] of text.matchAll(namedTest)) {
    // vitest.config.ts runs every file with this suffix in `npm test` or `npm run test:long`.
    const source = path.endsWith('.test.ts') && existsSync(join(root, path)) ? read(path) : null;
    if (source === null) faults.push(`no test file ${path}`);
    else if (/\b(?:test|describe)\.(?:skip|todo|only|runIf(?!\(isLong\)))/.test(source))
      faults.push(`${path} leaves tests out`);
    else
      for (const [, title = ''] of titles.matchAll(/"([^"]+)"/g))
        if (!titlesOf(source).has(title)) faults.push(`${path} has no test "${title}"`);
  }
  for (const [, name] of text.matchAll(namedBenchmark))
    if (!benchmarks.includes(name!)) faults.push(`no benchmark ${name}`);
  for (const [, link = ''] of text.matchAll(/\]\(([^)#]+)[^)]*\)/g))
    if (!existsSync(join(root, folder, link))) faults.push(`no page ${link}`);
  return faults;
}

const isShown = (text: string): boolean =>
  [namedTest, namedBenchmark].some((pattern) => text.search(pattern) >= 0);

/** Lists the problems of a page. */
function faultsOf(page: string): string[] {
  const faults = missing(page);
  const blocks = page.split(/\n\n|\n(?=[-|] )/);
  for (const block of blocks)
    if (figure.test(block.replace(/`[^`]*`|"[^"]*"/g, '')) && !isShown(block))
      faults.push(`a figure without its command: ${block}`);
  const claims = /^## What holds here\n([\s\S]*?)^## /m.exec(page)?.[1];
  if (claims === undefined && !/^# D16:/.test(page)) faults.push('no claims');
  for (const claim of claims?.trim().split(/\n+/) ?? [])
    if (!isShown(claim)) faults.push(`a claim without its test: ${claim}`);
  return faults;
}

const pages = readdirSync(join(root, folder)).filter((file) => file.endsWith('.md'));

test.each(pages)('%s backs its claims and figures with existing tests and benchmarks', (file) => {
  expect(faultsOf(read(join(folder, file)))).toEqual([]);
});

test('D1 to D15 each have a page, and D16 links to them all', () => {
  const numbers = pages.map((file) => /^# ([AD]\d+): \S/.exec(read(join(folder, file)))?.[1]);
  const wanted = Array.from({ length: 16 }, (_, i) => `D${i + 1}`);
  expect(numbers.toSorted()).toEqual(['A1', ...wanted].toSorted());
  const overview = read(join(folder, pages[numbers.indexOf('D16')]!));
  for (const file of pages.filter((_, at) => numbers[at] !== 'D16'))
    expect(overview, file).toContain(`](${file})`);
});

test.each([
  ['Test: `test/poetry.test.ts` "rhymes".', 'no test file'],
  ['Test: `test/desiderata.test.ts` "rhymes".', 'has no test'],
  ['Figure: `npm run bench -- poetry`.', 'no benchmark'],
  ['See [that](poetry.md).', 'no page'],
  ['It takes 783 ms.', 'a figure without'],
  ['It is fast.', 'a claim without'],
])('reports the claim %s', (claim, fault) => {
  expect(faultsOf(`## What holds here\n\n- ${claim}\n\n## Next\n`).join()).toContain(fault);
});

describe('anwansi spec', () => {
  const run = (...words: string[]) => runWords([spec], ['spec', ...words]);

  test('prints a page by name or number, and lists all pages', async () => {
    const page = read(`${folder}/consistency.md`);
    for (const word of ['consistency', 'Consistency', 'D1', 'd1.2', '1'])
      expect((await run(word)).out).toBe(page);
    const { out } = await run();
    for (const file of pages) expect(out).toContain(file.slice(0, -'.md'.length));
    const { document } = await run('--json');
    expect(document.data.pages).toHaveLength(pages.length);
  });

  test('suggests pages for a misspelled or related word', async () => {
    const { exitCode, err } = await run('finalty');
    expect(exitCode).toBe(3);
    expect(err).toContain('Did you mean finality?');
    expect((await run('FLP')).err).toContain('See consistency, liveness.');
    expect((await run('fork')).err, 'its plural is there').toContain('See consistency, finality.');
    expect((await run('poetry')).err).toContain('No page has this word.');
  });
});
