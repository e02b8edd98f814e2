/** Long computations as generators, so that a host can do other work between their steps. */
import type { Paced } from './pace.ts';

/**
 * Work that yields after every few thousand hashes, which take a few milliseconds. A host with nothing
 * else to do runs it with {@link atOnce}; a busy host calls `next` whenever it is ready.
 */
export type Resumable<T> = Generator<void, T>;

/** The number of hashes, or steps of similar cost, between two yields. */
export const stretchHashCount = 4_096;

/** Runs work to completion. */
export function atOnce<T>(work: Resumable<T> | Paced<T>): T {
  for (;;) {
    const { done, value } = work.next();
    if (done === true) return value;
  }
}
