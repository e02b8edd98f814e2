/** Builds the latest shim of WASI commands from its source: `node programs/runtime/wasi/build.ts`. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { basename, join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';

/** The source folders of each version. A file in a later folder replaces one of the same name. */
const sourceFolders = { 1: ['source'], 2: ['source', 'source-2'] } as const;

/**
 * With clang and lld 14 this gives the bytes of shim-N.wasm.
 * @param more - Further source folders, relative to this one.
 */
export function buildShim(
  version: keyof typeof sourceFolders = 1,
  more: readonly string[] = [],
): Promise<Uint8Array> {
  const paths = new Map<string, string>();
  for (const source of [...sourceFolders[version], ...more].map((name) =>
    resolve(import.meta.dirname, name),
  ))
    for (const name of readdirSync(source)) paths.set(name, join(source, name));
  const names = [...paths.keys()].filter((name) => name.endsWith('.c'));
  return buildSideModule(
    names.sort().map((name) => paths.get(name)!),
    '-Os',
  );
}

/** Compiles C files to position-independent code, which clang 14 makes for one target only. */
export async function buildSideModule(
  sources: readonly string[],
  level: '-Os' | '-O2',
): Promise<Uint8Array> {
  const folder = temporaryFolder('shim');
  try {
    const flags = `${level} -Wall -Werror -fPIC -fvisibility=hidden -ffreestanding -mbulk-memory`;
    const run = (tool: string, words: readonly string[]) =>
      execFileSync(`/usr/bin/${tool}`, words, { cwd: folder });
    const target = ['--target=wasm32-unknown-emscripten', '-nostdinc', '-fno-strict-aliasing'];
    run('clang', [...target, ...flags.split(' '), '-c', ...sources]);
    const objects = sources.map((path) => basename(path).replace(/c$/, 'o'));
    const shared = ['--experimental-pic', '-shared', '-Bsymbolic', '--strip-all'];
    run('wasm-ld', [...shared, ...objects, '-o', 'shim.wasm']);
    return new Uint8Array(readFileSync(join(folder, 'shim.wasm')));
  } finally {
    await removeTemporaryFolder(folder);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  writeFileSync(new URL('shim-2.wasm', import.meta.url), await buildShim(2));
