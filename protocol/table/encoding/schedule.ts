/** What the ledger and the seats tell each other about a table's schedule and its scans. */
import { sameBytes } from '../../bytes.ts';
import { addressShape, sizedText } from '../../codec/common.ts';
import { bool, fixedBytes, nullable, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { hash } from '../../crypto/hash.ts';
import { digestBytes, timeMsMax } from '../../params.ts';
import { largeOrderLimits } from '../limits.ts';
import { rowKeyBytesMax } from '../row.ts';
import { cidShape, countShape } from './rounds.ts';

/** The writer of a table's own calls. No account has this address. */
export const scheduleWriter: Uint8Array = /* @__PURE__ */ hash('machine', 'schedule');

/** Whether the ledger has made this order, to run the calls that are due. */
export function isDueOrder({ writer }: { readonly writer: Uint8Array }): boolean {
  return sameBytes(writer, scheduleWriter);
}

/** The rows of a schedule. Each key is one of these, and then an id. */
export const schedulePrefixes = {
  calls: '_schedule/',
  scans: '_scans/',
  failures: '_failed/',
} as const;

/** The key of the call that a due order makes if it has no other. */
export const idleKey = '$schedule';
export const idleLine = `["${idleKey}",null]`;

export const sliceCountMax = 16_384;
/** The limit on a scan's totals as JSON. With the input of its request, they fit into one message. */
export const totalsBytesMax = 12_288;

const keyShape = sizedText(rowKeyBytesMax, 1);

/** The key of a scan's request, and the SHA-256 of its value. */
const requestFields = { key: keyShape, digest: fixedBytes(digestBytes) };

export const scanInputShape = struct({
  table: addressShape,
  root: cidShape,
  ...requestFields,
  createdMs: uint(timeMsMax),
  timeMs: uint(timeMsMax),
  rules: uint(255, 8),
});
/** Everything that a scan depends on, apart from its program. */
export type ScanInput = ShapeOf<typeof scanInputShape>;

/** JSON with either `totals` or `failure`. */
export const scanResultShape = sizedText(totalsBytesMax + 16, 1);

export const scheduleTermsShape = struct({
  isActive: bool,
  /** The largest scan that the table can pay for; null if the group cannot start one. */
  slicesMax: nullable(uint(sliceCountMax)),
  /** The scan that the group's due order finishes. */
  scanned: nullable(
    struct({ input: scanInputShape, version: countShape, result: scanResultShape }),
  ),
});
export type ScheduleTerms = ShapeOf<typeof scheduleTermsShape>;

export const scheduleReportShape = struct({
  /** The time of the first scheduled call. */
  dueMs: nullable(uint(timeMsMax)),
  /** The lines of the due order, if it has succeeded. */
  lines: nullable(struct({ cid: cidShape, bytes: uint(largeOrderLimits.bytes, 1) })),
  /** The first scan request. */
  scan: nullable(struct({ ...requestFields, slices: uint(sliceCountMax, 1), isStarted: bool })),
});
/** What a group says about the schedule of the version that it makes. */
export type ScheduleReport = ShapeOf<typeof scheduleReportShape>;
