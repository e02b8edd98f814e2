/** The checks of the soak test, as functions of what it has recorded. Each returns the problems it finds. */

export type Payment = {
  readonly number: number;
  readonly from: string;
  readonly to: string;
  readonly cents: number;
};

export type Books = {
  readonly opening: ReadonlyMap<string, number>;
  /** A payment's number is its index. */
  readonly sent: readonly Payment[];
  /** What the payer had left, by the payment's number. A payment whose id expired first has no reply. */
  readonly replies: ReadonlyMap<number, number>;
  readonly events: readonly Payment[];
  readonly closing: ReadonlyMap<string, number>;
};

/** Replays the events. A payment with a reply must have run once, and any other at most once. */
export function paymentProblems({ opening, sent, replies, events, closing }: Books): string[] {
  const problems: string[] = [];
  const balances = new Map(opening);
  const applied = new Set<number>();
  for (const { number, from, to, cents } of events) {
    const payment = sent[number];
    if (payment?.from !== from || payment.to !== to || payment.cents !== cents)
      problems.push(`payment ${number} was not sent like this`);
    if (applied.has(number)) problems.push(`payment ${number} ran twice`);
    applied.add(number);
    balances.set(from, balances.get(from)! - cents);
    if (replies.has(number) && replies.get(number) !== balances.get(from))
      problems.push(`payment ${number} has a wrong reply`);
    balances.set(to, balances.get(to)! + cents);
  }
  for (const number of replies.keys())
    if (!applied.has(number)) problems.push(`payment ${number} is lost`);
  for (const [account, cents] of balances)
    if (closing.get(account) !== cents) problems.push(`${account} has a wrong balance`);
  return problems;
}

export type RowSample = {
  readonly ids: number;
  readonly events: number;
  /** The payments that have run so far, and those of them that ran within the last two lifetimes. */
  readonly paid: number;
  readonly recent: number;
};

/** Only one call in 128 removes ids, and it removes at most this many. */
const sweptRowsMax = 256;

/**
 * Sweeps come at random, so the counts rise and fall. In one of the given samples, a count must be as low as
 * the recent payments explain, which must be clearly less than all payments.
 */
export function expiryProblems(samples: readonly RowSample[]): string[] {
  const hasExpired = (kind: 'ids' | 'events'): boolean =>
    samples.some((one) => one[kind] <= Math.min(one.recent + sweptRowsMax, 0.75 * one.paid));
  return (['ids', 'events'] as const)
    .filter((kind) => !hasExpired(kind))
    .map((kind) => `${kind} do not expire`);
}

export type ChainSample = { readonly epoch: number; readonly historyStart: number };

/** For the samples of one validator. Both numbers must still advance in the second half. */
export function chainProblems(samples: readonly ChainSample[]): string[] {
  const middle = samples[Math.floor(samples.length / 2)];
  const last = samples.at(-1);
  const advances = (name: keyof ChainSample): boolean =>
    middle !== undefined && last![name] > middle[name];
  return [
    ...(advances('epoch') ? [] : ['epochs do not change']),
    ...(advances('historyStart') ? [] : ['blocks are not pruned']),
  ];
}

/** A window with fewer samples has no meaningful median. */
const windowSamplesMin = 3;

function median(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length / 2)]!;
}

/**
 * Compares the median of the last fifth of the samples with that of the fifth before it. Medians ignore the
 * peaks before a compaction or a garbage collection.
 * @param growthMax - The permitted growth, as a fraction. Steady growth from zero would be 0.29.
 */
export function levelProblems(what: string, bytes: readonly number[], growthMax: number): string[] {
  const length = Math.floor(bytes.length / 5);
  if (length < windowSamplesMin) return [`${what} has too few samples`];
  const before = median(bytes.slice(-2 * length, -length));
  const after = median(bytes.slice(-length));
  return after <= before * (1 + growthMax) ? [] : [`${what} grew from ${before} to ${after} bytes`];
}

export function limitProblems(what: string, bytes: readonly number[], bytesMax: number): string[] {
  const peak = Math.max(...bytes);
  return peak <= bytesMax ? [] : [`${what} reached ${peak} bytes, above its limit of ${bytesMax}`];
}
