/** Compares this machine's clock with those of other seats, by the timestamps of their votes. */

// These times are unsigned and relayed by peers, so they are only used for warnings.

/**
 * Milliseconds after which a seat's measurement is replaced by a newer one, and after which it expires.
 */
const renewMs = 20_000;
const heardMs = 60_000;
/**
 * Milliseconds that a seat's clock may be ahead of ours, or behind, before they count as different.
 * Timestamps have a resolution of a second, and a delayed message looks like a clock behind ours.
 */
const aheadMsMax = 3_000;
const behindMsMax = 10_000;
/** Milliseconds without any vote that count as an interruption, and for its backlog to arrive. */
const silenceMsMin = 8_000;
const backlogMs = 30_000;

/** Tracks how much the clocks of seats differ from this one. */
export type SeatClocks = {
  /** @param sentMs - The time of publication, by the publisher's clock. */
  readonly note: (vote: { readonly seat: number; readonly view: number }, sentMs: number) => void;
  /** For each seat with recent votes, the milliseconds that its clock is ahead of ours. */
  readonly ahead: () => ReadonlyMap<number, number>;
};

type VoteTime = { readonly view: number; readonly aheadMs: number; readonly atMs: number };

/**
 * @param own - The seat of this node, whose own votes are ignored.
 * @param now - This machine's clock, milliseconds since 1970.
 * @param lifeMs - Keeps measurements at least this long, where seats are heard less often.
 */
export function createSeatClocks(
  own: number | null,
  now: () => number = Date.now,
  lifeMs = 0,
): SeatClocks {
  const seats = new Map<number, VoteTime>();
  // In both directions: if this clock was changed, earlier measurements are useless.
  const isOlder = ({ atMs }: VoteTime, ms: number): boolean => Math.abs(now() - atMs) > ms;
  let lastVoteMs = now();
  let silence = { fromMs: 0, toMs: 0 };
  // After a pause or a partition, the votes that were sent meanwhile arrive late, from all seats at once.
  const wasQueued = (sentMs: number): boolean => {
    if (now() - lastVoteMs > silenceMsMin) silence = { fromMs: lastVoteMs, toMs: now() };
    lastVoteMs = now();
    return (
      Math.abs(now() - silence.toMs) < backlogMs &&
      sentMs >= silence.fromMs - behindMsMax &&
      sentMs < now() - behindMsMax
    );
  };
  return {
    note: ({ seat, view }, sentMs) => {
      if (seat === own || !Number.isSafeInteger(sentMs) || wasQueued(sentMs)) return;
      const known = seats.get(seat);
      // Anyone could resend a vote with another time, so only the first one of a view counts.
      if (known !== undefined && view <= known.view) return;
      const aheadMs = sentMs - now();
      // Among the latest votes, the one with the shortest delay is the most accurate.
      const isNearer = known === undefined || isOlder(known, renewMs) || aheadMs >= known.aheadMs;
      seats.set(seat, isNearer ? { view, aheadMs, atMs: now() } : { ...known, view });
    },
    ahead: () => {
      const heard = [...seats].filter(([, one]) => !isOlder(one, Math.max(heardMs, lifeMs)));
      return new Map(heard.map(([seat, { aheadMs }]) => [seat, aheadMs]));
    },
  };
}

/** A comparison of this clock with those of the seats. */
export type ClockComparison = {
  /** Milliseconds that this clock is ahead of most seats, negative if behind; 0 if unknown. */
  readonly offMs: number;
  /** Seats whose clocks differ, with the milliseconds that they are ahead of this one. */
  readonly apart: readonly { readonly seat: number; readonly aheadMs: number }[];
};

/**
 * This clock is considered wrong if more seats agree on another time than on ours. On a tie, it is
 * unknown which time is right, so only the difference is reported.
 */
export function clockWord(ahead: ReadonlyMap<number, number>): ClockComparison {
  const apart = [...ahead]
    .filter(([, ms]) => ms > aheadMsMax || ms < -behindMsMax)
    .map(([seat, aheadMs]) => ({ seat, aheadMs }))
    .sort((a, b) => a.seat - b.seat);
  const away = apart.map(({ aheadMs }) => aheadMs).sort((a, b) => a - b);
  const middle = away[away.length >> 1] ?? 0;
  const together = away.filter((ms) => Math.abs(ms - middle) <= behindMsMax).length;
  const withUs = 1 + ahead.size - apart.length;
  return { offMs: together > withUs ? -middle : 0, apart };
}
