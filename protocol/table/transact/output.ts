/** Parses the output of a call. The host trusts nothing in it. */
import { mark } from '../../assert.ts';
import { canonicalPair, canonicalValue } from '../canonical.ts';
import { tableReasonLengthMax } from '../failure.ts';
import { InvalidRow, keyText, parseJsonText, parseTuple } from '../row.ts';
import type { FailureCause } from './outcomes.ts';
import { entryKey, type RowUpdate } from './updates.ts';

/** One way in which a message can end. The outcome and the values are JSON. */
export type OutputSection = {
  readonly outcome: string;
  readonly writes: ReadonlyMap<string, string>;
};

/** The main section applies with its updates, unless an addition fails and selects one of the fallbacks. */
export type CallOutput = {
  readonly main: OutputSection;
  readonly updates: readonly RowUpdate[];
  readonly fallbacks: readonly OutputSection[];
};

export const noWrites: OutputSection['writes'] = new Map();

export function failed(cause: FailureCause, reason: string): OutputSection {
  const text = JSON.stringify(reason.slice(0, tableReasonLengthMax).toWellFormed());
  return { outcome: `["${cause}",${text}]`, writes: noWrites };
}

/** @throws InvalidRow */
function wholeNumber(value: unknown, min = Number.MIN_SAFE_INTEGER): number {
  if (Number.isSafeInteger(value) && (value as number) >= min) return value as number;
  throw new InvalidRow(`an update needs a whole number from ${min} to 2^53 - 1`);
}

/** @throws InvalidRow */
function streamKey(key: unknown): string {
  keyText(key);
  keyText(entryKey(key as string, 0));
  return key as string;
}

/** Null if the line is of another kind. @throws InvalidRow @see spec/protocol/transactions.md Z173 */
function updateOf(line: string): RowUpdate | null {
  if (line[0] === '>') {
    const { key, value } = canonicalPair(line, 1);
    return { kind: 'append', key: streamKey(key), value };
  }
  if (line[0] === '-') {
    const [key, keptFrom, countMax] = parseTuple(line.slice(1), 3);
    return {
      kind: 'trim',
      key: streamKey(key),
      keptFrom: wholeNumber(keptFrom, 0),
      countMax: wholeNumber(countMax, 1),
    };
  }
  if (line[0] !== '+') return null;
  const [key, amount, min, max, fallback] = parseTuple(line.slice(1), 5);
  keyText(key);
  return {
    kind: 'add',
    key: key as string,
    amount: wholeNumber(amount),
    min: wholeNumber(min ?? Number.MIN_SAFE_INTEGER),
    max: wholeNumber(max ?? Number.MAX_SAFE_INTEGER),
    fallback: wholeNumber(fallback, 0),
  };
}

const notASection = 'an output is writes and a reply, or only a reason';
const endsSection = (line: string): boolean =>
  line[0] === '<' || line[0] === '!' || line[0] === '?';

/** @throws InvalidRow */
function sectionOf(lines: readonly string[]): OutputSection {
  const last = lines.at(-1) ?? '';
  const writeLines = lines.slice(0, -1);
  if (writeLines.length === 0 && (last[0] === '!' || last[0] === '?')) {
    const reason = parseJsonText(last.slice(1));
    if (typeof reason !== 'string') throw new InvalidRow('a reason is a string');
    return failed(last[0] === '!' ? 'refused' : 'threw', reason);
  }
  if (last[0] !== '<' || writeLines.some((line) => line[0] !== '='))
    throw new InvalidRow(notASection);
  const writes = new Map<string, string>();
  for (const line of writeLines) {
    const { key, value } = canonicalPair(line, 1);
    writes.set(key, value);
  }
  return { outcome: `["done",${canonicalValue(last, 1)}]`, writes };
}

/** @throws InvalidRow */
function sectionsOf(lines: readonly string[]): OutputSection[] {
  const sections: OutputSection[] = [];
  let start = 0;
  for (const [at, line] of lines.entries()) {
    if (!endsSection(line) && at < lines.length - 1) continue;
    sections.push(sectionOf(lines.slice(start, at + 1)));
    start = at + 1;
  }
  return sections;
}

/** @throws InvalidRow @see spec/protocol/transactions.md Z135, Z173 */
export function parseOutput(lines: readonly string[], allowsUpdates: boolean): CallOutput {
  mark('Z135');
  const updates: RowUpdate[] = [];
  for (const line of allowsUpdates ? lines : []) {
    const update = updateOf(line);
    if (update === null) break;
    updates.push(update);
  }
  if (updates.length === 0) return { main: sectionOf(lines), updates, fallbacks: [] };
  mark('Z173');
  const rest = lines.slice(updates.length);
  const [main, ...fallbacks] = sectionsOf(rest);
  if (main === undefined || rest.find(endsSection)![0] !== '<') throw new InvalidRow(notASection);
  // A message pays for a row once, so repeated trims could parse a large one for free.
  const trimmed = updates.flatMap((one) => (one.kind === 'trim' ? one.key : []));
  if (new Set(trimmed).size < trimmed.length)
    throw new InvalidRow('an output can trim a stream only once');
  const named = new Set(updates.flatMap((one) => (one.kind === 'add' ? one.fallback : [])));
  if (named.size !== fallbacks.length || fallbacks.some((_, at) => !named.has(at)))
    throw new InvalidRow('the additions must name exactly the fallbacks of the output');
  return { main, updates, fallbacks };
}
