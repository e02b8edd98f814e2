/**
 * Learns how many of a writer's messages fit into one order.
 *
 * An order is limited in the messages of all its rounds, and in fuel. Both depend on the program. A
 * receipt shows how many messages each one became. The limit from fuel shows only in failures.
 */
import { orderMessageCountMax } from '../../../protocol/table/order-formats.ts';

/** The number of recent orders among which the highest fan-out counts. */
const rememberedCount = 32;
/** The number of full orders after which a larger one is tried. It doubles with each failure. */
const probeCounts = { first: 16, most: 16_384 };

export type OrderSize = {
  readonly count: () => number;
  /** Notes that `count` messages succeeded, and became `messages` over all rounds. */
  readonly succeeded: (count: number, messages: number) => void;
  /** Notes that `count` messages were too many, although both halves succeeded with these `messages`. */
  readonly exceeded: (count: number, messages: number) => void;
};

export function orderSize(): OrderSize {
  const fanOuts: number[] = [];
  let fuelLimit = orderMessageCountMax;
  let probeCount = probeCounts.first;
  let fullCount = 0;
  const remember = (fanOut: number): void => {
    if (fanOuts.push(fanOut) > rememberedCount) fanOuts.shift();
  };
  return {
    count: () => {
      // Until the first receipt, assume a transfer, which becomes two messages.
      const fanOut = fanOuts.length === 0 ? 2 : Math.max(...fanOuts);
      return Math.max(1, Math.min(fuelLimit, Math.floor(orderMessageCountMax / fanOut)));
    },
    succeeded: (count, messages) => {
      remember(messages / count);
      if (count !== fuelLimit || ++fullCount < probeCount) return;
      fuelLimit += 1;
      fullCount = 0;
    },
    exceeded: (count, messages) => {
      if (messages > orderMessageCountMax) remember(messages / count);
      else if (count <= fuelLimit) {
        fuelLimit = Math.ceil(count / 2);
        probeCount = Math.min(2 * probeCount, probeCounts.most);
        fullCount = 0;
      }
    },
  };
}
