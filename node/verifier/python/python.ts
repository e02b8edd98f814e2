/**
 * Describes the receipt of a Python job to the verifier.
 *
 * A Python program is too large for a receipt. The receipt has its content id and a *recipe*: the sources
 * and options from which the released engine builds that program.
 *
 * 1. `recipe.ts` checks that the recipe leads to the content id. Until then, the recipe is only a claim.
 * 2. `python-facts.ts` compares the sources with the reader's copies, and has the rows of the report.
 * 3. The input is compared like that of any other program.
 * 4. `cautions.ts` reports the choices of the submitter that no copy confirms.
 *
 * A verifier without the Python engine cannot compare bytecode with its source, and says so.
 */
import { type Finding, findingOf } from '../../../protocol/receipt/verdict.ts';
import { openCommandInput } from '../exec/command.ts';
import { compareJobInput, readJobCopies } from '../jobs/job-copies.ts';
import {
  dateRow,
  inputRow,
  type JobDescription,
  type UnauditedJob,
} from '../jobs/job-description.ts';
import type { VerifyRequest } from '../request.ts';
import { pythonCautions } from './cautions.ts';
import { type PythonQuestion, pythonFacts } from './python-facts.ts';
import { pythonJob } from './recipe.ts';

export type PythonFields = {
  /** The source and the added files, if the job ran the released Python engine. */
  readonly python?: PythonQuestion;
};

export async function describePythonJob(
  { proof, recipe }: UnauditedJob,
  request: VerifyRequest,
): Promise<JobDescription<PythonFields> | null> {
  const job = await pythonJob(proof, recipe, request);
  if (job === null) return null;
  const { bytes, standsFor } = job.program.value ?? {};
  // The reader's copy is left out, because `pythonFacts` compares it.
  const program = { ran: bytes ?? new Uint8Array(), supplied: bytes, standsFor, copy: undefined };
  const copies = await readJobCopies(proof, program, request);
  const facts = await pythonFacts(job, request.copies.program, copies.linked);
  const compared = await compareJobInput(copies, request, openCommandInput);
  return {
    ...compared,
    program,
    rows: ({ question }) => {
      if (question !== null)
        return [
          ...facts.rows,
          inputRow(question, compared.input, compared.matched?.notes),
          dateRow(question),
        ];
      // The rows of a confirmed recipe are not marked as claims, so they need a proved job.
      return facts.question === null ? facts.rows : [];
    },
    fields: ({ question }) => (question && facts.question ? { python: facts.question } : {}),
    findings: (audited) => withRecipe(audited, findingOf('program', job.program)),
    warnings: facts.warnings,
    cautions: async (work, { timeMs }) => {
      if (facts.question === null) return [];
      const { source } = facts.question;
      const proved = { work, timeMs, program: job.program.value!, source, copies, compared };
      return pythonCautions(job.recipe!, proved, request);
    },
  };
}

/** The audit only knows whether it was given a program. The check of the recipe says why. */
function withRecipe(findings: readonly Finding[], own: Finding): readonly Finding[] {
  const isReplaced = ({ check, status, code }: Finding): boolean =>
    check === 'program' &&
    (status === 'ok' || (own.status !== 'ok' && code === 'AUDIT_PROGRAM_NEEDED'));
  return findings.map((finding) => (isReplaced(finding) ? own : finding));
}
