/** The entry point and platform of each bundle. The tests of their boundaries use the same ones. */
import type { BuildOptions } from 'esbuild';

const forBrowsers = { format: 'iife', target: 'es2022' } as const;

export const bundleOptions = {
  worker: { entryPoints: ['node/sandbox/browser/worker.ts'], ...forBrowsers },
  verifier: {
    entryPoints: ['packaging/anwansi-verify/main.ts'],
    format: 'esm',
    platform: 'node',
    target: 'node20.12',
  },
  page: (name: string): BuildOptions => ({
    entryPoints: [`pages/${name}/main.ts`],
    ...forBrowsers,
    loader: { '.wasm': 'binary' },
    // Pages have their modules built in, so they never load a file by its URL.
    logOverride: { 'empty-import-meta': 'silent' },
  }),
} satisfies Record<string, BuildOptions | ((name: string) => BuildOptions)>;
