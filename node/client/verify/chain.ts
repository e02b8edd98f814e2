/** Compares the reader's files with the outputs of a job, and follows a chain of jobs. */
import { mark } from '../../../protocol/assert.ts';
import { type CheckOutcome, holds, untold, verdictOf } from '../../../protocol/receipt/verdict.ts';
import {
  compareOutputs,
  isPassedOver,
  type OutputComparison,
  outputIndex,
} from '../../outputs/compare.ts';
import { digestOf, type OutputFile, outputFiles } from '../../outputs/files.ts';
import { type InputFile, memoryFile } from '../../program/input.ts';
import { chainBound } from './bounds.ts';
import { type FileEvidence, reportFinding } from './evidence.ts';
import { type JobFields, jobEvidence } from './job.ts';
import { type CommonReport, conclude } from './report.ts';
import type { ReaderCopies, VerifyRequest } from './request.ts';

export type JobReport = CommonReport & JobFields;

export type ChainFields = {
  readonly kind: 'chain';
  /** The report of each job, with the name of its file. */
  readonly steps: readonly (JobReport & { readonly name: string })[];
  /** `bound` is the probability that any step is wrong, as decimal text. */
  readonly proved: { readonly bound: string } | null;
};

type JobEvidence = FileEvidence<JobFields>;
type NamedComparison = OutputComparison & { readonly name: string };

/** The evidence about one job, with the reader's copies of its outputs. */
export async function outputEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<JobEvidence> {
  const job = await jobEvidence(bytes, request);
  if ((request.copies.output ?? []).length === 0) return job;
  const outputs = outputsOf(job, request);
  if (outputs === null) {
    const because = 'the job has no verified result, so your files are not its outputs';
    return withFindings(job, 'same-output', [untold('AUDIT_OTHER_OUTPUT', because)]);
  }
  const [compared] = await comparisons(request.copies, [outputs]);
  return withOutputs(job, compared!);
}

/** @see spec/protocol/outputs.md O8, O9 */
export async function chainEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<ChainFields>> {
  const files = [{ name: request.name, bytes }, ...request.copies.next!];
  const later = async (at: number, copies: ReaderCopies): Promise<JobEvidence> => {
    const { name, bytes: own } = files[at]!;
    const job = await jobEvidence(own, { ...request, name, copies });
    // The reader's copies apply to the first job only.
    return { ...job, question: job.question.map(({ give: _, ...row }) => row) };
  };
  // The outputs of every job are needed first, to tell which job each folder belongs to.
  const jobs = [await jobEvidence(bytes, request)];
  for (let at = 1; at < files.length; at++) jobs.push(await later(at, {}));
  const outputs = jobs.map((job) => outputsOf(job, request));
  const compared = await comparisons(request.copies, outputs);
  for (let at = 1; at < files.length; at++) {
    mark('O9');
    const before = outputs[at - 1] ?? null;
    const input = before && filesAtHand(before, compared[at - 1]!);
    const name = `the outputs of step ${at}`;
    jobs[at] = input
      ? withHiddenNote(await later(at, { input: { name, files: async () => input } }), before, at)
      : withFindings(jobs[at]!, 'same-input', [unlinked(before, at)]);
  }
  const linked = jobs.map((job, at) => withOutputs(job, compared[at]!));
  const steps = linked.map((job, at) => ({
    ...conclude(job, request.trust),
    name: files[at]!.name,
  }));
  const findings = steps.flatMap((step) => step.findings);
  const { verdict } = verdictOf(findings);
  const assurances = verdict === 'verified' ? steps.map(({ audit }) => audit.assurance!) : null;
  const title = `chain of ${steps.length} jobs`;
  const { result, hasFailed } = steps.at(-1)!;
  return {
    fields: { kind: 'chain', steps, proved: assurances && { bound: chainBound(assurances) } },
    title: assurances
      ? title
      : `${title}, at step ${steps.findIndex((step) => step.verdict === verdict) + 1}`,
    findings,
    // Faults of parts within one step are among its findings already.
    parts: linked.flatMap(({ parts }) => (assurances ? parts : parts.slice(0, 1))),
    bounds: assurances ? [{ kind: 'chain', steps: assurances }] : [],
    question: steps.flatMap(({ dependencies }) => dependencies),
    outcome: assurances && {
      summary: 'Each job ran on the outputs of the previous one.',
      result,
      hasFailed,
      warnings: linked.flatMap(({ outcome }) => outcome!.warnings ?? []),
    },
    notes: steps.flatMap(({ notes }) => notes),
  };
}

/** A result that is not a set of files counts as one file. Null without a verified result. */
function outputsOf(job: JobEvidence, { trust }: VerifyRequest): readonly OutputFile[] | null {
  const { result, proved } = conclude(job, trust);
  if (result === null) return null;
  const files = proved!.hasFiles ? outputFiles(result) : null;
  return files ?? [{ path: 'result', place: 'result', digest: digestOf(result), bytes: result }];
}

/** For each job, the copies that are most like its outputs. */
async function comparisons(
  { output: copies = [] }: ReaderCopies,
  outputs: readonly (readonly OutputFile[] | null)[],
): Promise<readonly (readonly NamedComparison[])[]> {
  const indexes = outputs.map((files) => files && outputIndex(files));
  const places = outputs.flatMap((files) => files ?? []).map(({ place }) => place);
  const hidden = new Set(places.filter(isPassedOver));
  const given = outputs.map((): NamedComparison[] => []);
  const perfect = 2 ** 40;
  const likeness = (one: OutputComparison): number =>
    isFaultless(one) ? perfect : 2 * one.proved.size + one.changed.length;
  for (const read of copies) {
    mark('O8');
    const copy = await read(hidden);
    const all = indexes.flatMap((index, at) =>
      index === null ? [] : [{ at, name: copy.name, ...compareOutputs(index, copy) }],
    );
    const best = Math.max(...all.map(likeness));
    // Two jobs may have produced the same files.
    const alike = all.filter((one) => likeness(one) === best);
    for (const { at, ...one } of best < perfect ? alike.slice(-1) : alike) given[at]!.push(one);
  }
  return given;
}

function isFaultless({ missing, changed, foreign }: OutputComparison): boolean {
  return missing.length + changed.length + foreign.length === 0;
}

function withOutputs(job: JobEvidence, compared: readonly NamedComparison[]): JobEvidence {
  const outputs = compared.map((one) => ({ ...one, proved: [...one.proved.keys()] }));
  const judged = withFindings(job, 'same-output', compared.map(judgeOutputs));
  return { ...judged, fields: { ...job.fields, outputs } };
}

function judgeOutputs(compared: NamedComparison): CheckOutcome<true> {
  const { name, missing, changed, foreign } = compared;
  if (isFaultless(compared)) return holds(`${name} has outputs of the job, and nothing else`, true);
  const counts = `${missing.length} missing, ${changed.length} changed, ${foreign.length} not of the job`;
  return untold('AUDIT_OTHER_OUTPUT', `the files of ${name} are not the job's: ${counts}`);
}

function withFindings(
  job: JobEvidence,
  check: string,
  outcomes: readonly CheckOutcome<unknown>[],
): JobEvidence {
  return {
    ...job,
    findings: [...job.findings, ...outcomes.map((one) => reportFinding(check, one))],
  };
}

/** The outputs as a folder gives them to a job; null if one is neither in the receipt nor among the copies. */
function filesAtHand(
  outputs: readonly OutputFile[],
  copies: readonly NamedComparison[],
): readonly InputFile[] | null {
  const files: InputFile[] = [];
  for (const { place, bytes } of outputs) {
    const own = copies.find(({ proved }) => proved.has(place))?.proved.get(place);
    const file = own ?? (bytes && memoryFile(place, bytes));
    if (file === null) return null;
    files.push({ ...file, name: place.normalize('NFC'), isFound: true });
  }
  return files.sort((a, b) => (a.name < b.name ? -1 : 1));
}

function unlinked(before: readonly OutputFile[] | null, step: number): CheckOutcome<never> {
  return untold(
    'AUDIT_OUTPUTS_NEEDED',
    before === null
      ? `step ${step} has no verified outputs to compare the input with`
      : `the receipt of step ${step} has only the hashes of its files: give all of them with --output`,
  );
}

function withHiddenNote(
  job: JobEvidence,
  before: readonly OutputFile[],
  step: number,
): JobEvidence {
  const isOther = job.fields.audit.question?.input.comparison === 'other';
  if (!isOther || !before.some(({ place }) => isPassedOver(place))) return job;
  return {
    ...job,
    notes: [`step ${step} wrote hidden files, which a job does not read from a folder`],
  };
}
