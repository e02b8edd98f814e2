/** The report of a check: its encoding, and the rules that a valid report obeys. */
import { mark } from '../../../../protocol/assert.ts';
import { type Codec, codec, tryDecode } from '../../../../protocol/codec/codec.ts';
import {
  bigUint,
  bool,
  bytesUpTo,
  extended,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type Shape,
  type ShapeOf,
  struct,
  text,
  uint,
  union,
} from '../../../../protocol/codec/schema.ts';
import { isPlan } from '../../../../protocol/execution/evaluate.ts';
import { type Cid, isCid } from '../../../../protocol/merkle/cid.ts';
import { cidBytes, digestBytes, itemBytesMax, itemCountMax } from '../../../../protocol/params.ts';
import { nativeSha256 } from '../../../base/crypto.ts';
import { nameBlob } from '../../../base/name-blob.ts';
import {
  combineLaws,
  doublingMax,
  lawNames,
  type Origin,
  type Tree,
} from '../../../program/laws.ts';
import { failedClasses } from './runner.ts';

/** Version of the encoding and of the rules of a check. */
export const lawReportVersion = 3;

/** Maximum length of a seed. */
export const seedLengthMax = 128;
export const runCountMax = 10_000_000;
/** Maximum number of operands of a statement, and of items in a check. */
export const operandCountMax = 64;
/** How many leading bytes of a value a report contains, for display. */
export const headBytesMax = 256;
/** Maximum size of a generated item in a report; a larger one is replaced by its hash. */
export const madeBytesMax = 512;
const nodeCountMax = 4_096;
const fuelMax = 2n ** 63n - 1n;

export const verdicts = ['refuted', 'none-found', 'untested'] as const;

/** The kinds of values that a check combines. */
export const poolGroups = ['items', 'made', 'samples', 'folds', 'doubled'] as const;
export type PoolGroup = (typeof poolGroups)[number];

const count = uint(2 ** 40);
function counts<const W extends string>(words: readonly W[]) {
  return Object.fromEntries(words.map((word) => [word, count])) as {
    readonly [K in W]: Shape<number>;
  };
}

const placesShape = list(uint(itemCountMax - 1), operandCountMax, 1);

/**
 * A step of making a value, in postfix order: `fold` takes the last `parts` values, `doubled` one.
 */
const originNodeShape = union({
  item: struct({ index: uint(itemCountMax - 1) }),
  made: struct({ bytes: bytesUpTo(madeBytesMax) }),
  large: struct({ bytes: uint(itemBytesMax, madeBytesMax + 1), hash: fixedBytes(digestBytes) }),
  sample: struct({ seed: fixedBytes(32) }),
  fold: struct({ parts: uint(operandCountMax, 1) }),
  doubled: struct({ times: uint(doublingMax, 1) }),
  empty: struct({}),
});
export type OriginNode = ShapeOf<typeof originNodeShape>;

const sideShape = union({
  value: struct({
    bytes: uint(itemBytesMax),
    hash: fixedBytes(digestBytes),
    head: bytesUpTo(headBytesMax),
  }),
  failed: struct({ class: oneOf(failedClasses) }),
});
export type Side = ShapeOf<typeof sideShape>;

/** A tree in postfix order: the index of an operand plus one, or 0 to combine the last two. */
const treeShape = list(uint(operandCountMax), 2 * operandCountMax - 1, 1);

const exampleShape = struct({
  law: oneOf(lawNames),
  operands: list(
    struct({ origin: list(originNodeShape, nodeCountMax, 1), value: sideShape }),
    operandCountMax,
    1,
  ),
  left: treeShape,
  right: treeShape,
  leftValue: sideShape,
  rightValue: sideShape,
});
/** The smallest counterexample to a law that was found. */
export type Example = ShapeOf<typeof exampleShape>;

const boundsShape = struct({
  items: uint(operandCountMax),
  made: uint(1_024),
  samples: uint(1_024),
  folds: uint(1_024),
  doubled: uint(1_024),
  shrunk: uint(10_000),
  callFuel: bigUint(fuelMax),
  fuel: bigUint(fuelMax),
});
/** Limits of a check: number of values by kind, of shrinking steps, and fuel. */
export type CheckBounds = ShapeOf<typeof boundsShape>;

const reportShape = struct({
  /** Version 2 has the same fields. */
  version: uint(lawReportVersion, 2),
  program: fixedBytes(cidBytes),
  rewriter: uint(2 ** 16),
  costTable: uint(2 ** 16),
  /** SHA-256 of the parameters. */
  parameters: fixedBytes(digestBytes),
  input: union({
    none: struct({}),
    /** The indices of the items, and the RFC 9162 root of their content ids. */
    list: struct({ places: placesShape, root: fixedBytes(digestBytes) }),
    generated: struct({ places: placesShape }),
  }),
  /** Whether seats combine these items with each other, each in its own order. */
  together: bool,
  seed: text(seedLengthMax),
  runs: uint(runCountMax),
  bounds: boundsShape,
  verdict: oneOf(verdicts),
  /** Number of statements per law. */
  tried: extended<Record<(typeof combineLaws)[number], number>, [{ encoding: typeof count }]>(
    counts(combineLaws),
    { encoding: count },
  ),
  /**
   * The number of statements in which both sides failed; in which one side failed without refuting the
   * program; and in which one side exceeded the fuel limit.
   */
  failedAlike: count,
  oneSided: count,
  dear: count,
  /** The number of values of each kind, and the number of origins that failed. */
  pool: struct<Record<PoolGroup, number>>(counts(poolGroups)),
  refusedItems: count,
  fuel: bigUint(fuelMax),
  example: nullable(exampleShape),
});
/** The report of a check. The same check gives the same bytes on every machine. */
export type LawReport = ShapeOf<typeof reportShape>;

/** Maximum size of a report. */
export const lawReportBytesMax = 1_048_576;
export const lawReportCodec: Codec<LawReport> = codec('law report', lawReportBytesMax, reportShape);

/** An encoded report and its content id. */
export type LawBlob = { readonly cid: Cid; readonly bytes: Uint8Array };

export function lawBlob(report: LawReport): LawBlob {
  const bytes = lawReportCodec.encode(report);
  return { cid: nameBlob(bytes).cid, bytes };
}

/** Decodes a report; null if it is invalid. */
export function readLawReport(bytes: Uint8Array): LawReport | null {
  const report = tryDecode(lawReportCodec, bytes);
  if (report === null) {
    mark('T1');
    return null;
  }
  const { program, example, verdict, input, bounds, tried } = report;
  if (!isCid(program)) {
    mark('T2');
    return null;
  }
  const places = input.kind === 'none' ? [] : input.places;
  if (places.length > bounds.items || places.some((place, at) => place <= (places[at - 1] ?? -1))) {
    mark('T3');
    return null;
  }
  // A report has an example exactly if it refutes; `none-found` needs associativity to have been
  // tested.
  const matchesVerdict = verdict === 'refuted' ? example !== null : example === null;
  if (!matchesVerdict || (verdict === 'none-found' && tried.associative === 0)) {
    mark('T4');
    return null;
  }
  if (example !== null && !isExample(example)) {
    mark('T5');
    return null;
  }
  if (example !== null && isOneSided(example) && !(report.together && isOfOneJob(example))) {
    mark('T13');
    return null;
  }
  mark('T6');
  return report;
}

function isExample({ law, operands, left, right, leftValue, rightValue }: Example): boolean {
  const isWhole = (tree: readonly number[]): boolean =>
    isPlan(
      tree.map((place) => place - 1),
      operands.length,
    );
  // With the empty value on one side, the other side is the value alone.
  const whole = isWhole(left) && (law === 'identity' ? right.join() === '1' : isWhole(right));
  const other = law === 'replay' || law === 'encoding' || left.join() !== right.join();
  const differ =
    leftValue.kind !== rightValue.kind ||
    law === 'replay' ||
    (leftValue.kind === 'value' &&
      rightValue.kind === 'value' &&
      Buffer.compare(leftValue.hash, rightValue.hash) !== 0);
  return whole && other && differ && operands.every(({ origin }) => isOrigin(origin));
}

/** Whether only one side of an example failed. */
function isOneSided({ law, leftValue, rightValue }: Example): boolean {
  return law !== 'replay' && law !== 'encoding' && leftValue.kind !== rightValue.kind;
}

/**
 * Whether a report refutes its program with these parameters for any input. If one side failed, it
 * only shows that seats would disagree on these items.
 */
export function refutesProgram({ verdict, example }: LawReport): boolean {
  return verdict === 'refuted' && example !== null && !isOneSided(example);
}

/** Whether the operands are made from items of the job, each used once. */
function isOfOneJob({ operands }: Example): boolean {
  const nodes = operands.flatMap(({ origin }) => origin);
  const items = nodes.flatMap((node) => (node.kind === 'item' ? [node.index] : []));
  const others = nodes.some(({ kind }) => kind !== 'item' && kind !== 'fold');
  return !others && new Set(items).size === items.length;
}

/** Whether the steps result in exactly one value. */
function isOrigin(nodes: readonly OriginNode[]): boolean {
  let depth = 0;
  for (const node of nodes) {
    const taken = node.kind === 'fold' ? node.parts : node.kind === 'doubled' ? 1 : 0;
    if (taken > depth) return false;
    depth += 1 - taken;
  }
  return depth === 1;
}

/** The steps of an origin. Generated items that are too large are identified by their SHA-256. */
export function originNodes(origin: Origin): OriginNode[] {
  switch (origin.kind) {
    case 'made': {
      const { bytes } = origin;
      return bytes.length <= madeBytesMax
        ? [{ kind: 'made', bytes }]
        : [{ kind: 'large', bytes: bytes.length, hash: nativeSha256(bytes) }];
    }
    case 'fold':
      return [...origin.parts.flatMap(originNodes), { kind: 'fold', parts: origin.parts.length }];
    case 'doubled':
      return [...originNodes(origin.part), { kind: 'doubled', times: origin.times }];
    default:
      return [origin];
  }
}

/** A tree in postfix order. */
export function treeNodes(tree: Tree): number[] {
  return typeof tree === 'number' ? [tree + 1] : [...treeNodes(tree[0]), ...treeNodes(tree[1]), 0];
}

/** The tree of a valid report. */
export function treeOf(nodes: readonly number[]): Tree {
  const stack: Tree[] = [];
  for (const node of nodes) {
    if (node > 0) stack.push(node - 1);
    else {
      const right = stack.pop()!;
      stack.push([stack.pop()!, right]);
    }
  }
  return stack[0]!;
}
