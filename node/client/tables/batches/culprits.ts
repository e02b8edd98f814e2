/**
 * Divides the messages of a failed order, so that few further orders isolate the message that caused it.
 *
 * A failure is only a hint, because a message may have failed on account of its neighbors. A suspect is
 * therefore sent again too, and only the failure of an order with one message is reported.
 */
import type { TableErrorDetail } from '../../../verifier/tables/error.ts';

/** The number of parts when nothing is known. Three such steps isolate one message among 512. */
const wideCount = 8;
/** The number of recent failures from which their frequency is estimated. */
const rememberedCount = 4;

const decoder = new TextDecoder();

/** Parts of nearly equal length, each with at most `lengthMax` items. */
export function inParts<T>(items: readonly T[], lengthMax: number): readonly (readonly T[])[] {
  const length = Math.ceil(items.length / Math.ceil(items.length / lengthMax));
  const count = Math.ceil(items.length / length);
  return Array.from({ length: count }, (_, at) => items.slice(at * length, (at + 1) * length));
}

/** Every part is shorter than the pack. */
export function isolatingParts<T extends { readonly line: Uint8Array }>(
  pack: readonly T[],
  { line, key }: Partial<Pick<TableErrorDetail, 'line' | 'key'>>,
): readonly (readonly T[])[] {
  const named = line ? pack[line - 1] : undefined;
  const suspects = new Set(named ? [named] : key ? mentioning(pack, key) : []);
  const isUseful = suspects.size > 0 && 2 * suspects.size <= pack.length;
  return isUseful
    ? [[...suspects], pack.filter((message) => !suspects.has(message))]
    : inParts(pack, Math.ceil(pack.length / wideCount));
}

/** A message may name the row `account/alice` in full, or as `alice`. */
function mentioning<T extends { readonly line: Uint8Array }>(
  pack: readonly T[],
  key: string,
): readonly T[] {
  const names = [key, key.replace(/^.*?[/:]/s, '')].map((name) => JSON.stringify(name));
  return pack.filter(({ line }) => {
    const text = decoder.decode(line);
    return names.some((name) => text.includes(name));
  });
}

export type FailureRate = {
  /** Notes that an order with `count` messages has ended. */
  readonly ended: (count: number, hasFailed: boolean) => void;
  /** The number of messages that is more likely than not to contain no failing one. */
  readonly countMax: () => number;
};

/** A failure names at most one message, so frequent failures need smaller orders. */
export function failureRate(): FailureRate {
  let total = 0;
  /** The total before each recent failure. */
  const marks: number[] = [];
  return {
    ended: (count, hasFailed) => {
      if (hasFailed && marks.push(total) > rememberedCount) marks.shift();
      total += count;
    },
    countMax: () =>
      marks.length < rememberedCount
        ? Infinity
        : Math.ceil((total - marks[0]!) / (2 * rememberedCount)),
  };
}
