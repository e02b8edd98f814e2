/** Finds the globals that a script uses, and warns about any that programs do not have. */
import { readFile } from 'node:fs/promises';
import { SourceMap } from 'node:module';
import { join } from 'node:path';
import { type Bundle, isOfPackage, packageOfFile, rebundle } from './bundle.ts';
import { polyfillNames } from './polyfills.ts';

/** Node and browser globals that are searched for in packages as well as in the author's files. */
const hostNames = [
  ...['Buffer', 'process', 'Intl', 'crypto', 'performance', 'fetch', 'XMLHttpRequest', 'WebSocket'],
  ...['setTimeout', 'setInterval', 'setImmediate', 'queueMicrotask', 'WebAssembly', 'WeakRef'],
  ...['Blob', 'ReadableStream', 'TransformStream', 'AbortController', 'DOMParser', 'document'],
];

/** Methods that behave differently than in Node, and how. */
const methodWarnings: Readonly<Record<string, string>> = {
  localeCompare: 'compares by code point, so that "Z" comes before "a"',
  toLocaleString: 'ignores locales: numbers get no thousands separators',
  fromAsync: 'is missing from Array, since a program cannot wait',
  rawJSON: 'is missing from JSON',
};

/** Words that have a special meaning to the language or the bundler. */
const ownWords = new Set(
  `break case catch class const continue debugger default delete do else enum export extends false
  finally for function if import in instanceof new null return super switch this throw true try typeof
  var void while with await yield let static implements interface package private protected public
  undefined NaN Infinity require module exports arguments eval __proto__`.split(/\s+/),
);
/** Maximum number of distinct words examined in the author's files. A data file may have far more. */
const wordCountMax = 20_000;

/** The first use of a name in a file. */
type NameUse = { readonly name: string; readonly file: string; readonly line: number };

export type UsedNames = {
  /** Globals, and properties that may belong to `globalThis`. */
  readonly mentioned: ReadonlySet<string>;
  /** Uses of globals in files that do not test them with `typeof`. */
  readonly unguarded: readonly NameUse[];
  readonly methods: readonly NameUse[];
};

/** Finds the used names by bundling the script again, with a marker on each undeclared name. */
export async function usedNames(bundled: Bundle): Promise<UsedNames> {
  const words = new Set([...polyfillNames, ...hostNames]);
  for (const file of bundled.files.filter((one) => !isOfPackage(one) && /\.[cm]?[jt]s$/.test(one)))
    for (const [word] of (await sourceOf(bundled, file)).matchAll(/(?<![\w$.])[A-Za-z_$][\w$]*/g))
      if (words.size < wordCountMax && !ownWords.has(word)) words.add(word);
  const properties = [...polyfillNames, ...Object.keys(methodWarnings)];
  const marks = (names: Iterable<string>, kind: string): Record<string, string> =>
    Object.fromEntries([...names].map((name) => [name, `anwansi$${kind}$${name}`]));
  const { code, sourceMap } = await rebundle(bundled, {
    define: marks(words, 'global'),
    mangleProps: new RegExp(`^(${properties.join('|')})$`),
    mangleQuoted: true,
    mangleCache: marks(properties, 'property'),
  });
  const map = new SourceMap(JSON.parse(sourceMap));
  const uses = { global: new Map<string, NameUse>(), property: new Map<string, NameUse>() };
  const guarded = new Set<string>();
  for (const [row, text] of code.split('\n').entries())
    for (const found of text.matchAll(/(?<=(typeof )?)anwansi\$(global|property)\$([\w$]+)/g)) {
      const [, guard, kind, name = ''] = found;
      const entry = map.findEntry(row, found.index);
      if (!('originalSource' in entry)) continue;
      const key = `${name} ${entry.originalSource}`;
      if (guard !== undefined) guarded.add(key);
      const some = uses[kind as keyof typeof uses];
      if (!some.has(key))
        some.set(key, { name, file: entry.originalSource, line: entry.originalLine + 1 });
    }
  const named = [...uses.property.values()];
  return {
    mentioned: new Set([...uses.global.values(), ...named].map(({ name }) => name)),
    unguarded: [...uses.global].flatMap(([key, use]) => (guarded.has(key) ? [] : [use])),
    methods: named.filter(({ name, file }) => name in methodWarnings && !isOfPackage(file)),
  };
}

function sourceOf({ folder }: Bundle, file: string): Promise<string> {
  // A machine's entry module is generated and has no file.
  return readFile(join(folder, file), 'utf8').catch(() => '');
}

/**
 * The globals whose absence must fail a call even inside `try`. These are the globals that the
 * author's files use and that the script never tests for existence.
 */
export function neededNames({ unguarded }: UsedNames, { code }: Bundle): string[] {
  const own = new Set(unguarded.filter(({ file }) => !isOfPackage(file)).map(({ name }) => name));
  const asked = code.matchAll(/(?:typeof |(?:globalThis|self)(?:\??\.|\[")|"(?=\w+"in ))([\w$]+)/g);
  for (const [, name] of asked) own.delete(name!);
  return [...own];
}

/** @param missing - The names that do not exist, each with a reason or an empty string. */
export function nameWarnings(
  { unguarded, methods }: UsedNames,
  missing: Readonly<Record<string, string>>,
): string[] {
  const warnings: string[] = [];
  const packages = new Map<string, Set<string>>();
  for (const { name, file, line } of unguarded) {
    if (!Object.hasOwn(missing, name)) continue;
    const owner = packageOfFile(file);
    const why = missing[name] === '' ? '' : ` (${missing[name]})`;
    if (owner === undefined) warnings.push(`${file}:${line}: there is no ${name}${why}`);
    else if (hostNames.includes(name))
      packages.set(owner, (packages.get(owner) ?? new Set<string>()).add(name));
  }
  for (const { name, file, line } of methods)
    warnings.push(`${file}:${line}: ${name} ${methodWarnings[name]}`);
  for (const [owner, names] of packages)
    warnings.push(
      `parts of ${owner} need APIs that programs do not have, and throw if you use them: ${[...names].join(', ')}`,
    );
  return warnings;
}
