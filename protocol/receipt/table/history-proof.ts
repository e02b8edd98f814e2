/** The format of a table's history: the evidence of how each version after a given one was made. */
import { signedTransactionCodec } from '../../account/transaction.ts';
import { type Codec, codec } from '../../codec/codec.ts';
import { bytesUpTo, extendedEither, list, type ShapeOf, text, uint } from '../../codec/schema.ts';
import { cidShape, countShape } from '../../table/encoding/rounds.ts';
import { frontVersion } from '../magic.ts';
import { stateProofBytesMax } from '../state/proof.ts';

export const tableHistoryMagic = 'anwansi-table-history';
export const historyVersionMax = 3;
/**
 * A history is audited in memory. It can hold four times as many records as the state does, and the decisions
 * of 16 owners for each of 64 programs.
 */
export const historyLimits = {
  programs: 64,
  records: 32_768,
  orders: 32_768,
  decisions: 1_024,
  bytes: 256 * 1024 * 1024,
} as const;

const tableHistoryShape = extendedEither(
  {
    magic: text(tableHistoryMagic.length),
    version: uint(historyVersionMax, 1),
    /** The claim: every version after `since` was made by one of `programs`. */
    since: countShape,
    programs: list(cidShape, historyLimits.programs),
    /** State proofs of the table's head, and of transition records in ascending order. */
    head: bytesUpTo(stateProofBytesMax),
    records: list(bytesUpTo(stateProofBytesMax), historyLimits.records),
  },
  { eras: bytesUpTo(stateProofBytesMax) },
  {
    /** State proofs of all orders of some groups, by the group's number and the order's place. */
    orders: list(bytesUpTo(stateProofBytesMax), historyLimits.orders),
    /** Signed transactions in which owners approve a program, in ascending order of their bytes. */
    decisions: list(bytesUpTo(signedTransactionCodec.bytesMax), historyLimits.decisions),
  },
);

/** @see spec/protocol/table.md */
export type TableHistoryProof = ShapeOf<typeof tableHistoryShape>;
export const tableHistoryCodec: Codec<TableHistoryProof> = codec(
  'table history',
  historyLimits.bytes,
  tableHistoryShape,
  2 ** 17,
);

/** Whether a file starts like a table history of any version. */
export function isTableHistory(bytes: Uint8Array): boolean {
  return frontVersion(bytes, tableHistoryMagic) !== null;
}

type HistoryParts = Omit<TableHistoryProof, 'magic' | 'version'>;

/** Version 2 adds the eras, and version 3 the orders and decisions. */
export function historyVersionOf({ eras, orders }: HistoryParts): number {
  return orders !== undefined ? 3 : eras !== undefined ? 2 : 1;
}

/** Uses the earliest version that can hold the parts. */
export function issueTableHistory({
  orders = [],
  decisions = [],
  ...rest
}: HistoryParts): Uint8Array {
  const parts = orders.length + decisions.length > 0 ? { ...rest, orders, decisions } : rest;
  return tableHistoryCodec.encode({
    ...parts,
    magic: tableHistoryMagic,
    version: historyVersionOf(parts),
  });
}
