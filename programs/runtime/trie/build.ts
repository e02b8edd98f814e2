/** Compiles the trie kernel. The result is committed, so a validator needs no compiler. */
import { execFile } from 'node:child_process';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { promisify } from 'node:util';
import { findToolsOfC } from '../../../node/authoring/languages/c.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';

const source = fileURLToPath(new URL('source/kernel.c', import.meta.url));
export const trieKernelPath = fileURLToPath(new URL('kernel.wasm', import.meta.url));

const compilerFlags =
  '--target=wasm32 -O2 -Wall -Wextra -Werror -msimd128 -mbulk-memory -mmutable-globals -fno-builtin -fno-vectorize';
/** The stack comes first, so that an overflow traps. It is large enough for the deepest trie. */
const linkerFlags =
  '--no-entry --strip-all --stack-first -z stack-size=1048576 --export=__stack_pointer';

export async function buildTrieKernel(): Promise<Uint8Array> {
  const { clang, linker } = findToolsOfC({});
  const run = promisify(execFile);
  const cwd = temporaryFolder('program');
  try {
    await run(clang, [...compilerFlags.split(' '), '-c', source], { cwd });
    await run(linker, [...linkerFlags.split(' '), 'kernel.o', '-o', 'kernel.wasm'], { cwd });
    return await readFile(join(cwd, 'kernel.wasm'));
  } finally {
    await removeTemporaryFolder(cwd);
  }
}
