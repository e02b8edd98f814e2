/** Matches a table name in a query to the given files, when the name cannot be looked up on disk. */
import type { InputFile } from '../../program/input.ts';
import { tablePath } from './table.ts';

/** Drops files such as _SUCCESS and _metadata, which Spark and Hive put next to the data. */
export function dataFiles(files: readonly InputFile[]): readonly InputFile[] {
  const beside = /(^|\/)_(SUCCESS|(common_)?metadata|(started|committed)_)/;
  return files.filter(({ name, isFound }) => !(isFound && beside.test(name)));
}

/** The folder that the user specified for a file. */
export function rootOf({ path, name }: InputFile): string {
  return path.slice(0, -name.length);
}

/**
 * The files whose path or folder matches the most trailing components of the name, without duplicates.
 */
export function filesNamed(table: string, files: readonly InputFile[]): readonly InputFile[] {
  const score = (path: string): number => matchedDepth(table, path);
  const scores = files.map((file) =>
    Math.max(score(file.path), file.isFound ? score(rootOf(file)) : 0),
  );
  const best = scores.reduce((most, one) => Math.max(most, one), 1);
  const found = files.filter((_, at) => scores[at] === best);
  return [...new Map(found.map((file) => [file.path, file])).values()];
}

/** The number of trailing components of a path that match a table's name. */
function matchedDepth(table: string, path: string): number {
  const wanted = partsOf(table);
  const parts = partsOf(path);
  // The numbers of components that the patterns so far can have matched, in ascending order.
  let ends = [0];
  const other = wanted.findIndex((pattern) => {
    ends =
      pattern === '**'
        ? range(ends[0]!, parts.length)
        : ends.filter((at) => at < parts.length && fits(pattern, parts[at]!)).map((at) => at + 1);
    return ends.length === 0;
  });
  return other < 0 ? wanted.length : other;
}

export function isPattern(name: string): boolean {
  return /[*?[{]/.test(tablePath(name));
}

/** Whether a name selects these files in several places, as `sales.csv` also selects `old/sales.csv`. */
export function isScattered(table: string, files: readonly GivenFile[]): boolean {
  const placeOf = (file: InputFile): string => {
    const isByFolder =
      file.isFound && matchedDepth(table, rootOf(file)) >= matchedDepth(table, file.path);
    const path = isByFolder ? rootOf(file) : file.path;
    return partsOf(path).slice(matchedDepth(table, path)).join('/');
  };
  const places = new Set(files.filter(({ dataSet }) => dataSet === undefined).map(placeOf));
  return places.size > 1 && !table.includes('**');
}

/** A file of the user, with the name of its data set if it is from one. */
export type GivenFile = InputFile & { readonly dataSet?: string };

/** The files of the data set with the table's name, or else those whose path matches that name. */
export function filesOfTable(table: string, files: readonly GivenFile[]): readonly InputFile[] {
  const own = files.filter(
    ({ dataSet }) => dataSet?.toLowerCase() === tablePath(table).toLowerCase(),
  );
  return own.length > 0 ? own : filesNamed(table, files);
}

/** Like {@link filesOfTable}, but `sales.csv` leaves `old/sales.csv` to a table of that name. */
export function ownFiles(
  table: string,
  tables: readonly { readonly name: string }[],
  files: readonly GivenFile[],
): readonly InputFile[] {
  const found = filesOfTable(table, files);
  if (!isScattered(table, found)) return found;
  const ending = `${partsOf(table).join('/')}/`;
  const longer = tables.filter(({ name }) => partsOf(name).join('/').startsWith(ending));
  const taken = new Set(longer.flatMap(({ name }) => filesNamed(name, found)));
  return taken.size === found.length ? found : found.filter((file) => !taken.has(file));
}

/** The tables that have the name of a file or folder, apart from its location, extension and letter case. */
export function tablesLike<Table extends { readonly name: string }>(
  path: string,
  tables: readonly Table[],
): readonly Table[] {
  return tables.filter(({ name }) => stemOf(name) === stemOf(path));
}

/** Whether a file, or the folder in which it was found, has a name like the table's. */
export function resembles(file: InputFile, { name }: { readonly name: string }): boolean {
  return [file.path, ...(file.isFound ? [rootOf(file)] : [])].map(stemOf).includes(stemOf(name));
}

function stemOf(path: string): string {
  const base = (partsOf(path)[0] ?? '').normalize('NFKC').toLowerCase();
  return base.replace(/\.(gz|zstd?)$/, '').replace(/\.[a-z]+$/, '');
}

/** Names files that were given one by one, as by a shell, by their path below the table's folder. */
export function namedBelow(table: string, files: readonly InputFile[]): readonly InputFile[] {
  const parts = partsOf(table);
  const depth = parts.findLastIndex(isPattern) + 1;
  const isFixed = depth > 0 && !parts.includes('**');
  return files.map((file) => {
    const own = partsOf(file.path);
    const count = isFixed ? depth : own.indexOf(parts[depth] ?? '');
    return file.isFound || count < 1
      ? file
      : { ...file, name: own.slice(0, count).reverse().join('/') };
  });
}

/** The components of a path or of a table's name, last one first. */
function partsOf(path: string): string[] {
  return tablePath(path)
    .split(/[/\\]/)
    .filter((part) => part !== '' && part !== '.')
    .reverse();
}

/** The pattern may be untrusted, so it is not turned into a regular expression. */
function fits(pattern: string, name: string): boolean {
  if (pattern === name || !isPattern(pattern)) return pattern === name;
  const letters = [...name];
  return endsOfMatches(pattern, letters, [0]).includes(letters.length);
}

/** Where a pattern with `*`, `?`, `[a-z]` and `{a,b}` can end, if it begins at one of `starts`. */
function endsOfMatches(
  pattern: string,
  letters: readonly string[],
  starts: readonly number[],
): readonly number[] {
  let ends = starts;
  for (const [token] of pattern.matchAll(/\{[^{}]*\}|\[[^[\]]+\]|./gsu)) {
    if (ends.length === 0) break;
    if (token === '*') ends = range(Math.min(...ends), letters.length);
    else if (token.length > 1 && token.startsWith('{'))
      ends = [
        ...new Set(
          token
            .slice(1, -1)
            .split(',')
            .flatMap((one) => endsOfMatches(one, letters, ends)),
        ),
      ];
    else
      ends = ends
        .filter((at) => at < letters.length && fitsLetter(token, letters[at]!))
        .map((at) => at + 1);
  }
  return ends;
}

function fitsLetter(token: string, letter: string): boolean {
  const [, negation, members] = /^\[([!^]?)(.+)\]$/su.exec(token) ?? [];
  if (members === undefined) return token === '?' || token === letter;
  const isMember = [...members.matchAll(/(.)(?:-(.))?/gsu)].some(
    ([, low, high = low]) => low! <= letter && letter <= high!,
  );
  return isMember === (negation === '');
}

function range(first: number, last: number): number[] {
  return Array.from({ length: last - first + 1 }, (_, at) => first + at);
}
