/** Compares files with a job's outputs (`--output`), and follows a chain of jobs (`--next`). */
import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { mark } from '../../../protocol/assert.ts';
import {
  type CheckOutcome,
  findingOf,
  holds,
  untold,
  verdictOf,
} from '../../../protocol/receipt/finding.ts';
import {
  compareOutputs,
  type HashedFile,
  hashedFile,
  isPassedOver,
  type OutputComparison,
  type OutputCopy,
  outputIndex,
} from '../../outputs/compare.ts';
import { digestOf, isPlainPath, type OutputFile, outputFiles } from '../../outputs/files.ts';
import { ClientError } from '../../program/error.ts';
import { findFiles } from '../../program/find-files.ts';
import { type InputFile, memoryFile } from '../../program/input.ts';
import { hasFiles } from '../../program/output.ts';
import type { Context } from '../frame/command.ts';
import { type ConcludedAudit, tellReceipt } from '../print/audit.ts';
import { type ChainStep, tellChain } from '../print/chain.ts';
import { readProof } from './audit-files.ts';
import { isPrefix } from './result-folder.ts';

export type OutputWishes = { readonly output: readonly string[]; readonly next: readonly string[] };

/** Audits a receipt, and compares its job's input with files. */
type Verify = (bytes: Uint8Array, input: readonly InputFile[] | null) => Promise<ConcludedAudit>;

/**
 * Prints the audit of the first receipt, and of those that follow it. Returns the exit code.
 * @see spec/protocol/outputs.md O8, O9
 */
export async function verifyOutputs(
  first: ChainStep,
  { output: paths, next }: OutputWishes,
  verify: Verify,
  context: Context,
): Promise<number> {
  const receipts: Uint8Array[] = [];
  for (const file of next) receipts.push(await readProof(file));
  // What a receipt says of its outputs is needed to tell whose each folder is.
  const alone = [first.audited];
  for (const bytes of receipts) alone.push(await verify(bytes, null));
  const outputs = alone.map(outputsOf);
  const given = await comparisons(paths, outputs, context);
  const steps: ChainStep[] = [];
  for (const [at, own] of alone.entries()) {
    let step: ChainStep = first;
    if (at > 0) {
      mark('O9');
      const before = outputs[at - 1] ?? null;
      const input = before && filesAtHand(before, given[at - 1]!);
      const audited = input
        ? await verify(receipts[at - 1]!, input)
        : withFinding(own, 'same-input', unlinked(before, at));
      if (audited.audit.question?.input.comparison === 'other') warnOfHidden(before!, at, context);
      const named = { out: null, program: null, input: `the outputs of step ${at}` };
      step = { file: next[at - 1]!, audited, named };
    }
    const compared = given[at]!;
    const audited = compared.reduce(
      (sofar, one) => withFinding(sofar, 'same-output', judged(one)),
      step.audited,
    );
    steps.push({ ...step, audited, named: { ...step.named, outputs: compared } });
  }
  const [only] = steps;
  return steps.length > 1
    ? tellChain(steps, context.output)
    : tellReceipt(only!.audited, only!.named, context.output);
}

/** A result that is not files counts as one file. Null without a verified result. */
function outputsOf({
  audit,
  conclusion: { result },
}: ConcludedAudit): readonly OutputFile[] | null {
  if (result === null) return null;
  const files = hasFiles(audit.receipt!.program) ? outputFiles(result) : null;
  return files ?? [{ path: 'result', place: 'result', digest: digestOf(result), bytes: result }];
}

type Compared = OutputComparison & { readonly name: string };

/** For each step, the copies that are most like its outputs. */
async function comparisons(
  paths: readonly string[],
  outputs: readonly (readonly OutputFile[] | null)[],
  context: Context,
): Promise<readonly (readonly Compared[])[]> {
  const indexes = outputs.map((files) => files && outputIndex(files));
  const places = outputs.flatMap((files) => files ?? []).map(({ place }) => place);
  const hidden = new Set(places.filter((place) => isPassedOver(place) && isPlainPath(place)));
  const given = outputs.map((): Compared[] => []);
  const likeness = ({ proved, changed, missing, foreign }: OutputComparison): number =>
    missing.length + changed.length + foreign.length === 0
      ? 2 ** 40
      : 2 * proved.size + changed.length;
  for (const path of paths) {
    mark('O8');
    const copy = await readCopy(path, hidden, context);
    const all = indexes.flatMap((index, at) =>
      index === null ? [] : [{ at, name: copy.name, ...compareOutputs(index, copy) }],
    );
    const best = Math.max(...all.map(likeness));
    // Two steps may have put out the same files.
    const alike = all.filter((one) => likeness(one) === best);
    for (const { at, ...one } of best < 2 ** 40 ? alike.slice(-1) : alike) given[at]!.push(one);
  }
  return given;
}

/** @param hidden - Paths that are looked for, though inputs leave them out. */
async function readCopy(
  path: string,
  hidden: ReadonlySet<string>,
  context: Context,
): Promise<OutputCopy> {
  if (isPrefix(path)) return (await import('../../outputs/store.ts')).storedCopy(path, context);
  const isFolder = (await stat(path).catch(() => null))?.isDirectory() === true;
  const found = await findFiles([path], { mayBeEmpty: true }).catch((error: unknown) => {
    if (error instanceof ClientError && error.code === 'INPUT_IS_DIRECTORY') return [];
    throw error;
  });
  const files: HashedFile[] = [];
  for (const file of found) files.push(await hashedFile(file, context.signal));
  for (const name of isFolder ? hidden : []) {
    if ((await stat(join(path, name)).catch(() => null))?.isFile() !== true) continue;
    const [file] = await findFiles([join(path, name)], { mayBeEmpty: true });
    files.push(await hashedFile({ ...file!, name }, context.signal));
  }
  return { name: path, isFolder, files };
}

/** The outputs as a folder gives them to a job; null if one is neither in the receipt nor at hand. */
function filesAtHand(
  outputs: readonly OutputFile[],
  copies: readonly Compared[],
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

function warnOfHidden(outputs: readonly OutputFile[], step: number, { output }: Context): void {
  if (outputs.some(({ place }) => isPassedOver(place)))
    output.warn(`step ${step} put out hidden files, which a job does not read from a folder`);
}

function judged({ name, missing, changed, foreign }: Compared): CheckOutcome<true> {
  if (missing.length + changed.length + foreign.length === 0)
    return holds(`${name} has outputs of the job, and nothing else`, true);
  const counts = `${missing.length} missing, ${changed.length} changed, ${foreign.length} not of the job`;
  return untold('AUDIT_OTHER_OUTPUT', `the files of ${name} are not the job's: ${counts}`);
}

function withFinding(
  { audit, conclusion }: ConcludedAudit,
  check: 'same-input' | 'same-output',
  outcome: CheckOutcome<unknown>,
): ConcludedAudit {
  const findings = [...conclusion.findings, findingOf(check, outcome)];
  const judgement = verdictOf(findings);
  const result = judgement.verdict === 'verified' ? conclusion.result : null;
  return { audit, conclusion: { ...conclusion, findings, ...judgement, result } };
}
