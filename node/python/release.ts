/** Identifies the Python engine of this release. `node programs/python/build.ts` updates the pins. */
export const pythonRelease = {
  python: '3.14.2',
  pyodide: '314.0.8',
  /** SHA-256 of the engine, which is a WASI command. */
  command: '341154bf34fe1dbb3080d69f9bac485ff35512121a4b19f3934b6c39eeafffd8',
  /** The initial size of its memory, in pages. */
  pages: 367,
} as const;

/** The environment variable that holds a script. In an argument, `{}` would be replaced by a path. */
export const sourceVariable = 'ANWANSI_SCRIPT';

/** The folder from which a script imports added modules. */
export const addedFolder = '.python';
