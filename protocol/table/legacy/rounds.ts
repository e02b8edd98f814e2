/** The parts of a round on a table of format 1, and their values. */
import { type Codec, codec } from '../../codec/codec.ts';
import { bytesUpTo, list, type ShapeOf, struct, union } from '../../codec/schema.ts';
import { valueBytesMax } from '../../params.ts';
import { pageShape } from '../encoding/page.ts';
import {
  failedPartShape,
  pageCountMax,
  partBytesMax,
  partCountMax,
  partNumberShape,
  partOutputFields,
} from '../encoding/rounds.ts';

const partShape = list(
  struct({ page: pageShape, messages: bytesUpTo(partBytesMax) }),
  pageCountMax,
  1,
);
/** One item of a round on format 1: pages in their order, each with its lines of `[key, from, message]`. */
export type RoundPart = ShapeOf<typeof partShape>;
export const roundPartCodec: Codec<RoundPart> = /* @__PURE__ */ codec(
  'table part',
  partBytesMax,
  partShape,
  8 * pageCountMax,
);

const steppedShape = union({
  done: struct({
    part: partNumberShape,
    /** The pages that replace the part's pages. */
    pages: list(pageShape, pageCountMax),
    ...partOutputFields,
  }),
  failed: failedPartShape,
});
/** The value of one item. */
export type SteppedPart = ShapeOf<typeof steppedShape>;
/** The value of a lane: the values of its items, in order. Values therefore combine by union. */
export const steppedCodec: Codec<readonly SteppedPart[]> = /* @__PURE__ */ codec(
  'table parts',
  valueBytesMax,
  list(steppedShape, partCountMax, 1),
  2 ** 22,
);
