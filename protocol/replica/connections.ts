/** The seats whose connection has just broken. A crash shows in that way long before any timeout. */
import { mark } from '../assert.ts';
import { type Hex, hex } from '../bytes.ts';
import type { Vote } from '../consensus/message.ts';
import type { Input } from './input.ts';
import { isCollectorSize } from './presence.ts';
import type { ReplicaState } from './state.ts';

/** @see spec/protocol/replica.md R98 */
export function noteConnection(
  state: ReplicaState,
  { key, isOpen }: Extract<Input, { kind: 'connection' }>,
): void {
  mark('R98');
  if (isOpen || !canBeDisconnected(state, hex(key))) state.disconnected.delete(hex(key));
  else
    state.disconnected.set(hex(key), { epoch: state.rules.ledger.epoch, view: state.engine.view });
}

/** A large network closes connections all the time, and reaches most seats through others. */
function canBeDisconnected({ rules }: ReplicaState, key: Hex): boolean {
  const { seats } = rules.ledger;
  return !isCollectorSize(seats.length) && seats.some(({ publicKey }) => hex(publicKey) === key);
}

/** Drops the reports that do not apply to the seats of a new epoch. */
export function pruneDisconnected(state: ReplicaState): void {
  for (const key of state.disconnected.keys())
    if (!canBeDisconnected(state, key)) state.disconnected.delete(key);
}

/** A vote shows that a seat is running, unless the seat may have sent it before the connection broke. */
export function noteRunning(
  { disconnected, rules }: ReplicaState,
  { seat, epoch, view }: Vote,
): void {
  const holder = disconnected.size === 0 ? undefined : rules.ledger.seats[seat];
  if (holder === undefined) return;
  const since = disconnected.get(hex(holder.publicKey));
  if (since !== undefined && (epoch > since.epoch || view > since.view + 1))
    disconnected.delete(hex(holder.publicKey));
}

export function isDisconnected({ disconnected }: ReplicaState, key: Hex): boolean {
  return disconnected.has(key);
}
