/** Reads the sources of a Python program: a project's source folder, or a file and what it imports. */
import { readFile, stat } from 'node:fs/promises';
import { basename, dirname, join, relative, sep } from 'node:path';
import { systemReason } from '../../base/system-error.ts';
import { PythonError } from '../../engines/python/error.ts';
import {
  type PythonSources,
  sourceBytesMax,
  sourceCountMax,
  sourceNameBytesMax,
} from '../../engines/python/recipe.ts';
import { sourceless } from '../languages/compiler.ts';
import { isFile } from '../project-folder.ts';
import { sourceFiles } from '../source-files.ts';
import { outline } from './outline.ts';

/** Collects files below a folder, within the limits of a recipe. */
function collector(folder: string, entry: string) {
  const files = new Map<string, Uint8Array>();
  let total = 0;
  const add = async (name: string): Promise<void> => {
    const path = join(folder, name);
    const refuse = (reason: string): never => {
      throw new PythonError({ code: 'PYTHON_PROGRAM', message: `${path} ${reason}` });
    };
    const unreadable = (cause: unknown) => refuse(`cannot be read: ${systemReason(cause)}`);
    total += (await stat(path).catch(unreadable)).size;
    if (total > sourceBytesMax || files.size === sourceCountMax)
      refuse(
        `does not fit: the sources of a program are limited to ${sourceBytesMax / 2 ** 20} MiB in ${sourceCountMax} files`,
      );
    if (Buffer.byteLength(name) > sourceNameBytesMax)
      refuse(`has a path of more than ${sourceNameBytesMax} bytes`);
    files.set(name, new Uint8Array(await readFile(path).catch(unreadable)));
  };
  const sources = (): PythonSources => ({
    entry,
    files: [...files.keys()].sort().map((name) => ({ name, bytes: files.get(name)! })),
  });
  return { files, add, sources };
}

/** Takes modules, wheels, and every file of a package. @throws AuthoringError PROGRAM_PROJECT; PythonError */
export async function folderSources(source: string, entry: string): Promise<PythonSources> {
  const { files, add, sources } = collector(source, entry);
  for (const file of await sourceFiles(dirname(source), source)) {
    const name = relative(source, file.path).replaceAll(sep, '/');
    if (file.isFile && !name.startsWith('../') && /\/|\.(py|whl)$/.test(name)) await add(name);
  }
  if (!files.has(entry)) throw sourceless(source, entry);
  return sources();
}

/**
 * Takes only the modules that are imported, because receipts show the sources, and other files in the
 * folder may be private. @throws PythonError
 */
export async function fileSources(path: string): Promise<PythonSources> {
  const folder = dirname(path);
  const { files, add, sources } = collector(folder, basename(path));
  await add(basename(path));
  // The iteration also visits the files that it adds.
  for (const [importer, bytes] of files)
    for (const module of outline(bytes).imports)
      for (const name of candidates(module, importer))
        if (!files.has(name) && (await isFile(join(folder, name)))) await add(name);
  return sources();
}

/** The files that importing a module may load, including those of its parent packages. */
function candidates(module: string, importer: string): string[] {
  const level = /^\.*/.exec(module)![0].length;
  const parents = importer.split('/').slice(0, -level);
  if (level > 0 && parents.length === 0) return [];
  const parts = [...parents, ...module.slice(level).split('.')].filter((part) => part !== '*');
  if (!parts.every((part) => /^\p{ID_Continue}+$/u.test(part))) return [];
  return parts.flatMap((_, at) => {
    const stem = parts.slice(0, at + 1).join('/');
    return [`${stem}/__init__.py`, `${stem}.py`];
  });
}
