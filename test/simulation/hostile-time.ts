/** A leader that dates its blocks as it likes, and otherwise follows the protocol. */
import type { Machine } from './machine.ts';
import { type Cut, loadTwin } from './mutant.ts';

/** Chooses the time of a block from the leader's clock and the time of the parent. */
export type Dating = (nowMs: number, parentMs: number) => number;

/** The hostile seat and its strategy, which a test sets before it runs a world. */
export const hostileLeader: { seat: number; dating: Dating | null } = { seat: 0, dating: null };

const chosenTime = 'Math.min(Math.max(state.now, earliest), latest)';

/** @param cuts - Planted bugs of all seats, in files of `protocol/replica/`. */
export function loadHostileTime(cuts: readonly Cut[] = []): Promise<Machine> {
  const file = 'replica/propose.ts';
  const own: readonly Cut[] = [
    {
      file,
      text: 'type Lead =',
      by: `import { hostileLeader } from '${import.meta.url}';\ntype Lead =`,
    },
    {
      file,
      text: chosenTime,
      by: `seat === hostileLeader.seat && hostileLeader.dating !== null
        ? Math.max(hostileLeader.dating(state.now, parent.header.timeMs), earliest)
        : ${chosenTime}`,
    },
  ];
  const files = ['boot', 'replica', 'validate-gossip', 'sync'].map((name) => `replica/${name}.ts`);
  return loadTwin<Machine>([...own, ...cuts], files, ['replica']);
}
