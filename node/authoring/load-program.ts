/** Finds a program by its name, its project or its file, and checks that it can be executed. */

import { createReadStream, existsSync } from 'node:fs';
import { readdir, readFile, stat } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { fileURLToPath } from 'node:url';
import { largeRewriterVersion } from '../../protocol/params.ts';
import { limitBytes } from '../../protocol/wasm/admit.ts';
import { ProgramError } from '../../protocol/wasm/error.ts';
import { systemReason } from '../base/system-error.ts';
import { nearestWord } from '../base/text.ts';
import { admittedParts } from '../program/admitted.ts';
import { ClientError, rejected } from '../program/error.ts';
import { pythonUnsupported } from '../program/kind.ts';
import type { Program } from '../program/program.ts';
import type { BuildOptions } from './languages/compiler.ts';
import { isFile, projectAbove, projectFile } from './project-folder.ts';

/**
 * Loads and checks a program.
 * @param program - The name of an example program, a folder with program.json, a module or a Python file.
 * @throws ClientError PROGRAM_NOT_FOUND, PROGRAM_AMBIGUOUS, PROGRAM_IS_SOURCE, PROGRAM_REJECTED;
 * AuthoringError for a folder
 */
export async function loadProgram(
  program: string,
  resolvePath: (path: string) => string,
  options: BuildOptions = {},
): Promise<Program> {
  // A user's own `bank` takes precedence over the example.
  if (tableExamples.includes(program) && !existsSync(resolvePath(program)))
    return loadTableExample(program);
  const file = await programFile(program, resolvePath);
  if (/[^/]\.py$/.test(file) && (await isFile(file))) return loadPython(program, file, options);
  const name = basename(file, '.wasm');
  let bytes: Uint8Array;
  try {
    const { size } = await stat(file);
    limitBytes(size, largeRewriterVersion);
    bytes = new Uint8Array(await readFile(file));
  } catch (cause) {
    if (cause instanceof ProgramError) {
      const hint = (await importsWasi(file))
        ? '; it was built for WASI: run a command with `anwansi exec`'
        : '';
      throw rejected(program, { ...cause.detail, reason: `${cause.detail.reason}${hint}` });
    }
    const reason = `it cannot be read: ${systemReason(cause)}`;
    throw new ClientError({ code: 'PROGRAM_NOT_FOUND', program, reason, meant: null }, { cause });
  }
  if (!file.endsWith('.wasm') && !isModule(bytes)) await refuseSource(program, file);
  const parts = admittedParts(bytes, (detail) => rejected(program, detail));
  const earlierModules = await earlierModulesIn(resolvePath(program));
  return { name, bundled: file === bundledProgram(name), ...parts, earlierModules };
}

async function earlierModulesIn(path: string): Promise<Program['earlierModules']> {
  if (!(await isFile(join(path, projectFile)))) return undefined;
  const { openProject } = await import('./project.ts');
  return (await import('./build-stamp.ts')).earlierModules(await openProject(path));
}

async function loadPython(program: string, file: string, options: BuildOptions): Promise<Program> {
  // A project's entry file would get different items without its program.json.
  if (basename(dirname(file)) === 'source') await refuseSource(program, file);
  const { buildPythonFile } = await import('./python/python.ts');
  const bytes = await buildPythonFile(file, program, options);
  const parts = admittedParts(bytes, (detail) => rejected(program, detail));
  return { name: parts.manifest.name, bundled: false, ...parts };
}

/** Loads the program of a table or a machine. A Python file is refused before it is built. */
export async function loadStepProgram(
  program: string,
  resolvePath: (path: string) => string,
): Promise<Program> {
  if (program.endsWith('.py') && (await isFile(resolvePath(program))))
    throw pythonUnsupported(program);
  return loadProgram(program, resolvePath);
}

/** Builds an example that ships as source code. */
export async function buildExample(name: string): Promise<Uint8Array> {
  const { openProject } = await import('./project.ts');
  const { buildProgram } = await import('./build.ts');
  const group = tableExamples.includes(name) ? 'tables' : 'machines';
  return buildProgram((await openProject(join(programsFolder, group, name))).recipe);
}

/** The example table programs. They ship as source because their modules contain a JavaScript engine. */
const tableExamples: readonly string[] = ['bank', 'ledger2', 'deals'];
const builtExamples = new Map<string, Promise<Program>>();

/** The content ids of table examples in earlier releases. */
const earlierTableExamples: Readonly<Record<string, readonly string[]>> = {
  bank: [
    'bafyreif5fc6glflcv55h6utylqgha222djdkfpphhohpkfynwsuh2ifydm',
    'bafyreib2ksjyt7usbhk75lusbp4nlsixwebitcztufvog2nf5txkxquziy',
  ],
  deals: [
    'bafyreih4jshqudude5e42kl74e56ngeto7wnmitf6l2klifsfeiyebznza',
    'bafyreiasvo32hwr6o5yfsuabutkjbusqfkwbsro7cf6ninpcfdj5tszimu',
  ],
  ledger2: [
    'bafyreidk6ih6lvkpmn4k24cwsqumtct3vdbylqhj7f6veg7r7i6m55u3f4',
    'bafyreigk4adbpozmovme5srdvsmi46kp6ndqolbr4r55zqepikuiuzljte',
  ],
};

/** In a check, the name of a table example also stands for these builds, which tables may still run. */
export function earlierBuildsOf({
  name,
  bundled,
}: Pick<Program, 'name' | 'bundled'>): readonly string[] {
  return (bundled && earlierTableExamples[name]) || [];
}

function loadTableExample(name: string): Promise<Program> {
  const build = async (): Promise<Program> => {
    const parts = admittedParts(await buildExample(name), (detail) => rejected(name, detail));
    return { name, bundled: true, ...parts };
  };
  if (!builtExamples.has(name)) builtExamples.set(name, build());
  return builtExamples.get(name)!;
}

/** Checks a module that is too large to load, as WASI commands with debug information are. */
async function importsWasi(file: string): Promise<boolean> {
  const head = await buffer(createReadStream(file, { end: 65_535 })).catch(() => null);
  return head?.includes('wasi_snapshot_preview1') === true;
}

/** Whether the file starts like a WebAssembly module; source files start with letters. */
function isModule(bytes: Uint8Array): boolean {
  return Buffer.from(bytes.subarray(0, 4)).toString('latin1') === '\0asm';
}

// Finds the file of a program, and suggests similar names if there is none.

const programsFolder = fileURLToPath(new URL('../../programs/', import.meta.url));

const namePattern = /^[a-z][a-z0-9-]{0,63}$/;

/** Maximum number of folder entries that are considered for suggestions. */
const guessedMax = 1_000;

/** The page that describes the example programs. */
export const programsPage: string = join(programsFolder, 'README.md');

/** The file of an example program. */
export function bundledProgram(name: string): string {
  return join(programsFolder, 'jobs', name, `${name}.wasm`);
}

/** The example programs that ship prebuilt. */
export async function exampleNames(): Promise<string[]> {
  const names: string[] = [];
  for (const name of await readdir(join(programsFolder, 'jobs')).catch(() => []))
    if (await isFile(bundledProgram(name))) names.push(name);
  return names;
}

/**
 * Resolves a program to its file. The program is an example's name, a folder with program.json, or a
 * path. A name that matches both an example and such a folder is rejected.
 * @throws ClientError PROGRAM_NOT_FOUND, PROGRAM_AMBIGUOUS; AuthoringError if the folder was not built
 */
export async function programFile(
  program: string,
  resolvePath: (path: string) => string,
): Promise<string> {
  const path = resolvePath(program);
  const isProject = await isFile(join(path, projectFile));
  const bundled = namePattern.test(program) ? bundledProgram(program) : null;
  if (bundled !== null && (await isFile(bundled))) {
    if (isProject) throw new ClientError({ code: 'PROGRAM_AMBIGUOUS', program, bundled });
    return bundled;
  }
  if (isProject) {
    // Loaded on demand: most programs are files.
    const { openProject } = await import('./project.ts');
    const { builtModule } = await import('./build-stamp.ts');
    return builtModule(await openProject(path));
  }
  const found = await stat(path).catch(() => null);
  if (found !== null && !found.isDirectory()) return path;
  if (found !== null) await refuseSource(program, path);
  const reason =
    found !== null
      ? `it is a folder without ${projectFile}`
      : `expected a name under programs/, a folder with ${projectFile}, or a .wasm file`;
  const meant = await meantBy(program, resolvePath);
  throw new ClientError({ code: 'PROGRAM_NOT_FOUND', program, reason, meant });
}

/**
 * Refuses a file or folder inside a project, and names the project.
 * @throws ClientError PROGRAM_IS_SOURCE
 */
export async function refuseSource(program: string, path: string): Promise<void> {
  const part = await projectAbove(path);
  if (part !== null) throw new ClientError({ code: 'PROGRAM_IS_SOURCE', program, ...part });
}

/** The most similar program, as the user could have written it; null if there is none. */
async function meantBy(
  program: string,
  resolvePath: (path: string) => string,
): Promise<string | null> {
  const written = program.replace(/(?<!\/)\/+$/, '');
  const typed = written.slice(0, written.lastIndexOf('/') + 1);
  const words = new Map<string, string>();
  const add = (stem: string, word: string): void => {
    if (!words.has(stem)) words.set(stem, word);
  };
  const folder = resolvePath(typed === '' ? '.' : typed);
  const entries = await readdir(folder, { withFileTypes: true }).catch(() => []);
  for (const entry of entries.slice(0, guessedMax)) {
    const { name } = entry;
    if (name.endsWith('.wasm')) add(name.slice(0, -'.wasm'.length), `${typed}${name}`);
    else if (await isFile(join(folder, name, projectFile))) add(name, `${typed}${name}`);
  }
  if (typed === '') for (const name of await exampleNames()) add(name, name);
  const nearest = nearestWord(basename(written).replace(/\.wasm$/, ''), [...words.keys()]);
  return nearest === null ? null : words.get(nearest)!;
}
