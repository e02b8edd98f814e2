/**
 * The languages that programs are written in.
 *
 * A language has a name, as used in `program new --lang NAME` and in `program.json`, and one row here:
 *
 * - `program new` copies `templates/NAME` and `shared-NAME` from `programs/` (or the folders that the
 *   row names).
 * - `entry` is the file in `source/` where an author starts.
 * - Its compiler turns the sources into a WebAssembly module. `../build.ts` appends the manifest and
 *   checks that a network would admit the result.
 *
 * This file is kept small because the command line loads it at every start. Compilers are loaded on
 * demand.
 */
import type { Compiler } from './compiler.ts';

type LanguageRow = {
  /** A description for the help text. */
  readonly title: string;
  readonly entry: string;
  readonly compiler: () => Promise<Compiler>;
};

export const languages = {
  ts: {
    title: 'TypeScript',
    entry: 'program.ts',
    compiler: async () => (await import('../javascript/javascript.ts')).javaScript,
  },
  js: {
    title: 'JavaScript',
    entry: 'program.js',
    compiler: async () => (await import('../javascript/javascript.ts')).javaScript,
  },
  python: {
    title: 'Python; it needs the npm package pyodide',
    entry: 'program.py',
    compiler: async () => (await import('../python/python.ts')).python,
  },
  as: {
    title: 'AssemblyScript, a subset of TypeScript',
    entry: 'program.ts',
    compiler: async () => (await import('./assemblyscript.ts')).assemblyScript,
  },
  c: {
    title: 'C; it needs clang and lld',
    entry: 'program.c',
    compiler: async () => (await import('./c.ts')).cLanguage,
  },
  rust: {
    title: 'Rust; it needs rustc with the target wasm32-unknown-unknown',
    entry: 'program.rs',
    compiler: async () => (await import('./rust.ts')).rust,
  },
} as const satisfies Record<string, LanguageRow>;

export type Language = keyof typeof languages;

export const languageNames = Object.keys(languages) as [Language, ...Language[]];

export function isJavaScript(language: Language): boolean {
  return language === 'ts' || language === 'js';
}
