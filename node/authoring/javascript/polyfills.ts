/** The web APIs that the engine lacks, as a script for the programs that mention them. */
import { fileURLToPath } from 'node:url';
import { build } from 'esbuild';
import { runtimeFolder } from './runtime-files.ts';

/** Files of `programs/runtime/javascript/`, and the globals that each defines. */
const polyfills = {
  // First, so that it finds the engine's Map and Set.
  'clone.js': ['structuredClone'],
  'encoding.js': ['TextEncoder', 'TextDecoder'],
  'url.js': ['URL', 'URLSearchParams'],
  'base64.js': ['atob', 'btoa'],
} as const;

export const polyfillNames: readonly string[] = Object.values(polyfills).flat();

const folder = fileURLToPath(runtimeFolder);

/** A script that defines each of these names that has a polyfill; empty if none has one. */
export async function polyfillScript(names: ReadonlySet<string>): Promise<string> {
  const files = Object.entries(polyfills).filter(([, own]) => own.some((name) => names.has(name)));
  if (files.length === 0) return '';
  const contents = files.map(([file]) => `import './${file}';`).join('\n');
  const { outputFiles } = await build({
    stdin: { contents, resolveDir: folder },
    bundle: true,
    write: false,
    format: 'iife',
    // The browser builds of these packages expect the very APIs that they are meant to provide.
    platform: 'neutral',
    mainFields: ['module', 'main'],
    target: 'es2023',
    // Also keeps the paths of this installation out of the script.
    minify: true,
    ignoreAnnotations: true,
    legalComments: 'none',
    charset: 'ascii',
    tsconfigRaw: {},
    logLevel: 'silent',
  });
  return outputFiles[0]!.text;
}
