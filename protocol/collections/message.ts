/** The messages between peers of a collection. */
import { codec } from '../codec/codec.ts';
import {
  bool,
  fixedBytes,
  list,
  nullable,
  oneOf,
  type ShapeOf,
  struct,
  text,
  uint,
  union,
} from '../codec/schema.ts';
import { authorShape, countShape, definitionShape, hexShape, nameShape } from './entry.ts';
import { refusalCodes } from './error.ts';
import { partShape, prefixShape, regionNamesMax } from './records.ts';
import { sealedShape } from './seal.ts';

/** Maximum entries in one message, and their maximum weight unless they were requested by name. */
export const sentCountMax = 256;
export const sentWeightMax = 1024 * 1024;
/** Maximum regions in one request. */
export const comparedCountMax = 64;
/**
 * A name that no collection can have. A peer asks for it first, to signal that it supports the messages
 * defined after `found`. A peer without that support would close the connection on those messages, but
 * simply answers this one.
 */
export const compareOffer = '?compare';

const names = list(nameShape, regionNamesMax);
const sealed = list(sealedShape, sentCountMax);
const entries = struct({ sealed });
const nameList = struct({ prefix: prefixShape, names });
const comparedShape = struct({
  prefix: prefixShape,
  /** Whether `known` has the fingerprints of all names in the region, rather than of its parts. */
  isList: bool,
  known: list(hexShape(8), regionNamesMax),
});

const messageShape = union({
  hello: struct({ root: fixedBytes(32), author: authorShape, wantsHello: bool }),
  // Requests; each has exactly one reply.
  ask: struct({ prefix: prefixShape, hasNone: bool }),
  want: nameList,
  // Replies.
  parts: struct({ parts: list(partShape, 16) }),
  names: nameList,
  entries,
  /** Entries that are pushed without a request. */
  news: entries,
  no: struct({ code: oneOf(refusalCodes), reason: text(200) }),
  // These two messages do not belong to a collection, so their collection id is zero.
  find: struct({ name: text(64) }),
  found: struct({ name: text(64), definition: nullable(definitionShape) }),
  // Two requests and their reply, for peers that have sent `compareOffer`.
  vector: struct({
    latest: list(struct({ incarnation: hexShape(8), stamp: countShape }), sentCountMax),
  }),
  compare: struct({ salt: fixedBytes(8), regions: list(comparedShape, comparedCountMax) }),
  differences: struct({ sealed, parts: list(partShape, 2_560), lists: list(nameList, 256) }),
});
export type PeerMessage = ShapeOf<typeof messageShape>;
export type PeerMessageOf<K> = Extract<PeerMessage, { readonly kind: K }>;

/** Large enough for 32 entries of maximum size, or for `sentWeightMax`. */
export const peerFrameCodec = codec(
  'frame',
  4 * 1024 * 1024,
  struct({ version: uint(1, 1), collection: fixedBytes(32), message: messageShape }),
  131_072,
);
