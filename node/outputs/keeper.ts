/** The keeper's bytes, for programs with a disk; pages and `anwansi-verify` have them bundled. */
import { readFile } from 'node:fs/promises';

export async function readKeeper(): Promise<Uint8Array> {
  return new Uint8Array(
    await readFile(new URL('../../programs/outputs/keeper-1.wasm', import.meta.url)),
  );
}
