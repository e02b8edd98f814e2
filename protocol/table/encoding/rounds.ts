/** The inputs and outputs of the jobs that make up a transition. */

import { type Codec, codec } from '../../codec/codec.ts';
import { addressShape, sizedText } from '../../codec/common.ts';
import { layouts, variant } from '../../codec/layouts.ts';
import {
  bigUint,
  bool,
  type Fields,
  fixedBytes,
  list,
  nullable,
  type Shape,
  type ShapeOf,
  struct,
  text,
  uint,
  union,
} from '../../codec/schema.ts';
import { cidBytes, jobLaneCountMax, timeMsMax } from '../../params.ts';
import { type TableFailure, tableReasonLengthMax } from '../failure.ts';
import type { TableFormat } from './format.ts';

type ValuesOf<Layout> = { readonly [K in keyof Layout]: ShapeOf<Layout[K]> };

export const tableFailureShape = struct<TableFailure>({
  code: text(64),
  detail: sizedText(3 * tableReasonLengthMax),
  key: nullable(sizedText(200)),
  line: nullable(uint(2 ** 32)),
});

export const roundCountMax = 8;
/**
 * The size limit for a batch, for what a round sends and refuses, and for the pages a transition joins.
 */
export const roundBytesMax = 64 * 1024 * 1024;
/** The maximum number of items in a round. */
export const partCountMax = 64;
/** The maximum size of a table of format 1. */
export const tableBytesMax = 2 ** 32;
export const pageCountMax = 2 ** 18;
/** The size limit for the `each` message, which goes to every row and is carried in the transaction. */
export const eachBytesMax = 4_096;
/**
 * The maximum fuel that a writer can allow per message, the extra fuel per call, and the fuel charged
 * per byte that the host handles.
 */
export const messageFuelMax = 2n ** 30n;
export const callBaseFuel = 2n ** 22n;
/** The number of bytes that one entry of the page list is charged as. */
export const listEntryCost = 64;

/** What each row of format 2 adds to its table's weight, apart from its bytes. */
export const rowWeight = 32;

export const cidShape = fixedBytes(cidBytes);
export const countMax = 2 ** 48;
export const countShape = uint(countMax);
export const eachShape = nullable(sizedText(eachBytesMax, 1));

/** The input of a gather: either the first of a transition, or one that follows a round. */
const gatherFields = {
  root: cidShape,
  /** Lines of `[key, message]`; null after a round, or if the batch has no lines. */
  batch: nullable(struct({ cid: cidShape, bytes: uint(roundBytesMax, 1) })),
  /** Whether each row gets a message. */
  isEach: bool,
  /** The values of the previous round's lanes. */
  values: list(cidShape, jobLaneCountMax),
};
/** The gather of a conversion has format 2, although its root has format 1. */
export const gatherShape = layouts(
  variant(struct(gatherFields), { format: 1 }),
  variant(
    struct({
      ...gatherFields,
      /** The fuel per message, and the patch that led to the root. */
      fuel: bigUint(messageFuelMax),
      patch: nullable(cidShape),
    }),
    { format: 2 },
  ),
);
export type GatherInput = ShapeOf<typeof gatherShape>;

/** Everything that the steps of a round depend on, apart from their program and their parts. */
const roundFields = {
  table: addressShape,
  writer: addressShape,
  /** Chain time at which the transition began. */
  timeMs: uint(timeMsMax),
  round: uint(roundCountMax, 1),
  /** The message for each row, as JSON; null in later rounds. */
  each: eachShape,
  /** In an edit, the messages are the new row values and no program runs. */
  isEdit: bool,
  fuel: bigUint(messageFuelMax, 1n),
};
/** `root` is the trie that the transition starts from. */
export const roundShape = layouts(
  variant(struct(roundFields), { format: 1 }),
  variant(struct({ ...roundFields, root: cidShape }), { format: 2 }),
);
export type RoundInput = ShapeOf<typeof roundShape>;
/** What the calls of a round depend on, in any format. */
export type RoundTerms = Omit<RoundInput, 'format'>;

/** Larger than a round's limit, because each line gains its sender's key or its line number. */
export const partBytesMax = 4 * roundBytesMax;
export const partNumberShape = uint(partCountMax - 1);
/** Lines of `[to, key, message]`, lines of `[key, line, reason]`, and their total size in bytes. */
export const partOutputFields = {
  sent: nullable(cidShape),
  refused: nullable(cidShape),
  bytes: uint(roundBytesMax),
};
export type PartOutput = ValuesOf<typeof partOutputFields>;
export const failedPartShape = struct({ part: partNumberShape, failure: tableFailureShape });
export type FailedPart = { readonly kind: 'failed' } & ShapeOf<typeof failedPartShape>;

/** Describes a version of a table, or an intermediate state between two versions. */
export const tableSizeFields = {
  root: cidShape,
  /** 0 in format 2. */
  pages: uint(pageCountMax),
  rows: countShape,
  bytes: countShape,
};
export type TableSize = ValuesOf<typeof tableSizeFields>;

/** In format 2, the value of a job also names the patch that leads to its root, if that is new. */
export const patchField = { patch: nullable(cidShape) };

/** A struct that describes a new version. In format 2, it ends with the patch. */
export function withPatchOfFormat<T extends Record<string, unknown>>(
  fields: Fields<T>,
): Shape<Readonly<T> & VersionLayout> {
  return layouts(
    variant(struct(fields), { format: 1 }),
    variant(struct({ ...fields, ...patchField }), { format: 2 }),
  ) as Shape<Readonly<T> & VersionLayout>;
}
type VersionLayout =
  | { readonly format: 1 }
  | { readonly format: 2; readonly patch: Uint8Array | null };
export type TableOutcomeSize = TableSize & VersionLayout;

/** The variant of a tagged value that belongs to one format. */
export type InFormat<T, Format extends TableFormat> = Extract<T, { readonly format: Format }>;

export type TrieOutcomeSize = InFormat<TableOutcomeSize, 2>;

/** The patch that leads to a new version; null if its format has none, or its root is not new. */
export function patchOf(version: VersionLayout): Uint8Array | null {
  return version.format === 2 ? version.patch : null;
}

/** Copies only the description of a version from a larger value. */
export function outcomeSizeOf(size: TableOutcomeSize): TableOutcomeSize {
  const { root, pages, rows, bytes } = size;
  switch (size.format) {
    case 1:
      return { format: 1, root, pages, rows, bytes };
    case 2:
      return { format: 2, root, pages, rows, bytes, patch: size.patch };
  }
}

/** What the round after a gather needs to know about its format. */
export function roundTermsOf({ format, root }: TableOutcomeSize) {
  switch (format) {
    case 1:
      return { format } as const;
    case 2:
      return { format, root } as const;
  }
}

/** The codecs accept any number of pages in any layout. A lane whose value has the wrong one has lied. */
export function hasPagesOfFormat({ format, pages }: TableOutcomeSize): boolean {
  return (pages === 0) === (format === 2);
}

const gatheredShape = union({
  done: withPatchOfFormat({
    ...tableSizeFields,
    /** The items of the next round; none if the transition is complete. */
    parts: list(cidShape, partCountMax),
    /** The number of messages in the parts, and their size in bytes including their pages. */
    messages: countShape,
    partBytes: countShape,
    /** The messages that the previous round refused, sorted by line and key. */
    refusals: nullable(cidShape),
    refused: countShape,
  }),
  failed: struct({ failure: tableFailureShape }),
});
/** The value of a gather, which the ledger reads. */
export type Gathered = ShapeOf<typeof gatheredShape>;
export const gatheredCodec: Codec<Gathered> = /* @__PURE__ */ codec(
  'table gathered',
  4_096,
  gatheredShape,
);
