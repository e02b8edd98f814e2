/** The list of temporarily banned peers; `../gossip/ban-and-repair.ts` decides whom to ban. */
import { banCountMax, banMs } from '../limits.ts';

export type BanList = {
  readonly has: (peer: string) => boolean;
  readonly add: (peer: string) => void;
  readonly isEmpty: () => boolean;
};

export function banList(): BanList {
  const until = new Map<string, number>();
  let lastEndMs = 0;
  const has = (peer: string): boolean => (until.get(peer) ?? 0) > performance.now();
  const add = (peer: string): void => {
    for (const [other, end] of until) {
      if (end > performance.now() && until.size < banCountMax) break;
      until.delete(other);
    }
    lastEndMs = performance.now() + banMs;
    until.set(peer, lastEndMs);
  };
  return { has, add, isEmpty: () => lastEndMs <= performance.now() };
}
