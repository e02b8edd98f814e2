/** Compiles our part of the SQL engine to a relocatable module, which is linked to SQLite at run time. */
import { execFile } from 'node:child_process';
import { readdir, readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { findToolsOfC } from '../../../node/authoring/languages/c.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';

// This script built side-1.wasm and side-2.wasm from the sources of releases 0.2 and 0.3.
const source = fileURLToPath(new URL('source', import.meta.url));
export const sqlSidePath = fileURLToPath(new URL('side.wasm', import.meta.url));

const flags = [
  // Clang 14 writes position-independent code only for this target; nothing of Emscripten is used.
  ...['--target=wasm32-unknown-emscripten', '-fPIC', '-fvisibility=hidden', '-flto'],
  ...['-std=gnu11', '-O2', '-Wall', '-Werror', '-nostdlibinc', '-fno-ident'],
  ...['-mmutable-globals', '-msign-ext', '-mnontrapping-fptoint', '-msimd128'],
  ...['-fno-vectorize', '-fno-slp-vectorize', '-fno-builtin'],
];

/** The same sources and tools give the same bytes. */
export async function buildSqlSide(): Promise<Uint8Array> {
  const { clang, linker } = findToolsOfC({});
  const run = promisify(execFile);
  const cwd = temporaryFolder('program');
  try {
    const files = (await readdir(source)).filter((name) => name.endsWith('.c')).sort();
    await run(clang, [...flags, '-c', ...files.map((name) => join(source, name))], { cwd });
    const objects = files.map((name) => name.replace(/c$/, 'o'));
    const options = ['--experimental-pic', '-shared', '-Bsymbolic', '--gc-sections', '--strip-all'];
    await run(linker, [...options, ...objects, '-o', 'side.wasm'], { cwd });
    return new Uint8Array(await readFile(join(cwd, 'side.wasm')));
  } finally {
    await removeTemporaryFolder(cwd);
  }
}
