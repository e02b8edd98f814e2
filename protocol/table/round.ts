/** What the jobs of a transition are given, and what they hand on. */
import { type Codec, codec } from '../codec/codec.ts';
import {
  bigUint,
  bool,
  bytesUpTo,
  fixedBytes,
  list,
  nullable,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../codec/schema.ts';
import { addressShape, sizedText } from '../machine/value.ts';
import { cidBytes, jobLaneCountMax, timeMsMax, valueBytesMax } from '../params.ts';
import { tableFailureShape } from './failure.ts';
import { pageShape } from './page.ts';

export const roundCountMax = 8;
/** Of a batch; of what a round sends and refuses; of the pages that a transition joins. */
export const roundBytesMax = 64 * 1024 * 1024;
/** The items of a round. */
export const partCountMax = 64;
/** Of one table. */
export const tableBytesMax = 2 ** 32;
export const pageCountMax = 2 ** 18;
/** Of the message for each row, which a transaction carries. */
export const eachBytesMax = 4_096;
/** The most that a writer can allow for one message, what a call has beside, and what a byte costs the host. */
export const messageFuelMax = 2n ** 30n;
export const callBaseFuel = 2n ** 22n;
export const byteFuel = 16n;
/** The bytes that an entry of the list of pages counts as. */
export const listEntryCost = 64;

export const cidShape = fixedBytes(cidBytes);
export const countMax = 2 ** 48;
export const countShape = uint(countMax);
export const eachShape = nullable(sizedText(eachBytesMax, 1));

/** Of the first gather of a transition, or of one after a round. */
export const gatherShape = struct({
  root: cidShape,
  /** Lines of `[key, message]`; null after a round, and for a batch without any. */
  batch: nullable(struct({ cid: cidShape, bytes: uint(roundBytesMax, 1) })),
  /** Whether each row gets a message. */
  isEach: bool,
  /** The values of the lanes of the round before. */
  values: list(cidShape, jobLaneCountMax),
});
export type GatherInput = ShapeOf<typeof gatherShape>;

/** All that the steps of a round depend on, beside their program and their parts. */
export const roundShape = struct({
  table: addressShape,
  writer: addressShape,
  /** Chain time at which the transition began. */
  timeMs: uint(timeMsMax),
  round: uint(roundCountMax, 1),
  /** The message for each row, as JSON; null in later rounds. */
  each: eachShape,
  /** Messages are rows, and no program runs. */
  isEdit: bool,
  fuel: bigUint(messageFuelMax, 1n),
});
export type RoundInput = ShapeOf<typeof roundShape>;

/** Lines grow by the key of their sender, or by their number. */
export const partBytesMax = 4 * roundBytesMax;
const partShape = list(
  struct({ page: pageShape, messages: bytesUpTo(partBytesMax) }),
  pageCountMax,
  1,
);
/** One item of a round: pages in their order, each with its lines of `[key, from, message]`. */
export type RoundPart = ShapeOf<typeof partShape>;
export const roundPartCodec: Codec<RoundPart> = codec(
  'table part',
  partBytesMax,
  partShape,
  8 * pageCountMax,
);

const steppedShape = union({
  done: struct({
    part: uint(partCountMax - 1),
    /** In the place of those of the part. */
    pages: list(pageShape, pageCountMax),
    /** Lines of `[to, key, message]` and of `[key, line, reason]`, and the bytes of both. */
    sent: nullable(cidShape),
    refused: nullable(cidShape),
    bytes: uint(roundBytesMax),
  }),
  failed: struct({ part: uint(partCountMax - 1), failure: tableFailureShape }),
});
/** The value of one item. */
export type SteppedPart = ShapeOf<typeof steppedShape>;
/** The value of a lane: those of its items, in their order. So values combine by union. */
export const steppedCodec: Codec<readonly SteppedPart[]> = codec(
  'table parts',
  valueBytesMax,
  list(steppedShape, partCountMax, 1),
  2 ** 22,
);

/** A version of a table, or a state between two. */
export const tableSizeFields = {
  root: cidShape,
  pages: uint(pageCountMax, 1),
  rows: countShape,
  bytes: uint(tableBytesMax),
};
export type TableSize = {
  readonly [K in keyof typeof tableSizeFields]: ShapeOf<(typeof tableSizeFields)[K]>;
};

const gatheredShape = union({
  done: struct({
    ...tableSizeFields,
    /** The items of the next round; none if the transition is complete. */
    parts: list(cidShape, partCountMax),
    /** The messages in them, and their bytes with those of their pages. */
    messages: countShape,
    partBytes: countShape,
    /** What the round before has refused, in the order of lines and keys. */
    refusals: nullable(cidShape),
    refused: countShape,
  }),
  failed: struct({ failure: tableFailureShape }),
});
/** The value of a gather, which the ledger reads. */
export type Gathered = ShapeOf<typeof gatheredShape>;
export const gatheredCodec: Codec<Gathered> = codec('table gathered', 4_096, gatheredShape);
