/**
 * The Python engine: CPython as a WebAssembly module that validators can run.
 *
 * The engine is built on first use from the npm package `pyodide` (see `build/`), compared with the
 * hash in `release.ts`, and cached. No user code runs during the build, so everyone gets the same bytes.
 * It has two uses:
 *
 * - A *script* runs in the engine as a WASI command, linked like any command of `exec`. Its source is
 *   in the job's parameters, so scripts with the same options share one program.
 * - A *program* has `map` and `combine`. Its module is the engine without WASI, plus an archive of
 *   the author's code.
 *
 * Receipts identify the engine by content, so the bytes of a released engine must never change.
 */
import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { dirname, resolve } from 'node:path';
import { cached } from '../../base/cache/cache.ts';
import { programModule } from './build/standalone.ts';
import { PythonError } from './error.ts';
import { pythonRelease } from './release.ts';

export type PythonBuildOptions = {
  readonly signal?: AbortSignal | undefined;
  /** Reports that the engine is being built. */
  readonly tell?: ((note: string) => void) | undefined;
};

const installCommand = `npm install pyodide@${pythonRelease.pyodide}`;
let loaded: Uint8Array | undefined;

/** The engine as a WASI command. @throws PythonError; the signal's reason */
export async function commandEngine(options: PythonBuildOptions = {}): Promise<Uint8Array> {
  loaded ??= await cached('python', pythonRelease.command, () =>
    buildReleased(findPyodide(), options),
  );
  return loaded;
}

/**
 * The engine as a program without a manifest.
 * @param archive - A zip file of modules. The program's exports call those of `_anwansi_program`.
 * @throws PythonError; the signal's reason
 */
export async function programEngine(
  archive: Uint8Array,
  options: PythonBuildOptions = {},
): Promise<Uint8Array> {
  return programModule(await commandEngine(options), archive);
}

/** @throws PythonError unless the package in this folder gives the released engine */
export async function buildReleased(
  folder: string,
  { signal, tell }: PythonBuildOptions = {},
): Promise<Uint8Array> {
  tell?.(`building the Python ${pythonRelease.python} engine; later runs will reuse it`);
  const failed = (reason: string): PythonError =>
    new PythonError({
      code: 'PYTHON_BUILD_FAILED',
      message:
        `the Python engine could not be built from ${folder}: ${reason}. ` +
        `Delete that folder, and run \`${installCommand}\` again`,
    });
  const { buildEngine } = await import('./build/build.ts');
  const engine = await buildEngine(folder, signal).catch((error: Error) => {
    signal?.throwIfAborted();
    throw failed(error.message);
  });
  const hash = createHash('sha256').update(engine).digest('hex');
  if (hash !== pythonRelease.command)
    throw failed(`its hash is ${hash} instead of ${pythonRelease.command}`);
  return engine;
}

/**
 * Finds the package beside Anwansi or in the current project. None of its JavaScript is ever run.
 * @throws PythonError
 */
export function findPyodide(
  places: readonly string[] = [import.meta.url, resolve('any.js')],
): string {
  let other = '';
  for (const place of places)
    try {
      const path = createRequire(place).resolve('pyodide/package.json');
      const { version } = JSON.parse(readFileSync(path, 'utf8')) as { readonly version: string };
      if (version === pythonRelease.pyodide) return dirname(path);
      other = `, but ${dirname(path)} has another version`;
    } catch {
      // Try the next place.
    }
  throw new PythonError({
    code: 'PYTHON_MISSING',
    message:
      `Python needs version ${pythonRelease.pyodide} of the npm package pyodide${other}. ` +
      `Run \`${installCommand}\`, with --global if you installed Anwansi globally`,
  });
}
