/** Reads the hashes that a check has recorded as a path through a Merkle tree. It computes no hash. */
import { byteText, sameBytes } from '../../../protocol/bytes.ts';
import { type HashCall, zeroDigest } from '../../../protocol/crypto/hash.ts';
import { leafTag } from '../../../protocol/merkle/map-node.ts';
import { digestBytes } from '../../../protocol/params.ts';
import { readSummary, summaryLength, trieTags } from '../../../protocol/table/trie/node.ts';
import { counted } from '../../base/text.ts';

/** `hash` is the SHA-256 of `input`. The input of an inner node contains its sibling's hash. */
export type HashStep = HashCall & {
  readonly label: string;
  readonly sibling?: { readonly side: 'left' | 'right'; readonly hash: Uint8Array };
};

type Children = readonly [left: Uint8Array, right: Uint8Array];

/** A node of a list or of the state map ends with the hashes of its children. */
function childrenOf({ input }: HashCall): Children {
  return [input.subarray(-2 * digestBytes, -digestBytes), input.subarray(-digestBytes)];
}

function innerStep(call: HashCall, [left, right]: Children, below: Uint8Array): HashStep {
  const [side, hash] = sameBytes(left, below)
    ? (['right', right] as const)
    : (['left', left] as const);
  const label = `${side} sibling${sameBytes(hash, zeroDigest) ? ' (empty)' : ''}`;
  return { ...call, label, sibling: { side, hash } };
}

function innerSteps(calls: readonly HashCall[], leaf: Uint8Array): readonly HashStep[] {
  return calls.map((call, at) => innerStep(call, childrenOf(call), calls[at - 1]?.hash ?? leaf));
}

/** A check that rejects the shape of a proof may have hashed nothing. */
export function labeled(call: HashCall | undefined, label: string): readonly HashStep[] {
  return call === undefined ? [] : [{ ...call, label }];
}

/** @see spec/protocol/merkle.md M4 */
export function listSteps([leaf, ...inner]: readonly HashCall[]): readonly HashStep[] {
  return leaf === undefined ? [] : [...labeled(leaf, 'leaf'), ...innerSteps(inner, leaf.hash)];
}

/** @see spec/protocol/merkle.md M18 to M22 */
export function mapSteps([key, ...rest]: readonly HashCall[]): readonly HashStep[] {
  const leafAt = rest.slice(0, 3).findLastIndex((call) => sameBytes(childrenOf(call)[1], leafTag));
  const labels =
    leafAt === 2 ? ['value', 'key and value', 'leaf'] : ['another entry in its place', 'leaf'];
  return [
    ...labeled(key, 'key'),
    ...rest.slice(0, leafAt + 1).flatMap((call, at) => labeled(call, labels[at]!)),
    ...innerSteps(rest.slice(leafAt + 1), rest[leafAt]?.hash ?? zeroDigest),
  ];
}

export const isRowHash = ({ input }: HashCall): boolean => input[0] === trieTags.row;

/**
 * The path from the first row of a witness, or else from its deepest branch.
 * @see spec/protocol/trie.md Z102, Z103
 */
export function trieSteps(calls: readonly HashCall[]): readonly HashStep[] {
  const computed = new Set(calls.map(({ hash }) => byteText(hash)));
  const steps = [...labeled(calls.find(isRowHash), 'row')];
  for (const call of calls) {
    if (call.input[0] === trieTags.root) steps.push(...labeled(call, 'root'));
    if (call.input[0] !== trieTags.branch) continue;
    const left = readSummary(call.input, 1);
    const middle = 1 + summaryLength(left);
    const children = [
      call.input.subarray(middle - digestBytes, middle),
      childrenOf(call)[1],
    ] as const;
    const below = steps.at(-1)?.hash;
    if (below === undefined) steps.push(...labeled(call, 'nearest branch'));
    else if (children.some((child) => sameBytes(child, below))) {
      const step = innerStep(call, children, below);
      const { rows } = step.sibling!.side === 'left' ? left : readSummary(call.input, middle);
      const origin = computed.has(byteText(step.sibling!.hash)) ? ', hashed here' : '';
      steps.push({ ...step, label: `${step.label} (${counted(rows, 'row')}${origin})` });
    }
  }
  return steps;
}
