// Goal: running the commands of the pages below inside a clone leaves `git status` clean.
// Method: check every file or folder that these commands write against .gitignore.
import { expect, test } from 'vitest';
import { parseBlocks, readPage } from '../support/manual/page.ts';

const ignored = readPage('.gitignore').split('\n');
const isIgnored = (name: string): boolean =>
  [`/${name}`, `/${name}/`, name.replace(/^.*(?=\.[^.]+$)/, '*')].some((line) =>
    ignored.includes(line),
  );

/** The paths that the commands on a page explicitly write to. */
function written(page: string): string[] {
  const blocks = parseBlocks(page).filter(({ language }) => language === 'sh');
  const names = blocks.flatMap(({ text }) => [
    ...text.matchAll(
      /(?:^[^#\n]*? > |--(?:out|outFile|receipt|report|data-dir|keep) )([\w./-]+)/gm,
    ),
  ]);
  return names.map(([, name]) => name!);
}

test.each([
  ['README.md', []],
  ['docs/start/install.md', []],
  ['docs/guides/receipts.md', ['audit.html']],
  ['docs/reference/example-programs.md', ['pets.txt', 'readings.csv', 'ab.csv', 'lines.wasm']],
])('%s', (file, expected) => {
  const names = written(readPage(file));
  expect(names).toEqual(expect.arrayContaining(expected));
  expect(names.filter((name) => !isIgnored(name))).toEqual([]);
});

test('detects an output file that .gitignore does not cover', () => {
  const names = written(
    '```sh\nanwansi run a --out b.json --receipt c.receipt\ncat d > e.txt\n```\n',
  );
  expect(names).toEqual(['b.json', 'c.receipt', 'e.txt']);
  expect(names.filter((name) => !isIgnored(name))).toEqual(['b.json', 'e.txt']);
});
