/** Bundles the author's files to one script, and records which line each part of it is from. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { join, relative, resolve } from 'node:path';
import { type BuildOptions, build, type Message, type Plugin } from 'esbuild';
import { buildFailed, sourceless } from '../languages/compiler.ts';

type BundleStart = Pick<BuildOptions, 'entryPoints' | 'stdin'>;

export type Bundle = {
  /** An ES module without imports. */
  readonly code: string;
  readonly exports: readonly string[];
  /** The files that it is made of, relative to `folder`. */
  readonly files: readonly string[];
  /**
   * Where its parts are from: four numbers for each part, its line and column, and the index of its
   * file and the line there, which is 0 in packages. Each is the difference to that of the part before,
   * except for the first column of a line.
   */
  readonly pieces: readonly number[];
  readonly sourceMap: string;
  readonly folder: string;
  readonly start: BundleStart;
};

/** @throws AuthoringError PROGRAM_BUILD_FAILED with places in the author's files, PROGRAM_PROJECT */
export async function bundle(source: string, entry: string, isTable = false): Promise<Bundle> {
  if (!existsSync(join(source, entry))) throw sourceless(source, entry);
  const folder = resolve(source);
  const plain = await rebundle({ folder, start: { entryPoints: [`./${entry}`] } });
  if (isTable && !plain.exports.includes('step'))
    throw buildFailed(
      `the build of ${entry}`,
      `the program of a table exports a step: write "export function step(row, message, context) {…"`,
    );
  if (isTable || !plain.exports.includes('step') || plain.exports.includes('map')) return plain;
  // Other programs do not change with the checks of kinds.
  const hasKinds = plain.exports.includes('valueKinds');
  const kinds = hasKinds ? await readFile(kindsLibrary, 'utf8') : '';
  const contents = `${await readFile(machineLibrary, 'utf8')}${kinds}
    import * as program from './${entry}';
    export const render = ${hasKinds ? 'checkedRenderOf' : 'renderOf'}(program);
    export function map() { throw new Error('this is a machine: use anwansi machine create'); }
    export { map as combine };`;
  return rebundle({ folder, start: startOf(contents, folder) });
}

const machineLibrary = new URL('../../../programs/javascript/machine.js', import.meta.url);
const kindsLibrary = new URL('../../../programs/javascript/kinds.js', import.meta.url);

function startOf(contents: string, folder: string): BundleStart {
  return { stdin: { contents, resolveDir: folder, sourcefile: 'anwansi' } };
}

/**
 * A script with `combine` and `render` alone, without the packages that they do not use. Null for a
 * machine, and if a file is imported only for its effects, on which they might rely.
 */
export async function valueBundle(whole: Bundle, entry: string): Promise<Bundle | null> {
  const { folder, exports } = whole;
  if (whole.start.stdin !== undefined || !exports.includes('combine')) return null;
  const names = ['combine', 'combine as map', ...exports.filter((name) => name === 'render')];
  const start = startOf(`export { ${names.join()} } from './${entry}';`, folder);
  const made = await rebundle({ folder, start }, { plugins: [ownFiles({ sideEffects: false })] });
  return made.hasBareImport ? null : made;
}

export function isOfPackage(path: string): boolean {
  return /(^|[\\/])node_modules[\\/]/.test(path);
}

/**
 * Keeps `sideEffects` and `type` of a package.json above the author's files from changing the program:
 * esbuild applies them only to files that it has resolved itself. Packages keep their own.
 * @param ofPackages - What to assume of the packages that the author's files import.
 */
function ownFiles(ofPackages?: { readonly sideEffects: boolean }): Plugin {
  return {
    name: 'own files',
    setup: (bundler) =>
      bundler.onResolve(
        { filter: /./ },
        async ({ path, importer, kind, resolveDir, pluginData }) => {
          if (
            pluginData === 'asked' ||
            isOfPackage(relative(bundler.initialOptions.absWorkingDir!, importer))
          )
            return null;
          const found = await bundler.resolve(path, {
            importer,
            kind,
            resolveDir,
            pluginData: 'asked',
          });
          if (found.errors.length > 0 || found.external || found.namespace !== 'file') return null;
          if (!isOfPackage(relative(resolveDir, found.path))) return { path: found.path };
          return ofPackages === undefined ? null : { path: found.path, ...ofPackages };
        },
      ),
  };
}

/** Bundles the same files with further options. @throws AuthoringError PROGRAM_BUILD_FAILED */
export async function rebundle(
  { folder, start }: Pick<Bundle, 'folder' | 'start'>,
  more: Pick<
    BuildOptions,
    'charset' | 'define' | 'lineLimit' | 'mangleCache' | 'mangleProps' | 'mangleQuoted' | 'plugins'
  > = {},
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
      // No built-in modules, and of a package the files for a web worker, which has no page either.
      platform: 'browser',
      mainFields: ['browser', 'module', 'main'],
      conditions: ['worker', 'module'],
      target: 'es2023',
      // A program cannot wait.
      supported: { 'top-level-await': false },
      // The program contains its text.
      minifyWhitespace: true,
      legalComments: 'none',
      // The engine and source maps count columns in different units, except in ASCII.
      charset: 'ascii',
      sourcemap: 'external',
      sourcesContent: false,
      // Settings of a folder above would change the program. An empty one keeps esbuild from looking.
      tsconfigRaw: {},
      plugins: [ownFiles()],
      logLevel: 'silent',
      ...more,
      define: { 'process.env.NODE_ENV': '"production"', ...more.define },
    });
    const map = outputFiles.find(({ path }) => path.endsWith('.map'));
    const code = outputFiles.at(-1);
    const { sources: files, mappings } = JSON.parse(map!.text) as {
      readonly sources: readonly string[];
      readonly mappings: string;
    };
    return {
      folder,
      start,
      files,
      code: code!.text,
      sourceMap: map!.text,
      exports: Object.values(metafile.outputs).flatMap((output) => output.exports),
      pieces: piecesOf(mappings, files.map(isOfPackage)),
      hasBareImport: warnings.some(({ id }) => id === 'ignored-bare-import'),
    };
  } catch (error) {
    const { errors } = error as { readonly errors?: readonly Message[] };
    if (errors === undefined) throw error;
    throw buildFailed('esbuild', errors.map((one) => messageText(one, folder)).join('\n'));
  }
}

/** What esbuild says, with the place, and in our words where it means options that an author cannot set. */
function messageText({ text, location }: Message, folder: string): string {
  const [, missing = ''] = /^Could not resolve "(.*)"/.exec(text) ?? [];
  const isInstallable = /^[@\w]/.test(missing);
  const said = text.startsWith('Top-level await')
    ? 'a program cannot wait, so leave await out'
    : isBuiltin(missing)
      ? `there is no ${missing}: a program has no files, no network and no clock`
      : `${text}${isInstallable ? `: run npm install ${packageOf(missing)} in the folder of the program` : ''}`;
  if (location === null) return said;
  const file = relative(folder, resolve(folder, location.file));
  const mark = `${' '.repeat(location.column)}^`;
  return `${file}:${location.line}: ${said}\n  ${location.lineText}\n  ${mark}`;
}

/** The package of a module's name, such as `@a/b` of `@a/b/c.js`. */
function packageOf(name: string): string {
  return name.split('/', name.startsWith('@') ? 2 : 1).join('/');
}

const digits = 'ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/';

/** The numbers of one segment of a source map: base64, five bits a digit, the sign in the lowest. */
function segmentNumbers(segment: string): number[] {
  const numbers: number[] = [];
  let value = 0;
  let shift = 0;
  for (const letter of segment) {
    const digit = digits.indexOf(letter);
    value += (digit & 31) << shift;
    shift += 5;
    if (digit >= 32) continue;
    numbers.push(value & 1 ? -(value >> 1) : value >> 1);
    [value, shift] = [0, 0];
  }
  return numbers;
}

/**
 * The pieces of a source map, without the segments that continue a line of the source. The lines of
 * packages are left out: they may be hundreds of thousands, and the program contains its pieces.
 */
function piecesOf(mappings: string, isPackage: readonly boolean[]): number[] {
  const pieces: number[] = [];
  // Lines of a source map count from 0.
  let file = 0;
  let line = 1;
  let told = { row: 0, column: 0, file: -1, line: 0 };
  for (const [row, segments] of mappings.split(';').entries()) {
    let column = 0;
    for (const segment of segments.split(',').filter((text) => text !== '')) {
      const [columns = 0, files = 0, lines = 0] = segmentNumbers(segment);
      column += columns;
      file += files;
      line += lines;
      const isNewRow = row !== told.row;
      const shown = isPackage[file] ? 0 : line;
      if (file === told.file && shown === told.line && (!isNewRow || shown === 0)) continue;
      const before = isNewRow ? 0 : told.column;
      pieces.push(row - told.row, column - before, file - told.file, shown - told.line);
      told = { row, column, file, line: shown };
    }
  }
  return pieces;
}
