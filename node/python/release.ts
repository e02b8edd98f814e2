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
