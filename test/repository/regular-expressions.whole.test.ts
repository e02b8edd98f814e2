// Goal: no regular expression takes quadratic or exponential time on a long run of one character.
// Method: parse the sources, and analyze each pattern with scslre. It can miss inputs that repeat a longer
// string, and the inserted parts of a template count as one letter.
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { analyse } from 'scslre';
import { expect, test } from 'vitest';
import { parseAst } from 'vitest/node';
import { projectFiles } from '../support/project-files.ts';

const root = join(import.meta.dirname, '../..');

/** Slow patterns that only see short text: the file, a part of the pattern, and the limit. */
const bounded = [
  ['node/client/preflight/laws/text.ts', '(00)+$', 'a seed'],
  ['node/engines/reader/cells/dates.ts', '0*$', '64 characters'],
  ['node/engines/sql/planner/duckdb/arithmetic.ts', '[)\\s]+$', '80 characters'],
  ['node/verifier/sql/query-facts.ts', '\\[[^\\]]*\\]', 'a query of 32 KiB'],
  ['pages/audit/result.ts', '(?:\\d{3})+$', '60 digits'],
  ['protocol/wasm/source.ts', '^(\\w+ ?)??', '256 characters'],
] as const;

type SyntaxNode = {
  readonly regex?: { readonly pattern: string; readonly flags: string };
  readonly callee?: { readonly name?: string };
  readonly arguments?: readonly SyntaxNode[];
  readonly value?: string;
  readonly quasi?: SyntaxNode;
  readonly quasis?: readonly {
    readonly value: { readonly raw: string; readonly cooked: string };
  }[];
};

/** The text of a string, a template or a `String.raw` template. */
function textOf({ value, quasi, quasis }: SyntaxNode = {}): string {
  const parts =
    quasi?.quasis?.map((part) => part.value.raw) ?? quasis?.map((part) => part.value.cooked);
  return value ?? parts?.join('x').replaceAll('{x,x}', '+') ?? '';
}

function slowPatterns(code: string, lang: 'ts' | 'tsx' = 'ts'): string[] {
  const slow: string[] = [];
  const check = (source: string, flags: string): void => {
    if (analyse({ source, flags }, { maxReports: 1 }).reports.length > 0) slow.push(source);
  };
  const visit = (node: SyntaxNode): void => {
    if (node.regex) check(node.regex.pattern, node.regex.flags);
    if (node.callee?.name === 'RegExp')
      check(textOf(node.arguments![0]), textOf(node.arguments![1]));
    for (const child of Object.values(node))
      if (child && typeof child === 'object') visit(child as SyntaxNode);
  };
  visit(parseAst(code, { lang }) as SyntaxNode);
  return slow;
}

test('only patterns for short text are slow', () => {
  const found = projectFiles('{protocol,node,pages}/**/*.{ts,tsx,mjs}').flatMap((path) => {
    const code = readFileSync(join(root, path), 'utf8');
    return slowPatterns(code, path.endsWith('.tsx') ? 'tsx' : 'ts').map((source) => [path, source]);
  });
  expect(found).toEqual(bounded.map(([path, part]) => [path, expect.stringContaining(part)]));
});

test.each([
  ['/0+$/', '/(?<!0)0+$/'],
  ['/^\\d+\\.?\\d*$/', '/^\\d+(\\.\\d*)?$/'],
  ['new RegExp(`^(a+)+$`)', 'new RegExp(`^a+$`)'],
  ['new RegExp(String.raw`\\s*,`)', "new RegExp('\\\\s*,', 'y')"],
])('%s is slow, and %s is not', (slow, fast) => {
  expect(slowPatterns(slow)).toHaveLength(1);
  expect(slowPatterns(fast)).toEqual([]);
});
