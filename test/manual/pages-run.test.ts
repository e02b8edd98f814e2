// Goal: CI runs every tutorial and guide that has code, and a page that is wrong fails its test.
// Method: look for each page's path in the tests that follow pages. Follow small pages with one mistake each.
import { afterAll, expect, test } from 'vitest';
import { blocksOf, parseBlocks, readPage } from '../support/manual/page.ts';
import { Terminal } from '../support/manual/terminal.ts';
import { projectFiles } from '../support/project-files.ts';

const pages = projectFiles('docs/{start,guides}/*.md').filter((page) => blocksOf(page).length > 0);
const sources = projectFiles(
  'test/manual/*.whole.test.ts',
  // These run a page on a setup that they need anyway.
  'test/integration/jobs/sql.whole.test.ts',
  'test/integration/jobs/attest.whole.test.ts',
  'test/support/attest/scenario.ts',
).map(readPage);

/** Comments do not count, and neither do tests that only `test:long` runs. */
function pagesNotRun(texts: readonly string[]): string[] {
  const code = texts.join('\n').replace(/^ *\/\/[^\n]*|\.runIf\(isLong\).*?^\}?\);/gms, '');
  return pages.filter((page) => !code.includes(`'${page}'`));
}

test('each tutorial and guide with code has a test that CI runs', () => {
  expect(pagesNotRun(sources), 'follow these in test/manual/*.whole.test.ts').toEqual([]);
});

test.each(['', '// follow(PAGE)', 'test.runIf(isLong)(name, () => {\n  follow(PAGE);\n});'])(
  'a page is reported if its test is %j',
  (source) => {
    const page = 'docs/guides/mirror.md';
    const others = sources.map((text) => text.replaceAll(page, ''));
    expect(pagesNotRun([...others, source.replace('PAGE', `'${page}'`)])).toEqual([page]);
  },
);

const terminal = new Terminal();
afterAll(terminal.close);
const sample = `~~~text notes/a.txt
one
~~~

~~~sh
cd notes
word='two # words'
cat a.txt - <<END
$word
END
echo 3 |
  tr 3 4   # 4
~~~

~~~
one
two # words
~~~

~~~sh exits 1
false
~~~`.replaceAll('~', '`');

test('a terminal saves files, and keeps its folder and variables between commands', async () => {
  expect(await terminal.follow(parseBlocks(sample))).toBe(2);
});

test.each([
  ['# 4', '# 3'],
  ['one\ntwo', 'one\nsix'],
  [' exits 1', ''],
  ['false', 'true'],
])('a page fails if %j becomes %j', async (right, wrong) => {
  await expect(terminal.follow(parseBlocks(sample.replace(right, wrong)))).rejects.toThrow();
});
