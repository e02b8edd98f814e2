/** What a block contains: jobs, transactions and statements of seats, in one total order. */
import { type SignedTransaction, signedTransactionShape } from '../account/transaction.ts';
import { type Codec, codec, tryDecode } from '../codec/codec.ts';
import { type ShapeOf, struct, union } from '../codec/schema.ts';
import type { Digest } from '../crypto/hash.ts';
import { jobId, type SignedJob, signedJobShape } from '../job/job.ts';
import { type SignedStatement, signedStatementShape } from '../job/statement.ts';
import { listRoot } from '../merkle/list.ts';
import { gossipBytesMax } from '../params.ts';
import { switchShape } from './switch-certificate.ts';

const itemShape = union({
  job: struct({ signed: signedJobShape }),
  statement: struct({ signed: signedStatementShape }),
  /** From version 2 on. */
  transaction: struct({ signed: signedTransactionShape }),
  /** Valid only as the first item of an epoch. */
  switch: switchShape,
});

/** One entry in the body of a block. */
export type BlockItem = ShapeOf<typeof itemShape>;
/** The canonical encoding of a block item. */
export const blockItemCodec: Codec<BlockItem> = codec('block item', gossipBytesMax + 64, itemShape);

// Cached by identity, since all readers of a body receive the same array.
const decoded = new WeakMap<readonly Uint8Array[], readonly (BlockItem | null)[]>();

/** Decodes the items of a body; null stands for bytes that are not a valid item. */
export function decodeBody(body: readonly Uint8Array[]): readonly (BlockItem | null)[] {
  const items = body.map((bytes) => tryDecode(blockItemCodec, bytes));
  decoded.set(body, items);
  return items;
}

type Kind = BlockItem['kind'];
export type ItemOf<K extends Kind> = Extract<BlockItem, { kind: K }>;

/** The items of one kind, each with its index in the body. */
export function itemsOfKind<K extends Kind>(
  items: readonly (BlockItem | null)[],
  kind: K,
): readonly { readonly item: ItemOf<K>; readonly place: number }[] {
  const isOfKind = (item: BlockItem | null): item is ItemOf<K> => item?.kind === kind;
  return items.flatMap((item, place) => (isOfKind(item) ? [{ item, place }] : []));
}

/** A job in a body, with its index. */
export type PlacedJob = {
  readonly id: Digest;
  readonly signed: SignedJob;
  readonly place: number;
};
export type PlacedStatement = { readonly signed: SignedStatement; readonly place: number };

/** The jobs in a body. A body that was already applied is not decoded again. */
export function jobsIn(body: readonly Uint8Array[]): readonly PlacedJob[] {
  return itemsOfKind(itemsOf(body), 'job').map(({ item: { signed }, place }) => ({
    id: jobId(signed.job),
    signed,
    place,
  }));
}

/** The statements in a body. A body that was already applied is not decoded again. */
export function statementsIn(body: readonly Uint8Array[]): readonly PlacedStatement[] {
  return itemsOfKind(itemsOf(body), 'statement').map(({ item: { signed }, place }) => ({
    signed,
    place,
  }));
}

/** The transactions in a body. A body that was already applied is not decoded again. */
export function transactionsIn(body: readonly Uint8Array[]): readonly SignedTransaction[] {
  return itemsOfKind(itemsOf(body), 'transaction').map(({ item }) => item.signed);
}

function itemsOf(body: readonly Uint8Array[]): readonly (BlockItem | null)[] {
  return decoded.get(body) ?? decodeBody(body);
}

/** The Merkle root of a body, as recorded in the block's header. */
export function itemsRoot(items: readonly Uint8Array[]): Digest {
  return listRoot(items);
}
