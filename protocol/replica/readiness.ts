/**
 * Signals our seat's readiness for new rules, collects other signals, and builds the switch certificate.
 */
import { mark } from '../assert.ts';
import type { ItemOf } from '../ledger/block.ts';
import type { ChainState } from '../ledger/chain.ts';
import { isUpgrade } from '../ledger/epochs/switch.ts';
import { StateCursor } from '../ledger/state.ts';
import { type Ready, readyCodec, readyMessage, readyQuorum } from '../ledger/switch-certificate.ts';
import { faultyMax } from '../params.ts';
import { seatIndex } from './epoch.ts';
import type { Leadership, Readiness, ReplicaState } from './state.ts';

/** How often per epoch a seat signals readiness: gossip loses messages, and nodes restart. */
const signalCount = 8;
/**
 * Maximum milliseconds between signals: a leader that has just started needs all of them, and operators
 * monitor them.
 */
const signalMsMax = 15_000;

/** The quorum of 1,100 seats. Many more signers would not fit in an item. */
const signerCountMax = readyQuorum(1_100);

/** The readiness for the epoch after that of a final block; null in a network without epochs. */
export function readinessAt(final: ChainState, before: Readiness | null): Readiness | null {
  const epoch = final.header.epoch + 1;
  if (before?.epoch === epoch) return before;
  const cursor = new StateCursor(final.map);
  const next = cursor.epoch()?.next;
  return next ? { epoch, seats: cursor.seats(next)!, heard: new Map(), sayAt: 0 } : null;
}

/** Keeps the highest version that each seat has signaled. The signature has already been verified. */
export function receiveReady({ readiness }: ReplicaState, ready: Ready): void {
  if (readiness?.epoch !== ready.epoch) return;
  if (ready.version > (readiness.heard.get(ready.seat)?.version ?? 0))
    readiness.heard.set(ready.seat, ready);
}

/** @see spec/protocol/upgrades.md F40 */
export function signalReady(state: ReplicaState): void {
  const { readiness, readyFor: version, now } = state;
  const { keys, ledger, repeatMs } = state.rules;
  if (readiness === null || version === null || now < readiness.sayAt) return;
  const { epoch, seats } = readiness;
  const pauseMs = Math.min(signalMsMax, Math.floor(ledger.genesis.epochMs! / signalCount));
  readiness.sayAt = now + Math.max(repeatMs, pauseMs);
  const seat = seatIndex(seats, keys);
  if (seat === null || !isUpgrade(ledger.version, version)) return;
  mark('F40');
  const signature = keys!.sign(readyMessage(ledger.network, { epoch, version }));
  const ready = { epoch, version, seat, signature };
  receiveReady(state, ready);
  state.effects.push({ kind: 'publish', topic: 'rules', bytes: readyCodec.encode(ready) });
}

/**
 * The switch certificate that a leader puts first in its block. After f + 1 views without a block, the
 * epoch begins under the old rules, because some seats have signed for software that they do not run.
 * @see spec/protocol/upgrades.md F42
 */
export function offeredSwitch(
  { readiness, rules: { ledger }, finalRef }: ReplicaState,
  { view, parent }: Leadership,
): readonly ItemOf<'switch'>[] {
  const isFirst = readiness?.epoch === ledger.epoch && parent.id === finalRef.id;
  if (!isFirst || view - parent.view > faultyMax(ledger.seats.length) + 1) return [];
  const heard = [...readiness.heard.values()].sort((a, b) => a.seat - b.seat);
  const needed = readyQuorum(ledger.seats.length);
  if (needed > signerCountMax) return [];
  for (const version of new Set(heard.map((ready) => ready.version))) {
    const signers = heard.filter((ready) => ready.version === version).slice(0, needed);
    if (signers.length < needed || !isUpgrade(ledger.version, version)) continue;
    mark('F42');
    return [{ kind: 'switch', version, signers }];
  }
  return [];
}
