// Goal: consistency, finality, liveness and the other properties each have a page on which every claim
// is backed by something that can be run.
// Method: match the claims of spec/desiderata/ with the rows of spec/claims.md, and look up each test,
// benchmark and rule that they name. A page or table with one planted fault must be reported.
import { existsSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { describe, expect, test } from 'vitest';
import { defaultLossExponent } from '../../node/base/defaults.ts';
import { spec } from '../../node/cli/help/spec.ts';
import { defaultAdversary, drawPlan } from '../../protocol/sampling/plan.ts';
import { runWords } from '../support/cli/command-line.ts';
import { projectFiles } from '../support/project-files.ts';

const root = fileURLToPath(new URL('../..', import.meta.url));
const folder = 'spec/desiderata';
const read = (path: string): string => readFileSync(join(root, path), 'utf8');

const namedTest = /`(test\/[\w./-]+)` ?((?:"[^"]+"(?:, )?)*)/g;
const placeholder = /%[sidfjo#]|\$[\w{]/;
const claimLabel = /^- \*\*(.+?)\.\*\* /;
const namedBenchmark = /`npm run bench -- (\w+)`/g;
/** Matches a measured figure: a number with a unit, or a decimal number. */
const figure =
  /(?<![\w.])\d[\d ,.]*(?:%|(?:ms|s|seconds|minutes|hops|[kKMG]i?B|bytes)\b)|(?<![\w.])\d+\.\d/;
const benchmarks = [...read('bench/main.ts').matchAll(/^ {2}(\w+): async \(\) =>/gm)].map(
  ([, name]) => name!,
);

const protocol = projectFiles('spec/protocol/*.md').map(read).join('\n');

/** Whether `cited` is a title or a case's `name` in `source`, or part of a parameterized title. */
function hasTitle(source: string, cited: string): boolean {
  return [...source.matchAll(/(?:\(\s*|\bname: )(['"`])(.+?)\1,/g)].some(([, , title = '']) =>
    placeholder.test(title) ? title.includes(cited) : title === cited,
  );
}

/** Reports the tests and benchmarks in `text` that do not exist or are not run. */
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
        if (placeholder.test(title)) faults.push(`a template title: ${title}`);
        else if (!hasTitle(source, title)) faults.push(`${path} has no test "${title}"`);
  }
  for (const [, name] of text.matchAll(namedBenchmark))
    if (!benchmarks.includes(name!)) faults.push(`no benchmark ${name}`);
  return faults;
}

const isShown = (text: string): boolean =>
  [namedTest, namedBenchmark].some((pattern) => text.search(pattern) >= 0);

const linesOf = (page: string, heading: string): string[] =>
  page.split(`## ${heading}\n`)[1]?.split('\n## ')[0]?.trim().split(/\n+/) ?? [];

const claimsOf = (page: string): string[] => [
  ...linesOf(page, 'What holds here'),
  ...linesOf(page, 'Machines and collections').filter((line) => line.startsWith('- ')),
];

/** Lists the problems of a page. docs.test.ts checks its links. */
function pageFaults(page: string): string[] {
  const faults = missing(page);
  const claims = claimsOf(page);
  if (claims.length === 0 && !page.startsWith('# D16:')) faults.push('no claims');
  for (const line of page.split('\n').filter((line) => !claims.includes(line)))
    if (figure.test(line.replace(/`[^`]*`|"[^"]*"/g, '')) && !isShown(line))
      faults.push(`a figure without its command: ${line}`);
  // D numbers the pages themselves.
  for (const [rule] of page.matchAll(/\b(?!D\d)[A-Z]{1,2}\d+\b/g))
    if (!protocol.includes(`**${rule}**`) && !protocol.includes(`* ${rule}:`))
      faults.push(`no rule ${rule}`);
  return faults;
}

/** Lists the problems of the table, which needs one row for each claim of `texts`, by file name. */
function tableFaults(table: string, texts: Readonly<Record<string, string>>): string[] {
  const faults = missing(table);
  const unmatched = Object.entries(texts).flatMap(([file, page]) => {
    const link = `[${/^# (\w+):/.exec(page)?.[1]}](desiderata/${file})`;
    return claimsOf(page).map((claim) => `${link} ${claimLabel.exec(claim)?.[1] ?? claim}`);
  });
  const [, ...rows] = table.matchAll(/^\| (.+?) \|(.*)\|$/gm);
  for (const [, claim = '', evidence = ''] of rows) {
    if (!isShown(evidence)) faults.push(`a row without a test: ${claim}`);
    if (unmatched.includes(claim)) unmatched.splice(unmatched.indexOf(claim), 1);
    else faults.push(`a row without a claim: ${claim}`);
  }
  return [...faults, ...unmatched.map((claim) => `a claim without a row: ${claim}`)];
}

const pages = projectFiles(`${folder}/*.md`).map((path) => basename(path));
const texts = Object.fromEntries(pages.map((file) => [file, read(join(folder, file))]));
const table = read('spec/claims.md');

test.each(pages)('%s cites existing rules and tests, and backs its figures', (file) => {
  expect(pageFaults(texts[file]!)).toEqual([]);
});

test('the table maps every claim to existing tests or benchmarks', () => {
  expect(tableFaults(table, texts)).toEqual([]);
});

test('the overview gives the lane sizes of the default plan, and where sampling starts', () => {
  const overview = texts['overview.md']!;
  const plan = (seats: number, adversary = defaultAdversary(seats)) =>
    drawPlan({ seats, adversary, lossExponent: defaultLossExponent, skippedViews: 0 });
  for (const seats of [4, 50, 64, 1000]) {
    const { adversarial, perLane } = plan(seats);
    expect(overview).toContain(`| ${seats} | ${adversarial + 1} | ${perLane} |`);
  }
  const sizes = Array.from({ length: 60 }, (_, i) => i + 4);
  const byDefault = sizes.find((seats) => !plan(seats).certain);
  const withMax = sizes.find((seats) => !plan(seats, 0).certain);
  expect(overview).toContain(`From ${byDefault} validators (${withMax} with \`--adversary max\`)`);
});

test('the overview, D16, fits on three printed pages of 500 words', () => {
  // Table bars and list dashes do not count as words.
  const fits = (page: string): boolean => page.match(/\S*\w\S*/g)!.length <= 3 * 500;
  expect(fits(texts['overview.md']!)).toBe(true);
  expect(fits('word '.repeat(1501))).toBe(false);
});

test('D1 to D15 each have a page, and D16 links to them all', () => {
  const numbers = pages.map((file) => /^# (D\d+): \S/.exec(read(join(folder, file)))?.[1]);
  const wanted = Array.from({ length: 16 }, (_, i) => `D${i + 1}`);
  expect(numbers.toSorted()).toEqual(['D0', ...wanted].toSorted());
  const overview = read(join(folder, pages[numbers.indexOf('D16')]!));
  for (const file of pages.filter((_, at) => numbers[at] !== 'D16'))
    expect(overview, file).toContain(`](${file})`);
});

test.each([
  ['no test file', '`test/poetry.test.ts` "rhymes"'],
  ['a figure without', 'It takes 783 ms.'],
  ['no rule', 'See C999.'],
])('reports a page with the fault: %s', (fault, line) => {
  expect(pageFaults(`${texts['state.md']}\n${line}\n`)).toEqual([expect.stringContaining(fault)]);
});

describe('a table with one fault', () => {
  const page = '# D1: Speed\n\n## What holds here\n\n- **Speed.** It is fast.\n';
  const row = (evidence: string) => `| [D1](desiderata/speed.md) Speed | ${evidence} |\n`;

  test.each([
    ['no test file', row('`test/poetry.test.ts`')],
    ['has no test', row('`test/spec/spec.test.ts` "rhymes"')],
    ['has no test', row('`test/spec/spec.test.ts` "every spec line"')],
    [
      'a template title',
      row('`test/simulation/tolerance.whole.test.ts` "matches the prediction with $crashed"'),
    ],
    ['a template title', row('`test/simulation/hostile.whole.test.ts` "leaders that are %s"')],
    ['no benchmark', row('`npm run bench -- poetry`')],
    ['a row without a test', row('obvious')],
    ['a row without a claim', row('`test/spec/spec.test.ts`').repeat(2)],
    ['a claim without a row', ''],
  ])('is reported: %s', (fault, rows) => {
    const faults = tableFaults(`| Claim | Tests |\n|---|---|\n${rows}`, { 'speed.md': page });
    expect(faults).toEqual([expect.stringContaining(fault)]);
  });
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
    expect((await run('fork')).err, 'its plural is there').toContain(
      'See consistency, finality, safety.',
    );
    expect((await run('poetry')).err).toContain('No page has this word.');
  });
});
