/** Shrinks a counterexample: searches for a smaller statement that is still broken. */
import { mark } from '../../../../protocol/assert.ts';
import type { CutRule } from '../../../../protocol/wasm/manifest.ts';
import {
  combineLaws,
  type ItemBytes,
  type LawName,
  type Origin,
  plainStatements,
  type Statement,
  simplerOrigins,
  withoutOperand,
} from '../../../program/laws.ts';
import type { SandboxedProgram } from '../../../program/program.ts';
import type { PoolContext } from './generate.ts';
import type { CheckBounds } from './report.ts';
import { type ComputedValue, type Items, type LawRunner, openWorkbench } from './runner.ts';

/** The next smaller statements, the smallest first. */
export function smallerStatements(
  statement: Statement,
  cut: CutRule,
  itemBytes: ItemBytes,
): Statement[] {
  const { operands } = statement;
  const droppable = operands.length > 2 ? operands : [];
  const fewer = droppable.flatMap((_, place) => withoutOperand(statement, place) ?? []);
  const simpler = operands.flatMap((operand, place) =>
    simplerOrigins(operand, cut, itemBytes).map((origin) => ({
      ...statement,
      operands: operands.with(place, origin),
    })),
  );
  return [
    ...plainStatements(statement),
    ...fewer,
    ...simpler,
    ...bothSimpler(statement, cut, itemBytes),
  ];
}

/**
 * Simplifies two operands in the same way, or to the same length: the law may only break if they
 * are alike.
 */
function bothSimpler(statement: Statement, cut: CutRule, itemBytes: ItemBytes): Statement[] {
  const { operands } = statement;
  const ways = operands.map((operand) => simplerOrigins(operand, cut, itemBytes).slice(0, 32));
  return operands.flatMap((_, a) =>
    operands
      .slice(0, a)
      .flatMap((__, b) =>
        [...alignedPairs(ways[a]!, ways[b]!), ...pairsOfLength(ways[a]!, ways[b]!)].map(
          ([one, other]) => ({ ...statement, operands: operands.with(a, one).with(b, other) }),
        ),
      ),
  );
}

type Pair = readonly [Origin, Origin];

function alignedPairs(a: readonly Origin[], b: readonly Origin[]): Pair[] {
  return a.slice(0, b.length).map((way, at) => [way, b[at]!]);
}

/** Pairs of the same length, the shortest first, one for each length. */
function pairsOfLength(a: readonly Origin[], b: readonly Origin[]): Pair[] {
  const byLength = (ways: readonly Origin[]): Map<number, Origin> => {
    const found = new Map<number, Origin>();
    for (const way of ways)
      if (way.kind === 'made' && !found.has(way.bytes.length)) found.set(way.bytes.length, way);
    return found;
  };
  const others = byLength(b);
  return [...byLength(a)]
    .filter(([length]) => others.has(length))
    .sort(([one], [other]) => one - other)
    .map(([length, way]) => [way, others.get(length)!]);
}

/** Limits of shrinking: number of statements, and a condition that ends it. */
export type ShrinkBounds = {
  readonly triedCountMax?: number;
  readonly enough?: () => boolean;
};

/** Number of statements that are evaluated concurrently. */
const batchCount = 8;

/**
 * Repeatedly replaces a broken statement with a smaller one. This is deterministic, because it takes
 * the first broken statement of each batch.
 */
export async function shrink(
  statement: Statement,
  smaller: (statement: Statement) => readonly Statement[],
  isBroken: (statement: Statement) => Promise<boolean>,
  { triedCountMax = 1_500, enough = () => false }: ShrinkBounds = {},
): Promise<Statement> {
  let current = statement;
  for (let tried = 0; tried < triedCountMax; ) {
    const candidates = smaller(current).slice(0, triedCountMax - tried);
    let next: Statement | undefined;
    for (let at = 0; at < candidates.length && next === undefined; at += batchCount) {
      if (enough()) return current;
      const batch = candidates.slice(at, at + batchCount);
      tried += batch.length;
      const broken = await Promise.all(batch.map(isBroken));
      next = batch.find((_, place) => broken[place]);
    }
    if (next === undefined) break;
    current = next;
  }
  return current;
}

// The shared state of a check: the program, its items, counters and limits.

/** Number of local failures after which a check is aborted. */
export const unrunMax = 3;
/** A check is aborted once more than this many calls have exceeded their fuel limit. */
const outOfFuelCallsMax = 8;

/** This computer could not run the program, so the check has no result. */
export class Unrunnable extends Error {}

export type Counterexample = {
  readonly statement: Statement;
  readonly left: ComputedValue;
  readonly right: ComputedValue;
  /** The values of its operands, if they are known. */
  readonly values?: readonly Uint8Array[];
};

/** The counters of a check. */
export type Tally = {
  readonly tried: Record<Exclude<LawName, 'encoding'>, number> & { encoding?: number };
  failedAlike: number;
  oneSided: number;
  /** The first statement that was doubtful without refuting the program. */
  doubtful: Counterexample | null;
  dear: number;
  /** Items of the job that failed, and were only compared by their failure. */
  failedItems: number;
  /** Number of calls that this computer could not run. */
  unrun: number;
  /** Whether the fuel limit ended the check early. */
  cut: boolean;
  readonly notTried: string[];
};

/** The shared state of a check. */
export type CheckWork = PoolContext & { readonly tally: Tally };

/** Starts a check. */
export function openWork(subject: SandboxedProgram, items: Items, bounds: CheckBounds): CheckWork {
  const tally: Tally = {
    tried: Object.fromEntries(combineLaws.map((law) => [law, 0])) as Tally['tried'],
    failedAlike: 0,
    oneSided: 0,
    doubtful: null,
    dear: 0,
    failedItems: 0,
    unrun: 0,
    cut: false,
    notTried: untried(subject, items),
  };
  const bench = abortingOnFailures(openWorkbench(subject, items, bounds.callFuel), tally);
  const enough = (): boolean => {
    const { fuel, dear } = bench.spent();
    if (fuel < bounds.fuel && dear <= outOfFuelCallsMax) return false;
    mark('T7');
    return true;
  };
  return { subject, items, bench, bounds, tally, enough };
}

/**
 * Aborts the check when too many calls cannot be run, so that a program that hangs does not block
 * it.
 */
function abortingOnFailures(bench: LawRunner, tally: Tally): LawRunner {
  const counted = <T extends { readonly kind: string; readonly reason?: string }>(result: T): T => {
    if (result.kind !== 'unrun' && result.kind !== 'local') return result;
    tally.unrun += 1;
    if (tally.unrun >= unrunMax) throw new Unrunnable(result.reason);
    return result;
  };
  return {
    make: async (origin) => counted(await bench.make(origin)),
    judge: async (statement) => counted(await bench.judge(statement)),
    subtask: async (indices, plan) => counted(await bench.subtask(indices, plan)),
    spent: bench.spent,
  };
}

function untried({ program }: SandboxedProgram, items: Items): string[] {
  const list: string[] = [];
  if (items.count === 0) list.push('items of a real input: none was given (--input FILE)');
  if (!program.exports.sample) list.push('values of anw_sample: the program does not export it');
  if (program.exports.generates) list.push('other parameters (--params JSON)');
  list.push('other engines and computers; whether the results are correct');
  return list;
}
