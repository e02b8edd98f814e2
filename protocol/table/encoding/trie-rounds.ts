/** The parts of a round on a table of format 2, and their values. */
import { type Codec, codec } from '../../codec/codec.ts';
import { bytesUpTo, list, nullable, type ShapeOf, struct, union } from '../../codec/schema.ts';
import { valueBytesMax } from '../../params.ts';
import { changeListCountMax, changeListsShape, patchBytesMax } from '../trie/patch.ts';
import { spanFields } from '../trie/witness.ts';
import {
  cidShape,
  failedPartShape,
  partBytesMax,
  partCountMax,
  partNumberShape,
  partOutputFields,
} from './rounds.ts';

/** What a bulk batch pays for finding and hashing a row, as a number of bytes. */
export const rowWorkBytes = 2_048;

const partShape = struct({
  ...spanFields,
  /** Lines of `[key, from, message]`, in path order. */
  messages: bytesUpTo(partBytesMax),
  lists: changeListsShape,
});
export type TriePart = ShapeOf<typeof partShape>;
export const triePartCodec: Codec<TriePart> = /* @__PURE__ */ codec(
  'trie part',
  partBytesMax,
  partShape,
  8 * changeListCountMax,
);

const changesShape = struct({
  /** All rows of the part's span that the transition has changed so far. */
  lists: changeListsShape,
  /** The summaries of the new trie in that span; null if the part has sent messages. */
  pieces: nullable(bytesUpTo(valueBytesMax)),
});
/** A blob of its own, because those of several parts could exceed the limit of a lane's value. */
export type PartChanges = ShapeOf<typeof changesShape>;
export const partChangesCodec: Codec<PartChanges> = /* @__PURE__ */ codec(
  'trie part changes',
  patchBytesMax,
  changesShape,
  8 * changeListCountMax,
);

const steppedShape = union({
  done: struct({ part: partNumberShape, changes: cidShape, ...partOutputFields }),
  failed: failedPartShape,
});
export type SteppedTriePart = ShapeOf<typeof steppedShape>;
export const steppedTrieCodec: Codec<readonly SteppedTriePart[]> = /* @__PURE__ */ codec(
  'trie parts',
  valueBytesMax,
  list(steppedShape, partCountMax, 1),
);
