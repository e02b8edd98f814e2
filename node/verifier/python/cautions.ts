/** Cautions about a verified Python job in which other code may have run than the reader expects. */

import { timedCall } from '../../engines/python/clock.ts';
import { passedSource } from '../../engines/python/loader.ts';
import { unpackModules } from '../../engines/python/modules.ts';
import { programWarnings } from '../../engines/python/program-warnings.ts';
import type { ScriptRecipe } from '../../engines/python/receipt/receipt.ts';
import type { RecipeInputs } from '../../engines/python/recipe.ts';
import { isImportPath, sourceVariable } from '../../engines/python/release.ts';
import { commandName } from '../../engines/python/script-layout.ts';
import { standardModules } from '../../engines/python/standard-modules.ts';
import { type CommandCall, commandCall, type SideFile } from '../../engines/wasi/origin.ts';
import type { Caution } from '../evidence.ts';
import { commandCautions } from '../exec/command.ts';
import { submitterWarning } from '../jobs/input-cautions.ts';
import { movedFileCautions } from '../jobs/linked-files.ts';
import { type ProvedProgram, programCautions } from '../jobs/program-cautions.ts';
import type { VerifyRequest } from '../request.ts';
import { fewNames } from '../text.ts';
import { scriptCutCheck } from './cut-check.ts';
import { inputWarnings } from './input-check.ts';
import type { ConfirmedProgram } from './recipe.ts';

type ProvedPython = ProvedProgram & {
  readonly timeMs: number;
  readonly program: ConfirmedProgram;
  readonly source: string | null;
};

export async function pythonCautions(
  recipe: ScriptRecipe | RecipeInputs,
  job: ProvedPython,
  request: VerifyRequest,
): Promise<readonly Caution[]> {
  const { work, program, source, copies, compared } = job;
  if (!('summary' in recipe))
    return [
      ...(await moduleCautions(recipe.files)),
      ...(await programWarnings(recipe.files, program.engine)),
      ...movedFileCautions(recipe.files, copies.linked),
      ...(await programCautions(job, request)),
    ];
  const passed = commandCall(work.parameters, { name: commandName });
  const call = passed && timedCall(passed, program.engine);
  const command = {
    ...job,
    call,
    setting: { ...recipe.setting, name: commandName, ...(call && { time: call.time }) },
    files: [...recipe.added, ...recipe.files],
    linked: recipe.files,
    ownVariable: sourceVariable,
    checkCut: scriptCutCheck((name) => `--${name}`),
    program: async () =>
      program.link === undefined ? program.bytes : ((await program.link()).value?.bytes ?? null),
  };
  const misread = compared.matched ? await inputWarnings(source ?? '', copies.given.files) : [];
  return [
    ...(source === null
      ? ['The job does not have exactly one script, so its code is unknown.']
      : seedCautions(source, passed!)),
    ...roleCautions(recipe),
    ...importCautions(recipe, job),
    ...(await moduleCautions(recipe.added)),
    ...(await commandCautions(command, request.host)),
    ...misread.map(submitterWarning),
  ];
}

/** The parameters seed the random numbers, so they must follow from what the report shows. */
function seedCautions(source: string, { args, env }: CommandCall): readonly string[] {
  const expected = passedSource(source, { args, env: env.slice(0, -1) });
  if (env.at(-1) === `${sourceVariable}=${expected}`) return [];
  return ['The script was not passed as Anwansi passes it, which changes its random numbers.'];
}

/** The reader's copies do not say which of them are modules and which are data. */
function roleCautions({ added, files }: ScriptRecipe): readonly string[] {
  const isCode = ({ name }: SideFile): boolean => /\.(py|whl)$/.test(name);
  const topOf = ({ name }: SideFile): string => name.split('/')[0]!;
  const packages = new Set(added.filter(isCode).map(topOf));
  const data = [...new Set(added.map(topOf))].filter((name) => !packages.has(name));
  const code = files
    .filter((file) => isCode(file) || packages.has(topOf(file)))
    .map(({ name }) => name);
  return [
    code.length > 0 &&
      `The submitter embedded ${fewNames(code)} as data, so it is not among the modules that the script can import.`,
    data.length > 0 &&
      `The submitter added ${fewNames(data)} as a module, so it is not in the script's working folder.`,
  ].filter((caution) => caution !== false);
}

/** Where data could have been imported. Only a matching copy of the input shows the paths of its items. */
function importCautions(
  { setting, files }: ScriptRecipe,
  { program, source, copies, compared }: ProvedPython,
): readonly string[] {
  const hasPaths = setting.cut === 'each';
  const isUnseen = copies.work!.items > 0 && compared.input.status !== 'same';
  const imported = [...files, ...(hasPaths ? copies.given.files : [])]
    .map(({ name }) => name)
    .filter(isImportPath);
  const risk = 'an input file could have been imported as code. Compare the input to rule that out';
  return [
    imported.length > 0 &&
      `Python could have imported ${fewNames(imported)} as code, in place of a module.`,
    isUnseen &&
      program.engine === 1 &&
      `The job ran version 1 of the Python engine, in which ${risk}.`,
    isUnseen &&
      hasPaths &&
      /\bsys\.path\b/.test(source ?? '') &&
      `The script uses sys.path, so ${risk}.`,
  ].filter((caution) => caution !== false);
}

/** Where two modules have one name, so that a reader cannot tell which of them is imported. */
async function moduleCautions(added: readonly SideFile[]): Promise<readonly string[]> {
  const paths = new Set(
    (await unpackModules(added)).map(({ name }) => name).filter((name) => name.endsWith('.py')),
  );
  const topLevel = new Set([...paths].map((path) => path.replace(/\/.*|\.py$/s, '')));
  const standard = [...topLevel].filter((name) => standardModules.has(name));
  const folders = new Set(
    [...paths].flatMap((path) =>
      [...path.matchAll(/\//g)].map(({ index }) => path.slice(0, index)),
    ),
  );
  const hidden = [...paths].filter((path) => folders.has(path.slice(0, -'.py'.length)));
  return [
    standard.length > 0 &&
      `Both the job's files and the standard library have a module named ${fewNames(standard)}. One shadows the other, which can change the result even if the source never imports it.`,
    hidden.length > 0 &&
      `An added package has the same name as ${fewNames(hidden)}, so only one of them can be imported.`,
  ].filter((caution) => caution !== false);
}
