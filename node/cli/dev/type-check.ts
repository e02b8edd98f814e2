/** Runs a project's own TypeScript compiler after each save of a file that it checks. */
import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { glob, realpath, stat } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { constants, setPriority } from 'node:os';
import { isAbsolute, join, relative } from 'node:path';
import { tryOrNull } from '../../../protocol/errors.ts';
import { counted } from '../../base/text.ts';
import type { Context } from '../frame/command.ts';
import { printEvent } from './print.ts';
import { awaitChange, stateOf } from './sources.ts';

/** About one screen. */
const shownLineCountMax = 30;
const checkMsMax = 300_000;
/** Milliseconds between two searches for new files, which cost more than a look at the known ones. */
const searchMs = 1_000;
const outputBytesMax = 16 * 2 ** 20;

/** The compiler's errors, and the absolute paths of all files that it has read. */
function compile(compiler: string, cwd: string, signal: AbortSignal): Promise<readonly string[]> {
  return new Promise((resolve) => {
    const words = [compiler, '--noEmit', '--pretty', 'false', '--listFiles'];
    // TypeScript 7 names its files after PWD, which may lead through a link.
    const env = { ...process.env, PWD: cwd };
    const options = { cwd, env, signal, timeout: checkMsMax, maxBuffer: outputBytesMax };
    const { pid } = execFile(process.execPath, words, options, (error, stdout) => {
      const hasCrashed = error !== null && !stdout.includes('error TS');
      resolve(`${stdout}${hasCrashed ? error.message : ''}`.split(/\r?\n/).filter(Boolean));
    });
    try {
      // The build and the validators come first.
      if (pid !== undefined) setPriority(pid, constants.priority.PRIORITY_LOW);
    } catch {
      // The compiler has ended already.
    }
  });
}

async function isWrittenSince(files: readonly string[], timeMs: number): Promise<boolean> {
  const found = await Promise.all(files.map((file) => stat(file).catch(() => null)));
  return found.some((one) => one !== null && one.ctimeMs >= timeMs && one.ctimeMs <= Date.now());
}

/** A text that changes when a TypeScript file is added or removed. */
async function listing(cwd: string): Promise<string> {
  const names: string[] = [];
  for await (const name of glob('**/*.{ts,tsx,mts,cts}', { cwd, exclude: ['**/node_modules'] }))
    names.push(name);
  return names.sort().join();
}

/** Prints the errors of each check, and that there are none only if the previous check had some. */
export async function checkTypesOnSave(context: Context, project: string): Promise<void> {
  const { output, signal } = context;
  const folder = await realpath(project);
  const config = join(folder, 'tsconfig.json');
  if (!existsSync(config)) return;
  const manifest = tryOrNull(() => createRequire(config).resolve('typescript/package.json'));
  if (manifest === null)
    return output.warn('types are not checked, because the project has not installed typescript');
  for (let hadErrors = false; ; ) {
    const startedMs = Date.now();
    const listed = await listing(folder);
    const lines = await compile(join(manifest, '../bin/tsc'), folder, signal);
    signal.throwIfAborted();
    const isOwn = (file: string): boolean => !/^\.\.|node_modules/.test(relative(folder, file));
    const files = [config, ...lines.filter((line) => isAbsolute(line) && isOwn(line))];
    const state = await stateOf(files);
    // The result of a check that a save has overtaken would be misleading.
    if (await isWrittenSince(files, startedMs)) continue;
    const errors = lines.filter((line) => !isAbsolute(line));
    const more = errors.length - shownLineCountMax;
    if (errors.length > 0 || hadErrors)
      printEvent(context, { event: 'types', errors }, [
        ...errors.slice(0, shownLineCountMax),
        ...(more > 0 ? [`and ${counted(more, 'more line')}, which \`npx tsc\` prints`] : []),
        ...(errors.length === 0 ? ['no type errors'] : []),
      ]);
    hadErrors = errors.length > 0;
    while (!(await awaitChange(files, state, signal, searchMs)))
      if ((await listing(folder)) !== listed) break;
  }
}
