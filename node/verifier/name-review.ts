/** Compares the names that validators declare with those in a trust file, and finds look-alikes. */
import { mark } from '../../protocol/assert.ts';
import type { AcceptedName } from '../../protocol/receipt/trust/trust.ts';
import { validatorText } from '../base/text.ts';

export type ReviewedName = AcceptedName & {
  readonly state: 'accepted' | 'new' | 'suspect';
  /** Why the name is suspect; null in the other states. */
  readonly reason: string | null;
};

/** For each ASCII letter, the digits and the Latin, Greek and Cyrillic letters that can pass for it. */
const confusables =
  'aαа bβвь cсϲ dđðԁ eεе hηнħ jј kκк l1iıłιіӏ mμм nν o0øοо pρр qԛ s5ѕ tτт wԝ xχх yυу zζ';
const asciiLetters = new Map(
  confusables
    .split(' ')
    .flatMap(([ascii, ...others]) => others.map((one) => [one, ascii!] as const)),
);

/** The letters and digits of a name, in lower case and without accents. */
function lettersOf(name: string): string {
  return name
    .normalize('NFKD')
    .toLowerCase()
    .replace(/[^\p{L}\p{N}]/gu, '');
}

function skeletonOf(name: string): string {
  return [...lettersOf(name)]
    .map((letter) => asciiLetters.get(letter) ?? letter)
    .join('')
    .replaceAll('rn', 'm')
    .replaceAll('cl', 'd')
    .replaceAll('vv', 'w');
}

/** A shorter name than this occurs in too many others by chance. */
const containedLengthMin = 3;

/** The same, for a name that occurs with a typing error. */
const mistypedLengthMin = 6;

/** Whether one contains the other, or does so except for one typing error. */
function areAlike(a: string, b: string): boolean {
  return isOneErrorApart(a, b) || occursIn(a, b) || occursIn(b, a);
}

function occursIn(part: string, whole: string): boolean {
  const { length } = part;
  if (length < mistypedLengthMin) return length >= containedLengthMin && whole.includes(part);
  for (let at = 0; at + length - 1 <= whole.length; at++)
    for (const end of [at + length - 1, at + length, at + length + 1])
      if (isOneErrorApart(part, whole.slice(at, end))) return true;
  return false;
}

/** Whether they differ by at most one letter, or by a swap of two neighbors. */
function isOneErrorApart(a: string, b: string): boolean {
  if (a.length > b.length) return isOneErrorApart(b, a);
  if (b.length > a.length + 1) return false;
  let at = 0;
  while (at < a.length && a[at] === b[at]) at++;
  if (a.length < b.length) return b.endsWith(a.slice(at));
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at];
  return b.endsWith(a.slice(at + (isSwap ? 2 : 1)));
}

/**
 * @param declared - Verified statements of current validators, one for each key.
 * @param accepted - The names in the trust file, including those of validators that have left.
 * @see spec/protocol/network.md W99
 */
export function reviewNames(
  declared: readonly AcceptedName[],
  accepted: readonly AcceptedName[],
): readonly ReviewedName[] {
  mark('W99');
  const known = new Map(accepted.map((one) => [one.key, one]));
  const all = [...accepted, ...declared].map((one) => ({
    one,
    // Folding `rn` to `m` can turn one typing error into two, so both forms are compared.
    forms: [lettersOf(one.name), skeletonOf(one.name)],
    host: skeletonOf(/^https:\/\/(?:www\.)?([^/]*)/.exec(one.url)?.[1] ?? ''),
  }));
  return all.slice(accepted.length).map(({ one, forms, host }) => {
    const suspect = (reason: string): ReviewedName => ({ ...one, state: 'suspect', reason });
    const before = known.get(one.key);
    if (before?.name === one.name && before.url === one.url)
      return { ...one, state: 'accepted', reason: null };
    const rival = all.find(
      (other) =>
        other.one.key !== one.key &&
        (forms.some((form, at) => areAlike(form, other.forms[at]!)) ||
          (host !== '' && host === other.host)),
    );
    if (rival !== undefined) return suspect(`it resembles ${validatorText(rival.one)}`);
    if (before !== undefined) return suspect(`your trust file has it as ${validatorText(before)}`);
    // No table of confusable letters is complete.
    if (/[^a-z\d]/.test(lettersOf(one.name)))
      return suspect('it has letters other than A to Z, so look-alikes cannot be ruled out');
    return { ...one, state: 'new', reason: null };
  });
}
