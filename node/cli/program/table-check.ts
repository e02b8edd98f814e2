/** The command `program check` for a table's program. */
import { readFile } from 'node:fs/promises';
import { join, relative } from 'node:path';
import { openProject, readCases } from '../../authoring/project.ts';
import { isFile, projectFile } from '../../authoring/project-folder.ts';
import { checkTable, type TableCheck } from '../../authoring/table-check.ts';
import { readBatches } from '../../authoring/table-test-file.ts';
import { plainText } from '../../base/text.ts';
import { findFiles } from '../../program/find-files.ts';
import type { SandboxedProgram } from '../../program/program.ts';
import type { Context } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';

/** Maximum length of an output line that shows rows. */
const lengthMax = 1_000;

type TableCheckValues = {
  readonly program: string;
  readonly input: readonly string[];
  readonly runs: number;
  readonly seed: string;
};

/** Returns the files given with `--input`, or else the inputs of the project's tests. */
async function batchFiles({ program, input }: TableCheckValues, { resolvePath }: Context) {
  if (input.length > 0) return (await findFiles(input, {})).map(({ path }) => path);
  const folder = resolvePath(program);
  if (!(await isFile(join(folder, projectFile))))
    throw usageError(
      'the check of a table needs rows and messages',
      'Give --input FILE, with lines of {"key":…,"value":…} and then of {"key":…,"message":…}.',
    );
  const { cases } = await readCases(await openProject(folder));
  return cases.flatMap(({ inputPath }) => inputPath ?? []);
}

/** The number of messages that each entry point has received, and their fuel. */
function fuelLines(file: string, { messages, fuel, transactions }: TableCheck): readonly string[] {
  const steps = `${file}: ${messages} messages${fuel === null ? '' : `; a call with one of them takes up to ${fuel} units of fuel`}`;
  if (transactions === undefined) return [steps];
  return [
    `${file}: ${transactions.messages} transactions; a call takes up to ${transactions.fuel} units of fuel, and ${transactions.orderFuel} with its rows and outcome`,
    ...(messages > 0 ? [steps] : []),
  ];
}

export async function checkTableProgram(
  context: Context,
  sandboxed: SandboxedProgram,
  values: TableCheckValues,
): Promise<number> {
  const { exports } = sandboxed.program;
  const checks = [];
  for (const path of await batchFiles(values, context)) {
    const file = relative(context.resolvePath('.'), path);
    const batches = readBatches(file, await readFile(path), exports);
    checks.push({ file, ...(await checkTable(sandboxed, batches, values)) });
  }
  const lines = checks.flatMap(({ file, ...check }) => [
    ...fuelLines(file, check),
    ...check.failures.map((failure) => `none  ${failure}`),
    ...check.ways.map(({ way, difference }) =>
      difference === null ? `ok    the same ${way}` : `FAIL  ${way}, ${difference}`,
    ),
  ]);
  const isRefuted = checks.some(({ ways }) => ways.some(({ difference }) => difference !== null));
  const hasStep = exports.render || !exports.transact;
  const isTested = checks.some((one) => (hasStep ? one.messages > 0 : 'transactions' in one));
  const finding = hasStep
    ? 'no result depends on how keys are grouped'
    : 'transactions cannot share variables, so only their fuel was measured';
  const lack = hasStep
    ? 'no batch with a message to step was applied'
    : 'no transaction has run to its end';
  const [verdict, last, exitCode] = isRefuted
    ? [
        'refuted',
        'REFUTED: the step keeps something in a variable; keep it in the row',
        exitCodes.refuted,
      ]
    : isTested
      ? ['passed', `passed: ${finding}`, exitCodes.done]
      : ['untested', `UNTESTED: ${lack}`, exitCodes.inconclusive];
  const files = checks.map(({ transactions, ...one }) => ({
    ...one,
    fuel: one.fuel?.toString() ?? null,
    ...(transactions && {
      transactions: {
        ...transactions,
        fuel: `${transactions.fuel}`,
        orderFuel: `${transactions.orderFuel}`,
      },
    }),
  }));
  const text = [...lines, `${last} (seed ${values.seed})`].map((line) =>
    plainText(line, lengthMax),
  );
  context.output.result({ verdict, seed: values.seed, files }, text.join('\n'));
  return exitCode;
}
