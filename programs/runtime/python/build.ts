/** Compiles the Python engine's system layer and shim, and pins the engine: `node programs/runtime/python/build.ts`. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cached } from '../../../node/base/cache/cache.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { buildEngine } from '../../../node/engines/python/build/build.ts';
import { compileSources } from '../../../node/engines/python/compile.ts';
import { findPyodide } from '../../../node/engines/python/engine.ts';
import { openGuest } from '../../../node/engines/wasi/guest.ts';
import { buildShim, buildSideModule } from '../wasi/build.ts';

/** With clang and lld 14 this gives the bytes of system.wasm. */
export function buildSystem(): Promise<Uint8Array> {
  const folder = join(import.meta.dirname, 'system');
  const names = readdirSync(folder).filter((name) => name.endsWith('.c'));
  return buildSideModule(
    names.sort().map((name) => join(folder, name)),
    '-O2',
  );
}

/** With clang and lld 14 this gives the bytes of shim-2.wasm in this folder. */
export async function buildScriptShim(): Promise<Uint8Array> {
  const name = '_anwansi_start.py';
  const bytes = Buffer.concat(
    ['libc.py', 'start.py'].map((file) => readFileSync(new URL(file, import.meta.url))),
  );
  const compiled = await compileSources([{ name, bytes }], '', { required: [name] });
  // Without the header of a .pyc file.
  const code = compiled.get(name)!.subarray(16);
  const folder = temporaryFolder('start');
  try {
    writeFileSync(
      join(folder, 'start.c'),
      `#include "${join(import.meta.dirname, '../wasi/source/shim.h')}"\n` +
        `static u8 code[] = {${code.join()}};\n` +
        'Bytes startBytecode(void) { return span(code, code + sizeof code); }\n',
    );
    return await buildShim(2, ['../python/shim', folder]);
  } finally {
    await removeTemporaryFolder(folder);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(new URL('shim-2.wasm', import.meta.url), await buildScriptShim());
  writeFileSync(new URL('system.wasm', import.meta.url), await buildSystem());
  const engine = await buildEngine(findPyodide());
  const hash = createHash('sha256').update(engine).digest('hex');
  await cached('python', hash, async () => engine);
  const release = new URL('../../../node/engines/python/release.ts', import.meta.url);
  const pinned = readFileSync(release, 'utf8')
    .replace(/command: '\w*'/, `command: '${hash}'`)
    .replace(/pages: \d+/, `pages: ${openGuest(engine).pages}`);
  writeFileSync(release, pinned);
}
