/** Repeats the submitter's checks of a program. Without the laws, the grouping of items decides the result. */

import type { FoldWork } from '../../../protocol/receipt/job/audit.ts';
import { identify } from '../../../protocol/receipt/job/question.ts';
import { programInput } from '../../engines/reader/program-input.ts';
import { programOutput } from '../../program/output.ts';
import type { Caution } from '../evidence.ts';
import type { VerifyRequest } from '../request.ts';
import { pageFiles } from '../tables/input.ts';
import { inputCautions, parameterCautions } from './input-cautions.ts';
import type { InputComparison, JobCopies } from './job-copies.ts';

const notChecked =
  'It was not checked here whether the result depends on how the items were grouped.';

export type ProvedProgram = {
  readonly work: FoldWork;
  readonly copies: JobCopies;
  readonly compared: InputComparison;
};

/** The cautions for a job with `map` and `combine`, in any language. */
export async function programCautions(
  job: ProvedProgram,
  request: VerifyRequest,
): Promise<readonly Caution[]> {
  const { work, compared } = job;
  return [
    ...parameterCautions(work),
    ...inputCautions(work, compared),
    ...(await lawCautions(job, request)),
  ];
}

/** Runs only for a reader who has compared the program and its input, and so relies on both. */
async function lawCautions(
  { work, copies, compared }: ProvedProgram,
  { copies: own, host }: VerifyRequest,
): Promise<readonly Caution[]> {
  const { program, parameters } = work;
  const isGenerated = copies.work!.items === 0;
  const isCompared = own.program !== undefined && (isGenerated || compared.input.status === 'same');
  if (!isCompared || copies.work!.items === 1) return [];
  // Anwansi writes the `combine` of a program that declares its output, and tests its examples.
  if (programOutput(program) !== null || identify(program).bundled !== null) return [];
  const files = [...copies.given.tables.flatMap(pageFiles), ...copies.given.files];
  const executor = await host.executor?.();
  if (!executor || !host.findBrokenLaw || files.some(({ bytes }) => bytes === null))
    return [notChecked];
  const input = isGenerated ? null : await programInput(program, files, !compared.isEarlierReader);
  const { law, isTested } = await host.findBrokenLaw(
    { program, parameters, input },
    executor,
    host.signal,
  );
  if (law === null) return isTested ? [] : [notChecked];
  const contradiction = `the program breaks a law (${law}), so the submitter could change the result by grouping the items differently`;
  return [{ contradiction }];
}
