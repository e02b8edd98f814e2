/** Bundles the author's files to one script, and records which line each part of it is from. */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { isBuiltin } from 'node:module';
import { join, relative, resolve } from 'node:path';
import { type BuildOptions, build, type Message } from 'esbuild';
import { buildFailed, sourceless } from '../languages/compiler.ts';

export type Bundle = {
  /** An ES module without imports. */
  readonly code: string;
  /** The author's files. */
  readonly files: readonly string[];
  /**
   * Where its parts are from: four numbers for each part, its line and column, and the index of its
   * file and the line there. Each is the difference to that of the part before, except for the
   * first column of a line.
   */
  readonly pieces: readonly number[];
};

/** @throws KitError PROGRAM_BUILD_FAILED with places in the author's files, PROGRAM_PROJECT */
export async function bundle(source: string, entry: string): Promise<Bundle> {
  if (!existsSync(join(source, entry))) throw sourceless(source, entry);
  const folder = resolve(source);
  const plain = await bundleFrom(folder, { entryPoints: [`./${entry}`] });
  if (!plain.exports.includes('step') || plain.exports.includes('map')) return plain;
  const contents = `${await readFile(machineLibrary, 'utf8')}
    import * as program from './${entry}';
    export const render = renderOf(program);
    export function map() { throw new Error('this is a machine: use anwansi machine create'); }
    export { map as combine };`;
  return bundleFrom(folder, { stdin: { contents, resolveDir: folder, sourcefile: 'anwansi' } });
}

const machineLibrary = new URL('../../../programs/javascript/machine.js', import.meta.url);

async function bundleFrom(
  folder: string,
  start: Pick<BuildOptions, 'entryPoints' | 'stdin'>,
): Promise<Bundle & { readonly exports: readonly string[] }> {
  try {
    const { outputFiles, metafile } = await build({
      absWorkingDir: folder,
      ...start,
      metafile: true,
      outfile: join(folder, 'program.js'),
      bundle: true,
      write: false,
      format: 'esm',
      // No built-in modules, and of a package the files for everywhere.
      platform: 'neutral',
      mainFields: ['module', 'main'],
      conditions: ['module'],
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
      logLevel: 'silent',
    });
    const [map, code] = [outputFiles.find(({ path }) => path.endsWith('.map')), outputFiles.at(-1)];
    const { sources, mappings } = JSON.parse(map!.text) as {
      readonly sources: readonly string[];
      readonly mappings: string;
    };
    const exports = Object.values(metafile.outputs).flatMap((output) => output.exports);
    return { exports, code: code!.text, files: sources, pieces: piecesOf(mappings) };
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
  let [value, shift] = [0, 0];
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

/** The pieces of a source map, without the segments that continue a line of the source. */
function piecesOf(mappings: string): number[] {
  const pieces: number[] = [];
  // Lines of a source map count from 0.
  let [file, line] = [0, 1];
  let told = { row: 0, column: 0, file: 0, line: 0 };
  for (const [row, segments] of mappings.split(';').entries()) {
    let column = 0;
    for (const segment of segments.split(',').filter((text) => text !== '')) {
      const [columns = 0, files = 0, lines = 0] = segmentNumbers(segment);
      column += columns;
      file += files;
      line += lines;
      const isNewRow = row !== told.row;
      if (!isNewRow && file === told.file && line === told.line) continue;
      const before = isNewRow ? 0 : told.column;
      pieces.push(row - told.row, column - before, file - told.file, line - told.line);
      told = { row, column, file, line };
    }
  }
  return pieces;
}
