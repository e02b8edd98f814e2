/** Builds the runtime's compiled functions from their sources: `node programs/runtime/javascript/native/build.ts`. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** Every table's program has the encoder. One with transactions also has the native functions. */
export const libraryNames = ['encoder', 'native'] as const;
type LibraryName = (typeof libraryNames)[number];

export const libraryPath = (name: LibraryName): URL => new URL(`${name}.wasm`, import.meta.url);

/** With clang and lld 14, this gives the committed bytes. That clang makes position-independent code for one target only. */
export function buildLibrary(name: LibraryName): Buffer {
  const compile = '--target=wasm32-unknown-emscripten -O2 -fPIC -fvisibility=hidden';
  const check = '-Wall -Werror -ffreestanding -nostdlibinc -fno-strict-aliasing';
  const link = '--experimental-pic,-shared,-Bsymbolic,--strip-all';
  const flags = `${compile} ${check} -nostdlib -Wl,${link},--no-entry -o -`.split(' ');
  const source = fileURLToPath(new URL(`${name}.c`, import.meta.url));
  // With `wasm-opt` in the path, clang would run it.
  return execFileSync('/usr/bin/clang', [...flags, source], { env: { PATH: '' } });
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  for (const name of libraryNames) writeFileSync(libraryPath(name), buildLibrary(name));
