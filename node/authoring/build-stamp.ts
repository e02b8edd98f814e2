/** Detects outdated builds, by a stamp with the hashes of the module and its sources. */

import { createHash, hash } from 'node:crypto';
import { createReadStream } from 'node:fs';
import { readFile, rename, rm, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { z } from 'zod';
import { tryOrNull } from '../../protocol/errors.ts';
import { release } from '../base/release.ts';
import { builtBy, releaseOf } from '../program/build-hint.ts';
import { AuthoringError } from '../program/error.ts';
import type { ImportHashes } from './javascript/imports.ts';
import { runtimeHash } from './javascript/runtime-files.ts';
import { isJavaScript } from './languages/languages.ts';
import type { Project } from './project.ts';
import { isFile, projectFile } from './project-folder.ts';
import { sourceFiles } from './source-files.ts';

/** Hashes of a module, its sources, their other imports and its runtime, in hexadecimal. */
const stampSchema = z.strictObject({
  module: z.string(),
  sources: z.string(),
  imports: z.record(z.string(), z.string()).optional(),
  runtime: z.string().optional(),
  /** The modules that other releases have built here from the same sources. */
  earlier: z.array(z.string()).optional(),
});

/** What a module is built from. `imports` is empty if the program imports only its own sources. */
export type SourceHashes = {
  readonly sources: string;
  readonly imports?: ImportHashes | undefined;
};

/** The stamp file of a project, next to its module. */
export function stampPath({ target }: Project): string {
  return `${target}.stamp`;
}

/** Where an outdated module is moved. */
export function asidePath({ target }: Project): string {
  return `${target}.old`;
}

async function readStamp(project: Project): Promise<z.infer<typeof stampSchema> | undefined> {
  const text = await readFile(stampPath(project), 'utf8').catch(() => '');
  return stampSchema.safeParse(tryOrNull(() => JSON.parse(text))).data;
}

/** The content of the stamp file that replaces the present one. */
export async function stampText(
  project: Project,
  bytes: Uint8Array,
  hashes: SourceHashes,
): Promise<string> {
  const module = hash('sha256', bytes);
  const last = await readStamp(project);
  const contentOf = ({ sources, imports = {} }: SourceHashes): string =>
    [sources, ...Object.values(imports)].join();
  const isUnchanged = last !== undefined && contentOf(last) === contentOf(hashes);
  const earlier = new Set(isUnchanged ? [...(last.earlier ?? []), last.module] : []);
  earlier.delete(module);
  const own = { runtime: runtimeHash(), earlier: [...earlier] };
  const stamp = { module, ...hashes, ...(isJavaScript(project.recipe.language) && own) };
  return `${JSON.stringify(stamp, null, 2)}\n`;
}

export async function earlierModules(project: Project): Promise<readonly string[] | undefined> {
  return (await readStamp(project))?.earlier;
}

export async function sourceHashes(project: Project): Promise<SourceHashes> {
  const sources = await sourcesHash(project);
  if (!isJavaScript(project.recipe.language)) return { sources };
  const { importHashes } = await import('./javascript/imports.ts');
  // If the imports cannot be resolved, the build says why.
  return { sources, imports: await importHashes(project).catch(() => undefined) };
}

/** A hash of program.json and the files in source/. */
async function sourcesHash(project: Project): Promise<string> {
  const hasher = createHash('sha256');
  for (const { name, path, isFile, bytes } of await sourceFiles(
    project.folder,
    project.recipe.sources[0],
  )) {
    // For anything that is not a file, such as a broken link, only the name is hashed.
    hasher.update(`${name}\0${isFile ? bytes : 'none'}\0`);
    if (isFile) for await (const chunk of createReadStream(path)) hasher.update(chunk);
  }
  return hasher.digest('hex');
}

/** Why a module is outdated; null if it is up to date, as far as that can be determined. */
async function staleness(project: Project): Promise<string | null> {
  const module = await readFile(project.target);
  if (isJavaScript(project.recipe.language) && releaseOf(module) !== release)
    return `it was built by release ${builtBy(module)}, and this is ${release}`;
  const stamp = await readStamp(project);
  if (stamp !== undefined && stamp.module === hash('sha256', module)) {
    if (stamp.sources !== (await sourcesHash(project)))
      return `${basename(project.recipe.sources[0])}/ or ${projectFile} was changed since it was built`;
    if (stamp.runtime !== undefined && stamp.runtime !== runtimeHash())
      return 'it was built with another runtime';
    return importStaleness(project, stamp.imports);
  }
  // Without a valid stamp, compare modification times, as `make` does.
  const { mtimeMs: builtAt } = await stat(project.target);
  for (const { name, mtimeMs } of await sourceFiles(project.folder, project.recipe.sources[0]))
    if (mtimeMs > builtAt) return `${name} was written after it`;
  return importStaleness(project);
}

async function importStaleness(project: Project, stamped?: ImportHashes): Promise<string | null> {
  const hasNone = stamped !== undefined && Object.keys(stamped).length === 0;
  if (!isJavaScript(project.recipe.language) || hasNone) return null;
  // The bundler is loaded on demand.
  const { haveImportsChanged } = await import('./javascript/imports.ts');
  return (await haveImportsChanged(project, stamped))
    ? 'a file or package that it imports was changed or removed since it was built'
    : null;
}

/** The module of a project if it exists and is up to date. @throws AuthoringError */
export async function builtModule(project: Project): Promise<string> {
  const { target: file, folder } = project;
  if (!(await isFile(file))) throw new AuthoringError({ code: 'PROGRAM_NOT_BUILT', file, folder });
  const reason = await staleness(project);
  if (reason !== null) throw new AuthoringError({ code: 'PROGRAM_STALE', file, folder, reason });
  return file;
}

/**
 * Renames an outdated module, so that it is not used. Returns its new path; null if there was none.
 */
export async function setAside(project: Project): Promise<string | null> {
  const aside = asidePath(project);
  try {
    await rename(project.target, aside);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === 'ENOENT') return null;
    throw error;
  }
  await rm(stampPath(project), { force: true });
  return aside;
}
