/**
 * Property tests of a program: whether its result depends on the order of combining values.
 *
 * Each seat of a lane combines the values of its items in an order of its own, and all must get the
 * same bytes. A program must therefore obey *laws*: `combine` is commutative and
 * associative, the empty value changes nothing, and the same item always gives the same value. A
 * program that encodes its items has one more (`encoding.ts`).
 *
 * A *statement* is a law applied to certain values, its *operands*: two trees of combines that must
 * give the same bytes. An *origin* describes how an operand is made, so that anyone can repeat it.
 *
 * 1. `generate.ts` collects a *pool* of origins: items of the job, generated items, samples of
 *    `anw_sample`, and combinations of these.
 * 2. `checkLaws` draws statements from the pool, and `runner.ts` evaluates them in the sandbox.
 * 3. If the two sides differ, `shrink.ts` searches for a smaller counterexample.
 * 4. The outcome is a *report* (`report.ts`), which is the same for the same seed on every machine.
 *    `text.ts` prints it.
 *
 * `cache.ts` runs a short check before a job is submitted, and remembers its report. The rules are in
 * spec/protocol/laws.md.
 */
import { mark } from '../../../../protocol/assert.ts';
import { hex } from '../../../../protocol/bytes.ts';
import type { Stream } from '../../../../protocol/crypto/stream.ts';
import { programForm } from '../../../../protocol/input/form.ts';
import { listRoot } from '../../../../protocol/merkle/list.ts';
import { costTableVersion, rewriterVersion } from '../../../../protocol/params.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import { nameBlob } from '../../../base/name-blob.ts';
import { isPythonProgram } from '../../../program/kind.ts';
import {
  allOfThree,
  drawnTree,
  isOfJob,
  type LawName,
  leftTree,
  type Origin,
  planOf,
  type Statement,
} from '../../../program/laws.ts';
import type { Program, SandboxedProgram } from '../../../program/program.ts';
import { tryEncodings } from './encoding.ts';
import {
  drawnIndices,
  drawStatement,
  emptyPool,
  type FailedOrigin,
  fillPool,
  type OriginPool,
  roundingStatements,
  seededStream,
} from './generate.ts';
import { numberFault } from './numbers.ts';
import {
  type CheckBounds,
  type Example,
  headBytesMax,
  type LawBlob,
  type LawReport,
  lawBlob,
  lawReportVersion,
  originNodes,
  poolGroups,
  type Side,
  treeNodes,
} from './report.ts';
import {
  type ComputedValue,
  compared,
  type Items,
  ofSubtask,
  type StatementOutcome,
  sameMade,
  subtaskText,
} from './runner.ts';
import {
  type CheckWork,
  type Counterexample,
  openWork,
  shrink,
  smallerStatements,
  Unrunnable,
  unrunMax,
} from './shrink.ts';

export type CheckOptions = {
  /** Number of statements to try. */
  readonly runs: number;
  readonly seed: string;
  /** {@link fullBounds} by default. */
  readonly bounds?: CheckBounds;
  /** Called when a law is broken, before its counterexample is shrunk. */
  readonly broke?: () => void;
  /** Shrinking stops when this returns true. */
  readonly isSmallEnough?: () => boolean;
  /** Called with the number of statements tried so far. */
  readonly trying?: (count: number) => void;
  /** Whether to also shrink an example for a warning. See {@link Check.warning}. */
  readonly warns?: boolean;
};

/** Limits for a check that an author runs. */
export const fullBounds: CheckBounds = {
  items: 24,
  made: 96,
  samples: 96,
  folds: 64,
  doubled: 24,
  shrunk: 1_500,
  callFuel: 2n ** 31n,
  fuel: 2n ** 42n,
};

/** Limits for a check that runs before or alongside a job. */
export const quickBounds: CheckBounds = {
  items: 3,
  made: 48,
  samples: 24,
  folds: 16,
  doubled: 4,
  shrunk: 300,
  callFuel: 2n ** 28n,
  fuel: 2n ** 33n,
};
export const quickRunCount = 300;

/** Python needs more fuel for an item than the other bounds give a call. */
const pythonCallFuel = 2n ** 35n;

/** The limits of a short check. After `msMax` milliseconds, a job continues untested. */
export type QuickLimits = {
  readonly runs: number;
  readonly bounds: CheckBounds;
  readonly msMax: number;
};

/** Every call of a Python program takes milliseconds, so its check has fewer calls and more time. */
export function quickLimits(program: Program): QuickLimits {
  if (!isPythonProgram(program)) return { runs: quickRunCount, bounds: quickBounds, msMax: 3_000 };
  const bounds = {
    ...quickBounds,
    folds: 4,
    doubled: 2,
    shrunk: 30,
    callFuel: pythonCallFuel,
    fuel: 2n ** 40n,
  };
  return { runs: 64, bounds, msMax: 60_000 };
}

function defaultBounds(program: Program): CheckBounds {
  return isPythonProgram(program) ? { ...fullBounds, callFuel: pythonCallFuel } : fullBounds;
}

/** The outcome of a check. */
export type Check = {
  readonly report: LawReport;
  /** The encoded report; null if this computer could not run everything. */
  readonly blob: LawBlob | null;
  /** What was not tested, for display. */
  readonly notTried: readonly string[];
  /** The complete values of the example, by their hash in hexadecimal. */
  readonly values: ReadonlyMap<string, Uint8Array>;
  /**
   * Set only if no law is refuted: a statement in which one side failed or was rounded above 2^53, on
   * values that the job does not produce. Null if there is none or it was not requested.
   */
  readonly warning: Example | null;
  /** The law that was broken before the example was shrunk; null if none was. */
  readonly foundLaw: LawName | null;
  /** The number of the job's items that failed, and the first origin of any kind that failed. */
  readonly failedItems: number;
  readonly refused: FailedOrigin | null;
};

/** Number of statements that are evaluated concurrently. */
const batchCount = 16;

/** Tests the laws. Only rejects if an item of the job cannot be read. */
export async function checkLaws(
  subject: SandboxedProgram,
  items: Items,
  options: CheckOptions,
): Promise<Check> {
  const { seed, bounds = defaultBounds(subject.program) } = options;
  const draw = seededStream(seed, 'pool');
  const places = items.places ?? drawnIndices(items.count, bounds.items, draw);
  const work = openWork(subject, items, bounds);
  const { bench, tally } = work;
  let pool = emptyPool();
  let broken: Counterexample | null = null;
  try {
    pool = await fillPool(work, places, draw);
    broken =
      (await tryItems(work, places, seededStream(seed, 'orders'))) ??
      (await tryEncodings(
        work,
        { places, pool, runs: options.runs },
        seededStream(seed, 'noise'),
      )) ??
      (await tryRounding(work, places, seededStream(seed, 'rounding'))) ??
      (await tryStatements(work, pool, options));
  } catch (error) {
    if (!(error instanceof Unrunnable)) throw error;
    tally.notTried.push(`the remaining checks: this computer cannot run them (${error.message})`);
  }
  const unfinished = tally.cut || tally.unrun >= unrunMax || tally.tried.associative === 0;
  if (broken !== null) options.broke?.();
  const { isSmallEnough = () => false } = options;
  const found =
    broken === null ? null : await smallest(work, broken, refutes(work, broken), isSmallEnough);
  if (pool.heavy > 0) tally.notTried.push(`${pool.heavy} large values, except for their order`);
  const sizes = poolGroups.map((group) => [group, pool.groups.get(group)?.length ?? 0]);
  const report: LawReport = {
    version: lawReportVersion,
    program: nameBlob(subject.program.bytes).cid,
    rewriter: rewriterVersion,
    costTable: costTableVersion,
    parameters: nativeSha256(subject.parameters),
    input: await inputOf(subject, items, places),
    together: items.together ?? true,
    seed,
    runs: options.runs,
    bounds,
    verdict: found !== null ? 'refuted' : unfinished ? 'untested' : 'none-found',
    tried: tally.tried,
    failedAlike: tally.failedAlike,
    oneSided: tally.oneSided,
    dear: tally.dear,
    pool: Object.fromEntries(sizes) as LawReport['pool'],
    refusedItems: pool.refusedItems,
    fuel: bench.spent().fuel,
    example: found?.example ?? null,
  };
  const { notTried, doubtful } = tally;
  const blob = tally.unrun > 0 ? null : lawBlob(report);
  const isWanted = options.warns === true && found === null && doubtful !== null;
  // This fuel is not counted in the report, so that the report does not depend on `warns`.
  const warned = isWanted ? await smallest(work, doubtful, isDoubtful, isSmallEnough) : null;
  const { example: warning = null, values = new Map() } = found ?? warned ?? {};
  return {
    report,
    blob,
    notTried,
    values,
    warning: found === null ? warning : null,
    foundLaw: broken?.statement.law ?? null,
    failedItems: tally.failedItems,
    refused: pool.refused,
  };
}

async function inputOf(
  { program }: SandboxedProgram,
  items: Items,
  places: readonly number[],
): Promise<LawReport['input']> {
  if (places.length === 0) return { kind: 'none' };
  if (program.exports.generates) return { kind: 'generated', places };
  const cids: Uint8Array[] = [];
  for (const place of places) cids.push(nameBlob((await items.bytes(place))!).cid);
  return { kind: 'list', places, root: listRoot(cids) };
}

/** Runs the items of the job as subtasks: twice in the same order, then in other orders. */
async function tryItems(
  work: CheckWork,
  places: readonly number[],
  draw: Stream,
): Promise<Counterexample | null> {
  const { bench, tally, enough } = work;
  if (places.length === 0 || enough()) return null;
  const left = leftTree(places.length);
  const operands = places.map((index): Origin => ({ kind: 'item', index }));
  // An item that exceeds the fuel limit here would only do so again.
  const made = await Promise.all(operands.map(bench.make));
  tally.failedItems = made.filter(({ kind }) => kind === 'failed').length;
  if (made.some((one) => compared(one, one).kind === 'dear')) {
    tally.notTried.push('orders of the items: one needs more fuel than the limit of the check');
    return null;
  }
  const trees = [left, left, drawnTree(places.length, draw), drawnTree(places.length, draw)];
  const outcomes = await Promise.all(trees.map((tree) => bench.subtask(places, planOf(tree))));
  const [first, again, ...others] = outcomes.map(ofSubtask);
  tally.tried.replay += places.length;
  if (subtaskText(outcomes[0]!) !== subtaskText(outcomes[1]!) && bothRan(first!, again!)) {
    const statement: Statement = { law: 'replay', operands, left, right: left };
    return { statement, left: first!, right: again! };
  }
  if (places.length === 1) tally.notTried.push('orders of the items: there is only one item');
  for (const [at, other] of others.entries()) {
    if (places.length < 2 || !bothRan(first!, other)) continue;
    tally.tried.order += 1;
    if (sameMade(first!, other)) continue;
    const statement: Statement = { law: 'order', operands, left, right: trees[at + 2]! };
    // A subtask does not report why combine failed: one order may only have used more fuel.
    const held = await bench.judge(statement);
    const broken = { statement, left: first!, right: other };
    if (held.kind === 'dear') tally.dear += 1;
    else if (first!.kind === other.kind || held.kind === 'broken') return broken;
    else if (held.kind === 'one-sided' && counts(work, broken)) return broken;
  }
  return judged(work, allOfThree(operands.slice(0, 3)));
}

const bothRan = (a: ComputedValue, b: ComputedValue): boolean =>
  a.kind !== 'unrun' && b.kind !== 'unrun';

/**
 * Whether a statement in which one side failed refutes the program. It does only if the job could
 * produce both sides, because the author may have excluded other values.
 */
function counts({ items, tally }: CheckWork, broken: Counterexample): boolean {
  mark('T14');
  if ((items.together ?? true) && isOfJob(broken.statement)) return true;
  tally.oneSided += 1;
  tally.doubtful ??= broken;
  return false;
}

/** Whether the sides differ only by numbers above 2^53, which the job's own items do not reach. */
function isBeyondRange(held: StatementOutcome, statement: Statement): boolean {
  if (held.kind !== 'broken' || held.left.kind !== 'value' || held.right.kind !== 'value')
    return false;
  // Rounding cannot make a + b differ from b + a.
  if (statement.operands.length < 3 || isOfJob(statement)) return false;
  return numberFault(held.left.value, held.right.value, held.values ?? []) === 'large';
}

function isDoubtful(held: StatementOutcome, statement: Statement): boolean {
  return held.kind === 'one-sided' || isBeyondRange(held, statement);
}

/** Returns a test for whether a smaller example refutes as much as the original one. */
function refutes(
  { items }: CheckWork,
  { left, right, statement: found }: Counterexample,
): (held: StatementOutcome, statement: Statement) => boolean {
  const oneSided = left.kind !== right.kind && (items.together ?? true);
  return (held, statement) =>
    held.kind === 'broken'
      ? isOfJob(found) || !isBeyondRange(held, statement)
      : oneSided && held.kind === 'one-sided' && isOfJob(statement);
}

/** Makes up for the few statements that a Python program has time for. */
async function tryRounding(
  work: CheckWork,
  [first]: readonly number[],
  draw: Stream,
): Promise<Counterexample | null> {
  const { program } = work.subject;
  const item =
    first !== undefined && isPythonProgram(program) ? await work.items.bytes(first) : null;
  if (item === null) return null;
  const statements = roundingStatements(item, programForm(program.bytes), draw);
  for (let at = 0; at < statements.length && !work.enough(); at += batchCount) {
    const broken = await judged(work, statements.slice(at, at + batchCount));
    if (broken !== null) return broken;
  }
  return null;
}

async function tryStatements(
  work: CheckWork,
  { groups }: OriginPool,
  { runs, seed, trying = () => {} }: CheckOptions,
): Promise<Counterexample | null> {
  const { tally, enough } = work;
  const pool = [...groups.values()];
  if (pool.length === 0) return null;
  const draw = seededStream(seed, 'runs');
  for (let run = 0; run < runs; run += batchCount) {
    if (enough()) {
      tally.cut = true;
      tally.notTried.push(`${runs - run} of the ${runs} statements: the fuel limit was reached`);
      return null;
    }
    const batch = Array.from({ length: Math.min(batchCount, runs - run) }, (_, at) =>
      drawStatement(run + at, pool, draw),
    );
    const broken = await judged(work, batch);
    if (broken !== null) return broken;
    trying(run + batch.length);
  }
  return null;
}

/** Evaluates statements in parallel, counts them, and returns the first broken one. */
async function judged(
  work: CheckWork,
  batch: readonly Statement[],
): Promise<Counterexample | null> {
  const { bench, tally } = work;
  const held = await Promise.all(batch.map(bench.judge));
  for (const [at, one] of held.entries()) {
    const statement = batch[at]!;
    if (one.kind === 'unrun' || one.kind === 'no-value') continue;
    if (one.kind === 'dear') {
      tally.dear += 1;
      continue;
    }
    const isBroken = one.kind === 'broken' || one.kind === 'one-sided';
    const broken = isBroken ? { statement, left: one.left, right: one.right } : null;
    if (one.kind === 'one-sided' && !counts(work, broken!)) continue;
    if (isBeyondRange(one, statement)) {
      mark('T15');
      tally.doubtful ??= broken;
      continue;
    }
    tally.tried[statement.law] = (tally.tried[statement.law] ?? 0) + 1;
    if (one.kind === 'failed-alike') tally.failedAlike += 1;
    if (broken !== null) return broken;
  }
  return null;
}

type Smallest = {
  readonly example: Example;
  readonly values: ReadonlyMap<string, Uint8Array>;
};

/** Shrinks a broken statement, and returns it with its values. */
async function smallest(
  work: CheckWork,
  { statement, left, right }: Counterexample,
  isEnough: (held: StatementOutcome, statement: Statement) => boolean,
  isSmallEnough: () => boolean,
): Promise<Smallest> {
  const { subject, items, bench, bounds, enough } = work;
  // A seat must not wait for shrinking. Encodings were tried on the smallest items first.
  if (bounds.shrunk === 0 || statement.law === 'encoding')
    return exampleOf(work, { statement, left, right });
  const { cut } = subject.program.manifest;
  const bytes = new Map<number, Uint8Array | null>();
  for (const node of statement.operands.flatMap(originNodes))
    if (node.kind === 'item' && !bytes.has(node.index))
      bytes.set(node.index, await items.bytes(node.index));
  // Candidates that cannot be run are skipped. Shrinking stops after several of them.
  const tryJudge = (one: Statement): Promise<StatementOutcome> =>
    bench.judge(one).catch((error: unknown) => {
      if (!(error instanceof Unrunnable)) throw error;
      return { kind: 'unrun', reason: error.message };
    });
  const again = await tryJudge(statement);
  if (!isEnough(again, statement)) return exampleOf(work, { statement, left, right });
  // Keeps the outcome, in case the statement cannot be run again at the end.
  const seen = new WeakMap<Statement, StatementOutcome>([[statement, again]]);
  const shrunk = await shrink(
    statement,
    (one) => smallerStatements(one, cut, (index) => bytes.get(index) ?? null),
    async (one) => {
      const held = await tryJudge(one);
      if (isEnough(held, one)) seen.set(one, held);
      return isEnough(held, one);
    },
    { triedCountMax: bounds.shrunk, enough: () => enough() || isSmallEnough() },
  );
  const last = await tryJudge(shrunk);
  const kept = seen.get(shrunk);
  const sides = last.kind === 'unrun' && kept !== undefined ? kept : last;
  return exampleOf(
    work,
    sides.kind === 'broken' || sides.kind === 'one-sided'
      ? { ...sides, statement: shrunk }
      : { statement, left, right },
  );
}

async function exampleOf(
  { bench, tally }: CheckWork,
  { statement, left, right, values: known }: Counterexample,
): Promise<Smallest> {
  const values = new Map<string, Uint8Array>();
  const side = (made: ComputedValue): Side => {
    if (made.kind === 'failed') return { kind: 'failed', class: made.class };
    if (made.kind === 'unrun') {
      tally.unrun += 1;
      return { kind: 'failed', class: 'combine failed' };
    }
    const hash = nativeSha256(made.value);
    values.set(hex(hash), made.value);
    const head = made.value.slice(0, headBytesMax);
    return { kind: 'value', bytes: made.value.length, hash, head };
  };
  const unrunnable = (error: unknown): ComputedValue => ({ kind: 'unrun', reason: String(error) });
  const operands = statement.operands.map(async (operand, place) => {
    const made = await bench.make(operand).catch(unrunnable);
    const value = known?.[place];
    const isKnown = made.kind === 'unrun' && value !== undefined;
    return { origin: originNodes(operand), value: side(isKnown ? { kind: 'value', value } : made) };
  });
  const example: Example = {
    law: statement.law,
    operands: await Promise.all(operands),
    left: treeNodes(statement.left),
    right: treeNodes(statement.right),
    leftValue: side(left),
    rightValue: side(right),
  };
  return { example, values };
}
