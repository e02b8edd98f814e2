/** Reads the modules of this package that are linked into programs, in Node and in bundled web pages. */

/** The implementation of WASI that `exec` links into a command, for each version of the linker. */
export type Shims = Readonly<Record<1 | 2, Uint8Array>>;

export async function readShims(): Promise<Shims> {
  return {
    1: await readPackaged(new URL('../../programs/runtime/wasi/shim-1.wasm', import.meta.url)),
    2: await readPackaged(new URL('../../programs/runtime/wasi/shim-2.wasm', import.meta.url)),
  };
}

/** The module that hashes the output files of a program. */
export function readKeeper(): Promise<Uint8Array> {
  return readPackaged(new URL('../../programs/runtime/outputs/keeper-1.wasm', import.meta.url));
}

/** The modules that `exec` and output files link into a program. */
export type LinkedModules = { readonly shims: Shims; readonly keeper: Uint8Array };

export async function readLinkedModules(): Promise<LinkedModules> {
  return { shims: await readShims(), keeper: await readKeeper() };
}

/** Bundlers such as Vite and webpack copy the file at such a URL next to the page's script. */
async function readPackaged(url: URL): Promise<Uint8Array> {
  // Not an import, so that browser bundlers ignore it.
  const fs = globalThis.process?.getBuiltinModule?.('node:fs/promises');
  if (fs !== undefined) return new Uint8Array(await fs.readFile(url));
  const response = await fetch(url);
  if (!response.ok) throw new Error(`${url} could not be loaded: status ${response.status}`);
  return new Uint8Array(await response.arrayBuffer());
}
