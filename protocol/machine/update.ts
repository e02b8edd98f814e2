/** The conservation rules: what an update may do with the capabilities and tokens of its owner. */

import { fuelUnit } from '../../contracts-sim/contracts.ts';
import { code } from '../assert.ts';
import { minBigInt, total } from '../big-integers.ts';
import { hex, sameBytes } from '../bytes.ts';
import { capabilityName, isCopyOf, isMadeBy, publicCapability } from './capability.ts';
import {
  type Batch,
  type Capability,
  type CarriedValue,
  carriedBy,
  heldIn,
  type Message,
  messageCodec,
  type OwnedEntry,
  type Update,
  valueCodec,
} from './value.ts';

/** Maximum capabilities that an update may draw on, and that it may place. They are compared pairwise. */
const comparedCountMax = 256;
/**
 * A deposit is one `price` per this many bytes. The state's overhead per value counts as this many too.
 */
export const depositBytes = 256;

/** An account or a machine, before an update. */
export type Owner = {
  readonly address: Uint8Array;
  readonly isAccount: boolean;
  readonly tokens: bigint;
  readonly entry: (key: string) => OwnedEntry | null;
  /** The network's unit of deposits and fees, in tokens. */
  readonly price: bigint;
};

/** The result of an update. */
export type UpdateBalance = {
  /** The owner's new balance. */
  readonly tokens: bigint;
  readonly entries: ReadonlyMap<string, OwnedEntry | null>;
  readonly batches: readonly Batch[];
  /** What is left of the received budget, for its payer. */
  readonly refund: bigint;
};

/** What a machine received, with the budget that is left after its steps. */
export type Received = Pick<Batch, 'messages' | 'payer' | 'budget'>;

/** Whether a key is one that only the ledger writes. The owner can still delete it. */
export function isReserved(key: string): boolean {
  return key.startsWith('inbox/') || key.startsWith('returned/');
}

function depositFor(bytes: number, price: bigint): bigint {
  return price * BigInt(2 + Math.floor(bytes / depositBytes));
}

/** Cached, because a message is measured again at each stage of its delivery. */
const messageLengths = new WeakMap<Message, number>();

function lengthOf(message: Message): number {
  const length = messageLengths.get(message) ?? messageCodec.encode(message).length;
  messageLengths.set(message, length);
  return length;
}

export function depositOf(value: CarriedValue, price: bigint): bigint {
  return depositFor(valueCodec.encode(value).length, price);
}

/**
 * The part of a budget that steps cannot use: the deposits for queueing the messages and returning
 * them.
 */
export function reserveOf(messages: readonly Message[], price: bigint): bigint {
  return 2n * total(messages.map((message) => depositFor(lengthOf(message), price)));
}

/** The part of a budget that steps can use. */
export function spendable({ budget, messages }: Batch, price: bigint): bigint {
  return budget - minBigInt(budget, reserveOf(messages, price));
}

/** What the steps of a batch cost. @param rate - Tokens per million units of fuel, rounded up. */
export function costOf(batch: Batch, fuel: bigint, rate: bigint, price: bigint): bigint {
  const millions = fuel === 0n ? 1n : (fuel + fuelUnit - 1n) / fuelUnit;
  return minBigInt(millions * rate, spendable(batch, price));
}

/**
 * Computes the result of an update, or returns the code of the rule that it breaks.
 * @see spec/protocol/machine.md U3 to U9
 */
export function accountFor(
  owner: Owner,
  received: Received,
  update: Update,
): UpdateBalance | string {
  const { entry, price } = owner;
  const { writes, uses, sends, revokes } = update;
  const entries = new Map<string, OwnedEntry | null>();
  for (const { key, value } of writes) {
    if (entries.has(key) || (value !== null && isReserved(key))) return code('U3', 'UPDATE_KEY');
    entries.set(key, value && { value, deposit: depositOf(value, price), envelope: null });
  }
  if (uses.some((key) => entry(key) === null)) return code('U4', 'UPDATE_ENTRY_MISSING');
  const fault = capabilityFault(owner, received.messages, update);
  if (fault !== null) return fault;
  const tokens =
    owner.tokens +
    total(received.messages.map((message) => message.tokens)) +
    total([...entries].map(([key, next]) => (entry(key)?.deposit ?? 0n) - (next?.deposit ?? 0n))) -
    total(sends.map((message) => message.tokens + message.budget)) -
    price * BigInt(revokes.length);
  if (tokens < 0n) return code('U8', 'UPDATE_TOKENS');
  const funded = fund(owner, received, sends);
  return funded === null ? code('U9', 'MESSAGE_BUDGET') : { tokens, entries, ...funded };
}

function capabilityFault(
  { address, isAccount, entry }: Owner,
  received: readonly Message[],
  { writes, uses, sends }: Update,
): string | null {
  const freed = [
    ...received.flatMap(carriedBy),
    ...writes.flatMap(({ key }) => heldIn(entry(key))),
  ];
  const known = [...freed, ...uses.flatMap((key) => heldIn(entry(key)))];
  const placed = [
    ...writes.flatMap(({ value }) => value?.capabilities ?? []),
    ...sends.flatMap((message) => [message.to, ...carriedBy(message)]),
  ];
  if (Math.max(known.length, placed.length) > comparedCountMax)
    return code('U5', 'UPDATE_TOO_LARGE');
  const single = freed
    .filter(({ use }) => use !== 'many')
    .map((one) => ({ ...one, name: capabilityName(one) }));
  const isMoved = (one: Capability): boolean => {
    const name = capabilityName(one);
    const at = single.findIndex((from) => from.name === name);
    if (at >= 0) single.splice(at, 1);
    return at >= 0;
  };
  const isCopied = (one: Capability): boolean =>
    (isAccount && isCopyOf(one, publicCapability(one.to), address)) ||
    known.some((from) => isCopyOf(one, from, address));
  for (const one of placed)
    if (!isMadeBy(one, address) && !(one.use === 'many' ? isCopied(one) : isMoved(one)))
      return code('U6', 'CAPABILITY_NOT_HELD');
  const isLost = single.some(({ use, to }) => use === 'linear' && !sameBytes(to, address));
  return isLost ? code('U7', 'CAPABILITY_DROPPED') : null;
}

/** Builds one batch per target. Batches without a budget of their own share the received budget. */
function fund(
  { address: from, price }: Owner,
  received: Received,
  sends: readonly Message[],
): Pick<UpdateBalance, 'batches' | 'refund'> | null {
  const targets = new Map<string, Message[]>();
  for (const message of sends) {
    const target = hex(message.to.to);
    targets.set(target, [...(targets.get(target) ?? []), message]);
  }
  const groups = [...targets.values()].map((messages) => ({
    messages,
    own: total(messages.map(({ budget }) => budget)),
    reserve: reserveOf(messages, price),
  }));
  const sharing = groups.filter(({ own }) => own === 0n);
  const free = received.budget - total(sharing.map(({ reserve }) => reserve));
  if (free < 0n || groups.some(({ own, reserve }) => own > 0n && own < reserve)) return null;
  const share = free / BigInt(Math.max(sharing.length, 1));
  const batches = groups.map(({ messages, own, reserve }) => {
    const paid =
      own > 0n ? { payer: from, budget: own } : { payer: received.payer, budget: reserve + share };
    return { from, ...paid, messages, upgrade: null };
  });
  return { batches, refund: free - share * BigInt(sharing.length) };
}
