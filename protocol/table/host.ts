/** What the work on a table asks of whoever runs it: blobs, calls of the program, and pauses. */
import { CodecError } from '../codec/error.ts';
import type { StepReply } from '../machine/turn.ts';
import { type TableFailure, TableFault, tableFailure } from './failure.ts';
import { InvalidRow } from './row.ts';

/** Pages are what holders keep; other blobs are needed only while the transition runs. */
export type TableBlobKind = 'page' | 'list' | 'other';

export type TableRequest =
  /** The reply is their bytes. A host that lacks one, or finds it longer, gives up: it abstains. */
  | {
      readonly kind: 'read';
      readonly of: TableBlobKind;
      readonly cids: readonly Uint8Array[];
      /** Of pages: they say who holds each. */
      readonly prefixes?: readonly string[];
      readonly bytesMax: number;
    }
  /** The reply is their content ids. */
  | {
      readonly kind: 'write';
      readonly of: Exclude<TableBlobKind, 'list'>;
      readonly blobs: readonly Uint8Array[];
    }
  /** The reply is the content id of the list, as the only one. */
  | { readonly kind: 'write-list'; readonly entries: readonly Uint8Array[] }
  /** A call of `anw_render` with this input as its value, and without parameters. */
  | { readonly kind: 'call'; readonly input: Uint8Array; readonly fuel: bigint }
  /** Some milliseconds of work are done: the host may do something else. It needs no reply. */
  | { readonly kind: 'pause' };

export type TableReply = readonly Uint8Array[] | StepReply | undefined;
export type TableWork<T> = Generator<TableRequest, T, TableReply>;

export const pause: TableRequest = { kind: 'pause' };
/** Lines between two pauses. */
export const stretchLineCount = 4_096;

export function* blobsOf(
  request: Exclude<TableRequest, { kind: 'call' | 'pause' }>,
): TableWork<readonly Uint8Array[]> {
  const count =
    request.kind === 'read'
      ? request.cids.length
      : request.kind === 'write'
        ? request.blobs.length
        : 1;
  return count === 0 ? [] : ((yield request) as readonly Uint8Array[]);
}

/** Stores a blob unless it is empty. */
export function* writeUnlessEmpty(bytes: Uint8Array): TableWork<Uint8Array | null> {
  return bytes.length === 0
    ? null
    : (yield* blobsOf({ kind: 'write', of: 'other', blobs: [bytes] }))[0]!;
}

/** The result of some work, or why its transition fails. Only a captured lane leaves a blob that cannot be read. */
export function* unlessFailed<T>(
  work: TableWork<T>,
): TableWork<T | { readonly failure: TableFailure }> {
  try {
    return yield* work;
  } catch (error) {
    if (error instanceof TableFault) return { failure: error.failure };
    if (error instanceof InvalidRow || error instanceof CodecError)
      return { failure: tableFailure('TABLE_DAMAGED') };
    throw error;
  }
}

/** A stable sort with pauses: that of millions of lines would keep a seat from voting for seconds. */
export function* sortedBy<T>(all: readonly T[], compare: (a: T, b: T) => number): TableWork<T[]> {
  if (all.length <= stretchLineCount) return all.toSorted(compare);
  const left = yield* sortedBy(all.slice(0, all.length >> 1), compare);
  const right = yield* sortedBy(all.slice(all.length >> 1), compare);
  const merged: T[] = [];
  for (let [a, b] = [0, 0]; merged.length < all.length; ) {
    const isLeft = b === right.length || (a < left.length && compare(left[a]!, right[b]!) <= 0);
    if (merged.push(isLeft ? left[a++]! : right[b++]!) % stretchLineCount === 0) yield pause;
  }
  return merged;
}
