/** Entry point of `anwansi/replicate/prove`: jobs over the cuts of a collection, and their results. */

import { mark } from '../../../protocol/assert.ts';
import { hex, sameBytes, utf8 } from '../../../protocol/bytes.ts';
import { type Algebra, latest, unpackValue } from '../../../protocol/collections/algebras.ts';
import {
  type CollectionCut,
  hasParts,
  inputLines,
  valuesAfter,
} from '../../../protocol/collections/cut.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { keepDraft } from '../../../protocol/collections/verbs.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { portableSuite } from '../../../protocol/crypto/signature.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { isColumnForm, isTableForm, programForm } from '../../../protocol/input/form.ts';
import { everyRowParameters, InputReader } from '../../../protocol/input/input.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { cidDigest } from '../../../protocol/merkle/cid.ts';
import { listBlob } from '../../../protocol/merkle/list-blob.ts';
import { type Assurance, assuranceSentence } from '../../../protocol/receipt/job/assurance.ts';
import { auditReceipt, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { programAmong } from '../../../protocol/receipt/job/named-program.ts';
import { isSameExample } from '../../../protocol/receipt/job/question.ts';
import { receiptBytesMax } from '../../../protocol/receipt/job/receipt.ts';
import { parseTrust, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import {
  type JobRequest,
  type RunEvent,
  type RunOptions,
  runJob,
} from '../../client/jobs/generator.ts';
import { trustOf } from '../../client/trust-option.ts';
import { foldWork } from '../../program/audit-result.ts';
import { fuelMaxima } from '../../program/fuel.ts';
import { checkParameters } from '../../program/input.ts';
import type { CallResult } from '../../sandbox/executor/instance.ts';
import { combine, mapItem, openProgram, render } from '../../sandbox/executor/program.ts';
import { threadExecutor } from '../../sandbox/executor/thread.ts';
import { namingBytes } from './algebra-names.ts';
import { claimedBlob, putBlob } from './blobs.ts';
import type { Collection } from './collection.ts';
import { entriesIn, entriesSince, makeCut, readCuts, type Sequencer } from './cuts.ts';

export { type CutInputOptions, cutInput, type NamedCut } from './cut-input.ts';
export { machineOrder } from './machine-order.ts';

/**
 * A computation over a collection. Without `params`, a program that takes a column gets the first one.
 */
export type Computation = Pick<JobRequest, 'program' | 'params'>;

/** A result that validators computed over all cuts up to `cut`, and that was audited locally. */
export type Proved = {
  readonly program: Uint8Array;
  readonly params: string;
  /** The result as the program renders it. */
  readonly result: Uint8Array;
  /** The values of the job's lanes. The algebra {@link program} merges them with later ones. */
  readonly values: readonly Uint8Array[];
  readonly cut: number;
  readonly job: string;
  readonly assurance: Assurance;
  readonly sentence: string;
  readonly receipt: Uint8Array;
  /** The keys that were written or removed since that cut, as far as this peer knows. */
  readonly since: readonly string[];
  readonly final: true;
};

/** The options of {@link provedResults}. */
export type ProvedOptions = Pick<RunOptions, 'executor' | 'signal'> & {
  readonly trust: Trust;
  /**
   * The programs whose results are accepted, including other releases of an example program. This is
   * needed because a writer can run any program over a cut.
   */
  readonly programs: readonly Uint8Array[];
  readonly sequencer?: Sequencer | undefined;
};

const resultKey = (cut: number): string => `$result/${cut}`;

function paramsOf({ program, params }: Computation): string {
  if (params !== undefined) return typeof params === 'string' ? params : JSON.stringify(params);
  const form = programForm(program);
  return isColumnForm(form) ? JSON.stringify({ [form.column]: 1 }) : '';
}

/** Parameters that make every value count as data, even if it looks like a header row or a total. */
function jobParams(program: Uint8Array, params: string, values: readonly unknown[]): string {
  return everyRowParameters(programForm(program), params, values.some(hasParts));
}

function linesFor(program: Uint8Array, values: readonly unknown[]): Generator<Uint8Array> {
  return inputLines(values, isTableForm(programForm(program)));
}

/** The items and parameters of a job over the given values. @throws InputError */
function itemsOf(program: Uint8Array, params: string, values: readonly unknown[]) {
  const reader = new InputReader(program, checkParameters(jobParams(program, params, values)));
  const items: Uint8Array[] = [];
  for (const line of linesFor(program, values)) items.push(...reader.push(line));
  items.push(...reader.finish());
  return { items, parameters: reader.parameters() };
}

/**
 * Makes a cut, runs a job over all cuts, and adds the receipt to the collection.
 * @throws CollectionError; any error of `runJob`
 */
export async function prove(
  collection: Collection,
  request: Omit<JobRequest, 'input'>,
  options: RunOptions & {
    readonly sequencer?: Sequencer | undefined;
    readonly onEvent?: (event: RunEvent) => void;
  },
): Promise<Proved> {
  const { sequencer, onEvent, ...running } = options;
  const { node } = running;
  const { program } = request;
  const params = paramsOf(request);
  const trust = trustOf(options.trust) ?? parseTrust(await node.trust());
  const cuts = await makeCut(collection, sequencer);
  const values = valuesAfter(collection.algebra, entriesIn(cuts));
  if (values.length === 0) throw notProved(`${collection.definition.name} has no values`);
  const input = (async function* () {
    yield* linesFor(program, values);
  })();
  let receipt: Uint8Array = new Uint8Array();
  const job = { ...request, params: jobParams(program, params, values), input };
  for await (const event of runJob(job, { ...running, trust })) {
    onEvent?.(event);
    if (event.kind !== 'ended') continue;
    if (event.result === null) throw notProved(`the job is ${event.state}: ${event.reason}`);
    receipt = event.receipt!;
  }
  const reader = { ...options, trust, programs: [program] };
  const proved = await audited(collection, cuts, { params, receipt }, reader);
  if (proved === null) throw notProved('the receipt does not meet the policy of the trust file');
  const value = JSON.stringify({ params, receipt: await putBlob(collection, receipt) });
  await collection.replicator.write(keepDraft(resultKey(cuts.length), value));
  return proved;
}

const notProved = (reason: string): CollectionError =>
  new CollectionError('COLLECTION_NOT_PROVED', reason);

/** The latest verified result for each of the programs and each set of parameters. Needs no network. */
export async function provedResults(
  collection: Collection,
  options: ProvedOptions,
): Promise<Proved[]> {
  const cuts = await readCuts(collection, options.sequencer);
  const found: Proved[] = [];
  for (let number = cuts.length; number > 0; number--)
    for (const { value } of await collection.replicator.read(resultKey(number))) {
      const { params, receipt: id } = Object(unpackValue<unknown>(latest, value));
      if (typeof params !== 'string') continue;
      const programs = options.programs.filter(
        (program) => !found.some((one) => one.program === program && one.params === params),
      );
      const receipt = programs.length > 0 && (await claimedBlob(collection, id, receiptBytesMax));
      if (!receipt) continue;
      const claim = { params, receipt };
      const proved = await audited(collection, cuts, claim, { ...options, programs }, number);
      if (proved !== null) found.push(proved);
    }
  return found;
}

/** Returns null unless the receipt verifies and its input matches the cuts up to `cut`. */
async function audited(
  collection: Collection,
  cuts: readonly CollectionCut[],
  { params, receipt }: Pick<Proved, 'params' | 'receipt'>,
  options: ProvedOptions,
  cut: number = cuts.length,
): Promise<Proved | null> {
  mark('P21');
  const { trust, executor = threadExecutor(), signal = new AbortController().signal } = options;
  // Check the program before the signatures, which are more expensive.
  const read = auditReceipt(receipt, null).receipt;
  if (read === null) return null;
  const carried = programAmong(read.job.job, options.programs) ?? read.program;
  const program = options.programs.find(
    (one) => sameBytes(one, carried) || isSameExample(one, carried),
  );
  if (program === undefined) return null;
  const audit = auditReceipt(receipt, trust, {
    suite: portableSuite,
    nowMs: Date.now(),
    supplied: carried,
  });
  const { job, work, assurance } = audit;
  if (work === null || assurance === null || job?.input.kind !== 'list') return null;
  try {
    const values = valuesAfter(collection.algebra, entriesIn(cuts.slice(0, cut)));
    const { items, parameters } = itemsOf(carried, params, values);
    const root = cidDigest(listBlob(items.map(blobCid)).cid);
    const isSame = job.input.items === items.length && sameBytes(job.input.root, root);
    if (!isSame || !sameBytes(job.parameters, parameters)) return null;
  } catch (error) {
    // The writer fabricated the parameters, or no job can have this input.
    if (error instanceof ProtocolError) return null;
    throw error;
  }
  const fold = await foldWork(audit, { executor, files: executor.files, signal });
  const { result } = concludeAudit(audit, { fold });
  if (result === null) return null;
  const later = entriesIn(cuts.slice(cut)).concat(await entriesSince(collection, cuts));
  const since = [...new Set(later.map(({ key }) => key))].sort();
  return {
    program,
    params,
    result,
    values: work.values,
    cut,
    job: hex(audit.jobId!),
    assurance,
    sentence: assuranceSentence(assurance),
    receipt,
    since,
    final: true,
  };
}

/** An algebra that runs a job's program, and can render a merged value as a result. */
export type ProgramAlgebra = Algebra<string | Uint8Array, Uint8Array> & {
  render(value: Uint8Array): Uint8Array;
};

/** A job's program as an algebra: `map` takes one item. It runs in this thread. */
export function program(wasm: Uint8Array, params: string | object = ''): ProgramAlgebra {
  const opened = openProgram(new Uint8Array(wasm));
  const parameters = utf8(paramsOf({ program: wasm, params }));
  const outcome = (call: CallResult): Uint8Array => {
    if (call.ok) return call.value;
    throw new CollectionError('COLLECTION_ENTRY_INVALID', `the program failed: ${call.reason}`);
  };
  return {
    name: `program-${hex(hash('collection', namingBytes(wasm), parameters)).slice(0, 56)}`,
    map: (item) =>
      outcome(
        mapItem(opened, parameters, typeof item === 'string' ? utf8(item) : item, fuelMaxima.item),
      ),
    merge: (a, b) =>
      a.length === 0 ? b : b.length === 0 ? a : outcome(combine(opened, a, b, fuelMaxima.combine)),
    accepts: (value) =>
      value instanceof Uint8Array &&
      (value.length === 0 || combine(opened, value, value, fuelMaxima.combine).ok),
    render: (value) => outcome(render(opened, parameters, value, fuelMaxima.render)),
  };
}

/** Computes in this thread what a job over all local entries would return. @throws InputError */
export async function guessResult(
  collection: Collection,
  computation: Computation,
): Promise<{ readonly result: Uint8Array; readonly final: false }> {
  const values = valuesAfter(collection.algebra, await entriesSince(collection, []));
  const { items, parameters } = itemsOf(computation.program, paramsOf(computation), values);
  const { map, merge, render } = program(computation.program, new TextDecoder().decode(parameters));
  return { result: render(items.map(map).reduce(merge, new Uint8Array())), final: false };
}
