/** What the state stores about tables, and under which keys. */

import { utf8 } from '../../bytes.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { addressShape, tokensShape } from '../../codec/common.ts';
import { layouts, variant } from '../../codec/layouts.ts';
import {
  bool,
  extended,
  list,
  nullable,
  omittingNull,
  type ShapeOf,
  struct,
  uint,
  union,
} from '../../codec/schema.ts';
import { heightMax, seatCountMax, timeMsMax } from '../../params.ts';
import {
  tableBatchFields,
  tableControlFields,
  tableNameShape,
  tableSettingFields,
  tableTermFields,
  transitionRequestFields,
} from '../../table/encoding/change.ts';
import {
  cidShape,
  countShape,
  patchField,
  roundCountMax,
  tableFailureShape,
  tableSizeFields,
  withPatchOfFormat,
} from '../../table/encoding/rounds.ts';
import { separatorShape } from '../../table/trie/path.ts';
import { type StateCursor, stateKey } from '../state.ts';

/** The maximum number of batches queued for one table. The owner gets one extra slot. */
export const queuedCountMax = 16;
/** How many of a table's most recent transition records the state keeps. */
export const transitionCountMax = 8_192;
/** The maximum number of tables whose storing deadline falls in the same second. */
export const dueCountMax = 256;

/** `owner` is the creator. If the table has `control`, the creator only names it and receives refunds. */
const tableIdentityFields = { owner: addressShape, name: tableNameShape, ...tableTermFields };

/** `since` is the version that the table had when these terms were set. */
const controlShape = struct({ ...tableControlFields, since: countShape });
export type TableControl = ShapeOf<typeof controlShape>;

const headFields = {
  ...tableIdentityFields,
  ...tableSettingFields,
  createdHeight: uint(heightMax),
  /** Counts complete transitions and deletions. */
  version: countShape,
  ...tableSizeFields,
  deposit: tokensShape,
  /** Counts transition records, including those of failed transitions. */
  transitions: countShape,
  isDeleted: bool,
};
const trieHeadShape = struct({
  ...headFields,
  control: nullable(controlShape),
  separator: separatorShape,
  ...patchField,
  /** The time of the table's creation or conversion. */
  createdMs: uint(timeMsMax),
});
const headShape = layouts(
  variant(extended(headFields, { control: controlShape }), { format: 1 }),
  variant(omittingNull(trieHeadShape, 'control'), { format: 2 }),
);
/** Everything that a reader must know about a table to verify its rows. */
export type TableHead = ShapeOf<typeof headShape>;
export const tableHeadCodec: Codec<TableHead> = codec('table', 4_096, headShape);

/** The fields that the heads of all formats have. */
export function commonHeadFields(head: TableHead): Omit<TableHead, 'format'> {
  if (head.format === 1) return head;
  const { separator: _separator, patch: _patch, createdMs: _time, ...common } = head;
  return common;
}

/** The separator that groups a table's keys. Format 1 has none. */
export function separatorOf(head: TableHead): string | null {
  return head.format === 2 ? head.separator : null;
}

const requestFields = { writer: addressShape, ...transitionRequestFields };
const requestShape = struct(requestFields);
export type TransitionRequest = ShapeOf<typeof requestShape>;

const tallyFields = {
  /** The number of rounds that have begun, and the number of their messages. */
  round: uint(roundCountMax),
  messages: countShape,
  /** Lines of `[key, line, reason]`, and their number. */
  refusals: nullable(cidShape),
  refused: countShape,
};

const runShape = struct({
  ...requestFields,
  /** The chain time at which the transition began. */
  timeMs: uint(timeMsMax),
  ...tallyFields,
  stage: union({
    /** The current task, and the table as the last gather left it. */
    computing: struct({ job: addressShape, ...tableSizeFields }),
    /** The new version, and the keys of the seats that have stored their share of it. */
    storing: withPatchOfFormat({
      ...tableSizeFields,
      stored: list(addressShape, seatCountMax),
      /** The digest of the seat set under which they confirmed it. */
      seatSet: addressShape,
      untilMs: uint(timeMsMax),
    }),
  }),
});
/** The transition in progress. `budget` is the remaining budget. */
export type TableRun = ShapeOf<typeof runShape>;

const transitionFields = {
  number: countShape,
  ...tableIdentityFields,
  writer: addressShape,
  ...tableBatchFields,
  program: tableSettingFields.program,
  timeMs: uint(timeMsMax),
  ...tallyFields,
  /** The table before the transition. A completed transition creates the next version. */
  version: countShape,
  root: cidShape,
  outcome: union({ done: struct(tableSizeFields), failed: struct({ failure: tableFailureShape }) }),
  endedHeight: uint(heightMax),
};
export const transitionShape = extended(transitionFields, { control: controlShape });
/** How a transition ended. The record contains everything that its receipt shows. */
export type TransitionRecord = ShapeOf<typeof transitionShape>;
export const transitionCodec: Codec<TransitionRecord> = codec('transition', 8_192, transitionShape);

/** Maximum concurrent table jobs. Even with turns and computations, too few to raise the fee of jobs. */
export const placeCountMax = 128;
/** Scans are long and start again by themselves, so they have places of their own. */
export const scanPlaceCountMax = 32;

const queueCodec = codec('table queue', 131_072, list(requestShape, queuedCountMax + 1, 1));
const runCodec = codec('table run', 8_192 + 40 * seatCountMax, runShape);
const dueCodec = codec('tables due', 16_384, list(addressShape, dueCountMax, 1));
const placesCodec = codec(
  'table places',
  32,
  struct({ taken: uint(placeCountMax, 1), head: countShape, tail: countShape }),
);
const waitingCodec = /* @__PURE__ */ codec('waiting task', 64, addressShape);
const bytesCodec = codec('table bytes', 16, uint(2 ** 52, 1));

export const tableKeys = {
  head: (table: Uint8Array) => stateKey('table/', table),
  queue: (table: Uint8Array) => stateKey('table-queue/', table),
  run: (table: Uint8Array) => stateKey('table-run/', table),
  /** Each record overwrites the record 8,192 before it. */
  transition: (table: Uint8Array, number: number) =>
    stateKey('transition/', table, number % transitionCountMax),
  due: (second: number) => stateKey('tables-due/', second),
  bytes: () => utf8('table-bytes'),
  places: () => utf8('table-places'),
  waiting: (number: number) => stateKey('table-waiting/', number),
  scanPlaces: () => utf8('scan-places'),
  scanWaiting: (number: number) => stateKey('scan-waiting/', number),
};

/** The part of the state that tables use. Each accessor returns an entry with `get` and `set`. */
export function tableStore(cursor: StateCursor) {
  return {
    head: (table: Uint8Array) => cursor.place(tableHeadCodec, tableKeys.head(table)),
    queue: (table: Uint8Array) => cursor.place(queueCodec, tableKeys.queue(table)),
    run: (table: Uint8Array) => cursor.place(runCodec, tableKeys.run(table)),
    transition: (table: Uint8Array, number: number) =>
      cursor.place(transitionCodec, tableKeys.transition(table, number)),
    due: (second: number) => cursor.place(dueCodec, tableKeys.due(second)),
    /** The total size of all tables. */
    bytes: () => cursor.place(bytesCodec, tableKeys.bytes()),
    /** How many tasks hold a slot; the index of the first waiting task, and the index after the last. */
    places: () => cursor.place(placesCodec, tableKeys.places()),
    waiting: (number: number) => cursor.place(waitingCodec, tableKeys.waiting(number)),
    scanPlaces: () => cursor.place(placesCodec, tableKeys.scanPlaces()),
    scanWaiting: (number: number) => cursor.place(waitingCodec, tableKeys.scanWaiting(number)),
  };
}

export type TableStore = ReturnType<typeof tableStore>;
