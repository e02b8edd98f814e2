/** Keeps every machine's program on this node, since any seat may be drawn to run it years later. */
import { type Hex, hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import type { Blobs } from '../../storage/blobs/blobs.ts';

/** Fetch attempts for a program that nobody has. A draw for its machine, or a restart, tries again. */
const tryCountMax = 3;

export type KeptPrograms = {
  readonly replace: (before: Uint8Array | null, after: Uint8Array | null) => void;
  /** Fetches missing programs sequentially, unless a fetch is already running. */
  readonly fetchMissing: () => void;
  readonly stop: () => Promise<void>;
};

export function keepPrograms(
  blobs: Pick<Blobs, 'claim' | 'release'>,
  fetch: (cid: Uint8Array, signal: AbortSignal) => Promise<void>,
): KeptPrograms {
  const triesLeft = new Map<Hex, number>();
  const stopped = new AbortController();
  let fetching: Promise<void> | null = null;
  const fetchAll = async (): Promise<void> => {
    for (const [cid, tries] of [...triesLeft]) {
      if (stopped.signal.aborted) return;
      triesLeft.delete(cid);
      await fetch(unhex(cid)!, stopped.signal).catch(
        () => tries > 1 && triesLeft.set(cid, tries - 1),
      );
    }
  };
  return {
    replace: (before, after) => {
      if (before !== null && after !== null && sameBytes(before, after)) return;
      if (before !== null) blobs.release(before);
      if (after === null) return;
      blobs.claim(after);
      triesLeft.set(hex(after), tryCountMax);
    },
    fetchMissing: () => {
      fetching ??= fetchAll().finally(() => {
        fetching = null;
      });
    },
    stop: async () => {
      stopped.abort();
      await fetching;
    },
  };
}
