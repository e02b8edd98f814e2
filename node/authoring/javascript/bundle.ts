/** Bundles the author's files into one script, and records the source line of each part. */

import { existsSync, realpathSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { join, relative, resolve } from 'node:path';
import { decode } from '@jridgewell/sourcemap-codec';
import { type BuildOptions, build, type Message } from 'esbuild';
import { buildFailed, type ProgramSources, sourceless } from '../languages/compiler.ts';
import { definitionFlags, definitionScript } from './definition-module.ts';
import { portablePaths, shownPath } from './portable-paths.ts';
import { providedModules, withoutProvidedModules } from './provided-modules.ts';
import { runtimeFolder } from './runtime-files.ts';

type BundleStart = Pick<BuildOptions, 'entryPoints' | 'stdin'>;

/** What is needed to bundle a program's files. */
type BundlePlan = {
  readonly folder: string;
  readonly start: BundleStart;
  /** The files that the `browser` field of a package replaces with nothing; null to bundle by real paths. */
  readonly disabled: ReadonlySet<string> | null;
  /** Constants that replace global names. */
  readonly flags?: BuildOptions['define'];
};

export type Bundle = BundlePlan & {
  /** An ES module without imports. */
  readonly code: string;
  readonly exports: readonly string[];
  /** The files that went into it, relative to `folder`. */
  readonly files: readonly string[];
  /**
   * A compact source map with four numbers per part: its line and column, the index of its source
   * file, and its source line, which is 0 for packages. Each number is a delta from the previous part,
   * except for the first column of a line.
   */
  readonly pieces: readonly number[];
  readonly sourceMap: string;
  /** The bytes of `code` that come from each file that was read. */
  readonly bytesByFile: ReadonlyMap<string, number>;
};

/** Bundles a program with the real paths of its files. */
export async function plainBundle({ sources: [source], entry }: ProgramSources): Promise<Bundle> {
  if (!existsSync(join(source, entry))) throw sourceless(source, entry);
  const start = { entryPoints: [`./${entry}`] };
  return rebundle({ folder: resolve(source), start, disabled: null });
}

/** The same files under portable names. A plugin cannot ask whether a file is disabled, but a plain bundle shows it. */
function portableBundle({ folder, start, bytesByFile }: Bundle): Promise<Bundle> {
  const real = realpathSync(folder);
  const marked = [...bytesByFile.keys()].flatMap(
    (path) => /^\(disabled\):(.*)/.exec(path)?.[1] ?? [],
  );
  return rebundle({
    folder: real,
    start,
    disabled: new Set(marked.map((path) => resolve(real, path))),
  });
}

export function isDefinition({ files }: Bundle): boolean {
  return files.includes('anwansi:table/define.ts');
}

async function definitionBundle(
  plain: Bundle,
  { entry, isTable }: ProgramSources,
): Promise<Bundle> {
  const { exports, folder } = plain;
  const flaw = [
    !isTable && 'a definition needs "table": true in program.json',
    !exports.includes('default') && 'write "export default defineTable(data, {…})"',
    (exports.includes('transact') || exports.includes('step')) &&
      'a definition cannot also export transact or step, because they would bypass its rules',
  ].find(Boolean);
  if (flaw) throw buildFailed(`the build of ${entry}`, flaw);
  const { code } = await rebundle(plain, { plugins: [withoutProvidedModules] });
  const start = startOf(definitionScript(entry, code), folder);
  return rebundle({ ...plain, start, flags: definitionFlags(code) });
}

/** @throws AuthoringError PROGRAM_BUILD_FAILED with locations in the author's files, PROGRAM_PROJECT */
export async function bundle(recipe: ProgramSources): Promise<Bundle> {
  const { entry, isTable = false } = recipe;
  const plain = await portableBundle(await plainBundle(recipe));
  if (isDefinition(plain)) return definitionBundle(plain, recipe);
  if (isTable && !plain.exports.includes('step') && !plain.exports.includes('transact'))
    throw buildFailed(
      `the build of ${entry}`,
      'the program of a table must export a transact or step function: write "export function transact(message, db, context) {…"',
    );
  const isJobOrMachine = plain.exports.includes('map') || plain.exports.includes('step');
  if (!isTable && !isJobOrMachine && plain.exports.includes('transact'))
    throw buildFailed(
      `the build of ${entry}`,
      'only the program of a table can export transact: put "table": true into program.json',
    );
  if (isTable || !plain.exports.includes('step') || plain.exports.includes('map')) return plain;
  // Include the kind checks only if they are used, so that changing them does not alter other
  // programs.
  const hasKinds = plain.exports.includes('valueKinds');
  const kinds = hasKinds ? await readFile(kindsLibrary, 'utf8') : '';
  const contents = `${await readFile(machineLibrary, 'utf8')}${kinds}
    import * as program from './${entry}';
    export const render = ${hasKinds ? 'checkedRenderOf' : 'renderOf'}(program);
    export function map() { throw new Error('this is a machine: use anwansi machine create'); }
    export { map as combine };`;
  return rebundle({ ...plain, start: startOf(contents, plain.folder) });
}

const machineLibrary = new URL('machine.js', runtimeFolder);
const kindsLibrary = new URL('kinds.js', runtimeFolder);

function startOf(contents: string, folder: string): BundleStart {
  return { stdin: { contents, resolveDir: folder, sourcefile: 'anwansi' } };
}

/**
 * A script with only `combine` and `render`, without the packages that they do not use. Returns null
 * for a machine, or if a file is imported only for side effects on which they might rely.
 */
export async function valueBundle(whole: Bundle, entry: string): Promise<Bundle | null> {
  const { folder, exports } = whole;
  if (whole.start.stdin !== undefined || !exports.includes('combine')) return null;
  const names = ['combine', 'combine as map', ...exports.filter((name) => name === 'render')];
  const start = startOf(`export { ${names.join()} } from './${entry}';`, folder);
  const made = await rebundle({ ...whole, start }, {}, { sideEffects: false });
  return made.hasBareImport ? null : made;
}

/** The package that a file belongs to, if any. */
export function packageOfFile(path: string): string | undefined {
  return /^.*node_modules\/((?:@[^/]+\/)?[^/]+)/m.exec(path)?.[1];
}

export function isOfPackage(path: string): boolean {
  return /(^|[\\/])node_modules[\\/]|^anwansi:/.test(path);
}

/**
 * Bundles the same files with additional options.
 * @throws AuthoringError PROGRAM_BUILD_FAILED
 */
export async function rebundle(
  { folder, start, disabled, flags }: BundlePlan,
  more: Pick<
    BuildOptions,
    'charset' | 'define' | 'lineLimit' | 'mangleCache' | 'mangleProps' | 'mangleQuoted' | 'plugins'
  > = {},
  ofPackages?: { readonly sideEffects: boolean },
): Promise<Bundle & { readonly hasBareImport: boolean }> {
  try {
    const { outputFiles, metafile, warnings } = await build({
      absWorkingDir: folder,
      ...start,
      metafile: true,
      outfile: join(folder, 'program.js'),
      bundle: true,
      write: false,
      format: 'esm',
      // No built-in modules. From packages, use the web worker build, since a worker has no DOM
      // either.
      platform: 'browser',
      mainFields: ['browser', 'module', 'main'],
      conditions: ['worker', 'module'],
      target: 'es2023',
      // A program cannot await.
      supported: { 'top-level-await': false },
      // The program embeds its own source text.
      minifyWhitespace: true,
      legalComments: 'none',
      // The engine and source maps count columns in different units, except in ASCII.
      charset: 'ascii',
      sourcemap: 'external',
      sourcesContent: false,
      // A tsconfig in a parent folder would change the program. An empty one stops esbuild from
      // searching.
      tsconfigRaw: {},
      logLevel: 'silent',
      ...more,
      plugins: [
        ...(more.plugins ?? [providedModules]),
        ...(disabled === null ? [] : [portablePaths(disabled, ofPackages)]),
      ],
      define: { 'process.env.NODE_ENV': '"production"', ...flags, ...more.define },
    });
    const map = outputFiles.find(({ path }) => path.endsWith('.map'));
    const code = outputFiles.at(-1);
    const sourceMap = JSON.parse(map!.text) as {
      readonly sources: readonly string[];
      readonly mappings: string;
    };
    const files = sourceMap.sources.map(shownPath);
    const kept = Object.values(metafile.outputs).at(-1)!.inputs;
    const sizes = Object.keys(metafile.inputs).map(
      (path) => [shownPath(path), kept[path]?.bytesInOutput ?? 0] as const,
    );
    return {
      folder,
      start,
      disabled,
      flags,
      bytesByFile: new Map(sizes),
      files,
      code: code!.text,
      sourceMap: JSON.stringify({ ...sourceMap, sources: files }),
      exports: Object.values(metafile.outputs).flatMap((output) => output.exports),
      pieces: piecesOf(sourceMap.mappings, files.map(isOfPackage)),
      hasBareImport: warnings.some(({ id }) => id === 'ignored-bare-import'),
    };
  } catch (error) {
    const { errors } = error as { readonly errors?: readonly Message[] };
    if (errors === undefined) throw error;
    throw buildFailed('esbuild', errors.map((one) => messageText(one, folder)).join('\n'), error);
  }
}

/** Whether bundling has failed only because packages are not installed. */
export function lacksPackages(error: unknown): boolean {
  const { errors } = ((error as Error).cause ?? {}) as { readonly errors?: readonly Message[] };
  return errors?.every(({ text }) => isInstallable(unresolvedIn(text))) === true;
}

/** The errors of esbuild have no codes. */
const unresolvedIn = (text: string): string => /^Could not resolve "(.*)"/.exec(text)?.[1] ?? '';
const isInstallable = (name: string): boolean => /^[@\w][^:]*$/.test(name) && !isBuiltin(name);

/** Formats an esbuild message with its location. Rewords it if it suggests options that authors lack. */
function messageText({ text, location }: Message, folder: string): string {
  const explanation = reworded(text);
  if (location === null) return explanation;
  const file = relative(folder, resolve(folder, shownPath(location.file)));
  const mark = `${' '.repeat(location.column)}^`;
  return `${file}:${location.line}: ${explanation}\n  ${location.lineText}\n  ${mark}`;
}

function reworded(text: string): string {
  if (text.startsWith('Top-level await')) return 'programs are synchronous: remove await';
  const missing = unresolvedIn(text);
  if (missing.startsWith('anwansi:'))
    return `there is no ${missing}, only anwansi:crypto, anwansi:private and anwansi:requests`;
  if (isBuiltin(missing))
    return `there is no ${missing}: a program has no files, no network and no clock`;
  return isInstallable(missing)
    ? `${text}: run npm install ${packageOf(missing)} in the folder of the program`
    : text;
}

/** The package part of a module specifier, such as `@a/b` for `@a/b/c.js`. */
function packageOf(name: string): string {
  return name.split('/', name.startsWith('@') ? 2 : 1).join('/');
}

/**
 * Converts a source map to pieces, dropping segments that continue the same source line. Lines of
 * packages are omitted, because there may be hundreds of thousands and the program embeds the pieces.
 */
function piecesOf(mappings: string, isPackage: readonly boolean[]): number[] {
  const pieces: number[] = [];
  let previous = { row: 0, column: 0, file: -1, line: 0 };
  for (const [row, segments] of decode(mappings).entries())
    for (const [column, file, sourceLine] of segments) {
      if (file === undefined) continue;
      const isNewRow = row !== previous.row;
      // Lines of a source map count from 0.
      const line = isPackage[file] ? 0 : sourceLine! + 1;
      if (file === previous.file && line === previous.line && (!isNewRow || line === 0)) continue;
      const before = isNewRow ? 0 : previous.column;
      pieces.push(row - previous.row, column - before, file - previous.file, line - previous.line);
      previous = { row, column, file, line };
    }
  return pieces;
}
