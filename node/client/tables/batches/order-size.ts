/**
 * Learns how many of a writer's messages fit into one order.
 *
 * An order is limited in the messages of all its rounds, and in fuel. Both depend on the program. A
 * receipt shows how many messages each one became. The limit from fuel shows only in failures, and each
 * failure is paid for. So the writer has only one *trial* under way: an order that is larger than any that
 * has fitted. The first trial is as large as possible. After a failure, trials double from two messages.
 */
import { assert } from '../../../../protocol/assert.ts';
import { orderMessageCountMax } from '../../../../protocol/table/encoding/orders.ts';

/** The number of recent orders among which the highest fan-out counts. */
const rememberedCount = 32;
/** The number of full orders after which a size that has failed is tried again. It doubles each time. */
const retryCounts = { first: 32, most: 16_384 };

export type OrderSize = {
  /** The number of messages that is known to fit. */
  readonly proven: () => number;
  /** The number of messages that one message is expected to become, over all rounds. */
  readonly fanOut: () => number;
  /** The number of messages that is worth sending. If it is above `proven`, that order is a trial. */
  readonly target: () => number;
  /** Notes that `count` messages succeeded, and became `messages` over all rounds. */
  readonly succeeded: (count: number, messages: number) => void;
  /** Notes that `count` messages were too many. */
  readonly exceeded: (count: number) => void;
};

/**
 * @param messageCountMax - The limit on the messages of all rounds.
 * @param assumedFanOut - Used until the first receipt. A transfer becomes two messages.
 * @param trustFactor - Until the first failure, this multiple of a size that has fitted counts as proven.
 */
export function orderSize(
  messageCountMax: () => number = () => orderMessageCountMax,
  assumedFanOut = 2,
  trustFactor = 1,
): OrderSize {
  const fanOuts: number[] = [];
  /** The largest count that has fitted, and the smallest that has failed. One message is always sent. */
  let fitting = 1;
  let failing = Infinity;
  let hasFailed = false;
  let retryCount = retryCounts.first;
  let fullCount = 0;

  const fanOut = (): number => (fanOuts.length === 0 ? assumedFanOut : Math.max(...fanOuts));
  const withinFanOut = (count: number): number =>
    Math.max(1, Math.min(count, Math.floor(messageCountMax() / fanOut())));
  const nextTrial = (): number => {
    assert(fitting >= 1 && fitting < failing, 'what fits is smaller than what fails');
    if (!hasFailed) return Infinity;
    if (fullCount >= retryCount) return failing;
    return Math.min(2 * fitting, Math.floor((fitting + failing) / 2));
  };
  return {
    fanOut,
    proven: () => withinFanOut(hasFailed ? fitting : trustFactor * fitting),
    target: () => withinFanOut(nextTrial()),
    succeeded: (count, messages) => {
      fanOuts.push(messages / count);
      if (fanOuts.length > rememberedCount) fanOuts.shift();
      if (count === failing - 1) fullCount += 1;
      // An order from before the last failure says nothing about the present messages.
      if (count <= fitting || count > nextTrial()) return;
      fitting = count;
      if (count < failing) return;
      [failing, fullCount, retryCount] = [Infinity, 0, retryCounts.first];
    },
    exceeded: (count) => {
      assert(count > 1, 'a single message goes as a bulk batch if it must');
      if (count === failing && fullCount >= retryCount)
        retryCount = Math.min(2 * retryCount, retryCounts.most);
      // The messages have become more expensive, so the search starts again.
      if (count <= fitting) fitting = 1;
      [failing, hasFailed, fullCount] = [Math.min(failing, count), true, 0];
    },
  };
}
