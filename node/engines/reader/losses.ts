/**
 * The findings about a file that make a result wrong, or lose a value. Every other finding is a note.
 *
 * Accepting a loss changes no row, so a query's receipt does not record it.
 */
import { SqlError } from '../../base/sql-error.ts';

/** What accepting each kind of loss means. */
const consequences = {
  totals: 'to read such rows as data',
  'short-row': 'to read it as a row whose missing cells are NULL',
  'repeated-keys': 'to read only the last value',
  'merged-cells': 'to read the other cells as NULL',
  'zero-formulas': 'to read the zeros',
  rounding: 'to store the rounded number',
  disclosure: 'to save such a receipt',
} as const;

export type LossKind = keyof typeof consequences;
export const lossKinds = Object.keys(consequences) as readonly LossKind[];

export type LossOptions = {
  /** The kinds of loss that do not stop the work, such as `['totals']`. */
  readonly accept?: readonly LossKind[] | undefined;
};

/** @param text - What was found and where, and how to correct the file. */
export type ReportLoss = (kind: LossKind, text: string) => void;
/** Receives the description of each loss, with the path of its file. */
export type OnLoss = (text: string) => void;

export const shortRowText = (line: number): string =>
  `the last row, in line ${line}, has fewer cells than the header row, so the file is cut off or ends with a footnote: get the whole file, or delete that line`;

export function acceptAdvice(kind: LossKind): string {
  return `${consequences[kind]}, add --accept ${kind}`;
}

/** Validates the option `accept` of a submitter, who accepts nothing by default. */
export function acceptedLosses(
  given: unknown = [],
  refuse: (name: 'accept', expected: string) => never,
): readonly LossKind[] {
  if (!Array.isArray(given) || !given.every((kind) => lossKinds.includes(kind)))
    refuse('accept', `a list with any of ${lossKinds.join(', ')}`);
  return lossKinds.filter((kind) => given.includes(kind));
}

/**
 * Returns a function that throws SqlError INPUT_LOSS at a loss in this file, unless it is accepted.
 * @param accept - Undefined for a reader that submits nothing, such as a verifier. It gets a note instead.
 */
export function lossCheck(
  path: string,
  accept: LossOptions['accept'],
  note: (text: string) => void,
  onLoss?: OnLoss,
): ReportLoss {
  return (kind, text) => {
    onLoss?.(`${path}: ${text}`);
    if (accept === undefined) note(text);
    else if (!accept.includes(kind))
      throw new SqlError('INPUT_LOSS', `${path}: ${text}; ${acceptAdvice(kind)}`);
  };
}
