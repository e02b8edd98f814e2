/**
 * The languages that programs are written in.
 *
 * A language has a name, as in `program new --lang NAME` and in `program.json`, and one row here:
 *
 * - `template-NAME` and `shared-NAME` of `programs/` (or the folders that the row names) are what
 *   `program new` copies;
 * - `entry` is the file in `source/` at which an author begins;
 * - its compiler makes a WebAssembly module of the sources. `build.ts` appends the manifest and
 *   checks that a network would admit the result.
 *
 * This file is small, since every start of the command line reads it; a compiler is loaded when it
 * is needed.
 */
import type { Compiler } from './compiler.ts';

type LanguageRow = {
  /** What it is, for the help. */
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
