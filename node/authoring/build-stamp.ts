/** Detects outdated builds, by a stamp with the hashes of the module and its sources. */
import { createHash } from 'node:crypto';
import { createReadStream, readFileSync } from 'node:fs';
import { readFile, rename, rm, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { z } from 'zod';
import { AuthoringError } from '../program/error.ts';
import { exportsTransact } from '../sandbox/executor/program.ts';
import type { Project } from './project.ts';
import { projectFile } from './project-folder.ts';
import { sourceFiles } from './source-files.ts';

/** Hashes of a module, its sources and the runtime of its transactions, in hexadecimal. */
const stampSchema = z.strictObject({
  module: z.string(),
  sources: z.string(),
  runtime: z.string().optional(),
});

/** The other runtimes of JavaScript programs are released, and never change. */
function runtimeHash(): string {
  const path = new URL('../../programs/runtime/transactions/transact.js', import.meta.url);
  return sha256(readFileSync(path));
}

/** The stamp file of a project, next to its module. */
export function stampPath({ target }: Project): string {
  return `${target}.stamp`;
}

/** Where an outdated module is moved. */
export function asidePath({ target }: Project): string {
  return `${target}.old`;
}

/** The content of a stamp file. */
export function stampText({ recipe }: Project, module: Uint8Array, sources: string): string {
  const hasRuntime = ['ts', 'js'].includes(recipe.language) && exportsTransact(module);
  const stamp = { module: sha256(module), sources, ...(hasRuntime && { runtime: runtimeHash() }) };
  return `${JSON.stringify(stamp, null, 2)}\n`;
}

function sha256(bytes: Uint8Array): string {
  return createHash('sha256').update(bytes).digest('hex');
}

/** A hash of everything that a module is built from: program.json and the files in source/. */
export async function sourcesHash(project: Project): Promise<string> {
  const hash = createHash('sha256');
  for (const { name, path, isFile, bytes } of await sourceFiles(
    project.folder,
    project.recipe.sources[0],
  )) {
    // For anything that is not a file, such as a broken link, only the name is hashed.
    hash.update(`${name}\0${isFile ? bytes : 'none'}\0`);
    if (isFile) for await (const chunk of createReadStream(path)) hash.update(chunk as Uint8Array);
  }
  return hash.digest('hex');
}

/** Parses JSON; null if it is invalid. */
function parsed(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch {
    return null;
  }
}

/** Why a module is outdated; null if it is up to date, as far as that can be determined. */
async function staleness(project: Project): Promise<string | null> {
  const text = await readFile(stampPath(project), 'utf8').catch(() => '');
  const stamp = stampSchema.safeParse(parsed(text)).data;
  if (stamp !== undefined && stamp.module === sha256(await readFile(project.target))) {
    if (stamp.runtime !== undefined && stamp.runtime !== runtimeHash())
      return 'it was built by a release with another runtime for transactions';
    return stamp.sources === (await sourcesHash(project))
      ? null
      : `${basename(project.recipe.sources[0])}/ or ${projectFile} was changed since it was built`;
  }
  // Without a valid stamp, compare modification times, as `make` does.
  const { mtimeMs: builtAt } = await stat(project.target);
  for (const { name, mtimeMs } of await sourceFiles(project.folder, project.recipe.sources[0]))
    if (mtimeMs > builtAt) return `${name} was written after it`;
  return null;
}

/** The module of a project if it exists and is up to date. @throws AuthoringError */
export async function builtModule(project: Project): Promise<string> {
  const { target: file, folder } = project;
  if ((await stat(file).catch(() => null))?.isFile() !== true)
    throw new AuthoringError({ code: 'PROGRAM_NOT_BUILT', file, folder });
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
