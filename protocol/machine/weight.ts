/** The weights of updates and batches: about the microseconds that a node needs to apply them. */
import { mark } from '../assert.ts';
import { builtInAt } from './capability.ts';
import type { Capability, CarriedValue, Message, Update } from './value.ts';

/** Of the result of a lane, and of the batches that it takes. */
export const resultWeightMax = 30_000;
/** Of a turn that is applied or begun, and of a batch, beside what they hold. */
export const turnWeight = 60;
export const batchWeight = 30;
/** The weight that one price pays for: a transfer, or a message. */
export const weightOfPrice = 500;

function sum<T>(all: readonly T[], weigh: (one: T) => number): number {
  return all.reduce((weight, one) => weight + weigh(one), 0);
}

function capabilityWeight(capability: Capability | null): number {
  if (capability === null) return 0;
  // Each of its methods may be looked for in each capability that the update knows (U6).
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

/** Of delivering messages, or of giving them back. */
export function messagesWeight(messages: readonly Message[]): number {
  return sum(messages, messageWeight);
}

/** @see spec/protocol/four.md F20 */
export function updateWeight({ writes, uses, sends, revokes }: Update): number {
  mark('F20');
  const written = sum(writes, ({ value }) => 20 + valueWeight(value));
  return 10 + written + 5 * uses.length + messagesWeight(sends) + 30 * revokes.length;
}

/** What a batch pays for the weight of its update, beside its steps. @see spec/protocol/four.md F46 */
export function updateFee(update: Update, price: bigint): bigint {
  mark('F46');
  return price * BigInt(Math.floor(updateWeight(update) / weightOfPrice));
}
