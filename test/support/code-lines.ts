/** Counts the lines of a TypeScript file that are neither blank nor only a comment. */
import { parseAst } from 'vitest/node';

type Span = { readonly start: number; readonly end: number };

/** The nodes whose text may contain `//` or `/*` without starting a comment. */
const literalTypes: readonly unknown[] = ['Literal', 'TemplateElement'];

function collectLiterals(node: unknown, spans: Span[]): void {
  if (typeof node !== 'object' || node === null) return;
  if ('type' in node && literalTypes.includes(node.type)) spans.push(node as unknown as Span);
  else for (const child of Object.values(node)) collectLiterals(child, spans);
}

export function codeLineCount(source: string): number {
  const literals: Span[] = [];
  collectLiterals(parseAst(source, { lang: 'ts' }), literals);
  const characters = source.split('');
  for (const { start, end } of literals)
    for (let at = start; at < end; at++) if (characters[at] === '/') characters[at] = '_';
  // With the slashes of strings, templates and regular expressions masked, this finds exactly the comments.
  const code = characters
    .join('')
    .replace(/\/\/.*|\/\*[\s\S]*?\*\//g, (comment) => comment.replace(/.+/g, ''));
  return code.split('\n').filter((line) => line.trim() !== '').length;
}
