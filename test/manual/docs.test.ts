// Goal: the architecture page names files that exist, and the manual's links resolve.
// Method: look up every path, link and anchor.
import { existsSync, readFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { describe, expect, test } from 'vitest';
import { brokenLinks } from '../support/links.ts';
import { projectFiles } from '../support/project-files.ts';

const root = new URL('../..', import.meta.url).pathname;

/** The paths on a page that do not exist. A path is any text in backticks that contains a slash. */
function missingPaths(page: string): string[] {
  const named = [...page.matchAll(/`(\w[\w.-]*\/[\w./-]*)`/g)].map(([, path]) => path!);
  return named.filter((path) => !existsSync(join(root, path)));
}

test.each(['docs/architecture.md', 'docs/code-map.md', 'SECURITY.md'])(
  '%s names files and folders that exist',
  (path) => {
    const page = readFileSync(join(root, path), 'utf8');
    expect(missingPaths(page)).toEqual([]);
    expect(missingPaths(`${page} \`node/poetry.ts\`, \`a / b\``)).toEqual(['node/poetry.ts']);
  },
);

test('each row of the code map names files of its folder', () => {
  const rows = readFileSync(join(root, 'docs/code-map.md'), 'utf8').matchAll(
    /^\| `(.*\/)[\w-]+\.ts` \|(.*)/gm,
  );
  const named = [...rows].flatMap(([, folder, text]) =>
    [...text!.matchAll(/`([\w-]+\.ts)`/g)].map(([, name]) => `${folder}${name}`),
  );
  expect(named).toContain('protocol/ledger/tables/lifecycle.ts');
  expect(named.filter((path) => !existsSync(join(root, path)))).toEqual([]);
});

test('the index of the manual links to every page', () => {
  const index = readFileSync(join(root, 'docs/README.md'), 'utf8');
  const pages = projectFiles('docs/*.md', 'docs/*/*.md')
    .filter((path) => path !== 'docs/README.md')
    .filter((path) => !path.startsWith('docs/decisions/'))
    .map((path) => relative('docs', path));
  expect(pages).toContain('guides/sql.md');
  expect(pages).toContain('compatibility.md');
  expect(pages.filter((page) => !index.includes(`](${page})`))).toEqual([]);
});

describe('relative links of the manual', () => {
  test('lead to files and anchors that exist', () => {
    const pages = projectFiles(
      '*.md',
      '{bench,programs,contracts-sim}/*.md',
      '{spec,docs}/**/*.md',
    );
    expect(pages).toContain('docs/reference/codes.md');
    expect(pages).toContain('CHANGELOG.md');
    const broken = pages.flatMap((path) =>
      brokenLinks(path, readFileSync(join(root, path), 'utf8')).map((link) => `${path}: ${link}`),
    );
    expect(broken).toEqual([]);
  });

  test('are reported if the file or the anchor is missing', () => {
    const good = ['../../README.md#status', '#exit-codes', '../images', 'https://example.org/a'];
    const bad = ['README.md', '../../README.md#poetry', '#install'];
    const page = [...good, ...bad].map((link) => `[\`a\`](${link})`).join(' ');
    expect(brokenLinks('docs/reference/codes.md', `## Exit codes\n${page} \`a[0](b)\``)).toEqual(
      bad,
    );
  });
});
