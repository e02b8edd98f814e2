/** Builds the example programs from their sources: `npm run programs [name ...]`. */
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { type BuildSettings, buildProgram as build } from '../node/authoring/build.ts';
import { hasClang } from '../node/authoring/languages/c.ts';
import { buildRowKernel, rowKernelPath } from './runtime/rows/build.ts';
import { buildSqlSide, sqlSidePath } from './runtime/sql/build.ts';
import { buildTrieKernel, trieKernelPath } from './runtime/trie/build.ts';

export { hasClang };

const jobs = join(import.meta.dirname, 'jobs');

/** Shared by all C programs, except those that have their own. */
const sharedC = join(jobs, 'shared-c', 'source');

type Example = Pick<BuildSettings, 'language' | 'version' | 'cut' | 'input'> & {
  readonly shared?: string;
};

const text = { cut: { kind: 'lines' }, input: { kind: 'text' } } as const;
const numbers = { cut: { kind: 'lines' }, input: { kind: 'numbers' } } as const;
const column = {
  cut: { kind: 'lines' },
  input: { kind: 'series', column: 'column', digits: 'digits', digitsMax: 9 },
} as const;

export const programs = {
  wordcount: { language: 'as', version: '2.0.0', ...text },
  primes: { language: 'c', version: '1.0.0', cut: { kind: 'whole' } },
  nqueens: { language: 'c', version: '1.0.0', cut: { kind: 'whole' }, shared: sharedC },
  mean: { language: 'as', version: '3.0.0', ...column },
  montecarlo: { language: 'c', version: '1.0.0', cut: { kind: 'whole' }, shared: sharedC },
  matmul: { language: 'c', version: '2.0.0', ...numbers, shared: sharedC },
  topwords: { language: 'as', version: '2.0.0', ...text },
} as const satisfies Record<string, Example>;

/** Ports of programs to the other language. Their results are identical to those of the originals. */
export const twins = {
  'mean-c': { of: 'mean', language: 'c', version: '3.0.0', ...column, shared: sharedC },
  'nqueens-as': { of: 'nqueens', language: 'as', version: '1.0.0', cut: { kind: 'whole' } },
} as const satisfies Record<string, Example & { readonly of: keyof typeof programs }>;

/** Programs with noise on the input, which need rules 4. Their results equal those without noise. */
export const masked = {
  'matmul-masked': { language: 'c', version: '1.0.0', ...numbers, shared: sharedC },
} as const satisfies Record<string, Example>;

const builds: Readonly<Record<string, Example>> = { ...programs, ...twins, ...masked };

export type ProgramName = keyof typeof programs | keyof typeof twins | keyof typeof masked;

/** The location of a program. */
export function programPath(name: ProgramName): string {
  return join(jobs, name, `${name}.wasm`);
}

/** Compiles one program and appends its manifest. The build is reproducible. */
export function buildProgram(name: ProgramName): Promise<Uint8Array> {
  const { language, version, cut, input, shared } = builds[name]!;
  const source = join(jobs, name, 'source');
  const sources: BuildSettings['sources'] = shared === undefined ? [source] : [source, shared];
  return build({ name, language, version, cut, input, sources, entry: `${name}.ts` });
}

/** Modules that are not programs: our part of the SQL engine, and the kernels of the reader and of tries. */
const parts: Readonly<Record<string, { path: string; build: () => Promise<Uint8Array | string> }>> =
  {
    sql: { path: sqlSidePath, build: buildSqlSide },
    rows: { path: rowKernelPath, build: buildRowKernel },
    trie: { path: trieKernelPath, build: buildTrieKernel },
  };

async function main(names: readonly string[]): Promise<void> {
  const all = [...Object.keys(builds), ...Object.keys(parts)];
  const unknown = names.filter((name) => !all.includes(name));
  if (unknown.length > 0)
    throw new Error(`no program ${unknown.join(', ')}; have ${all.join(', ')}`);
  for (const name of names.length > 0 ? names : all) {
    if (builds[name]?.language !== 'as' && !hasClang()) {
      console.log(`${name}: not built, /usr/bin/clang or /usr/bin/wasm-ld is missing`);
      continue;
    }
    const bytes = await (parts[name]?.build() ?? buildProgram(name as ProgramName));
    await writeFile(parts[name]?.path ?? programPath(name as ProgramName), bytes);
    console.log(`${name}: ${bytes.length} bytes`);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) await main(process.argv.slice(2));
