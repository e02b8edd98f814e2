/**
 * Limits the bytes that a writer has sent and that no block has ordered yet.
 *
 * A node forwards each transaction to its peers, ahead of later votes. On a slow line, a burst of large
 * orders would delay those votes and then expire. The *window* is therefore what the network orders in a
 * little more than its shortest delay. Orders that wait in the table's queue are not counted.
 */

/** In bytes. The largest window holds all the orders that a writer may have in a queue. */
const windowBytes = { least: 4_096, first: 16_384, most: 2 * 1024 * 1024 };
/** The milliseconds by which a writer's bytes may lengthen the shortest delay. */
const addedMsMax = 2_000;

export type SendWindow = {
  /** The size of the next order. Two of them fit into the window. */
  readonly orderBytes: () => number;
  readonly hasRoom: (bytes: number) => boolean;
  /** Notes an order. Call the result when the order is in a block, or has ended. Later calls do nothing. */
  readonly enter: (bytes: number) => (isOrdered: boolean) => void;
};

export function sendWindow(now: () => number = () => performance.now()): SendWindow {
  let window = windowBytes.first;
  let unordered = 0;
  let shortestMs = Infinity;
  return {
    orderBytes: () => Math.floor(window / 2),
    hasRoom: (bytes) => unordered === 0 || unordered + bytes <= window,
    enter: (bytes) => {
      unordered += bytes;
      const then = { ms: now(), window, unordered };
      let hasLeft = false;
      return (isOrdered) => {
        if (hasLeft) return;
        hasLeft = true;
        unordered -= bytes;
        const ms = Math.max(1, now() - then.ms);
        if (isOrdered) shortestMs = Math.min(shortestMs, ms);
        const factor = (Math.min(shortestMs, ms) + addedMsMax) / ms;
        if (factor < 1)
          window = Math.max(windowBytes.least, Math.min(window, factor * then.window));
        else if (isOrdered)
          window = Math.min(windowBytes.most, Math.max(window, factor * then.unordered));
      };
    },
  };
}
