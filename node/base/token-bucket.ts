/** A token bucket, which allows a rate and a burst. */

export type TokenBucket = {
  /** Negative after an overdraft, until the refill has paid it back. */
  readonly left: () => number;
  /** Always succeeds. A negative amount is a refund. */
  readonly spend: (amount: number) => void;
};

export type Rate = { readonly perSecond: number; readonly burst: number };

/** @param now - A monotonic clock in milliseconds. */
export function tokenBucket(
  { perSecond, burst }: Rate,
  now: () => number = () => performance.now(),
): TokenBucket {
  let tokens = burst;
  let atMs = now();
  const left = (): number => {
    const nowMs = now();
    tokens = Math.min(burst, tokens + ((nowMs - atMs) * perSecond) / 1_000);
    atMs = nowMs;
    return tokens;
  };
  return {
    left,
    spend: (amount) => {
      tokens = left() - amount;
    },
  };
}
