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
import { authorShape, definitionShape, nameShape } from './entry.ts';
import { refusalCodes } from './error.ts';
import { partShape, prefixShape, regionNamesMax } from './records.ts';
import { sealedShape } from './seal.ts';

/** Entries of one message, and their weight unless they were asked for by name. */
export const sentCountMax = 256;
export const sentWeightMax = 1024 * 1024;

const names = list(nameShape, regionNamesMax);
const entries = struct({ sealed: list(sealedShape, sentCountMax) });

const messageShape = union({
  hello: struct({ root: fixedBytes(32), author: authorShape, wantsHello: bool }),
  // Requests; each has exactly one reply.
  ask: struct({ prefix: prefixShape, hasNone: bool }),
  want: struct({ prefix: prefixShape, names }),
  // Replies.
  parts: struct({ parts: list(partShape, 16) }),
  names: struct({ prefix: prefixShape, names }),
  entries,
  /** Entries that nobody asked for. */
  news: entries,
  no: struct({ code: oneOf(refusalCodes), reason: text(200) }),
  // These two are about no collection: their id is zero.
  find: struct({ name: text(64) }),
  found: struct({ name: text(64), definition: nullable(definitionShape) }),
});
export type PeerMessage = ShapeOf<typeof messageShape>;

/** Room for 32 of the longest entries, or `sentWeightMax`. */
export const peerFrameCodec = codec(
  'frame',
  4 * 1024 * 1024,
  struct({ version: uint(1, 1), collection: fixedBytes(32), message: messageShape }),
  131_072,
);
