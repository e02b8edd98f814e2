/** Checks every final state of a world against the rules of epochs. */
import { hex, sameBytes } from '../../protocol/bytes.ts';
import type { ChainState } from '../../protocol/ledger/chain.ts';
import type { Seat } from '../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import type { World } from './world.ts';

export type EpochLaws = {
  /** The highest final block of any honest machine. */
  readonly top: () => ChainState;
  /** The keys of members that an honest machine saw equivocate, and that have not been slashed. */
  readonly unpaid: () => readonly string[];
  /** The same, including the keys that are no longer members. */
  readonly unslashed: () => readonly string[];
  /** Counts of events, so that a test can detect a world in which nothing happened. */
  readonly counts: () => { readonly changes: number; readonly convictions: number };
};

const keyOf = ({ publicKey }: Pick<Seat, 'publicKey'>): string => hex(publicKey);

/** @param spent - The maximum number of tokens that an account may have paid for its transactions. */
export function epochLaws(world: World, spent: bigint): EpochLaws {
  const { violate } = world.checker;
  const { keys, book } = world.network;
  const honest = new Set(world.honest().map(({ seat }) => keyOf(keys(seat))));
  const first = world.nodes.find(({ state }) => state !== null)!.state!.final;
  const [seen, convicted] = [new Set<string>(), new Set<string>()];
  /** The hash of each epoch's seats, as it was first announced. */
  const announced = new Map<number, string>();
  /** The last epoch in which each honest key with a bond had a seat. */
  const bonded = new Map<string, number>();
  let top = first;

  const checkSeats = (cursor: StateCursor, { header }: ChainState): void => {
    const { number, seats, next } = cursor.epoch()!;
    for (const [epoch, digest] of [
      [number, header.seatSetHash],
      [number + 1, next],
    ] as const) {
      if (!announced.has(epoch)) announced.set(epoch, hex(digest));
      if (announced.get(epoch) !== hex(digest))
        violate('notice', `epoch ${epoch} has other seats than were announced`);
    }
    const [now, then] = [cursor.seats(seats)?.length ?? 0, cursor.seats(next)!.length];
    const most = Math.max(1, Math.floor(now / 10));
    // In addition to the seats that leave, the same number of silent seats can be removed.
    if (then < 4 || then > now + most || then < now - 2 * most)
      violate('churn', `${now} seats become ${then}`);
  };
  const checkBonds = (cursor: StateCursor, { header: { epoch } }: ChainState): void => {
    for (const change of cursor.changes())
      if (change.kind === 'convict') convicted.add(hex(change.key));
    for (const key of convicted)
      if (honest.has(key)) violate('justice', 'an honest seat was convicted');
    const held = new Set<string>(cursor.bonds().map(({ key }) => hex(key)));
    for (const { seat, bond } of cursor.members()) {
      held.add(keyOf(seat));
      if (bond > 0n && honest.has(keyOf(seat))) bonded.set(keyOf(seat), epoch + 1);
    }
    for (const [key, last] of bonded)
      if (epoch <= last + 2 && !held.has(key))
        violate('stake', 'a bond is free while evidence can come');
    for (const { seat } of world.honest()) {
      const owner = keys(seat).publicKey;
      if (wealth(cursor, owner) + spent < new StateCursor(first.map).tokens(owner))
        violate('wealth', `machine ${seat} has lost a bond`);
    }
  };
  const checkDuty = (key: string, { job, seat, wave }: Duty): void => {
    const cursor = new StateCursor(top.map);
    const record = cursor.job(job);
    if (record?.state !== 'running' || wave === 0) return;
    const drawn = cursor.seats(record.plan!.seatSetHash)?.[seat];
    if (drawn === undefined || keyOf(drawn) !== key)
      violate('duty', 'a machine executes for a seat that it did not have when the job was drawn');
  };
  world.watchers.push(({ state, seat: machine }, effect, step) => {
    if (effect.kind === 'execute') checkDuty(keyOf(keys(machine)), effect.duty);
    if (effect.kind === 'notice' && effect.notice.kind === 'equivocation' && state !== null) {
      const { view, seat } = effect.notice;
      // The same step may have ended the epoch of these votes, even with a block of an earlier view.
      const isBeforeFinal = step
        .slice(step.indexOf(effect))
        .some(({ kind }) => kind === 'finalize');
      const isOfFinalEpoch = isBeforeFinal || view <= state.finalRef.view;
      const epoch = isOfFinalEpoch ? state.final.header.epoch : state.rules.ledger.epoch;
      const liar = book.seats(epoch)?.[seat];
      if (liar !== undefined) seen.add(keyOf(liar));
    }
    if (effect.kind !== 'finalize' || effect.chain.header.height <= top.header.height) return;
    top = effect.chain;
    const cursor = new StateCursor(top.map);
    checkSeats(cursor, top);
    checkBonds(cursor, top);
  });
  return {
    top: () => top,
    unpaid: () =>
      new StateCursor(top.map)
        .members()
        .map(({ seat }) => keyOf(seat))
        .filter((key) => seen.has(key) && !convicted.has(key)),
    unslashed: () => [...seen].filter((key) => !convicted.has(key)),
    counts: () => ({
      changes: [...announced].filter(
        ([epoch, seats]) => (announced.get(epoch - 1) ?? seats) !== seats,
      ).length,
      convictions: convicted.size,
    }),
  };
}

/** The tokens of an account, including those that it has staked. */
function wealth(cursor: StateCursor, account: Uint8Array): bigint {
  const stakes = [
    ...cursor.members(),
    ...cursor.changes().flatMap((change) => (change.kind === 'join' ? [change.member] : [])),
    ...cursor.bonds().map(({ owner, tokens: bond }) => ({ owner, bond })),
  ];
  return stakes.reduce(
    (sum, { owner, bond }) => (sameBytes(owner, account) ? sum + bond : sum),
    cursor.tokens(account),
  );
}
