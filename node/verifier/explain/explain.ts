/**
 * Explains a proof as a chain of links, from the proved data up to the reader's trust file.
 *
 * The audit records each link while it checks it (`protocol/receipt/trace.ts`). This file puts the links
 * in order and describes them, and `steps.ts` reads their hashes as paths. `verify --explain`, the audit
 * page and the explorer all display the result.
 *
 * An audit works down from the signatures, and stops at the first link that fails. The chain of a refuted
 * file therefore begins with that link.
 */
import { unreachable } from '../../../protocol/assert.ts';
import { hex } from '../../../protocol/bytes.ts';
import type { HashCall } from '../../../protocol/crypto/hash.ts';
import { formatStateKey } from '../../../protocol/ledger/state-entry.ts';
import { digestBytes } from '../../../protocol/params.ts';
import { short } from '../../../protocol/receipt/finality.ts';
import type { CheckedSignature, ProofTrace, TracedLink } from '../../../protocol/receipt/trace.ts';
import { counted, cutText, oneLine } from '../../base/text.ts';
import type { ReportFinding } from '../evidence.ts';
import { type HashStep, isRowHash, labeled, listSteps, mapSteps, trieSteps } from './steps.ts';

/** From the data up. */
const linkNames = [
  'row',
  'page',
  'page-list',
  'outcome',
  'stated-row',
  'statement',
  'lane',
  'state',
  'history',
  'signatures',
  'trust',
] as const;

export type ProofLink = {
  readonly name: (typeof linkNames)[number];
  readonly status: 'ok' | 'failed' | 'unknown';
  /** What the link starts from. It is safe to print on one line. */
  readonly text: string;
  readonly steps: readonly HashStep[];
  /** The hashes beside that path, such as those of a range's further rows, or of each validator's vote. */
  readonly otherHashes: readonly HashCall[];
  /** What the last step must equal; null for a link that ends in signatures or in the trust file. */
  readonly expected: Uint8Array | null;
  readonly signatures: readonly CheckedSignature[];
  /** What the check found; empty if `text` says it all. */
  readonly conclusion: string;
};

export type ProofExplanation = {
  /** One for each signed part. Only a file with several jobs has more than one. */
  readonly chains: readonly (readonly ProofLink[])[];
  /** Null unless refuted. If all hashes and signatures fit, `link` is the name of the failed check. */
  readonly failure: { readonly link: string; readonly because: string } | null;
};

export function explainProof(
  trace: ProofTrace,
  findings: readonly ReportFinding[],
): ProofExplanation {
  const isVerified = findings.every(({ status }) => status === 'ok');
  const chains: ProofLink[][] = [];
  for (const link of trace) {
    if (link.name === 'trust') chains.push([]);
    chains.at(-1)!.push(explainLink(link, isVerified));
  }
  const refuting = findings.find(({ status }) => status === 'failed');
  const broken = chains.flat().find(({ status }) => status === 'failed');
  const rank = ({ name }: ProofLink): number => linkNames.indexOf(name);
  return {
    chains: chains.map((links) => links.toSorted((a, b) => rank(a) - rank(b))),
    failure: refuting
      ? { link: broken?.name ?? refuting.check, because: oneLine(refuting.because) }
      : null,
  };
}

function explainLink(link: TracedLink, isVerified: boolean): ProofLink {
  const { name, holds, hashes, signatures = [] } = link;
  const { text, steps = [], target } = describeLink(link);
  // A content id ends with its digest.
  const expected = 'expected' in link ? link.expected.subarray(-digestBytes) : null;
  const onPath = new Set(steps.map(({ hash }) => hash));
  return {
    name,
    status: holds ? 'ok' : name === 'trust' ? 'unknown' : 'failed',
    // Like the report, the text withholds a row that is not proved.
    text: name === 'row' && !isVerified ? 'the rows and siblings in the file' : text,
    steps,
    // The blocks of a lane's result can have hundreds of megabytes.
    otherHashes: name === 'lane' ? [] : hashes.filter(({ hash }) => !onPath.has(hash)),
    expected,
    signatures,
    conclusion:
      expected === null
        ? signersText(link)
        : `${holds ? 'matches' : 'does NOT lead to'} ${target}, ${short(expected)}`,
  };
}

type LinkDescription = {
  readonly text: string;
  readonly steps?: readonly HashStep[];
  /** What the expected hash is. */
  readonly target?: string;
};

function describeLink(link: TracedLink): LinkDescription {
  const { hashes } = link;
  switch (link.name) {
    case 'row':
      return { text: witnessText(hashes), steps: trieSteps(hashes), target: "the table's root" };
    case 'page':
      return {
        text: `the rows of page ${link.index}, to which the key belongs`,
        steps: labeled(hashes.at(-1), 'rows'),
        target: "the hash in the page's entry",
      };
    case 'page-list':
      return {
        text: `the entry of page ${link.index} in the table's list of pages`,
        steps: listSteps(hashes),
        target: "the table's root",
      };
    case 'outcome':
      return {
        text: 'the message with its outcome',
        steps: listSteps(hashes),
        target: "the root of the order's outcomes",
      };
    case 'stated-row':
      return {
        text: 'the row with a salt',
        steps: listSteps(hashes),
        target: "the statement's root",
      };
    case 'statement':
      return {
        text: 'the statement, which names that root, the table and the version',
        steps: labeled(hashes.at(-1), 'statement'),
      };
    case 'lane':
      return {
        text: `the result of lane ${link.lane}, signed by ${validatorsText(link.agreed)}`,
        steps: labeled(hashes.at(-1), 'result'),
        target: "the hash in the job's record",
      };
    case 'state':
      return {
        text: entryText(link.key),
        steps: mapSteps(hashes),
        target: `the state root of block ${link.height}`,
      };
    case 'history':
      return {
        text: `the header of block ${link.height}, which contains that state root`,
        steps: [...labeled(hashes[0], 'header'), ...listSteps(hashes.slice(1))],
        target: `the history root of block ${link.finalHeight}`,
      };
    case 'signatures':
      return {
        text: `the header of block ${link.height}, with its state root and history root`,
        steps: labeled(hashes[0], 'header'),
      };
    case 'trust': {
      const since = link.changes === 0 ? '' : ` after ${counted(link.changes, 'signed change')}`;
      const trust = link.holds ? 'as the trust file requires' : 'according to the file alone';
      return { text: `the validators of network ${short(link.network)}${since}, ${trust}` };
    }
    default:
      return unreachable(link);
  }
}

const shownLengthMax = 60;

function witnessText(hashes: readonly HashCall[]): string {
  const [first, ...others] = hashes.filter(isRowHash);
  if (first === undefined) return 'no row: only the branches around the place where it would be';
  const line = oneLine(cutText(new TextDecoder().decode(first.input.subarray(1)), shownLengthMax));
  return others.length === 0 ? line : `${line}, the first of ${others.length + 1} rows`;
}

const entryTexts = new Map([
  ['table', "the table's entry in the ledger, which contains the table's root"],
  ['transition', "the transition's record, which contains the roots before and after"],
  ['order', "the order's record, which contains its outcome"],
  ['job', "the job's record, which contains the hash of each lane's result"],
]);

function entryText(key: Uint8Array): string {
  const [kind] = new TextDecoder().decode(key).split('/');
  return (
    entryTexts.get(kind!) ?? `the entry ${oneLine(cutText(formatStateKey(key), shownLengthMax))}`
  );
}

function validatorsText(seats: readonly number[]): string {
  return `${seats.length === 1 ? 'validator' : 'validators'} ${seats.join(', ')}`;
}

function signersText(link: TracedLink): string {
  if (link.name === 'trust' && !link.holds)
    return 'no trust file confirms the signatures, so the links above prove nothing';
  if (!('seats' in link)) return '';
  const { signatures = [], seats } = link;
  const signers = signatures.map(({ validator }) => validator);
  if (link.holds)
    return `signed by ${validatorsText(signers)} (${signers.length} of ${seats.length})`;
  const invalid = signatures.find(({ isValid }) => !isValid);
  return `NOT signed by ${invalid ? `validator ${invalid.validator}` : 'a quorum'}`;
}

/** The form that `--json` prints, with all bytes in hexadecimal. */
export function explanationDocument(part: unknown): unknown {
  if (part instanceof Uint8Array) return hex(part);
  if (Array.isArray(part)) return part.map(explanationDocument);
  if (typeof part !== 'object' || part === null) return part;
  return Object.fromEntries(
    Object.entries(part).map(([name, value]) => [name, explanationDocument(value)]),
  );
}
