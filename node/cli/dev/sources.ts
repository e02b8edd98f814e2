/**
 * Notices when a file of a program is saved. It polls, because file system events get lost when an editor
 * replaces a file, and on the shared folders of containers.
 */
import { existsSync } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { build } from 'esbuild';
import { plainBundle } from '../../authoring/javascript/bundle.ts';
import { isJavaScript } from '../../authoring/languages/languages.ts';
import { openProject } from '../../authoring/project.ts';
import { sourceFiles } from '../../authoring/source-files.ts';
import { wait } from '../../base/async.ts';

/** Milliseconds between two looks at the files, and between two attempts to resolve broken imports. */
const pollMs = 100;
const brokenPollMs = 1_000;
/** Many editors empty a file before they write it, and a formatter may then write it again. */
const settleMs = 30;

/** A text that changes whenever one of the files is written, replaced or removed. */
export async function stateOf(files: readonly string[]): Promise<string> {
  const found = await Promise.all(files.map((file) => stat(file).catch(() => null)));
  return found.map((one) => one && `${one.ino} ${one.size} ${one.ctimeMs}`).join();
}

/** Resolves to true when the files no longer have this state, or to false after the timeout. */
export async function awaitChange(
  files: readonly string[],
  state: string,
  signal: AbortSignal,
  timeoutMs = Infinity,
): Promise<boolean> {
  for (let waitedMs = 0; waitedMs < timeoutMs; waitedMs += pollMs) {
    if ((await stateOf(files)) !== state) return true;
    await wait(pollMs, signal);
  }
  return false;
}

/** If the imports cannot be resolved, `problem` says why, and `files` is incomplete. */
type Inputs = { readonly files: readonly string[]; readonly problem: string | null };

/** A script that Node runs, and the files that it imports, without packages. */
async function filesOfScript(folder: string, script: string): Promise<readonly string[]> {
  if (!existsSync(join(folder, script))) return [];
  const absWorkingDir = await realpath(folder);
  const { metafile } = await build({
    absWorkingDir,
    entryPoints: [`./${script}`],
    bundle: true,
    packages: 'external',
    platform: 'node',
    format: 'esm',
    write: false,
    metafile: true,
    logLevel: 'silent',
  });
  return Object.keys(metafile.inputs)
    .sort()
    .map((name) => resolve(absWorkingDir, name));
}

async function inputsOf(folder: string, script: string): Promise<Inputs> {
  const source = join(folder, 'source');
  const files = [join(folder, script)];
  try {
    files.push(...(await sourceFiles(folder, source)).map(({ path }) => path));
    const { recipe } = await openProject(folder);
    if (isJavaScript(recipe.language)) {
      const real = await realpath(source);
      const imported = [...(await plainBundle(recipe)).bytesByFile.keys()].sort();
      files.push(...imported.map((name) => resolve(real, name)));
    }
    files.push(...(await filesOfScript(folder, script)));
    return { files: [...new Set(files)], problem: null };
  } catch (error) {
    return { files, problem: `${error}` };
  }
}

/**
 * Yields at once, and then after each save. All saves while the caller is busy count as one more.
 * @param script - A script in the project's folder, which is watched together with its imports.
 */
export async function* savedVersions(
  folder: string,
  script: string,
  signal: AbortSignal,
): AsyncGenerator<void> {
  let files: readonly string[] = [];
  for (;;) {
    signal.throwIfAborted();
    // The state is taken before anything reads the files, so that no save can fall between the two.
    const state = await stateOf(files);
    const inputs = await inputsOf(folder, script);
    if (inputs.files.join() !== files.join()) {
      ({ files } = inputs);
      continue;
    }
    yield;
    // The fix of a broken import can be a file that is not known yet, such as a new package.
    const timeoutMs = inputs.problem === null ? Infinity : brokenPollMs;
    while (!(await awaitChange(files, state, signal, timeoutMs)))
      if ((await inputsOf(folder, script)).problem !== inputs.problem) break;
    await wait(settleMs, signal);
  }
}
