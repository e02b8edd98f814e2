/** Builds native.wasm from its source: `node programs/runtime/javascript-3/native/build.ts`. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

export const nativePath = new URL('native.wasm', import.meta.url);

/** With clang and lld 14, this gives the bytes of native.wasm. The flags are those of the encoder. */
export function buildNative(): Buffer {
  const compile = '--target=wasm32-unknown-emscripten -O2 -fPIC -fvisibility=hidden';
  const check = '-Wall -Werror -ffreestanding -nostdlibinc -fno-strict-aliasing';
  const link = '--experimental-pic,-shared,-Bsymbolic,--strip-all';
  const flags = `${compile} ${check} -nostdlib -Wl,${link},--no-entry -o -`.split(' ');
  const source = fileURLToPath(new URL('native.c', import.meta.url));
  // With `wasm-opt` in the path, clang would run it.
  return execFileSync('/usr/bin/clang', [...flags, source], { env: { PATH: '' } });
}

if (process.argv[1] === fileURLToPath(import.meta.url)) writeFileSync(nativePath, buildNative());
