/** Draws the chain of a proof, from the proved data up to the trust file. */
import type { ProofExplanation, ProofLink } from '../../node/verifier/explain/explain.ts';
import type { HashStep } from '../../node/verifier/explain/steps.ts';
import { hex } from '../../protocol/bytes.ts';
import { count, element, section, visible } from '../elements.ts';

/** A bundle can have thousands of jobs. */
const chainCountMax = 16;
const shownDigitCount = 8;

const titles: Readonly<Record<ProofLink['name'], string>> = {
  row: 'Row',
  page: 'Page',
  'page-list': 'List of pages',
  outcome: 'Outcome',
  'stated-row': 'Row',
  statement: 'Statement',
  lane: 'Lane',
  state: 'State',
  history: 'History',
  signatures: 'Signatures',
  trust: 'Trust',
};

const introduction =
  'Each step hashes the one before it together with a sibling, up to a hash that the validators signed.';

/** Null if the audit has checked no link. */
export function chainView({ chains, failure }: ProofExplanation): HTMLElement | null {
  if (chains.length === 0) return null;
  const lists = chains.flatMap((links, at) => {
    const isBroken = links.some(({ status }) => status === 'failed');
    if (at >= chainCountMax && !isBroken) return [];
    const list = element('ol', { className: 'chain' }, ...links.map(linkView));
    if (chains.length === 1) return list;
    const title = element('summary', {}, `Proof ${at + 1} of ${chains.length}`);
    return element('details', { open: isBroken }, title, list);
  });
  const omitted = chains.length - lists.length;
  return section(
    'The chain of the proof',
    element('p', { className: 'hint' }, introduction),
    failure &&
      element(
        'p',
        { className: 'banner' },
        `The first link that fails is “${failure.link}”: ${visible(failure.because)}.`,
      ),
    ...lists,
    omitted > 0 ? element('p', {}, `And ${count(omitted, 'more proof')}.`) : null,
  );
}

function linkView({ name, status, text, steps, conclusion }: ProofLink): HTMLElement {
  return element(
    'li',
    { className: status },
    element('strong', {}, titles[name]),
    ': ',
    element('bdi', {}, visible(text)),
    steps.length === 0 ? null : element('ol', { className: 'path' }, ...steps.map(stepView)),
    conclusion === '' ? null : element('p', { className: 'conclusion' }, conclusion),
  );
}

function stepView({ label, sibling, hash }: HashStep): HTMLElement {
  return element(
    'li',
    {},
    hashView(hash, 'node'),
    sibling ? hashView(sibling.hash, sibling.side) : null,
    element('span', { className: 'hint' }, label),
  );
}

function hashView(hash: Uint8Array, className: string): HTMLElement {
  return element('code', { className, title: hex(hash) }, hex(hash).slice(0, shownDigitCount));
}
