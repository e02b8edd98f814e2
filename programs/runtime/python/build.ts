/** Compiles the Python engine's system layer and shim, and pins the engine: `node programs/runtime/python/build.ts`. */
import { createHash } from 'node:crypto';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { cached } from '../../../node/cache/cache.ts';
import { buildEngine } from '../../../node/python/build/build.ts';
import { findPyodide } from '../../../node/python/engine.ts';
import { openGuest } from '../../../node/wasi/guest.ts';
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
export function buildScriptShim(): Promise<Uint8Array> {
  return buildShim(2, ['../python/shim']);
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  writeFileSync(new URL('shim-2.wasm', import.meta.url), await buildScriptShim());
  writeFileSync(new URL('system.wasm', import.meta.url), await buildSystem());
  const engine = await buildEngine(findPyodide());
  const hash = createHash('sha256').update(engine).digest('hex');
  await cached('python', hash, async () => engine);
  const release = new URL('../../../node/python/release.ts', import.meta.url);
  const pinned = readFileSync(release, 'utf8')
    .replace(/command: '\w*'/, `command: '${hash}'`)
    .replace(/pages: \d+/, `pages: ${openGuest(engine).pages}`);
  writeFileSync(release, pinned);
}
