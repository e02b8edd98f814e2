/** Finds what a Python file imports and defines, without running it and without the engine. */
import { sourceText } from '../../engines/python/source.ts';

export type Outline = {
  /** Dotted names that may be modules. Relative ones begin with their dots. */
  readonly imports: readonly string[];
  /** False only if no statement can bind the name. */
  readonly mayDefine: (name: string) => boolean;
  /** Whether the first parameter of `map` is named `rows`. */
  readonly takesRows: boolean;
  /** The first line that calls `map` as if it were the built-in function; null if there is none. */
  readonly builtinMapLine: number | null;
};

const commentOrString =
  /#.*|("""|''')(?:\\[\s\S]|[^\\])*?(?:\1|\\?$)|(["'])(?:\\[\s\S]|[^\\\n])*?(?:\2|(?=\n)|\\?$)/g;
const importStatement =
  /(?:^|[;:])[ \t]*(?:from\b[ \t]*([.\p{ID_Continue}]+)[ \t]+)?import\b[ \t]*(\([^()]*\)|[^;\n]*)/gmu;
const builtinMapCall =
  /map\((?<!(?:[\w.]|def +)map\()\s*(lambda\b|(int|float|str|len|abs|Decimal|\w+\.\w+)\s*,)/;

export function outline(source: Uint8Array): Outline {
  const lines = (sourceText(source) ?? new TextDecoder().decode(source)).replace(
    commentOrString,
    (text) => text.replace(/[^\n]+/g, ' '),
  );
  const code = lines.replaceAll('\\\n', ' ');
  const imports: string[] = [];
  const bound = new Set<string>();
  for (const [, from, list] of code.matchAll(importStatement))
    for (const part of list!.replace(/[()]/g, '').split(',')) {
      const words = part.trim().split(/\s+/);
      if (words[0] === '') continue;
      bound.add(words.at(-1)!);
      imports.push(`${from?.replace(/[^.]$/, '$&.') ?? ''}${words[0]}`);
    }
  const call = builtinMapCall.exec(lines);
  return {
    imports,
    mayDefine: (name) =>
      bound.has(name) ||
      bound.has('*') ||
      new RegExp(
        `\\bdef\\s+${name}\\b|^[\\w, \\t]*\\b${name}\\b((?!\\b${name}\\b)[\\w, ])*(:.*)?=`,
        'm',
      ).test(code),
    takesRows: /^def\s+map\s*\(\s*rows\b/m.test(code),
    builtinMapLine: call && lines.slice(0, call.index).split('\n').length,
  };
}
