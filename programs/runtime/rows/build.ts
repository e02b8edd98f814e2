/** Compiles the reader's inner loops to a TypeScript file, so that web pages need no loader for them. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { findToolsOfC } from '../../../node/authoring/languages/c.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';

const source = fileURLToPath(new URL('source/rows.c', import.meta.url));
export const rowKernelPath = fileURLToPath(
  new URL('../../../node/engines/reader/kernel-bytes.ts', import.meta.url),
);

export async function buildRowKernel(): Promise<string> {
  const { clang, linker } = findToolsOfC({});
  const run = promisify(execFile);
  const cwd = temporaryFolder('program');
  try {
    const flags =
      '--target=wasm32 -O2 -Wall -Werror -msimd128 -fno-builtin -fno-unroll-loops -fno-vectorize';
    await run(clang, [...flags.split(' '), '-c', source], { cwd });
    await run(linker, '--no-entry --strip-all -z stack-size=1024 rows.o -o rows.wasm'.split(' '), {
      cwd,
    });
    return [
      '/** The compiled form of programs/runtime/rows/source/rows.c, written by `node programs/build.ts rows`. */',
      'export const kernelBase64: string =',
      `  '${await readFile(join(cwd, 'rows.wasm'), 'base64')}';\n`,
    ].join('\n');
  } finally {
    await removeTemporaryFolder(cwd);
  }
}
