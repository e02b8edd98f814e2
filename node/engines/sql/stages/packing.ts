/** Packs the pieces of earlier stages into the items of a stage. */

import { groupBy } from '../../../../protocol/group-by.ts';
import { itemBytesMax } from '../../../../protocol/params.ts';
import { SqlError } from '../../../base/sql-error.ts';
import { type ExchangedTable, type Stage, sourcesOf } from '../planner/stages/stage.ts';
import { itemHead, type PieceRange } from './exchange.ts';

/** A value in the submitter's scratch space. */
export type StoredValue = { read(target: Uint8Array, offset: number): void | Promise<void> };
export type StoredPiece = PieceRange & { readonly value: StoredValue };
export type PiecesOf = (stage: Stage) => readonly StoredPiece[];

export type PackedItem = {
  readonly partitions: readonly number[];
  readonly own: readonly StoredPiece[];
  readonly broadcast: readonly StoredPiece[];
};

/** Rows that must be in one item do not fit. Another plan may avoid that. */
export class OversizeError extends SqlError {
  /** The stages whose output the plan had misjudged. */
  readonly culprits: readonly Stage[];

  constructor(culprits: readonly Stage[], message: string) {
    super('SQL_TOO_LARGE', message);
    this.culprits = culprits;
  }
}

export const total = (numbers: readonly number[]): number =>
  numbers.reduce((sum, one) => sum + one, 0);
export const bytesOf = (pieces: readonly PieceRange[]): number =>
  total(pieces.map(({ length }) => length));

export function partitionBytes(pieces: readonly PieceRange[], count: number): number[] {
  const bytes = Array.from({ length: count }, () => 0);
  for (const { partition, length } of pieces) bytes[partition]! += length;
  return bytes;
}

/** Leaves room for the head of an item. */
export const itemRoom = itemBytesMax - 128 * 1024;

/**
 * @param sizesOf - The bytes in each partition of a source.
 * @throws OversizeError if an item of the stage would have more than `room` bytes
 */
export function checkRoom(
  stage: Stage,
  sizesOf: (source: Stage) => readonly number[],
  room: number,
): void {
  const sizes = new Map(sourcesOf(stage).map((source) => [source.id, sizesOf(source)]));
  const all = (sources: readonly Stage[]): number =>
    total(sources.flatMap(({ id }) => sizes.get(id)!));
  const largest = (sources: readonly Stage[]): number =>
    Math.max(
      0,
      ...Array.from({ length: stage.partitionsRead }, (_, at) =>
        total(sources.map(({ id }) => sizes.get(id)![at] ?? 0)),
      ),
    );
  const bytes = all(sourcesOf(stage, true)) + largest(sourcesOf(stage, false));
  if (bytes <= room) return;
  const share = ({ isBroadcast, sources }: ExchangedTable): number =>
    (isBroadcast ? all : largest)(sources);
  const { purpose, sources } = stage.inputs.reduce((a, b) => (share(b) > share(a) ? b : a));
  throw new OversizeError(
    sources,
    `too much data for one item: ${purpose}. That is about ${Math.ceil(bytes / 2 ** 20)} MiB, and the limit is ${itemBytesMax / 2 ** 20} MiB; filter or aggregate the rows first, or use fewer columns`,
  );
}

/** @param target - The bytes of an item's own pieces. A partition is never divided. */
export function packItems(stage: Stage, piecesOf: PiecesOf, target: number): PackedItem[] {
  const broadcast = sourcesOf(stage, true).flatMap(piecesOf);
  const pieces = sourcesOf(stage, false).flatMap(piecesOf);
  const byPartition = groupBy(pieces, ({ partition }) => partition);
  const isPartitioned = stage.partitionsRead > 0;
  const units = isPartitioned
    ? Array.from({ length: stage.partitionsRead }, (_, at) => byPartition.get(at) ?? [])
    : pieces.map((piece) => [piece]);
  const room = Math.min(target, itemRoom - bytesOf(broadcast));
  const items = [{ partitions: [] as number[], own: [] as StoredPiece[], broadcast }];
  let used = 0;
  for (const [at, unit] of units.entries()) {
    const bytes = bytesOf(unit);
    if (used > 0 && used + bytes > room) {
      items.push({ partitions: [], own: [], broadcast });
      used = 0;
    }
    const item = items.at(-1)!;
    if (isPartitioned) item.partitions.push(at);
    for (const piece of unit) item.own.push(piece);
    used += bytes;
  }
  return items;
}

export function itemBytes({ partitions, own, broadcast }: PackedItem): number {
  return itemHead(partitions, 0).length + bytesOf(own) + bytesOf(broadcast);
}

export async function readItem(item: PackedItem): Promise<Uint8Array> {
  const head = itemHead(item.partitions, bytesOf(item.own));
  const bytes = new Uint8Array(itemBytes(item));
  bytes.set(head);
  let at = head.length;
  for (const { value, offset, length } of [...item.own, ...item.broadcast]) {
    await value.read(bytes.subarray(at, at + length), offset);
    at += length;
  }
  return bytes;
}
