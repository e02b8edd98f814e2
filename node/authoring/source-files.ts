/** Lists the source files of a project. */
import { lstat, readdir, realpath, stat } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { AuthoringError } from '../program/error.ts';
import { projectFile } from './project-folder.ts';

/** Maximum number of source files, and depth of folders. */
const fileCountMax = 20_000;
const depthMax = 32;

/** An entry of a source folder. */
export type SourceFile = {
  /** Relative to the project. */
  readonly name: string;
  readonly path: string;
  /** False for anything that cannot be read completely: a pipe, a device, a broken link. */
  readonly isFile: boolean;
  readonly bytes: number;
  readonly mtimeMs: number;
};

/**
 * program.json and the content of source/, sorted, without files of editors, npm and Python. Links are
 * followed, as compilers do, except those that lead back to a parent folder.
 * @throws AuthoringError PROGRAM_PROJECT if there are too many files
 */
export async function sourceFiles(folder: string, source: string): Promise<readonly SourceFile[]> {
  const found: SourceFile[] = [];
  const add = async (path: string): Promise<void> => {
    // For a broken link, the link itself.
    const status = await stat(path).catch(() => lstat(path));
    const { size: bytes, mtimeMs } = status;
    found.push({ name: relative(folder, path), path, isFile: status.isFile(), bytes, mtimeMs });
    if (found.length <= fileCountMax) return;
    const reason = `it has more than ${fileCountMax} files`;
    throw new AuthoringError({ code: 'PROGRAM_PROJECT', folder, reason });
  };
  const walk = async (inside: string, around: readonly string[]): Promise<void> => {
    const real = await realpath(inside).catch(() => null);
    if (real === null || around.includes(real) || around.length >= depthMax) return;
    for (const name of (await readdir(inside).catch(() => [])).sort()) {
      if (/^\.|^(node_modules|__pycache__)$|~$/.test(name)) continue;
      const path = join(inside, name);
      const isFolder = (await stat(path).catch(() => null))?.isDirectory() === true;
      await (isFolder ? walk(path, [...around, real]) : add(path));
    }
  };
  await add(join(folder, projectFile));
  // Other files in the project folder are build products.
  await walk(source, [await realpath(folder)]);
  return found;
}
