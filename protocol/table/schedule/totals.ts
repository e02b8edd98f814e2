/** The values of a scan's slices and lanes, and their merge, which is commutative and associative. */
import { mark } from '../../assert.ts';
import { utf8 } from '../../bytes.ts';
import { unlessThrown } from '../../errors.ts';
import { sliceCountMax, totalsBytesMax } from '../encoding/schedule.ts';
import { tableReasonLengthMax } from '../failure.ts';
import {
  canonicalText,
  InvalidRow,
  parseJsonText,
  quoted,
  textOfBytes,
  utf8Length,
} from '../row.ts';
import { failureCauses, parseOutcome } from '../transact/outcomes.ts';
import { isJsonObject } from './own-call.ts';

export const totalCountMax = 500;
/** The digits of a slice's totals, and of their sums over all slices. */
const digitsMax = { slice: 40, merged: 48 };

const combiners = {
  sum: (a: bigint, b: bigint) => a + b,
  min: (a: bigint, b: bigint) => (a < b ? a : b),
  max: (a: bigint, b: bigint) => (a > b ? a : b),
};
type TotalKind = keyof typeof combiners;
/** All kinds have this length. */
const kindLength = 3;

/** The key of a total is its kind, and then its name. */
type ScanTotals = ReadonlyMap<string, bigint>;
type SliceFailure = { readonly cause: string; readonly reason: string; readonly slice: number };
export type ScanValue = { readonly totals: ScanTotals } | SliceFailure;

export const emptyScanValue: ScanValue = { totals: /* @__PURE__ */ new Map() };

/** These reasons are part of consensus. This failure comes after that of any slice. */
const tooLarge = (): SliceFailure => ({
  cause: 'too-large',
  reason: `a scan has at most ${totalCountMax} totals, with ${totalsBytesMax} bytes as JSON`,
  slice: sliceCountMax,
});
const notTotals = (slice: number): SliceFailure =>
  invalidSlice(slice, `the reply of a slice must be totals of at most ${digitsMax.slice} digits`);

export function invalidSlice(slice: number, reason: string): SliceFailure {
  return { cause: 'invalid', reason, slice };
}

/** Null unless the value has the form of totals. */
function totalsOf(value: unknown, digits: number): ScanTotals | null {
  if (!isJsonObject(value)) return null;
  const totals = new Map<string, bigint>();
  for (const [kind, named] of Object.entries(value)) {
    if (!Object.hasOwn(combiners, kind) || !isJsonObject(named)) return null;
    for (const [name, text] of Object.entries(named)) {
      const isNumber = typeof text === 'string' && /^-?\d+$/.test(text);
      if (!isNumber || text.length > digits + Number(text[0] === '-') || !name.isWellFormed())
        return null;
      totals.set(kind + name, BigInt(text));
    }
  }
  return totals;
}

function totalsText(totals: ScanTotals): string {
  const kinds: Record<string, Record<string, string>> = {};
  for (const [key, total] of totals)
    (kinds[key.slice(0, kindLength)] ??= Object.create(null))[key.slice(kindLength)] = `${total}`;
  return canonicalText(kinds);
}

/** @param outcome - That of the slice's call. @see spec/protocol/schedule.md SC17 */
export function sliceValueOf(outcome: string, slice: number): ScanValue {
  mark('SC17');
  const end = parseOutcome(outcome);
  if (end.cause !== null) return { ...end, slice };
  const totals = totalsOf(end.reply, digitsMax.slice);
  return totals === null ? notTotals(slice) : { totals };
}

/** More slices never remove a total, so whether these limits are exceeded does not depend on the order. */
export function mergeScanValues(a: ScanValue, b: ScanValue): ScanValue {
  if ('slice' in a) return 'slice' in b && b.slice < a.slice ? b : a;
  if ('slice' in b) return b;
  const totals = new Map(a.totals);
  for (const [key, total] of b.totals) {
    const known = totals.get(key);
    const combine = combiners[key.slice(0, kindLength) as TotalKind];
    totals.set(key, known === undefined ? total : combine(known, total));
  }
  let nameBytes = 0;
  for (const key of totals.keys()) nameBytes += utf8Length(quoted(key)) - kindLength;
  return totals.size > totalCountMax || nameBytes > totalsBytesMax ? tooLarge() : { totals };
}

export function encodeScanValue(value: ScanValue): Uint8Array {
  return utf8('slice' in value ? canonicalText(value) : totalsText(value.totals));
}

function failureOf(value: unknown): SliceFailure | null {
  const { cause, reason, slice } = Object(value) as SliceFailure;
  const isFailure =
    [...failureCauses, tooLarge().cause].includes(cause) &&
    typeof reason === 'string' &&
    reason.length <= tableReasonLengthMax &&
    reason.isWellFormed() &&
    Number.isSafeInteger(slice);
  return isFailure ? { cause, reason, slice } : null;
}

/** Only a lane of liars can certify a malformed value. */
export function decodeScanValue(bytes: Uint8Array): ScanValue {
  const value = unlessThrown(InvalidRow, () => parseJsonText(textOfBytes(bytes)));
  const totals = totalsOf(value, digitsMax.merged);
  return totals === null ? (failureOf(value) ?? notTotals(0)) : { totals };
}

/** Adds the value of a lane to that of the earlier lanes, if there were any. */
export function mergeLaneValue(earlier: Uint8Array | null, value: Uint8Array): Uint8Array {
  const start = earlier === null ? emptyScanValue : decodeScanValue(earlier);
  return encodeScanValue(mergeScanValues(start, decodeScanValue(value)));
}

/** The cause for a scan whose job has failed. No lane can give it. */
export const unavailableCause = 'unavailable';

export function failedScanResult({ cause, reason }: Omit<SliceFailure, 'slice'>): string {
  return canonicalText({ failure: { cause, reason } });
}

/** What the finish of a scan gets, as JSON, given the merge of all slices. */
export function scanResultOf(value: ScanValue): string {
  if ('slice' in value) return failedScanResult(value);
  const text = totalsText(value.totals);
  return utf8Length(text) > totalsBytesMax ? failedScanResult(tooLarge()) : `{"totals":${text}}`;
}
