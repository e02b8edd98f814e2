/** Estimates the output of a stage from a few items that ran on this computer. */
import { valueBytesMax } from '../../../../protocol/params.ts';
import type { Stage } from '../planner/stages/stage.ts';
import { pieceCountMax, pieceHeadBytes, piecesOf, sumsOf } from './exchange.ts';
import { bytesOf, partitionBytes, total } from './packing.ts';

export type SampledItem = {
  readonly value: Uint8Array;
  /** The bytes that it read, without broadcast tables, and its rows if they are known. */
  readonly bytes: number;
  readonly rows?: number;
};

export type OutputEstimate = {
  readonly bytes: number;
  /** For each partition, a size that most of the sampled items support. */
  readonly partitions: readonly number[];
  readonly items: number;
  /** The share of its input that it passes on. */
  readonly kept: number;
  /** A hash of each cell of its first rows. */
  readonly rows: readonly (readonly number[])[];
};

const hashedRowsMax = 4_000;

/** Whether an item wrote more than a value can hold. */
export function hasOverflowed(value: Uint8Array): boolean {
  return sumsOf(value)!.written.count > pieceCountMax;
}

/** `count` evenly spaced indexes below `length`. */
export function spaced(length: number, count: number): number[] {
  const taken = Math.min(length, count);
  return Array.from({ length: taken }, (_, at) => Math.floor(((at + 0.5) * length) / taken));
}

export function estimateOf(
  stage: Stage,
  samples: readonly SampledItem[],
  input: { readonly items: number; readonly bytes: number },
): OutputEstimate {
  const read = total(samples.map(({ bytes }) => bytes));
  const written = total(
    samples.map(({ value }) =>
      hasOverflowed(value) ? 4 * valueBytesMax : bytesOf(piecesOf(value)),
    ),
  );
  const count = stage.partitioning?.count ?? 1;
  // In a sorted file, one item can be all of one partition, so a mean would overrate that partition.
  const sizes = samples.map(({ value }) => partitionBytes(piecesOf(value), count));
  const median = (at: number): number =>
    sizes.map((one) => one[at]!).sort((a, b) => a - b)[(samples.length - 1) >> 1]!;
  const { rows, rowCount } = hashedRows(stage, samples);
  const rowsRead = total(samples.map((sample) => sample.rows ?? 0));
  return {
    bytes: read === 0 ? written : (written * input.bytes) / read,
    partitions: Array.from({ length: count }, (_, at) => median(at) * input.items),
    items: input.items,
    kept: Math.min(1, rowsRead > 0 ? (rowCount + 0.5) / rowsRead : (written + 1) / (read + 1)),
    rows,
  };
}

function hashedRows(
  { steps: { shape } }: Stage,
  samples: readonly SampledItem[],
): { readonly rows: number[][]; readonly rowCount: number } {
  const rows: number[][] = [];
  let rowCount = 0;
  for (const { value } of shape.mode === 'groups' ? [] : samples) {
    const view = new DataView(value.buffer, value.byteOffset, value.length);
    for (const { offset, length } of piecesOf(value))
      for (let at = offset + pieceHeadBytes; at < offset + length; rowCount++) {
        const row: number[] | null = rowCount < hashedRowsMax ? [] : null;
        for (let cell = 0; cell < shape.shown; cell++) {
          const end = at + cellBytes(view, at);
          row?.push(cellHash(value, at, end));
          at = end;
        }
        if (row !== null) rows.push(row);
      }
  }
  return { rows, rowCount };
}

function cellHash(value: Uint8Array, start: number, end: number): number {
  let hash = 1;
  for (let at = start; at < end; at++) hash = Math.imul(hash ^ value[at]!, 0x01000193);
  return hash;
}

/** See programs/runtime/sql/source/packed.h. */
function cellBytes(view: DataView, at: number): number {
  const tag = view.getUint8(at);
  if (tag === 0 || tag >= 128) return 1;
  if (tag <= 16) return 2 + ((tag - 1) % 8);
  return tag >= 32 ? tag - 31 : 5 + view.getUint32(at + 1, true);
}
