/**
 * What machines and accounts hold and send: values, capabilities, messages, updates.
 *
 * - A *value* is a string, JSON by convention, with attached capabilities.
 * - A *capability* is the right to send messages to one address. Only the ledger can transfer it.
 * - An *entry* is a value that an account or a machine stores under a key. A message that an account
 *   receives, or that is returned to its sender, is also stored as an entry, with an *envelope*.
 * - An *update* is what one owner writes, sends and revokes. An account signs its update, while the
 *   seats of a machine vote on the machine's; `update.ts` applies the same rules to both.
 * - A *batch* is all the messages of one update to one address. It is applied atomically, and has a
 *   *budget* of tokens that pays for it and for everything that it triggers.
 * - A *turn* (`turn.ts`) runs a program over some batches, one *step* (`step.ts`) for each message.
 *
 * This folder is independent of the chain; `../ledger/machines/` connects the two. The rules are in
 * spec/protocol/machine.md.
 */

import { type Codec, codec } from '../codec/codec.ts';
import { addressShape, sizedText, tokensShape } from '../codec/common.ts';
import { fixedBytes, list, nullable, oneOf, type ShapeOf, struct, uint } from '../codec/schema.ts';
import { cidBytes, timeMsMax } from '../params.ts';

/**
 * Maximum bytes in a value's text, and in an entry key. An address plus an entry key forms a state key.
 */
export const textBytesMax = 16_384;
export const entryKeyBytesMax = 80;
export const valueCapabilityCountMax = 32;
/** One link for the capability's maker, and seven for holders that pass it on revocably. */
export const linkCountMax = 8;
/** The limit on each of an update's lists: writes, uses, messages and revocations. */
const partCountMax = 64;
/** Maximum bytes in a stored entry or batch. It exceeds the largest value and the largest update. */
const storedBytesMax = 131_072;

export const keyShape = sizedText(entryKeyBytesMax, 1);
export const tagShape = sizedText(64);
const methodShape = sizedText(32, 1);
export const methodsShape = list(methodShape, 16);
const contextShape = sizedText(256);
export const capabilityUses = ['many', 'once', 'linear'] as const;

export const capabilityShape = struct({
  to: addressShape,
  /** Chosen by the maker, who sees it again with each message. */
  context: contextShape,
  /** `once` cannot be copied and is consumed by use; `linear` additionally cannot be dropped. */
  use: oneOf(capabilityUses),
  /** The allowed methods; null allows all. */
  methods: nullable(methodsShape),
  expiresMs: nullable(uint(timeMsMax)),
  /** Higher priorities are served first. */
  priority: uint(3),
  /** Who made it and who passed it on. Each of them can revoke their tag. */
  links: list(struct({ maker: addressShape, tag: tagShape }), linkCountMax, 1),
});
export type Capability = ShapeOf<typeof capabilityShape>;
export const capabilityCodec: Codec<Capability> = /* @__PURE__ */ codec(
  'capability',
  4_096,
  capabilityShape,
);

const valueShape = struct({
  text: sizedText(textBytesMax),
  capabilities: list(capabilityShape, valueCapabilityCountMax),
});
export type CarriedValue = ShapeOf<typeof valueShape>;
export const valueCodec: Codec<CarriedValue> = /* @__PURE__ */ codec(
  'value',
  storedBytesMax,
  valueShape,
);

export const messageShape = struct({
  to: capabilityShape,
  method: methodShape,
  value: valueShape,
  /** Tokens transferred to the receiver. */
  tokens: tokensShape,
  /** Tokens that the sender adds to the budget of the message's batch. */
  budget: tokensShape,
  reply: nullable(capabilityShape),
});
export type Message = ShapeOf<typeof messageShape>;
export const messageCodec: Codec<Message> = /* @__PURE__ */ codec(
  'message',
  storedBytesMax,
  messageShape,
);

export const updateShape = struct({
  /** A null value deletes the entry. */
  writes: list(struct({ key: keyShape, value: nullable(valueShape) }), partCountMax),
  /** Entries that must exist, and whose capabilities may be copied. */
  uses: list(keyShape, partCountMax),
  sends: list(messageShape, partCountMax),
  revokes: list(tagShape, partCountMax),
});
export type Update = ShapeOf<typeof updateShape>;
export const emptyUpdate: Update = { writes: [], uses: [], sends: [], revokes: [] };

const batchShape = struct({
  /** The sender, which gets the batch's contents back if the batch fails. */
  from: addressShape,
  /** Receives what is left of the budget. */
  payer: addressShape,
  budget: tokensShape,
  messages: list(messageShape, partCountMax, 1),
  /** For an upgrade, the new program that this batch tries out. */
  upgrade: nullable(fixedBytes(cidBytes)),
});
export type Batch = ShapeOf<typeof batchShape>;
export const batchCodec: Codec<Batch> = /* @__PURE__ */ codec('batch', storedBytesMax, batchShape);

const entryShape = struct({
  value: valueShape,
  /** Tokens that are refunded to the owner when the entry is deleted. */
  deposit: tokensShape,
  envelope: nullable(
    struct({
      from: addressShape,
      method: methodShape,
      context: contextShape,
      tokens: tokensShape,
      /** For a returned message: the capability that it was sent through, if that cannot be copied. */
      reply: nullable(capabilityShape),
    }),
  ),
});
export type OwnedEntry = ShapeOf<typeof entryShape>;
export const ownedEntryCodec: Codec<OwnedEntry> = codec('entry', storedBytesMax, entryShape);

/** All capabilities of an entry. */
export function heldIn(entry: OwnedEntry | null): readonly Capability[] {
  return entry === null ? [] : carriedBy({ ...entry, reply: entry.envelope?.reply ?? null });
}

/** The capabilities that the receiver of a message gets. */
export function carriedBy({
  value,
  reply,
}: Pick<Message, 'value' | 'reply'>): readonly Capability[] {
  return reply === null ? value.capabilities : [...value.capabilities, reply];
}

export function jsonValue(data: unknown, capabilities: readonly Capability[] = []): CarriedValue {
  return { text: JSON.stringify(data), capabilities };
}

/** A message that carries a value and nothing else. */
export function plainMessage(to: Capability, method: string, value: CarriedValue): Message {
  return { to, method, value, tokens: 0n, budget: 0n, reply: null };
}
