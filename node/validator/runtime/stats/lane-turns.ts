/**
 * Counts how each validator has done in certificate lanes, where a faulty one delays nothing and would
 * otherwise go unnoticed.
 *
 * A *turn* is a slot of a lane that accepted a result. A seat has one if it voted or dissented, or if it was
 * among the first of the lane's order. Only the tasks of tables have such lanes, and their results do not
 * depend on the order of their items, so no submitter can make an honest seat dissent.
 *
 * The counts are kept in memory. `dissent.ts` has the stored totals of all kinds of lanes.
 */
import { hex } from '../../../../protocol/bytes.ts';
import type { CertifiedVerdict } from '../../../../protocol/lane/certified/lane.ts';
import type { LedgerRules } from '../../../../protocol/ledger/chain.ts';
import type { Seat } from '../../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import { recent } from '../../../../protocol/lru.ts';
import { seatCountMax } from '../../../../protocol/params.ts';
import { seatsOfPlan } from './dissent.ts';
import type { FinalStretch } from './duty-history.ts';

/** A seat is always passed over once it has this many strikes. A vote in a certificate clears them. */
export const strikeCountMin = 10;
/**
 * A seat gets at most one strike in this time. A healthy seat loses many turns in a row while it loads a
 * program or restarts, but only for seconds.
 */
export const strikePauseMs = 10_000;

export const turnOutcomes = ['agreed', 'passed_over', 'outvoted'] as const;
export type TurnOutcome = (typeof turnOutcomes)[number];
export type TurnCounts = Record<TurnOutcome, number>;

/** What a seat has done since this node started. Times are chain times. */
export type SeatTurns = {
  readonly counts: Readonly<TurnCounts>;
  /** The turns since its last vote in a certificate. */
  readonly missed: number;
  readonly strikes: number;
  readonly struckMs: number;
  /** The latest certificate that has its dissent. */
  readonly outvoted: { readonly job: string; readonly timeMs: number } | null;
};

/** The results of our seat that differed from certified ones. `timeMs` is the local time of the latest. */
export type DifferingResults = {
  readonly count: number;
  readonly job: string;
  readonly timeMs: number;
};

export type TurnsView = {
  /** The seats of this epoch. Turns belong to the key, even if its seat number has changed. */
  readonly seats: readonly SeatTurns[];
  /** These never fall, even if seats leave. */
  readonly totals: Readonly<Record<'own' | 'other', Readonly<TurnCounts>>>;
  readonly differing: DifferingResults | null;
};

export type TurnCounter = {
  /** Counts the jobs that ended in newly final blocks. */
  readonly count: (stretch: FinalStretch) => void;
  /** Call this with each notice `result-differs`. The chain may never show that dissent. */
  readonly noteDiffering: (job: string, timeMs: number) => void;
  readonly view: (seats: readonly Seat[]) => TurnsView;
};

const noTurns: SeatTurns = {
  counts: { agreed: 0, passed_over: 0, outvoted: 0 },
  missed: 0,
  strikes: 0,
  struckMs: Number.NEGATIVE_INFINITY,
  outvoted: null,
};

export function isAlwaysPassedOver({ strikes }: SeatTurns): boolean {
  return strikes >= strikeCountMin;
}

function outcomeOf(verdict: CertifiedVerdict): TurnOutcome {
  if (verdict === 'agreed') return 'agreed';
  return verdict === 'dissenting' || verdict === 'unproven' ? 'outvoted' : 'passed_over';
}

function afterTurn(
  before: SeatTurns,
  outcome: TurnOutcome,
  job: string,
  timeMs: number,
): SeatTurns {
  const counts = { ...before.counts, [outcome]: before.counts[outcome] + 1 };
  if (outcome === 'agreed') return { ...noTurns, counts, outvoted: before.outvoted };
  const missed = { ...before, counts, missed: before.missed + 1 };
  if (outcome === 'outvoted') return { ...missed, outvoted: { job, timeMs } };
  const isStrike = timeMs - before.struckMs >= strikePauseMs;
  return isStrike ? { ...missed, strikes: before.strikes + 1, struckMs: timeMs } : missed;
}

/** @param ownKey - The public key of our seat; null for an observer. */
export function createTurnCounter(rules: LedgerRules, ownKey: Uint8Array | null): TurnCounter {
  const own = ownKey && hex(ownKey);
  const byKey = recent<SeatTurns>(2 * seatCountMax);
  const totals = { own: { ...noTurns.counts }, other: { ...noTurns.counts } };
  let differing: DifferingResults | null = null;
  return {
    count: (stretch) => {
      const { map, header } = stretch.chain;
      for (const { id, record, certified = [] } of stretch.ended) {
        const accepted = certified.filter(({ outcome }) => outcome === 'accepted');
        const seats = accepted.length > 0 ? seatsOfPlan(record.plan!, stretch, rules) : null;
        if (seats === null) continue;
        const { timeMs } = new StateCursor(map).recent(record.ended!) ?? header;
        for (const { seat, verdict } of accepted.flatMap(({ slots }) => slots)) {
          const key = hex(seats[seat]!.publicKey);
          const outcome = outcomeOf(verdict);
          byKey.set(key, afterTurn(byKey.get(key) ?? noTurns, outcome, hex(id), timeMs));
          totals[key === own ? 'own' : 'other'][outcome] += 1;
        }
      }
    },
    noteDiffering: (job, timeMs) => {
      differing = { count: (differing?.count ?? 0) + 1, job, timeMs };
    },
    view: (seats) => ({
      seats: seats.map(({ publicKey }) => byKey.get(hex(publicKey)) ?? noTurns),
      totals,
      differing,
    }),
  };
}
