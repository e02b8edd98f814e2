/** Identifies the Python engine of this release. `node programs/python/build.ts` updates the pins. */
export const pythonRelease = {
  python: '3.14.2',
  pyodide: '314.0.8',
  /** SHA-256 of the engine, which is a WASI command. */
  command: '7543d5992b0e9d422b3b40870e52d6b98f059922e6ca20acb44bd08c216c8d80',
  /** The initial size of its memory, in pages. */
  pages: 367,
} as const;

/** The environment variable that holds a script. In an argument, `{}` would be replaced by a path. */
export const sourceVariable = 'ANWANSI_SCRIPT';

/** The folder from which a script imports added modules. */
export const addedFolder = '.python';
