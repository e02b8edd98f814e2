/**
 * Creates and reads projects: the folder of a program with its settings, sources and tests.
 *
 * A *project* is the folder that an author works in: `program.json`, a source folder, and test cases.
 */

import { cp, lstat, readdir, readFile, rename, rm, stat, writeFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { z } from 'zod';
import {
  declaredCountMax,
  declaredTypes,
  type InputForm,
  isRowsForm,
} from '../../protocol/input/form.ts';
import { itemBytesMax } from '../../protocol/params.ts';
import { type CutRule, programNameMax, programVersionMax } from '../../protocol/wasm/manifest.ts';
import { makeFolder } from '../base/folders.ts';
import { nearestWord } from '../base/text.ts';
import { nameKey } from '../engines/reader/column-names.ts';
import { AuthoringError } from '../program/error.ts';
import { pythonUnsupported } from '../program/kind.ts';
import type { BuildSettings } from './build.ts';
import { ignoredSecrets, isDefinitionTemplate, packageFiles } from './definition-project.ts';
import { type Language, languageNames, languages } from './languages/languages.ts';
import { isFile, projectAbove, projectFile } from './project-folder.ts';

const namePattern = /^[a-z][a-z0-9-]*$/;

const parameterName = z.string().regex(/^[A-Za-z]\w{0,31}$/);
const columnsOf = <const Types extends readonly string[]>(types: Types) =>
  z
    .record(z.string().regex(/\S/), z.enum(types))
    .refine(
      (columns) => Object.keys(columns).length <= declaredCountMax,
      `expected at most ${declaredCountMax} columns`,
    );
/** The form of the input; by default, items are the bytes of the file. */
const inputSchema = z.discriminatedUnion('kind', [
  z.strictObject({ kind: z.enum(['bytes', 'text', 'lines', 'table', 'numbers', 'files']) }),
  z.strictObject({ kind: z.literal('rows'), columns: columnsOf(['text', 'number']).optional() }),
  z.strictObject({
    kind: z.literal('rows-2'),
    columns: columnsOf(declaredTypes)
      .refine(
        (columns) =>
          new Set(Object.keys(columns).map(nameKey)).size === Object.keys(columns).length,
        'expected names that differ in more than letter case',
      )
      .optional(),
  }),
  z
    .strictObject({
      kind: z.enum(['column', 'series']),
      column: parameterName,
      digits: parameterName,
      digitsMax: z.int().min(0).max(19),
    })
    .refine(
      ({ column, digits }) => column !== digits,
      'column and digits must name different parameters',
    ),
]) satisfies z.ZodType<InputForm>;

const projectSchema = z.strictObject({
  name: z.string().max(programNameMax).regex(namePattern),
  version: z.string().max(programVersionMax),
  language: z.enum(languageNames),
  /** Release 0.8 wrote this field. It has no effect. */
  runtime: z.literal([1, 2, 3]).optional(),
  cut: z.discriminatedUnion('kind', [
    z.strictObject({ kind: z.literal('lines') }),
    z.strictObject({ kind: z.literal('fixed'), bytes: z.int().min(1).max(itemBytesMax) }),
    z.strictObject({ kind: z.literal('whole') }),
  ]) satisfies z.ZodType<CutRule>,
  input: inputSchema.optional(),
  machine: z.boolean().optional(),
  table: z.boolean().optional(),
});

/** The folder of a program. */
export type Project = {
  readonly folder: string;
  readonly recipe: BuildSettings;
  /** Whether it is a machine's program, whose tests are messages rather than jobs. */
  readonly isMachine: boolean;
  /** The built program. */
  readonly target: string;
  /** The folder of its tests. */
  readonly tests: string;
};

/** Reads a project. @throws AuthoringError PROGRAM_PROJECT; ClientError PROGRAM_KIND */
export async function openProject(folder: string): Promise<Project> {
  const wrong = (reason: string, cause?: unknown): AuthoringError =>
    new AuthoringError({ code: 'PROGRAM_PROJECT', folder, reason }, { cause });
  const file = join(folder, projectFile);
  // Reading a pipe might never end.
  if (!(await isFile(file))) throw wrong(await whyUnread(folder));
  const text = await readFile(file, 'utf8').catch(async (cause: unknown) => {
    throw wrong(await whyUnread(folder), cause);
  });
  let data: unknown;
  try {
    // Some editors begin a file with a byte-order mark.
    data = JSON.parse(text.replace(/^\ufeff/, ''));
  } catch (cause) {
    throw wrong(`${projectFile} is not JSON: ${(cause as Error).message}`, cause);
  }
  const { success, data: project, error } = projectSchema.safeParse(data);
  if (!success) throw wrong(`${projectFile}: ${z.prettifyError(error)}`, error);
  if (isRowsForm(project.input) && project.cut.kind === 'fixed')
    throw wrong(`${projectFile}: rows cannot be cut by size; expected "cut": {"kind":"lines"}`);
  if (project.table && (project.machine || project.input !== undefined))
    throw wrong(`${projectFile}: the program of a table cannot have "machine" or "input"`);
  if (project.language === 'python' && (project.table || project.machine))
    throw pythonUnsupported(project.name);
  const source = join(folder, 'source');
  const { machine: isMachine = false, table: isTable = false, runtime: _, ...described } = project;
  return {
    folder,
    isMachine,
    recipe: {
      ...described,
      sources: [source],
      entry: languages[project.language].entry,
      isOwn: true,
      ...(isTable && { isTable }),
    },
    target: join(folder, `${project.name}.wasm`),
    tests: join(folder, 'tests'),
  };
}

async function whyUnread(folder: string): Promise<string> {
  const found = await stat(folder).catch(() => null);
  const above = await projectAbove(folder);
  if (above !== null)
    return `this is a ${above.what} of the project ${above.project}: use that folder`;
  if (found?.isDirectory() === true) return `it has no ${projectFile}, or that file cannot be read`;
  if (found !== null) return 'it is a file, expected the folder that contains it';
  const near = await readdir(dirname(folder), { withFileTypes: true }).catch(() => []);
  const folders = near.filter((entry) => entry.isDirectory()).map(({ name }) => name);
  const meant = nearestWord(basename(folder), folders);
  return `it does not exist${meant === null ? '' : `; did you mean ${meant}?`}`;
}

const programsFolder = fileURLToPath(new URL('../../programs/', import.meta.url));

/** The program.json settings for each kind of template. */
const reads = {
  lines: { input: { kind: 'lines' } },
  rows: { input: { kind: 'rows-2', columns: { site: 'text', amount: 'number' } } },
  machine: { machine: true },
  table: { table: true },
  transact: { table: true },
  step: { table: true },
  ledger2: { table: true },
  web: { table: true },
  bonds: { table: true },
} as const;

export type Template = keyof typeof reads;
export const templateNames = Object.keys(reads) as Template[];

/** Git for Windows converts line endings by default. */
const gitAttributes = '# Converted line endings could change the program and its tests.\n* -text\n';

/**
 * Creates a project with a working example program and tests in a new folder.
 * @throws AuthoringError PROGRAM_EXISTS, PROGRAM_NAME; errors of the file system
 */
export async function beginProject(
  folder: string,
  language: Language,
  kind: Template = 'lines',
): Promise<Project> {
  const name = basename(folder);
  if (!namePattern.test(name) || name.length > programNameMax)
    throw new AuthoringError({ code: 'PROGRAM_NAME', name, like: nameLike(name) });
  // A broken link also counts as an existing file.
  if ((await lstat(folder).catch(() => null)) !== null)
    throw new AuthoringError({ code: 'PROGRAM_EXISTS', folder });
  const draft = `${folder}.new-${process.pid}`;
  await makeFolder(dirname(folder));
  try {
    // Otherwise `cp` would create it with a recursive mkdir.
    await makeFolder(draft);
    // A later folder replaces the program and the test of an earlier one, and keeps its types.
    const layers = {
      lines: [`templates/${language}`],
      rows: [`templates/table-${language}`],
      machine: ['templates/machine'],
      table: ['templates/table'],
      web: ['templates/table', 'templates/web'],
      bonds: ['templates/table', 'templates/bonds'],
      transact: ['templates/step', 'templates/transact'],
      step: ['templates/step'],
      ledger2: ['templates/step', 'templates/transact', 'tables/ledger2'],
    }[kind];
    for (const layer of layers) await cp(join(programsFolder, layer), draft, { recursive: true });
    const group = language === 'ts' ? 'templates' : 'jobs';
    const shared = join(programsFolder, group, `shared-${language}`, 'source');
    // A definition gets its types from the package. Some languages have no shared files.
    const sharedFiles = isDefinitionTemplate(kind) ? [] : await readdir(shared).catch(() => []);
    // The template's files take precedence.
    for (const file of sharedFiles)
      await cp(join(shared, file), join(draft, 'source', file), { force: false });
    const { prepare } = await languages[language].compiler();
    await prepare?.(join(draft, 'source'));
    const manifest = {
      name,
      version: '0.1.0',
      language,
      cut: { kind: 'lines' },
      ...reads[kind],
    };
    await writeFile(join(draft, projectFile), `${JSON.stringify(manifest, null, 2)}\n`);
    await writeFile(join(draft, '.gitattributes'), gitAttributes);
    const own = isDefinitionTemplate(kind) ? packageFiles(kind) : { '.gitignore': ignoredSecrets };
    for (const [file, text] of Object.entries(own)) await writeFile(join(draft, file), text);
    await rename(draft, folder);
  } finally {
    await rm(draft, { recursive: true, force: true });
  }
  return openProject(folder);
}

/** A valid program name that is similar to an invalid one. */
function nameLike(name: string): string {
  const like = name
    .normalize('NFKD')
    .toLowerCase()
    .replace(/\p{Mark}/gu, '')
    .replace(/[^a-z0-9]+/g, '-')
    .slice(0, programNameMax)
    .replace(/^[^a-z]+|(?<!-)-+$/g, '');
  return like === '' ? 'my-sum' : like;
}

/** A test: its input, its parameters and the expected result. */
export type Case = {
  readonly name: string;
  readonly inputPath: string | null;
  readonly parameters: string;
  /** Null if the file is missing. */
  readonly expected: Uint8Array | null;
};

/** The tests of a project, and the files in the test folder that belong to no test. */
export type Cases = { readonly cases: readonly Case[]; readonly strays: readonly string[] };

/**
 * Reads a project's tests, sorted by name. A test is NAME.expected, optionally with NAME.input and
 * with parameters in NAME.json.
 * @throws AuthoringError PROGRAM_NO_TESTS
 */
export async function readCases({ tests }: Project): Promise<Cases> {
  const files = new Set<string>();
  for (const file of await readdir(tests).catch((): string[] => []))
    if (!/^\.|~$/.test(file) && (await isFile(join(tests, file)))) files.add(file);
  const named = [...files].flatMap((file) => /^(.+)\.(?:expected|input)$/.exec(file)?.[1] ?? []);
  const names = [...new Set(named)].sort();
  if (names.length === 0) throw new AuthoringError({ code: 'PROGRAM_NO_TESTS', folder: tests });
  const fileOf = (name: string, kind: string): string | null => {
    const file = `${name}.${kind}`;
    return files.delete(file) ? join(tests, file) : null;
  };
  const cases = names.map(async (name): Promise<Case> => {
    const inputPath = fileOf(name, 'input');
    const parameters = fileOf(name, 'json');
    const expected = fileOf(name, 'expected');
    return {
      name,
      inputPath,
      parameters: parameters === null ? '' : (await readFile(parameters, 'utf8')).trim(),
      expected: expected === null ? null : new Uint8Array(await readFile(expected)),
    };
  });
  return { cases: await Promise.all(cases), strays: [...files].sort() };
}
