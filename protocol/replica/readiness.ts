/**
 * Signals our seat's readiness for new rules, collects other signals, and builds the switch certificate.
 */
import { mark } from '../assert.ts';
import type { ItemOf } from '../ledger/block.ts';
import type { ChainState, LedgerRules } from '../ledger/chain.ts';
import {
  fixedTermMs,
  isRequiredUpgrade,
  isUpgrade,
  signerCountOf,
  termOf,
} from '../ledger/epochs/switch.ts';
import { StateCursor } from '../ledger/state.ts';
import { type Ready, readyCodec, readyMessage, readyQuorum } from '../ledger/switch-certificate.ts';
import { faultyMax } from '../params.ts';
import { versionAt } from '../versions.ts';
import { seatIndex } from './epoch.ts';
import type { Leadership, Readiness, ReplicaState } from './state.ts';

/** How often per term a seat signals readiness: gossip loses messages, and nodes restart. */
const signalCount = 8;
/**
 * Maximum milliseconds between signals: a leader that has just started needs all of them, and operators
 * monitor them.
 */
const signalMsMax = 15_000;

/** The quorum of 1,100 seats. Many more signers would not fit in an item. */
const signerCountMax = readyQuorum(1_100);

/**
 * The term for which we signal and collect readiness, with its seats. A switch that operators have chosen waits for
 * the next epoch, which gives the remaining ones notice.
 */
export function readinessAt(
  final: ChainState,
  ledger: LedgerRules,
  readyFor: number | null,
): Readiness {
  const cursor = new StateCursor(final.map);
  const next = isRequiredUpgrade(ledger.version, readyFor ?? 0) ? null : cursor.epoch()?.next;
  const term = next
    ? { epoch: final.header.epoch + 1, seats: cursor.seats(next)! }
    : { epoch: termOf(final.header, ledger), seats: ledger.seats };
  return { ...term, heard: new Map(), sayAt: 0 };
}

/** Forgets all signals when the term changes. */
export function followTerm(state: ReplicaState): void {
  const readiness = readinessAt(state.final, state.rules.ledger, state.readyFor);
  if (readiness.epoch !== state.readiness.epoch) state.readiness = readiness;
}

/** Keeps the highest version that each seat has signaled. The signature has already been verified. */
export function receiveReady({ readiness }: ReplicaState, ready: Ready): void {
  if (readiness.epoch !== ready.epoch) return;
  if (ready.version > (readiness.heard.get(ready.seat)?.version ?? 0))
    readiness.heard.set(ready.seat, ready);
}

/** @see spec/protocol/upgrades.md F40 */
export function signalReady(state: ReplicaState): void {
  const { readiness, readyFor: version, now } = state;
  const { keys, ledger, repeatMs } = state.rules;
  if (version === null || now < readiness.sayAt) return;
  const { epoch, seats } = readiness;
  const termMs = ledger.genesis.epochMs || fixedTermMs;
  const pauseMs = Math.min(signalMsMax, Math.floor(termMs / signalCount));
  readiness.sayAt = now + Math.max(repeatMs, pauseMs);
  const seat = seatIndex(seats, keys);
  if (seat === null || !isUpgrade(ledger.version, version)) return;
  mark('F40');
  const signature = keys!.sign(readyMessage(ledger.network, { epoch, version }));
  const ready = { epoch, version, seat, signature };
  receiveReady(state, ready);
  state.effects.push({ kind: 'publish', topic: 'rules', bytes: readyCodec.encode(ready) });
}

/** The pause after a switch that we have proposed doubles this many times. */
const pauseDoublingCount = 4;

/**
 * The switch certificate that a leader puts first in its block. Call this once for each block.
 *
 * Some seats may have signed for software that they do not run. Within an epoch, that would cost us every view that we
 * lead, and under rules 2 and 3 even our seat. So each attempt is followed by more blocks of the old rules.
 * @see spec/protocol/upgrades.md F42
 */
export function offeredSwitch(
  state: ReplicaState,
  parent: ChainState,
  leadership: Leadership,
): readonly ItemOf<'switch'>[] {
  const offered = collectedSwitch(state, parent, leadership);
  if (offered.length === 0 || parent.header.epoch !== state.rules.ledger.epoch) return offered;
  const { count, pausedCount } = state.switchOffers;
  if (pausedCount > 0) {
    state.switchOffers = { count, pausedCount: pausedCount - 1 };
    return [];
  }
  state.switchOffers = { count: count + 1, pausedCount: 2 << Math.min(count, pauseDoublingCount) };
  return offered;
}

/** Empty after f + 1 views without a block, so that an epoch can begin under the old rules. */
function collectedSwitch(
  { readiness, rules: { ledger } }: ReplicaState,
  { header }: ChainState,
  { view, parent }: Leadership,
): readonly ItemOf<'switch'>[] {
  const seats = ledger.seats.length;
  if (readiness.epoch !== termOf(header, ledger) || view - parent.view > faultyMax(seats) + 1)
    return [];
  const from = versionAt(header, ledger.genesis);
  const heard = [...readiness.heard.values()].sort((a, b) => a.seat - b.seat);
  for (const version of new Set(heard.map((ready) => ready.version))) {
    const needed = signerCountOf(seats, from, version);
    const signers = heard.filter((ready) => ready.version === version).slice(0, needed);
    if (signers.length < needed || needed > signerCountMax || !isUpgrade(from, version)) continue;
    mark('F42');
    return [{ kind: 'switch', version, signers }];
  }
  return [];
}
