/** Enters an epoch: sets up its rules, our seat in it, and its consensus engine. */
import { mark } from '../assert.ts';
import { sameBytes } from '../bytes.ts';
import { start as startEngine } from '../consensus/engine.ts';
import { leaderOf } from '../consensus/seats.ts';
import type { EngineRules } from '../consensus/state.ts';
import type { SeatKeys } from '../crypto/suite.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import { isClosed, rulesOnParent } from '../ledger/epochs/epoch-change.ts';
import type { Seat } from '../ledger/genesis.ts';
import { StateCursor } from '../ledger/state.ts';
import { pruneDisconnected } from './connections.ts';
import { firstSafeViews } from './fence.ts';
import { renumberPresence } from './presence.ts';
import { type ReplicaRules, type ReplicaState, resetAgenda } from './state.ts';

/** Size of the leader cache: it covers the views for which votes are accepted, with a margin. */
const leaderCountMax = 4_096;

/** The index of the seat that `keys` hold; null if they hold none. */
export function seatIndex(seats: readonly Seat[], keys: SeatKeys | null): number | null {
  if (keys === null) return null;
  const index = seats.findIndex(({ publicKey }) => sameBytes(publicKey, keys.publicKey));
  return index < 0 ? null : index;
}

/** The rules for the block after a final block: those of the next epoch if that block ended an epoch. */
export function rulesAfter(final: ChainState, rules: LedgerRules): LedgerRules {
  const { epoch } = final.header;
  return rulesOnParent(final, isClosed(final) ? epoch + 1 : epoch, rules)!;
}

/** Seat sets other than the current epoch's that may still send statements about their lanes. */
export function otherSeats({ map }: ChainState, { seatSet }: LedgerRules): readonly Seat[][] {
  const cursor = new StateCursor(map);
  return cursor
    .sets()
    .filter(({ seats }) => !sameBytes(seats, seatSet))
    .map(({ seats }) => [...cursor.seats(seats)!]);
}

/** The seats of this epoch and of the next, and earlier ones that the state still has. */
export function knownSeats(state: Pick<ReplicaState, 'rules' | 'otherSeats'>): readonly Seat[] {
  return [state.rules.ledger.seats, ...state.otherSeats].flat();
}

/** The constants of consensus in an epoch. */
export function engineRules(
  ledger: LedgerRules,
  { keys, fence, standstillMs }: Pick<ReplicaRules, 'keys' | 'fence' | 'standstillMs'>,
): EngineRules {
  const { genesis, network, leaderSeed, suite, epoch, seats } = ledger;
  const { parameters } = genesis;
  const leaders = new Map<number, number>();
  return {
    network,
    epoch,
    seats: seats.length,
    verify: (index, message, signature) => {
      const holder = seats[index];
      return holder !== undefined && suite.verify(holder.publicKey, message, signature);
    },
    self: seatIndex(seats, keys),
    leaderOf: (view) => {
      let leader = leaders.get(view);
      if (leader === undefined) {
        leader = leaderOf({ network, leaderSeed, epoch, view, seats: seats.length });
        if (leaders.size >= leaderCountMax) leaders.clear();
        leaders.set(view, leader);
      }
      return leader;
    },
    sign: (message) => keys!.sign(message),
    viewTimeoutMs: parameters.viewTimeoutMs,
    viewTimeoutMaxMs: parameters.viewTimeoutMaxMs,
    heartbeatMs: parameters.heartbeatMs,
    // A genesis may set any heartbeat, and the pause between two heartbeats is not a standstill.
    standstillMs: Math.max(standstillMs, Math.floor((3 * parameters.heartbeatMs) / 2)),
    firstSafeViews: fence === null ? undefined : firstSafeViews(fence, epoch),
  };
}

/**
 * Enters the next epoch once the end of the current one is final: switches to its seats and restarts
 * consensus from the final block. Returns whether a new epoch began. The certificates of the previous
 * epoch now matter only to peers that have not yet learned of its end.
 * @see spec/protocol/epochs.md G40
 */
export function enterEpoch(state: ReplicaState): boolean {
  const { final, finalCertificate, now } = state;
  const ledger = rulesAfter(final, state.rules.ledger);
  if (ledger.epoch === state.rules.ledger.epoch) return false;
  mark('G40');
  const engine = engineRules(ledger, state.rules);
  const before = state.rules.ledger.seats;
  state.rules = { ...state.rules, ledger, engine, seat: engine.self };
  renumberPresence(state, before);
  pruneDisconnected(state);
  state.closing = finalCertificate;
  const started = startEngine(engine, {
    now,
    root: state.finalRef,
    finalCertificate: null,
    signed: [],
    certificates: [],
    blocks: [],
  });
  state.engine = started.state;
  state.begun.push(...started.effects);
  state.tree.clear();
  state.unsettled.clear();
  state.working.clear();
  state.orphans.clear();
  state.waiting.clear();
  state.unsure = new Map();
  state.certificates.clear();
  state.wanted.clear();
  state.fleeting.clear();
  state.asked.clear();
  resetAgenda(state.agenda);
  state.proposed.clear();
  state.recalled = [];
  state.certified = null;
  state.stretch = null;
  state.leadership = null;
  state.busy = false;
  state.voted = { since: null, seats: new Map() };
  state.reachedView = 0;
  return true;
}
