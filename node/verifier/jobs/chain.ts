/** Compares the reader's files with the outputs of a job, and follows a chain of jobs. */
import { mark } from '../../../protocol/assert.ts';
import {
  type CheckOutcome,
  cannotTell,
  holds,
  verdictOf,
} from '../../../protocol/receipt/verdict.ts';
import {
  compareOutputs,
  isPassedOver,
  type OutputComparison,
  outputIndex,
} from '../../engines/outputs/compare.ts';
import { digestOf, type OutputFile, outputFiles } from '../../engines/outputs/files.ts';
import { type InputFile, memoryFile } from '../../program/input.ts';
import { chainBound } from '../bounds.ts';
import { type FileEvidence, reportFinding } from '../evidence.ts';
import { type CommonReport, conclude } from '../report.ts';
import type { FileContent, InputSource, SavedResult, VerifyRequest } from '../request.ts';
import { type JobFields, resultEvidence } from './job.ts';
import { inputsByStep, queryAfterQuery, resultAsInput, tableNames } from './query-chain.ts';
import { isSavedResult, savedResults } from './saved-result.ts';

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

const resultPath = 'result';

/** The evidence about one job, with the reader's copies of its outputs. */
export async function outputEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<JobEvidence> {
  const job = await resultEvidence(bytes, request);
  if ((request.copies.output ?? []).length === 0) return job;
  const outputs = outputsOf(job, request);
  if (outputs === null) {
    const because = 'the job has no verified result to compare your files with';
    return withFindings(job, 'same-output', [cannotTell('AUDIT_OTHER_OUTPUT', because)]);
  }
  const [compared] = await comparisons(request, [outputs], [savedOf(job, 0, request)]);
  return withOutputs(job, compared!);
}

/** @see spec/protocol/outputs.md O8, O9 */
export async function chainEvidence(
  bytes: Uint8Array,
  request: VerifyRequest,
): Promise<FileEvidence<ChainFields>> {
  const files = [{ name: request.name, bytes }, ...request.copies.next!];
  const linked = await linkedJobs(files, request);
  const steps = linked.map((job, at) => ({
    ...conclude(job, request.trust),
    name: files[at]!.name,
  }));
  const findings = steps.flatMap((step) => step.findings);
  const { verdict } = verdictOf(findings);
  const assurances = verdict === 'verified' ? steps.map(({ audit }) => audit.assurance!) : null;
  const title = `chain of ${steps.length} jobs`;
  const hasOtherTables = steps.some(
    (step) => step.fromPrevious.length > 0 && step.fromPrevious.length < tableNames(step).length,
  );
  const { result, failureText } = steps.at(-1)!;
  return {
    fields: { kind: 'chain', steps, proved: assurances && { bound: chainBound(assurances) } },
    title: assurances
      ? title
      : `${title}, at step ${steps.findIndex((step) => step.verdict === verdict) + 1}`,
    findings,
    // Faults of parts within one step are among its findings already.
    parts: linked.flatMap(({ parts }) => (assurances ? parts : parts.slice(0, 1))),
    bounds: assurances ? [{ kind: 'chain', steps: assurances, hasOtherTables }] : [],
    question: steps.flatMap(({ dependencies }) => dependencies),
    outcome: assurances && {
      summary: `Each job ran on the outputs of the previous one${hasOtherTables ? ', and a query also read other tables' : ''}.`,
      result,
      failure: failureText ?? undefined,
      warnings: linked.flatMap(({ outcome }) => outcome!.warnings ?? []),
    },
    notes: steps.flatMap(({ notes }) => notes),
  };
}

/** The evidence about each job, with its input compared with the outputs of the job before it. */
async function linkedJobs(
  files: readonly FileContent[],
  request: VerifyRequest,
): Promise<readonly JobEvidence[]> {
  const requestOf = (at: number, input?: InputSource): VerifyRequest => ({
    ...request,
    name: files[at]!.name,
    copies: { input },
    // These audits are repeated, so only the first job is explained.
    trace: undefined,
  });
  const step = async (at: number, input?: InputSource): Promise<JobEvidence> => {
    const job = await resultEvidence(files[at]!.bytes, requestOf(at, input));
    // The reader's copies apply only to the first job, and to the tables of later queries.
    return { ...job, question: job.question.map(({ give: _, ...row }) => row) };
  };
  // The outputs of every job are needed first, to tell which job each folder belongs to.
  const jobs: JobEvidence[] = [];
  for (let at = 1; at < files.length; at++) jobs.push(await step(at));
  const { input: given } = request.copies;
  const first = given && jobs.some(isQuery) ? await step(0) : null;
  const { inputs, cautions } =
    first && isQuery(first)
      ? await inputsByStep(
          given!,
          [first, ...jobs].map(({ fields }) => fields),
        )
      : { inputs: [given], cautions: [] };
  const copies = { ...request.copies, input: inputs[0] };
  const { outcome, ...start } = await resultEvidence(files[0]!.bytes, { ...request, copies });
  const warnings = [...(outcome?.warnings ?? []), ...cautions];
  jobs.unshift({ ...start, outcome: outcome && { ...outcome, warnings } });
  const outputs = jobs.map((job) => outputsOf(job, request));
  const saved = jobs.map((job, at) => savedOf(job, at, request));
  const compared = await comparisons(request, outputs, saved);
  const link = async (at: number): Promise<JobEvidence> => {
    mark('O9');
    const { bytes } = files[at]!;
    const previous = saved[at - 1]!;
    if (previous.length > 0 && isQuery(jobs[at]!))
      return queryAfterQuery(bytes, requestOf(at, inputs[at]), previous);
    const before = outputs[at - 1] ?? null;
    const atHand = before && filesAtHand(before, compared[at - 1]!);
    if (atHand === null) return withFindings(jobs[at]!, 'same-input', [unlinked(before, at)]);
    const job = await step(at, { name: `the outputs of step ${at}`, files: async () => atHand });
    if (job.fields.audit.question?.input.comparison === 'same') return job;
    // The items of some programs include the file's name, which only the reader's copy can tell.
    const fileName = compared[at - 1]![0]?.proved.get(resultPath)?.name ?? resultPath;
    const input = await resultAsInput(bytes, requestOf(at), previous, fileName);
    return input === null ? withHiddenNote(job, before!, at) : step(at, input);
  };
  for (let at = 1; at < files.length; at++) jobs[at] = await link(at);
  return jobs.map((job, at) => withOutputs(job, compared[at]!));
}

function isQuery({ fields }: JobEvidence): boolean {
  return tableNames(fields).length > 0;
}

/** Empty unless the job is a verified query. */
function savedOf(
  job: JobEvidence,
  at: number,
  { trust, host }: VerifyRequest,
): readonly SavedResult[] {
  const { result, proved } = conclude(job, trust);
  return proved?.rows
    ? savedResults(`the result of step ${at + 1}`, result!, proved.rows, host)
    : [];
}

/** A result that is not a set of files counts as one file. Null without a verified result. */
function outputsOf(job: JobEvidence, { trust }: VerifyRequest): readonly OutputFile[] | null {
  const { result, proved } = conclude(job, trust);
  if (result === null) return null;
  const files = proved!.hasFiles ? outputFiles(result) : null;
  return (
    files ?? [{ path: resultPath, place: resultPath, digest: digestOf(result), bytes: result }]
  );
}

/** For each job, the copies that are most like its outputs. */
async function comparisons(
  { copies: { output: copies = [] }, host }: VerifyRequest,
  outputs: readonly (readonly OutputFile[] | null)[],
  saved: readonly (readonly SavedResult[])[],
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
    for (const [place, one] of all.entries())
      if (!isFaultless(one) && (await isSavedResult(copy, saved[one.at]!, host.signal))) {
        const proved = new Map([[resultPath, copy.files[0]!.file]]);
        all[place] = { ...one, proved, changed: [], foreign: [] };
      }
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
  if (isFaultless(compared)) return holds(`${name} contains only outputs of the job`, true);
  if (compared.proved.size + missing.length + changed.length === 0 && foreign.length === 1)
    return cannotTell(
      'AUDIT_OTHER_OUTPUT',
      `${name} is not identical to any output of the job; outputs are compared byte for byte, including line endings`,
    );
  const counts = `${missing.length} missing, ${changed.length} changed, ${foreign.length} unexpected`;
  return cannotTell(
    'AUDIT_OTHER_OUTPUT',
    `the files in ${name} differ from the job's output: ${counts}`,
  );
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
  return cannotTell(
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
