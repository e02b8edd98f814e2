/** Identifies the Python engine of this release. `build.ts` and then `pins.ts` in programs/python/ update its pins. */
export const pythonRelease = {
  python: '3.14.2',
  pyodide: '314.0.8',
  /** SHA-256 of the engine, which is a WASI command. */
  command: '596b283bbf1a8f550beeb03a0dcec821fc47c6c703cecf2aff176c5504c42482',
  /** The initial size of its memory, in pages. */
  pages: 367,
} as const;

/** The environment variable that holds a script. In an argument, `{}` would be replaced by a path. */
export const sourceVariable = 'ANWANSI_SCRIPT';

/** The folder from which a script imports added modules. */
export const addedFolder = '.python';
