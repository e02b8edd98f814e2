/** Formats the chain of a proof for `verify --explain`. */
import { short } from '../../../protocol/receipt/finality.ts';
import type { ProofExplanation, ProofLink } from '../../verifier/explain/explain.ts';
import { table } from '../frame/output.ts';

const nameWidth = 12;
const marks = { ok: 'ok', failed: 'FAIL', unknown: '?' } as const;

export function explanationLines({ chains, failure }: ProofExplanation): readonly string[] {
  const lines = chains.flatMap((links, at) => [
    chains.length === 1
      ? 'The chain of the proof. Each arrow is a SHA-256, and + joins the hash above with a sibling:'
      : `The chain of proof ${at + 1} of ${chains.length}:`,
    ...links.flatMap(linkLines),
  ]);
  if (failure !== null) lines.push(`The first link that fails is "${failure.link}".`);
  return ['', ...(lines.length > 0 ? lines : ['There is no chain to show for this file.']), ''];
}

function linkLines({ name, status, text, steps, conclusion }: ProofLink): readonly string[] {
  const rows = steps.map(({ label, sibling, hash }) => [
    sibling ? `  + ${short(sibling.hash)}, ${label}` : `  ${label}`,
    `-> ${short(hash)}`,
  ]);
  const below = [
    ...(rows.length === 0 ? [] : table(rows).split('\n')),
    ...(conclusion === '' ? [] : [`${marks[status]}: ${conclusion}`]),
  ];
  return [name.padEnd(nameWidth) + text, ...below.map((line) => ' '.repeat(nameWidth) + line)];
}
