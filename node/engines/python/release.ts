/** Identifies the Python engine of this release. `build.ts` and then `pins.ts` in programs/runtime/python/ update its pins. */
export const pythonRelease = {
  python: '3.14.2',
  pyodide: '314.0.8',
  /** SHA-256 of the engine, which is a WASI command. */
  command: '91ef2d05e1b0e0ea6f13e9d8675a7b6fb760bf0980c40871c4d7eba7a128bc84',
  /** The initial size of its memory, in pages. */
  pages: 367,
} as const;

/** The environment variable that holds a script. In an argument, `{}` would be replaced by a path. */
export const sourceVariable = 'ANWANSI_SCRIPT';

/** The folder from which a script imports added modules. */
export const addedFolder = '.python';

/**
 * The versions of the engine. They have the same interpreter. Version 2 corrects the C library with
 * programs/runtime/python/libc.py. For scripts, it also has its own shim, which sets the clock, keeps
 * input out of the folders that Python imports from, and runs start.py.
 */
export const engineVersions = [1, 2] as const;
export type EngineVersion = (typeof engineVersions)[number];
export const currentEngine: EngineVersion = 2;

/** Whether version 1 could import a file at this path, as an added module or a part of the standard library. */
export function isImportPath(path: string): boolean {
  return [addedFolder, 'lib/python314.zip'].some((folder) => path.startsWith(`${folder}/`));
}
