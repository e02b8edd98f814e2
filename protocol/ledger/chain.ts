/** The chain at one block: its header, its state, and the history below it. */

import type { Contracts } from '../../contracts-sim/contracts.ts';
import { mark } from '../assert.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import type { CryptoSuite } from '../crypto/suite.ts';
import { appendLeaf, emptyFrontier, frontierRoot, type ListFrontier } from '../merkle/list.ts';
import { emptyMap, mapRoot, type StateMap } from '../merkle/map.ts';
import type { RulesFeatures } from '../versions.ts';
import { featuresOf, versionField } from '../versions.ts';
import { itemsRoot } from './block.ts';
import { type Genesis, networkId, type Seat, seatSetHash } from './genesis.ts';
import { type Header, headerHash, noParent, noProof } from './header.ts';
import { StateCursor } from './state.ts';

/** What a ledger must know to apply blocks; the same for every block of an epoch. */
export type LedgerRules = {
  readonly genesis: Genesis;
  /** The version of the rules: the genesis version, until the network changes its rules. */
  readonly version: number;
  readonly features: RulesFeatures;
  readonly network: Digest;
  /** The epoch, and its seats with their digest. */
  readonly epoch: number;
  readonly seats: readonly Seat[];
  readonly seatSet: Digest;
  readonly leaderSeed: Digest;
  readonly suite: CryptoSuite;
  readonly contracts: Contracts;
};

/** The chain up to and including one block. */
export type ChainState = {
  readonly header: Header;
  readonly hash: Digest;
  readonly map: StateMap;
  /** Header hashes of all lower heights. */
  readonly history: ListFrontier;
};

/** The rules of a network's first epoch. */
export function ledgerRules(
  genesis: Genesis,
  suite: CryptoSuite,
  contracts: Contracts,
): LedgerRules {
  const network = networkId(genesis);
  return {
    genesis,
    version: genesis.version,
    features: featuresOf(genesis.version),
    network,
    epoch: 0,
    seats: genesis.seats,
    seatSet: seatSetHash(0, genesis.seats),
    leaderSeed: genesisBeacon(network),
    suite,
    contracts,
  };
}

/** The same rules in another version. */
export function inVersion(rules: LedgerRules, version: number): LedgerRules {
  return version === rules.version ? rules : { ...rules, version, features: featuresOf(version) };
}

/** The beacon R at height 0, which is also the leader seed of the first epoch. */
export function genesisBeacon(network: Digest): Digest {
  return hash('beacon', network);
}

/**
 * The state that a genesis describes, under its header of height 0.
 * @see spec/protocol/ledger.md L3
 */
export function genesisChain(rules: LedgerRules): ChainState {
  mark('L3');
  const { genesis, network } = rules;
  const cursor = new StateCursor(emptyMap);
  genesis.seats.forEach((seat, index) => {
    cursor.setSeat(index, seat);
  });
  for (const { key, tokens } of genesis.accounts)
    cursor.setTokens(key, cursor.tokens(key) + tokens);
  foundEpochs(cursor, rules);
  const map = cursor.finish();
  const header: Header = {
    network,
    epoch: 0,
    view: 0,
    height: 0,
    parent: noParent,
    proposer: 0,
    timeMs: genesis.timeMs,
    beacon: genesisBeacon(network),
    vrfProof: noProof,
    itemsRoot: itemsRoot([]),
    historyRoot: frontierRoot(emptyFrontier),
    seatSetHash: rules.seatSet,
    stateRoot: mapRoot(map),
    ...versionField(genesis.version),
  };
  return { header, hash: headerHash(header), map, history: emptyFrontier };
}

/**
 * In networks whose seats can change, the first two epochs use the seats from the genesis.
 * @see spec/protocol/epochs.md G1
 */
function foundEpochs(cursor: StateCursor, { genesis, seatSet, leaderSeed }: LedgerRules): void {
  const { epochMs = 0, timeMs, seats } = genesis;
  if (epochMs === 0) return;
  mark('G1');
  cursor.setSeats(seatSet, seats);
  cursor.setSets([{ seats: seatSet, epoch: 1 }]);
  cursor.setMembers(
    seats.map((seat) => ({
      seat,
      owner: seat.publicKey,
      bond: 0n,
      missedViews: 0,
      standsUntil: 0,
      rekeyed: false,
    })),
  );
  cursor.setEpoch({
    number: 0,
    height: 0,
    view: 0,
    endMs: timeMs + epochMs,
    closed: null,
    leaderSeed,
    seats: seatSet,
    next: seatSet,
  });
}

/** The history that a child of this block commits to. */
export function childHistory(parent: ChainState): ListFrontier {
  return appendLeaf(parent.history, parent.hash);
}
