/** The command `program check`: tests the laws of a program and shows the smallest counterexample. */

import { randomBytes } from 'node:crypto';
import type { Cid } from '../../../protocol/merkle/cid.ts';
import { estimateItems, openItems, sandboxProgram, sizedItems } from '../../authoring/workspace.ts';
import { shellWord } from '../../base/text.ts';
import { standsForQuick } from '../../client/preflight/laws/cache.ts';
import { type Check, checkLaws } from '../../client/preflight/laws/check.ts';
import { lawBlob, seedLengthMax } from '../../client/preflight/laws/report.ts';
import {
  combinesNothing,
  refusedText,
  renderValues,
  reportDocument,
  reportLines,
} from '../../client/preflight/laws/text.ts';
import { foreseenCode, foreseenSentence } from '../../client/preflight/predict-failure.ts';
import { lawCache } from '../../job-host/laws.ts';
import type { PredictedFailure } from '../../program/failure.ts';
import { isTableProgram } from '../../program/kind.ts';
import type { Program } from '../../program/program.ts';
import { dataDirectory } from '../connection/data-directory.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { exitCodes, usageError } from '../frame/error.ts';
import { programArgument, sampleOptions } from '../frame/options.ts';
import type { Output } from '../frame/output.ts';
import { shortWorkMs, showRepeatedly } from '../frame/print-work.ts';
import { checkTarget, writeTarget } from '../frame/write-files.ts';
import {
  closerLine,
  failureHints,
  foreseenDocument,
  jobWords,
  type NamedJob,
} from '../job/print-forecast.ts';
import { foreseenOf } from '../job/print-fuel.ts';
import { refuseNpmTests } from './npm-tests.ts';
import { checkTableProgram } from './table-check.ts';

export const programCheck = defineCommand({
  name: 'program check',
  summary: 'Test whether combine is commutative and associative.',
  examples: [
    [
      'anwansi program check my.wasm --input data.csv',
      'With your data, and values generated from it.',
    ],
    [
      `anwansi program check primes --params '{"from":0,"to":1000000}'`,
      'A program that generates its items.',
    ],
    ['anwansi program check my.wasm --seed 1729 --runs 10000', 'The same check, ten times longer.'],
    [
      'anwansi program check my.wasm --seed 1729 --report my.law',
      'Write the report, which is the same on every computer.',
    ],
  ],
  arguments: {
    program: { kind: 'text', describe: programArgument },
  },
  options: {
    runs: {
      kind: 'integer',
      placeholder: 'N',
      describe: 'Number of statements to test.',
      min: 10,
      max: 10_000_000,
      default: 1_000,
    },
    seed: { kind: 'text', placeholder: 'S', describe: 'Random seed, to reproduce a check.' },
    ...sampleOptions,
    report: { kind: 'target', placeholder: 'FILE', describe: 'Output file for the report.' },
  },
  run: async (context, { program, runs, seed: given, input, params, report: file }) => {
    const seed = given ?? randomBytes(4).toString('hex');
    if (seed.length > seedLengthMax || !seed.isWellFormed())
      throw usageError(`a seed has at most ${seedLengthMax} characters`, 'Choose a shorter one.');
    if (file !== undefined) await checkTarget(file);
    if (input.length === 0) await refuseNpmTests(context.resolvePath(program));
    const start = await sandboxProgram(context, program, params ?? '');
    if (isTableProgram(start.program.bytes)) {
      if (params !== undefined || file !== undefined)
        throw usageError('the check of a table has no --params or --report', 'Leave them out.');
      return checkTableProgram(context, start, { program, input, runs, seed });
    }
    const opened = await openItems(start, input);
    const { sandboxed, items } = opened;
    if (opened.reading != null) context.output.note(opened.reading);
    for (const note of opened.notes) context.output.warn(note);
    const progress = checkProgress(context.output, runs);
    const { trying, broke } = progress;
    const options = { runs, seed, warns: true, trying, broke };
    const check = await checkLaws(sandboxed, items, options).finally(progress.end);
    context.signal.throwIfAborted();
    const shown = await renderValues(sandboxed, check);
    const job = { program, input, params };
    const drawn = `--seed ${shellWord(seed)} --runs ${runs}`;
    const again = `anwansi program check ${jobWords(job, drawn)}`;
    const taken = check.report.input;
    // The laws do not cover failures, so also check whether the given items fail.
    const estimate =
      taken.kind === 'none'
        ? null
        : await estimateItems(opened, { ...sizedItems(items), only: taken.places });
    const failures = estimate === null ? [] : foreseenOf(estimate);
    const barren = failures.length === 0 && combinesNothing(check.report);
    if (check.report.verdict === 'refuted' || (failures.length === 0 && !barren))
      await rememberCheck(check, start.parameters, context);
    if (file !== undefined && check.blob === null)
      context.output.warn('no report was written: this machine could not finish the check');
    else if (file !== undefined) await writeTarget(file, check.blob!.bytes);
    const { verdict, pool } = check.report;
    const valueless = verdict === 'untested' && Object.values(pool).every((count) => count === 0);
    const { refused } = check;
    const lines = [
      ...(valueless && refused !== null && failures.length === 0
        ? valuelessLines(refusedText(refused), job)
        : []),
      ...failedLines(failures, job, sandboxed.program),
      ...reportLines(check, shown, again, failures.length > 0),
      ...failures.slice(0, 1).map((one) => `FAILED: ${foreseenCode(one)}, the first line says why`),
      ...(barren ? ['FAILED: COMBINE_FAILED, on any two values that were tried'] : []),
    ];
    const document = reportDocument(check, shown, again);
    const data = { ...document, failures: failures.map(foreseenDocument) };
    context.output.result(data, lines.join('\n'));
    if (verdict === 'refuted') return exitCodes.refuted;
    if (failures.length > 0 || barren) return exitCodes.jobFailed;
    return verdict === 'untested' ? exitCodes.inconclusive : exitCodes.done;
  },
});

/** Reports that no item gave a value, and what may be missing. */
function valuelessLines(refused: string, { input, params }: NamedJob): readonly string[] {
  const missing = [
    ...(params === undefined ? ['parameters: --params JSON'] : []),
    ...(input.length === 0 ? ['an input of the kind that it works on: --input FILE'] : []),
  ];
  return [
    `none  no item that was tried gave a value; the first: ${refused}`,
    ...(missing.length === 0
      ? []
      : [`      Provide what the program needs; ${missing.join('; ')}.`]),
  ];
}

/** Reports that the program fails on the given items, and what to check. */
function failedLines(
  failures: readonly PredictedFailure[],
  job: NamedJob,
  program: Program,
): readonly string[] {
  const [first] = failures;
  if (first === undefined) return [];
  // For combines, this command already prints all details.
  const closer = first.what === 'combine' ? [] : [closerLine(first, job)];
  return [
    ...failures.map((failure) => `FAIL  ${foreseenSentence(failure)}`),
    ...[...failureHints(first, program), ...closer].map((hint) => `      ${hint}`),
  ];
}

/** Caches the result of `program check` if it refutes a law or can replace the check before a job. */
async function rememberCheck(
  { report, blob }: Check,
  parameters: Uint8Array,
  context: Pick<Context, 'environment' | 'resolvePath'>,
): Promise<void> {
  if (report.verdict !== 'refuted' && (blob === null || !standsForQuick(report))) return;
  const remembered = await lawCache({ ...context, dataDir: dataDirectory(context, undefined) });
  await remembered.write(report.program as Cid, parameters, blob ?? lawBlob(report));
}

/** Milliseconds between two updates of the progress. */
const tickMs = 500;

/** A running check. */
export type CheckProgress = {
  readonly trying: (count: number) => void;
  /** Reports that a law is violated and the counterexample is being shrunk. */
  readonly broke: () => void;
  readonly end: () => void;
};

/** Starts the display: a few lines redrawn in place on a terminal, otherwise one line per stage. */
export function checkProgress(output: Pick<Output, 'progress'>, runs: number): CheckProgress {
  let tried = 0;
  let broken = false;
  const end = showRepeatedly(output, tickMs, (elapsedMs) => {
    if (elapsedMs < shortWorkMs) return null;
    return {
      state: broken ? 'a law is broken: shrinking the counterexample' : 'checking the laws',
      elapsedMs,
      subtasks: { done: tried, total: broken ? 0 : runs, name: 'statements' },
    };
  });
  return {
    trying: (count) => {
      tried = count;
    },
    broke: () => {
      broken = true;
    },
    end,
  };
}
