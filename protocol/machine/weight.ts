/** The weights of updates and batches: roughly the microseconds that a node needs to apply them. */
import { mark } from '../assert.ts';
import { builtInAt } from './capability.ts';
import type { Capability, CarriedValue, Message, Update } from './value.ts';

/** The maximum weight of a lane's result, and of the batches that a lane takes. */
export const resultWeightMax = 30_000;
/** The base weight of starting or applying a turn, and of a batch, excluding their contents. */
export const turnWeight = 60;
export const batchWeight = 30;
/** The weight that one unit of price pays for: enough for a transfer or a message. */
export const weightOfPrice = 500;

function sum<T>(all: readonly T[], weigh: (one: T) => number): number {
  return all.reduce((weight, one) => weight + weigh(one), 0);
}

function capabilityWeight(capability: Capability | null): number {
  if (capability === null) return 0;
  // Each of its methods may have to be looked up in every capability that the update draws on (U6).
  return 10 * (capability.links.length + (capability.methods?.length ?? 0));
}

function valueWeight(value: CarriedValue | null): number {
  if (value === null) return 0;
  return Math.floor(value.text.length / 16) + sum(value.capabilities, capabilityWeight);
}

function messageWeight({ to, reply, value }: Message): number {
  const own = builtInAt(to.to) === null ? 70 : 400;
  return own + capabilityWeight(to) + capabilityWeight(reply) + valueWeight(value);
}

/** The weight of delivering messages, or of returning them. */
export function messagesWeight(messages: readonly Message[]): number {
  return sum(messages, messageWeight);
}

/** @see spec/protocol/weights.md F20 */
export function updateWeight({ writes, uses, sends, revokes }: Update): number {
  mark('F20');
  const written = sum(writes, ({ value }) => 20 + valueWeight(value));
  return 10 + written + 5 * uses.length + messagesWeight(sends) + 30 * revokes.length;
}

/**
 * The fee for the weight of a batch's update, in addition to its steps. @see spec/protocol/machine.md F46
 */
export function updateFee(update: Update, price: bigint): bigint {
  mark('F46');
  return price * BigInt(Math.floor(updateWeight(update) / weightOfPrice));
}
