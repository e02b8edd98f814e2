/** Builds a ledger whose seats change between epochs, and the transactions that request such changes. */

import { offerSeat, publicSeat } from '../../../protocol/account/seat.ts';
import type { Action, ActionOf, SignedTransaction } from '../../../protocol/account/transaction.ts';
import type { Genesis, Seat } from '../../../protocol/ledger/genesis.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { signedTransfer } from './transactions.ts';
import { hiddenWorld, type LedgerWorld } from './world.ts';

export const funds = 1_000_000n;

/** Genesis fields for ten-second epochs in which seats can change. Keys 0 to 99 each have an account. */
export function changingGenesis({ keys }: Pick<LedgerWorld, 'keys'>): Partial<Genesis> {
  const accounts = Array.from({ length: 100 }, (_, index) => ({
    key: keys.seat(index).publicKey,
    tokens: funds,
  }));
  accounts.push({ key: keys.account(0).publicKey, tokens: 10n ** 15n });
  return { epochMs: 10_000, leastBond: 100n, accounts };
}

export function changing(seats = 4, seed = 3, version = defaultRules): LedgerWorld {
  return hiddenWorld(seats, seed, { version, ...changingGenesis(hiddenWorld(seats, seed)) });
}

let nonce = 1n;

/** A transaction from the account that belongs to a seat's key. */
export function acts(world: LedgerWorld, who: number, ...actions: Action[]): SignedTransaction {
  const keys = world.keys.seat(who);
  return signedTransfer(keys, keys.publicKey, world.tip, {
    ...{ nonce: nonce++, actions, price: actions[0]!.kind === 'accuse' ? 0n : 1n },
  });
}

export const seatOf = (world: LedgerWorld, index: number): Seat =>
  publicSeat(world.keys.seat(index));
export const keyOf = (world: LedgerWorld, index: number): Uint8Array =>
  world.keys.seat(index).publicKey;
const offer = (world: LedgerWorld, index: number, owner: number) =>
  offerSeat(world.keys.seat(index), keyOf(world, owner), world.rules.network);
export const join = (
  world: LedgerWorld,
  index: number,
  bond = 100n,
  owner = index,
): ActionOf<'join'> => ({ kind: 'join', ...offer(world, index, owner), bond });
export const rekey = (world: LedgerWorld, from: number, to: number, owner = from): Action => ({
  kind: 'rekey',
  key: keyOf(world, from),
  ...offer(world, to, owner),
});

/** Orders transactions in one block. Returns the codes of those that were refused. */
export function order(world: LedgerWorld, ...signed: SignedTransaction[]): readonly string[] {
  const items = signed.map((one) => ({ kind: 'transaction', signed: one }) as const);
  return world.block(items).map(({ code }) => code);
}

export const epochOf = (world: LedgerWorld): number => world.nextRules().epoch;

/** Advances to the first block of the next epoch. */
export function nextEpoch(world: LedgerWorld, stepMs = 1_000): void {
  const before = epochOf(world);
  for (let block = 0; epochOf(world) === before; block++) {
    if (block >= 50) throw new Error(`epoch ${before} does not end`);
    world.block([], { stepMs });
  }
  world.block();
}
