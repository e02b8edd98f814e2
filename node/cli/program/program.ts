/** The commands `program new`, `program build` and `program test`. */

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { basename, join, relative } from 'node:path';
import { ProtocolError } from '../../../protocol/errors.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { builtModule, setAside } from '../../authoring/build-stamp.ts';
import { isDefinitionTemplate } from '../../authoring/definition-project.ts';
import { hasAssemblyScript } from '../../authoring/languages/assemblyscript.ts';
import { languageNames, languages } from '../../authoring/languages/languages.ts';
import { testLaws } from '../../authoring/laws-test.ts';
import { bundledProgram } from '../../authoring/load-program.ts';
import { testMachine } from '../../authoring/machine-test.ts';
import { beginProject, openProject, readCases } from '../../authoring/project.ts';
import { testTable } from '../../authoring/table-test.ts';
import { type TestedCase, testCase } from '../../authoring/test-case.ts';
import { sandboxProgram } from '../../authoring/workspace.ts';
import { makeFolder } from '../../base/folders.ts';
import { systemReason } from '../../base/system-error.ts';
import { plainText, shellWord } from '../../base/text.ts';
import { resultDocument } from '../../verifier/document.ts';
import { defineCommand } from '../frame/command.ts';
import { exitCodes } from '../frame/error.ts';
import { unwritable, writeTarget } from '../frame/write-files.ts';
import { buildProject } from './build-project.ts';
import { refuseNpmTests } from './npm-tests.ts';
import { chosenTemplate, templateOptions } from './template-options.ts';

export const programNew = defineCommand({
  name: 'program new',
  summary: 'Create a folder with a working program for you to change.',
  examples: [
    ...languageNames.map(
      (name) =>
        [`anwansi program new my-sum --lang ${name}`, `In ${languages[name].title}.`] as const,
    ),
    ['anwansi program new sales --template rows', 'Over the rows of a CSV file, in TypeScript.'],
    ['anwansi program new shop --template table', 'A table’s application, with a typed client.'],
    ['anwansi program new wallet --template web', 'A live page, whose users sign their payments.'],
    ['anwansi program new market --template bonds', 'A bond ledger, with scans and a schedule.'],
    ['anwansi program new shop --template transact', 'A plain function on the rows of a table.'],
    ['anwansi program new shop --template step', 'A step function, which sees one row at a time.'],
    [
      'anwansi program new payments --template ledger2',
      'Accounts, transfers and holds, as transactions.',
    ],
    ['anwansi program new counter --template machine', 'A machine with state, in TypeScript.'],
  ],
  arguments: {
    name: { kind: 'path', describe: 'Folder to create. The program gets the same name.' },
  },
  options: templateOptions,
  run: async ({ output, resolvePath }, { name: folder, ...values }) => {
    const template = chosenTemplate(values, basename(folder));
    const lang = values.lang ?? (template === 'lines' && hasAssemblyScript(folder) ? 'as' : 'ts');
    const { recipe } = await beginProject(folder, lang, template).catch((error: unknown) => {
      const { code } = error as NodeJS.ErrnoException;
      throw error instanceof ProtocolError || code === undefined
        ? error
        : unwritable(folder, systemReason(error), error as Error);
    });
    // A bare name could refer to an example program.
    const path = relative(resolvePath('.'), folder);
    const isTaken = path === recipe.name && existsSync(bundledProgram(path));
    const shown = shellWord(isTaken ? `./${path}` : path);
    output.note(`its source is ${shown}/source/${recipe.entry}; next:`);
    const isPackage = isDefinitionTemplate(template);
    const firstSteps = isPackage
      ? [`cd ${shellWord(path)}`, 'npm install']
      : [`anwansi program build ${shown}`, `anwansi program test ${shown}`];
    for (const step of firstSteps) output.note(`  ${step}`);
    if (isPackage) output.note('  npm run dev');
    else if (template === 'machine') output.note(`  anwansi machine create ${shown}`);
    else if (recipe.isTable) {
      output.note(`  anwansi program check ${shown}`);
      const hasRanges = template === 'transact';
      output.note(`  anwansi table create ${shown}${hasRanges ? ' --separator /' : ''}`);
    } else {
      output.note(`  anwansi program check ${shown} --input YOUR-DATA`);
      output.note(`  anwansi program bench ${shown} --input YOUR-DATA`);
    }
    if (template === 'rows')
      output.note(
        'this is a job over CSV files; --template table makes the program for anwansi table',
      );
    output.result({ folder, name: recipe.name, language: recipe.language }, folder);
  },
});

export const programBuild = defineCommand({
  name: 'program build',
  summary: 'Build a program and check that a network would admit it.',
  examples: [
    ['anwansi program build my-sum', 'Writes my-sum/my-sum.wasm.'],
    ['anwansi program build my-sum -v', 'Also prints the compiler and its version.'],
  ],
  arguments: { folder: { kind: 'path', describe: 'A folder created by `program new`.' } },
  run: async (context, { folder }) => {
    const { output, signal } = context;
    const project = await openProject(folder);
    const { target } = project;
    const bytes = await buildProject(context, project, async (error) => {
      const isToolless =
        error instanceof ProtocolError &&
        ['PROGRAM_TOOL_MISSING', 'PYTHON_MISSING'].includes(error.code);
      const aside = signal.aborted || isToolless ? null : await setAside(project).catch(() => '');
      if (aside === '') output.warn(`${target} is from an earlier build and cannot be renamed`);
      else if (aside !== null)
        output.warn(`the program from an earlier build was renamed to ${aside}`);
    });
    const cid = formatCid(blobCid(bytes));
    output.note(`${bytes.length} bytes, ${cid}`);
    output.result({ file: target, bytes: bytes.length, cid }, target);
  },
});

export const programTest = defineCommand({
  name: 'program test',
  summary: 'Run the tests of a program as whole jobs in the sandbox, in shuffled orders.',
  examples: [
    [
      'anwansi program test my-sum',
      'Runs each tests/NAME.expected, with NAME.input and NAME.json.',
    ],
    ['anwansi program test my-sum --seed 1729', 'Repeat the same orders.'],
    ['anwansi program test my-sum --keep found', 'Write results that differ to the folder found.'],
  ],
  arguments: { folder: { kind: 'path', describe: 'A folder created by `program new`.' } },
  options: {
    seed: { kind: 'text', placeholder: 'S', describe: 'Random seed, to reproduce a run.' },
    keep: {
      kind: 'path',
      placeholder: 'DIR',
      describe: 'Folder for results that differ, as NAME.found.',
    },
  },
  run: async (context, { folder, seed: given, keep = null }) => {
    const { output } = context;
    const seed = given ?? randomBytes(4).toString('hex');
    const project = await openProject(folder);
    await refuseNpmTests(folder);
    const { cases, strays } = await readCases(project);
    const module = await builtModule(project);
    for (const file of strays)
      output.warn(
        `tests/${file} belongs to no test: expected NAME.expected, NAME.input or NAME.json`,
      );
    const sandboxed = await sandboxProgram(context, module, '');
    const results: TestedCase[] = [];
    if (keep !== null)
      await makeFolder(keep).catch((cause: Error) => {
        throw unwritable(keep, systemReason(cause), cause);
      });
    const kept = new Map<TestedCase, string>();
    const test = project.recipe.isTable ? testTable : project.isMachine ? testMachine : testCase;
    for (const one of cases) {
      const tested = await test(sandboxed, one, seed);
      results.push(tested);
      if (keep === null || tested.differing === null) continue;
      const file = join(keep, `${tested.name}.found`);
      await writeTarget(file, tested.differing.found);
      kept.set(tested, file);
    }
    if (project.recipe.language === 'python' && results.every(({ state }) => state === 'passed')) {
      const sizes = results.map(({ tried }) => tried.at(-1)!.items);
      results.push(await testLaws(sandboxed, cases[sizes.indexOf(Math.max(...sizes))]!, seed));
    }
    const count = (state: TestedCase['state']): number =>
      results.filter((one) => one.state === state).length;
    const passed = count('passed');
    const failed = count('failed');
    const unrun = count('unrun');
    const rest = unrun === 0 ? '' : `${unrun} could not run on this machine, `;
    const sum = `${passed} passed, ${failed} failed, ${rest}seed ${seed}`;
    const tests = results.map((one) => document(one, kept.get(one) ?? null));
    const lines = results.flatMap((one) => [
      line(one, kept.get(one) ?? null),
      ...(one.details ?? []).map(detailLine),
    ]);
    const more = keep === null && results.some(isLong) ? [keepLine] : [];
    output.result({ seed, tests, failed, unrun }, [...lines, ...more, sum].join('\n'));
    if (failed > 0) return exitCodes.refuted;
    return unrun > 0 ? exitCodes.inconclusive : exitCodes.done;
  },
});

const keepLine =
  'To see the full result that differs, use --keep DIR: it is written to DIR/NAME.found.';

/** Maximum length of a result that is printed in full. */
const shownMax = 48;

function isLong({ differing }: TestedCase): boolean {
  return differing !== null && differing.found.length > shownMax;
}

/**
 * Formats a test for JSON output. A result of up to 64 KiB is included; for a longer one, only its
 * length and file are.
 */
function document({ differing, ...outcome }: TestedCase, kept: string | null) {
  if (differing === null) return { ...outcome, expected: null, found: null };
  const expected = resultDocument(differing.expected, null);
  const found = resultDocument(differing.found, null);
  return { ...outcome, expected, found: { ...found, file: kept } };
}

const words = { passed: 'ok', failed: 'FAIL', unrun: '?' } as const;

/** Maximum length of a name or a message. */
const lengthMax = 2_000;

/** Keeps the indentation of a traceback. */
function detailLine(text: string): string {
  return `      ${/^ {0,8}/.exec(text)![0]}${plainText(text, lengthMax)}`;
}

function line({ name, state, fault, tried, statements }: TestedCase, kept: string | null): string {
  // File names are untrusted text.
  const start = `${words[state].padEnd(6)}${plainText(name, lengthMax)}: `;
  const where = kept === null ? '' : `; saved to ${plainText(kept, lengthMax)}`;
  if (fault !== null) return `${start}${plainText(fault, lengthMax)}${where}`;
  if (statements !== undefined) return `${start}no counterexample in ${statements} statements`;
  if (tried.length === 0) return `${start}all answers are as expected`;
  const counts = tried.map(({ items, orders, smaller }) => {
    const what = `${items} ${smaller ? 'smaller ' : ''}${items === 1 ? 'item' : 'items'}`;
    return orders === 1 ? what : `${what} in ${orders} orders`;
  });
  const ordered = tried.some(({ orders }) => orders > 1);
  return `${start}${counts.join(', then as ')}${ordered ? '' : ': only one possible order'}`;
}
