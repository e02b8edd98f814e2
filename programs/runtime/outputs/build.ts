/** Builds the keeper of outputs from its source: `node programs/runtime/outputs/build.ts`. */
import { execFileSync } from 'node:child_process';
import { writeFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';

/** With clang and lld 14 this gives the bytes of keeper-1.wasm. */
export function buildKeeper(): Uint8Array {
  const compile =
    '--target=wasm32 -O2 -Wall -Werror -ffreestanding -fno-strict-aliasing -mbulk-memory';
  const link = '-nostdlib -Wl,--no-entry,--strip-all -o -';
  const source = fileURLToPath(new URL('keeper.c', import.meta.url));
  // With `wasm-opt` in the path, clang would run it.
  const options = { env: { PATH: '' } };
  return execFileSync('/usr/bin/clang', [...`${compile} ${link}`.split(' '), source], options);
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  writeFileSync(new URL('keeper-1.wasm', import.meta.url), buildKeeper());
