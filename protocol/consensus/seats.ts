/** The seats, quorum size and leader schedule of an epoch. */
import { assert, mark } from '../assert.ts';
import { compareBytes, hex } from '../bytes.ts';
import { type Digest, hash } from '../crypto/hash.ts';
import { recent } from '../lru.ts';

/** Seats that must agree: floor(2n / 3) + 1. Two quorums share more than `faultyMax(n)` seats. */
export function quorum(n: number): number {
  return Math.floor((2 * n) / 3) + 1;
}

/** The inputs of leader selection: the network, the epoch's beacon seed, the view and the seat count. */
export type LeaderQuestion = {
  readonly network: Digest;
  readonly leaderSeed: Digest;
  readonly epoch: number;
  readonly view: number;
  readonly seats: number;
};

// Near the end of a round, queries alternate between it and the next. The cache never changes a result.
const rounds = recent<readonly number[]>(4);

/**
 * The seat that leads a view.
 *
 * Views are grouped into rounds of `seats`, so that each seat leads once a round; each round has its own
 * permutation.
 * @see spec/protocol/consensus.md C1
 */
export function leaderOf({ network, leaderSeed, epoch, view, seats }: LeaderQuestion): number {
  assert(Number.isSafeInteger(view) && view >= 0 && seats > 0, 'a view of some seats');
  const place = view % seats;
  const round = (view - place) / seats;
  const key = `${hex(network)}/${hex(leaderSeed)}/${epoch}/${round}/${seats}`;
  let order = rounds.get(key);
  if (order === undefined) {
    mark('C1');
    const ranked = Array.from({ length: seats }, (_, seat) => ({
      seat,
      rank: hash('leader', network, leaderSeed, epoch, round, seat),
    }));
    ranked.sort((a, b) => compareBytes(a.rank, b.rank) || a.seat - b.seat);
    order = ranked.map(({ seat }) => seat);
    rounds.set(key, order);
  }
  return order[place]!;
}
