/**
 * Decides who belongs to a closed network.
 *
 * It reads the stored final state, however old. Waiting for a current one would keep a halted network
 * from ever connecting again.
 */
import type { Seat } from '../../../protocol/account/seat.ts';
import { mark } from '../../../protocol/assert.ts';
import { type Hex, hex, sameBytes } from '../../../protocol/bytes.ts';
import type { ChainState } from '../../../protocol/ledger/chain.ts';
import { heldEpochCount } from '../../../protocol/ledger/epoch-record.ts';
import { admittedKeys } from '../../../protocol/ledger/epochs/admission.ts';
import { expelledKeys, motionStore } from '../../../protocol/ledger/epochs/motion-store.ts';
import { type Genesis, seatSetHash } from '../../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { seatCountMin } from '../../../protocol/params.ts';
import type { Renewal } from '../../../protocol/receipt/trust/trust.ts';
import type { NetworkGate } from '../network/peers/closed.ts';

export type KeySuccession = readonly [before: string, after: string];

export type RefusedKey = {
  readonly key: string;
  readonly isListed: boolean;
  readonly isMember: boolean;
  /** Whether it holds or has requested a seat, and no vote has expelled it. */
  readonly hasSeat: boolean;
};

export type MemberLists = {
  /** Peer ids. */
  readonly guests: readonly string[];
  /** The keys of seats or of their owners, in lower case. */
  readonly refuse: readonly string[];
};

export type MemberOptions = Pick<NetworkGate, 'keys'> &
  MemberLists & {
    readonly genesis: Genesis;
    /** Pairs of a refused key and the key that its seat got next. The state forgets them after two epochs. */
    readonly successions: readonly KeySuccession[];
    readonly saveSuccessions: (all: readonly KeySuccession[]) => void;
    /** The latest change of the seats in the node's trust file. */
    readonly trusted: Renewal['changes'][number] | undefined;
  };

export type Membership = NetworkGate & {
  /** Must be called before the network starts, and then for each final chain. */
  readonly follow: (chain: ChainState) => void;
  /** Open connections are judged again within a second. */
  readonly setLists: (lists: MemberLists) => void;
  readonly refusedKeys: () => readonly RefusedKey[];
};

/** @see spec/protocol/network.md W108, W109 */
export function createMembership(options: MemberOptions): Membership {
  const { keys, genesis, trusted } = options;
  let { guests, refuse } = options;
  let refused = new Set(refuse);
  const successions = [...options.successions];
  // A member that is being expelled can give its seat another owner, and then new keys.
  const inherit = (pairs: readonly KeySuccession[]): boolean => {
    const count = refused.size;
    for (const key of refused)
      for (const [before, after] of pairs) {
        if (before !== key || refused.has(after)) continue;
        refused.add(after);
        if (pairs !== successions) successions.push([before, after]);
      }
    return refused.size > count;
  };
  inherit(successions);
  let chain: ChainState;
  let stored: MemberOwners | null = null;
  let expelled: ReadonlySet<Hex> | null = null;
  let learned: MemberOwners | null = null;
  const isBehind = (): boolean => trusted !== undefined && chain.header.epoch <= trusted.after;
  return {
    keys,
    follow: (final) => {
      chain = final;
      stored = null;
      expelled = null;
      if (refused.size > 0 && inherit(keyChanges(new StateCursor(chain.map))))
        options.saveSuccessions(successions);
    },
    setLists: (lists) => {
      ({ guests, refuse } = lists);
      refused = new Set(refuse);
      inherit(successions);
    },
    refusedKeys: () => {
      const cursor = new StateCursor(chain.map);
      const known = new Set<string | null>([...memberOwners(cursor, genesis)].flat());
      const joining = cursor.changes().flatMap((one) => (one.kind === 'join' ? [one.member] : []));
      const seated = new Set<string>(
        [...cursor.members(), ...joining].map(({ seat }) => hex(seat.publicKey)),
      );
      for (const key of expelledKeys(cursor)) seated.delete(key);
      return [...refused].map((key) => ({
        key,
        isListed: refuse.includes(key),
        isMember: known.has(key),
        hasSeat: seated.has(key),
      }));
    },
    roleOf: (peer, key) => {
      mark('W108');
      stored ??= memberOwners(new StateCursor(chain.map), genesis);
      expelled ??= expelledKeys(new StateCursor(chain.map));
      if (key !== null && expelled.has(key)) return 'refused';
      if (key !== null && (refused.has(key) || refuse.includes(stored.get(key) ?? '')))
        return 'refused';
      // The learned seats replace the stored ones, some of which have left.
      const members = (isBehind() ? learned : null) ?? stored;
      if (key !== null && members.has(key)) return 'member';
      return guests.includes(peer) ? 'guest' : 'stranger';
    },
    seats: () => {
      const cursor = new StateCursor(chain.map);
      return cursor.seats(chain.header.seatSetHash) ?? genesis.seats;
    },
    learnSeats: (seats) => {
      if (!isBehind() || seats.length < seatCountMin) return;
      if (!sameBytes(seatSetHash(trusted!.after + 1, seats), trusted!.seats)) return;
      mark('W109');
      learned = withoutOwners(seats);
    },
  };
}

/** The key of each member, with the key of its owner where the state has it. */
type MemberOwners = Map<Hex, Hex | null>;

function withoutOwners(seats: readonly Seat[]): MemberOwners {
  return new Map(seats.map(({ publicKey }) => [hex(publicKey), null]));
}

function memberOwners(cursor: StateCursor, genesis: Genesis): MemberOwners {
  const epoch = cursor.epoch();
  if (epoch === null) return withoutOwners(genesis.seats);
  // A slow job keeps older sets, whose keys can no longer be traced to an expelled seat.
  const oldest = motionStore(cursor).expelled.get() === null ? 0 : epoch.number - heldEpochCount;
  const sets = cursor.sets().filter((set) => set.epoch >= oldest);
  const owners = withoutOwners(sets.flatMap(({ seats }) => cursor.seats(seats)!));
  const admitted = admittedKeys(cursor);
  for (const [key, count] of admitted.keys) if (count >= admitted.needed) owners.set(key, null);
  for (const { key, owner } of cursor.bonds())
    if (owners.has(hex(key))) owners.set(hex(key), hex(owner));
  const changes = cursor.changes();
  const joining = changes.flatMap((change) => (change.kind === 'join' ? [change.member] : []));
  for (const { seat, owner } of [...cursor.members(), ...joining])
    owners.set(hex(seat.publicKey), hex(owner));
  for (const change of changes)
    if (change.kind === 'rekey')
      owners.set(hex(change.seat.publicKey), owners.get(hex(change.key)) ?? null);
  return owners;
}

function keyChanges(cursor: StateCursor): readonly KeySuccession[] {
  const pending = cursor
    .changes()
    .flatMap((change) =>
      change.kind === 'rekey' ? [{ key: change.key, heir: change.seat.publicKey }] : [],
    );
  return [...cursor.bonds(), ...pending].flatMap(({ key, heir }) =>
    heir === null ? [] : [[hex(key), hex(heir)] as const],
  );
}
