/** The keys of development networks. They are public, so their signatures prove nothing. */

import { assert, mark } from '../../assert.ts';
import { type Digest, hash } from '../../crypto/hash.ts';
import { portableKeys } from '../../crypto/signature.ts';
import type { SeatKeys } from '../../crypto/suite.ts';
import { vrfPossession } from '../../crypto/vrf.ts';
import { defaultParameters, type Genesis, type Seat } from '../../ledger/genesis.ts';
import { protocolVersion, seatCountMin } from '../../params.ts';
import { featuresOf } from '../../versions.ts';

/** The maximum seats of a development network, its number of funded accounts, and their balance. */
export const devSeatCountMax = 31;
export const devAccountCount = 10;
export const devAccountTokens = 1_000_000_000_000n;
export const devEpochMs = 60_000;
/** From version 2 on: the fee per million units of fuel, and the parameters of seat changes. */
const laterRules = { leastFee: 1n, epochMs: devEpochMs, leastBond: 1_000n };

/** The seed of a dev seat's keys. @see spec/protocol/receipt.md V1 */
export function devSeatSeed(index: number): Digest {
  mark('V1');
  return hash('dev', 'seat', index);
}

/** The seed of a dev account's key. */
export function devAccountSeed(index: number): Digest {
  return hash('dev', 'account', index);
}

/** A faster implementation of `portableKeys`. */
export type KeysOf = (seed: Uint8Array) => SeatKeys;

const keys = new Map<number, SeatKeys>();
const seats = new Map<number, Seat>();

/** The keys of a dev seat, in plain JavaScript; cached, since they never change. */
export function devSeatKeys(index: number): SeatKeys {
  const known = keys.get(index) ?? portableKeys(devSeatSeed(index));
  keys.set(index, known);
  return known;
}

/** A dev seat as a genesis lists it. */
export function devSeat(index: number): Seat {
  return seatWith(index, undefined);
}

/** @param keysOf - Used if the seat is not known yet. */
export function seatWith(index: number, keysOf: KeysOf | undefined): Seat {
  if (!seats.has(index)) {
    const held = keysOf?.(devSeatSeed(index)) ?? devSeatKeys(index);
    const { publicKey, vrfPublicKey } = held;
    seats.set(index, { publicKey, vrfPublicKey, possession: vrfPossession(held) });
  }
  return seats.get(index)!;
}

/** The keys of a dev account, which has tokens in every development network. */
export function devAccount(index: number): SeatKeys {
  assert(index >= 0 && index < devAccountCount, 'ten dev accounts are funded');
  return portableKeys(devAccountSeed(index));
}

/** The parameters that differ between development networks. */
export type DevNetwork = {
  readonly seats: number;
  /** 32 bytes, fresh for each network. */
  readonly nonce: Uint8Array;
  readonly timeMs: number;
  /** Version of the rules; defaults to 1. */
  readonly version?: number;
  readonly keysOf?: KeysOf;
};

/** The genesis of a development network. @see spec/protocol/receipt.md V2 */
export function devGenesis({
  seats: count,
  nonce,
  timeMs,
  version = protocolVersion,
  keysOf,
}: DevNetwork): Genesis {
  assert(count >= seatCountMin, 'a network has at least four seats');
  assert(count <= devSeatCountMax, 'a development network is small');
  mark('V2');
  const accounts = Array.from({ length: devAccountCount }, (_, index) => ({
    key: (keysOf ?? portableKeys)(devAccountSeed(index)).publicKey,
    tokens: devAccountTokens,
  }));
  return {
    version,
    nonce,
    timeMs,
    parameters: defaultParameters(version),
    seats: Array.from({ length: count }, (_, index) => seatWith(index, keysOf)),
    accounts,
    contracts: 'fees',
    ...(featuresOf(version).entryFees ? laterRules : {}),
  };
}
