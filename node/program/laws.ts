/** The laws that `combine` must obey, as pairs of trees that must give the same bytes. */

import { hex } from '../../protocol/bytes.ts';
import type { Stream } from '../../protocol/crypto/stream.ts';
import type { CutRule } from '../../protocol/wasm/manifest.ts';

/** The laws that apply to every program. */
export const combineLaws = [
  'commutative',
  'associative',
  'identity',
  'canonical',
  'order',
  'replay',
] as const;
/** Reports are stored, so add new laws only at the end. */
export const lawNames = [...combineLaws, 'encoding'] as const;
export type LawName = (typeof lawNames)[number];

/** The index of an operand, or a combine of two trees. */
export type Tree = number | readonly [Tree, Tree];

/** Two ways to combine the operands. If the law holds, both give the same bytes or both fail. */
export type Statement = {
  readonly law: LawName;
  readonly operands: readonly Origin[];
  readonly left: Tree;
  readonly right: Tree;
};

export function commutes(a: Origin, b: Origin): Statement {
  return { law: 'commutative', operands: [a, b], left: [0, 1], right: [1, 0] };
}

export function associates(a: Origin, b: Origin, c: Origin): Statement {
  return {
    law: 'associative',
    operands: [a, b, c],
    left: [[0, 1], 2],
    right: [0, [1, 2]],
  };
}

/** Combining with the empty value on one side changes nothing. */
export function keeps(a: Origin, side: 'left' | 'right'): Statement {
  const left: Tree = side === 'left' ? [1, 0] : [0, 1];
  return { law: 'identity', operands: [a, { kind: 'empty' }], left, right: 0 };
}

/** All commutative and associative statements about up to three values. */
export function allOfThree(operands: readonly Origin[]): Statement[] {
  const pairs = operands.flatMap((a, at) => operands.slice(at + 1).map((b) => commutes(a, b)));
  const [a, b, c] = operands;
  if (a === undefined || b === undefined || c === undefined) return pairs;
  const orders = [
    ...[[a, b, c] as const, [a, c, b] as const, [b, a, c] as const],
    ...[[b, c, a] as const, [c, a, b] as const, [c, b, a] as const],
  ];
  return [...pairs, ...orders.map((order) => associates(...order))];
}

/** The same values, combined in two different ways. */
export function agrees(law: LawName, operands: readonly Origin[], draw: Stream): Statement {
  const { length } = operands;
  return { law, operands, left: leftTree(length), right: drawnTree(length, draw) };
}

/** Whether a statement only uses items of the job, each once, as a fold of the job would. */
export function isOfJob({ operands }: Pick<Statement, 'operands'>): boolean {
  const items = operands.flatMap(jobItems);
  return !items.includes(null) && new Set(items).size === items.length;
}

/** Combines from left to right. */
export function leftTree(count: number): Tree {
  let tree: Tree = 0;
  for (let place = 1; place < count; place++) tree = [tree, place];
  return tree;
}

/** A tree over `count` operands with random order and nesting. */
export function drawnTree(count: number, draw: Stream): Tree {
  const trees: Tree[] = draw.shuffled(count);
  while (trees.length > 1) {
    const at = draw.below(trees.length - 1);
    trees.splice(at, 2, [trees[at]!, trees[at + 1]!]);
  }
  return trees[0]!;
}

/** The plan of a subtask that combines in this way. */
export function planOf(tree: Tree): number[] {
  return typeof tree === 'number' ? [tree] : [...planOf(tree[0]), ...planOf(tree[1]), -1];
}

/** The tree without one operand, with higher indices decremented; null if nothing is left. */
function pruned(tree: Tree, place: number): Tree | null {
  if (typeof tree === 'number') return tree === place ? null : tree > place ? tree - 1 : tree;
  const left = pruned(tree[0], place);
  const right = pruned(tree[1], place);
  return left === null ? right : right === null ? left : [left, right];
}

/** The statement without one operand; null if both sides would be equal. */
export function withoutOperand(statement: Statement, place: number): Statement | null {
  const left = pruned(statement.left, place);
  const right = pruned(statement.right, place);
  if (left === null || right === null || formula(left) === formula(right)) return null;
  const operands = statement.operands.filter((_, at) => at !== place);
  return named({ ...statement, operands, left, right });
}

/**
 * Commutative and associative statements at the nodes of both trees. Such steps convert one order
 * into the other, so one of them is probably broken.
 */
export function plainStatements({ law, operands, left, right }: Statement): Statement[] {
  if (law !== 'order' && law !== 'canonical') return [];
  const origin = (tree: Tree): Origin =>
    typeof tree === 'number'
      ? operands[tree]!
      : { kind: 'fold', parts: [origin(tree[0]), origin(tree[1])] };
  const found: Statement[] = [];
  const visit = (tree: Tree): void => {
    if (typeof tree === 'number') return;
    const [a, b] = tree;
    visit(a);
    visit(b);
    found.push(commutes(origin(a), origin(b)));
    if (typeof a !== 'number') found.push(associates(origin(a[0]), origin(a[1]), origin(b)));
    if (typeof b !== 'number') found.push(associates(origin(a), origin(b[0]), origin(b[1])));
  };
  visit(left);
  visit(right);
  const some = operands.slice(0, 5);
  for (const a of some)
    for (const b of some)
      for (const c of some) if (a !== b && b !== c && a !== c) found.push(associates(a, b, c));
  return found;
}

/** Replaces the law by commutativity or associativity if the statement only shows that. */
function named(statement: Statement): Statement {
  const { law, left, right, operands } = statement;
  if (law !== 'order' && law !== 'canonical') return statement;
  if (operands.length === 2) return { ...statement, law: 'commutative' };
  const leaves = planOf(left).filter((place) => place >= 0);
  const others = planOf(right).filter((place) => place >= 0);
  return leaves.every((place, at) => place === others[at])
    ? { ...statement, law: 'associative' }
    : statement;
}

/** A tree as a formula with letters for its operands. */
export function formula(tree: Tree, nested = false): string {
  if (typeof tree === 'number') return letter(tree);
  const text = `${formula(tree[0], true)} + ${formula(tree[1], true)}`;
  return nested ? `(${text})` : text;
}

/** The letter of an operand: a to z, then a1 and so on. */
export function letter(place: number): string {
  const round = Math.floor(place / 26);
  return `${String.fromCharCode(97 + (place % 26))}${round === 0 ? '' : round}`;
}

/** The description of each law, and how to fix a program that breaks it. */
export const lawTexts: Readonly<
  Record<LawName, { readonly says: string; readonly remedy: string }>
> = {
  encoding: {
    says: 'decode(map(encode(x))) and map(x) are the same bytes',
    remedy:
      'Let decode undo exactly what encode did, from the seed alone: compute with integers, with the ' +
      'same modulus on both sides. Let encode fail on an item that it cannot encode, or that map refuses.',
  },
  commutative: {
    says: 'combine(a, b) and combine(b, a) are the same bytes',
    remedy:
      'Treat both sides alike: add them, take the larger one, merge sorted lists. Keeping the ' +
      'first, appending or subtracting depends on the order; keep positions and sort when rendering.',
  },
  associative: {
    says: 'combine(combine(a, b), c) and combine(a, combine(b, c)) are the same bytes',
    remedy:
      'Add integers or fixed-point numbers instead of floats (in JavaScript, BigInt above 2^53); keep ' +
      'a sum and a count instead of an average; wrap or widen instead of saturating; truncate lists ' +
      'only when rendering.',
  },
  identity: {
    says: 'combining with the empty value changes nothing',
    remedy: 'This law is ensured by the node; please report this as a bug.',
  },
  canonical: {
    says: 'the same values, combined in any order, give the same bytes',
    remedy:
      'Make the encoding of a value unique: sorted keys, no duplicates, no spare bytes, no capacity, ' +
      'no uninitialized padding.',
  },
  order: {
    says: 'the items, combined in any order, give the same bytes',
    remedy: 'Let combine depend only on the values, not on when or where they arrive.',
  },
  replay: {
    says: 'the same item gives the same bytes each time',
    remedy: 'Read only initialized data: uninitialized memory and the payload of a NaN may differ.',
  },
};

// Origins: how a value is made, so that it can be repeated, simplified and described.

/** How a value is made. A job can produce each of them, or `anw_sample` declares it to be valid. */
export type Origin =
  /** `map` of an item of the job. */
  | { readonly kind: 'item'; readonly index: number }
  /** `map` of a generated item, as another input could contain it. */
  | { readonly kind: 'made'; readonly bytes: Uint8Array }
  /** `anw_sample` with 32 bytes. */
  | { readonly kind: 'sample'; readonly seed: Uint8Array }
  /** Values combined from left to right. */
  | { readonly kind: 'fold'; readonly parts: readonly Origin[] }
  /** A value combined with itself, the result again with itself, and so on. */
  | { readonly kind: 'doubled'; readonly part: Origin; readonly times: number }
  /** The empty value. */
  | { readonly kind: 'empty' };

/** Twenty doublings correspond to the maximum number of items of a job. */
export const doublingMax = 20;

/** The bytes of the job's items; null for an item that the program generates. */
export type ItemBytes = (index: number) => Uint8Array | null;

/** A unique string key for an origin. */
export function originKey(origin: Origin): string {
  switch (origin.kind) {
    case 'item':
      return `i${origin.index}`;
    case 'made':
      return `m${hex(origin.bytes)}`;
    case 'sample':
      return `s${hex(origin.seed)}`;
    case 'fold':
      return `(${origin.parts.map(originKey).join(' ')})`;
    case 'doubled':
      return `${originKey(origin.part)}*${origin.times}`;
    case 'empty':
      return '0';
  }
}

/** The items that a value is combined from, with null for each part that is anything else. */
function jobItems(origin: Origin): readonly (number | null)[] {
  if (origin.kind === 'fold') return origin.parts.flatMap(jobItems);
  return [origin.kind === 'item' ? origin.index : null];
}

/**
 * Simpler origins, the simplest first. Each one is smaller, so that repeated simplification ends.
 */
export function simplerOrigins(origin: Origin, cut: CutRule, itemBytes: ItemBytes): Origin[] {
  switch (origin.kind) {
    case 'item': {
      const bytes = itemBytes(origin.index);
      if (bytes !== null) return simplerItems(bytes, cut).map((part) => made(part));
      const indices = [0, 1, origin.index >> 1, origin.index - 1];
      return [...new Set(indices)]
        .filter((index) => index >= 0 && index < origin.index)
        .map((index) => ({ kind: 'item', index }));
    }
    case 'made':
      return simplerItems(origin.bytes, cut).map((part) => made(part));
    case 'sample':
      return simplerBytes(origin.seed).map((seed) => ({ kind: 'sample', seed }));
    case 'fold':
      return simplerFolds(origin.parts, cut, itemBytes);
    case 'doubled': {
      const { part, times } = origin;
      const fewer = [...new Set([times >> 1, times - 1])].filter((some) => some > 0);
      const smaller = simplerOrigins(part, cut, itemBytes).slice(0, 8);
      return [
        part,
        ...fewer.map((some) => ({ ...origin, times: some })),
        ...smaller.map((one) => ({ ...origin, part: one })),
      ];
    }
    case 'empty':
      return [];
  }
}

const made = (bytes: Uint8Array): Origin => ({ kind: 'made', bytes });

function simplerFolds(parts: readonly Origin[], cut: CutRule, itemBytes: ItemBytes): Origin[] {
  const fold = (some: readonly Origin[]): Origin[] =>
    some.length === 0 || some.length === parts.length
      ? []
      : [some.length === 1 ? some[0]! : { kind: 'fold', parts: some }];
  const half = parts.length >> 1;
  const found = [
    ...parts.slice(0, 12),
    ...fold(parts.slice(0, half)),
    ...fold(parts.slice(half)),
    ...parts.slice(0, 24).flatMap((_, left) => fold(parts.filter((__, at) => at !== left))),
  ];
  if (parts.length > 3) return found;
  return [
    ...found,
    ...parts.flatMap((part, at) =>
      simplerOrigins(part, cut, itemBytes)
        .slice(0, 8)
        .map((one): Origin => ({ kind: 'fold', parts: parts.with(at, one) })),
    ),
  ];
}

/** Copies of the bytes with some of them set to zero. */
function simplerBytes(bytes: Uint8Array): Uint8Array[] {
  const used = [...bytes.keys()].filter((at) => bytes[at] !== 0);
  const without = (places: readonly number[]): Uint8Array => {
    const copy = bytes.slice();
    for (const place of places) copy[place] = 0;
    return copy;
  };
  const half = used.length >> 1;
  const singles = used.slice(0, 32).map((place) => [place]);
  const groups = [used, used.slice(half), used.slice(0, half), ...singles];
  return groups.filter((places) => places.length > 0).map(without);
}

const wordPattern = /-?\d+(?:\.\d+)?(?:[eE][-+]?\d+)?|[A-Za-z]+/g;

/** Smaller items that the same input format allows. */
function simplerItems(bytes: Uint8Array, cut: CutRule): Uint8Array[] {
  if (cut.kind === 'fixed') return simplerBytes(bytes);
  const text = Buffer.from(bytes).toString('latin1');
  const lines = text.split(/(?<=\n)/);
  const texts: string[] = [];
  if (lines.length > 1) {
    const half = lines.length >> 1;
    texts.push(...lines.slice(0, 16), lines.slice(0, half).join(''), lines.slice(half).join(''));
    for (let left = 0; left < Math.min(lines.length, 16); left++)
      texts.push(lines.filter((_, at) => at !== left).join(''));
  }
  if (text.length <= 256)
    for (const { 0: word, index } of text.matchAll(wordPattern))
      for (const shorter of ['0', '1', word.slice(0, word.length >> 1), word.slice(0, -1)])
        if (shorter.length < word.length && shorter !== '' && shorter !== '-')
          texts.push(text.slice(0, index) + shorter + text.slice(index + word.length));
  if (lines.length === 1 && text.length > 1)
    texts.push(text.slice(0, text.length >> 1), text.slice(text.length >> 1), text.slice(0, -1));
  const shorter = [...new Set(texts)]
    .filter((one) => one.length > 0 && one.length < text.length)
    .map((one) => Uint8Array.from(Buffer.from(one, 'latin1')));
  if (isPrintable(text)) return shorter;
  // Printable text counts as simpler.
  const readable = bytes.length > 64 ? [] : ['a', 'b', '1'].map((one) => one.repeat(bytes.length));
  return [...readable.map((one) => Buffer.from(one)), ...shorter, ...simplerBytes(bytes)];
}

function isPrintable(text: string): boolean {
  return /^[\x20-\x7e\t\r\n]*$/.test(text);
}
