/** Builds the shim of WASI commands from its source: `node programs/wasi/build.ts`. */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { removeTemporaryFolder, temporaryFolder } from '../../node/temporary.ts';

const source = fileURLToPath(new URL('source/', import.meta.url));

/**
 * With clang and lld 14 this gives the bytes of shim-1.wasm. The code is position independent, since
 * its address depends on the size of the memory; clang 14 makes such code for one target only.
 */
export async function buildShim(): Promise<Uint8Array> {
  const folder = temporaryFolder('shim');
  try {
    const names = readdirSync(source).filter((name) => name.endsWith('.c'));
    const flags = '-Os -Wall -Werror -fPIC -fvisibility=hidden -ffreestanding -mbulk-memory';
    const sources = names.sort().map((name) => join(source, name));
    const run = (tool: string, words: readonly string[]) =>
      execFileSync(`/usr/bin/${tool}`, words, { cwd: folder });
    const target = ['--target=wasm32-unknown-emscripten', '-nostdinc', '-fno-strict-aliasing'];
    run('clang', [...target, ...flags.split(' '), '-c', ...sources]);
    const objects = names.map((name) => name.replace(/c$/, 'o'));
    const shared = ['--experimental-pic', '-shared', '-Bsymbolic', '--strip-all'];
    run('wasm-ld', [...shared, ...objects, '-o', 'shim.wasm']);
    return new Uint8Array(readFileSync(join(folder, 'shim.wasm')));
  } finally {
    await removeTemporaryFolder(folder);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  writeFileSync(new URL('shim-1.wasm', import.meta.url), await buildShim());
