/** Recognizes the folder of a project, and the project that a file belongs to. */
import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';

/** The file that makes a folder a project. */
export const projectFile = 'program.json';

/** Maximum depth of a source file in its project. */
const depthMax = 32;

/** A project, and what the given path is in it. */
export type ProjectPath = {
  readonly project: string;
  readonly what: 'folder' | 'source file' | 'file';
};

/** The closest project above an existing path; null if there is none. */
export async function projectAbove(path: string): Promise<ProjectPath | null> {
  const part = await stat(path).catch(() => null);
  if (part === null) return null;
  const isSource = /\.(c|h|rs|py|[jt]s)$/.test(path);
  const what = part.isDirectory() ? 'folder' : isSource ? 'source file' : 'file';
  let folder = dirname(path);
  for (let depth = 0; depth < depthMax; depth++) {
    if (await isFile(join(folder, projectFile))) return { project: folder, what };
    const above = dirname(folder);
    if (above === folder) return null;
    folder = above;
  }
  return null;
}

export async function isFile(path: string): Promise<boolean> {
  return (await stat(path).catch(() => null))?.isFile() === true;
}
