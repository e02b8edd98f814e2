/** Keeps the votes and certificates that arrive before their block, within a quota for each seat. */
import { type LaneMessage, type SignedOf, signedStatementCodec } from '../../job/statement.ts';

/** What one seat can make a node keep. */
export const earlyQuota = { count: 256, bytes: 256 * 1024 } as const;

type EarlyMessage = {
  readonly key: string;
  readonly signed: SignedOf<LaneMessage>;
  readonly bytes: number;
};

export type EarlyMessages = {
  /** By the key of the lane's draw, and then by seat and kind. */
  readonly ofLane: Map<string, Map<string, EarlyMessage>>;
  /** The oldest come first. */
  readonly ofSeat: Map<number, { readonly messages: Set<EarlyMessage>; bytes: number }>;
};

export function emptyEarlyMessages(): EarlyMessages {
  return { ofLane: new Map(), ofSeat: new Map() };
}

const subjectOf = ({ statement }: SignedOf<LaneMessage>): string =>
  `${statement.seat}/${statement.kind}`;

/** Keeps a seat's first vote and first certificate about a draw. Its oldest messages make room. */
export function keepEarly(early: EarlyMessages, key: string, signed: SignedOf<LaneMessage>): void {
  const ofLane = early.ofLane.get(key) ?? new Map<string, EarlyMessage>();
  if (ofLane.has(subjectOf(signed))) return;
  const message = { key, signed, bytes: signedStatementCodec.encode(signed).length };
  early.ofLane.set(key, ofLane.set(subjectOf(signed), message));
  const { seat } = signed.statement;
  const ofSeat = early.ofSeat.get(seat) ?? { messages: new Set(), bytes: 0 };
  early.ofSeat.set(seat, ofSeat);
  ofSeat.messages.add(message);
  ofSeat.bytes += message.bytes;
  for (const oldest of ofSeat.messages) {
    if (ofSeat.messages.size <= earlyQuota.count && ofSeat.bytes <= earlyQuota.bytes) return;
    remove(early, oldest);
  }
}

function remove(early: EarlyMessages, message: EarlyMessage): void {
  const { seat } = message.signed.statement;
  const ofLane = early.ofLane.get(message.key)!;
  ofLane.delete(subjectOf(message.signed));
  if (ofLane.size === 0) early.ofLane.delete(message.key);
  const ofSeat = early.ofSeat.get(seat)!;
  ofSeat.messages.delete(message);
  ofSeat.bytes -= message.bytes;
  if (ofSeat.messages.size === 0) early.ofSeat.delete(seat);
}

/** Removes and returns the messages about a draw. */
export function takeEarly(early: EarlyMessages, key: string): readonly SignedOf<LaneMessage>[] {
  const messages = [...(early.ofLane.get(key)?.values() ?? [])];
  for (const message of messages) remove(early, message);
  return messages.map(({ signed }) => signed);
}

/** Drops the messages about tasks that a block below this height is said to have ordered. */
export function dropEarlyBelow(early: EarlyMessages, height: number): void {
  for (const { messages } of early.ofSeat.values())
    for (const message of messages)
      if (message.signed.statement.base < height) remove(early, message);
}
