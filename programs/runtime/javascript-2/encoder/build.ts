/** Builds encoder.wasm from its source: `node programs/runtime/javascript-2/encoder/build.ts`. */
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';

export const encoderPath = new URL('encoder.wasm', import.meta.url);

/** Clang 14 makes position-independent code for one target only. */
const compileFlags = [
  ...'--target=wasm32-unknown-emscripten -O2 -fPIC -fvisibility=hidden'.split(' '),
  ...'-Wall -Werror -ffreestanding -nostdlibinc -fno-strict-aliasing'.split(' '),
];
const linkFlags = '--experimental-pic -shared -Bsymbolic --strip-all'.split(' ');

/** With clang and lld 14, this gives the bytes of encoder.wasm. */
export async function buildEncoder(): Promise<Buffer> {
  const cwd = temporaryFolder('program');
  try {
    const source = fileURLToPath(new URL('encoder.c', import.meta.url));
    execFileSync('/usr/bin/clang', [...compileFlags, '-c', source], { cwd });
    execFileSync('/usr/bin/wasm-ld', [...linkFlags, 'encoder.o', '-o', 'encoder.wasm'], { cwd });
    return readFileSync(join(cwd, 'encoder.wasm'));
  } finally {
    await removeTemporaryFolder(cwd);
  }
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  writeFileSync(encoderPath, await buildEncoder());
