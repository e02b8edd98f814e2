/** The format of a table's history: the evidence of how each version after a given one was made. */
import { type Codec, codec } from '../../codec/codec.ts';
import { bytesUpTo, extended, list, type ShapeOf, text, uint } from '../../codec/schema.ts';
import { cidShape, countShape } from '../../table/encoding/rounds.ts';
import { frontVersion } from '../magic.ts';
import { stateProofBytesMax } from '../state/proof.ts';

export const tableHistoryMagic = 'anwansi-table-history';
export const tableHistoryVersion = 1;
/** The version of a history that includes the table's eras. */
export const eraHistoryVersion = 2;
/** A history is audited in memory. It can hold four times as many records as the state does. */
export const historyLimits = { programs: 64, records: 32_768, bytes: 256 * 1024 * 1024 } as const;

const tableHistoryShape = extended(
  {
    magic: text(tableHistoryMagic.length),
    version: uint(eraHistoryVersion, tableHistoryVersion),
    /** The claim: every version after `since` was made by one of `programs`. */
    since: countShape,
    programs: list(cidShape, historyLimits.programs),
    /** State proofs of the table's head, and of transition records in ascending order. */
    head: bytesUpTo(stateProofBytesMax),
    records: list(bytesUpTo(stateProofBytesMax), historyLimits.records),
  },
  { eras: bytesUpTo(stateProofBytesMax) },
);

/** @see spec/protocol/table.md */
export type TableHistoryProof = ShapeOf<typeof tableHistoryShape>;
export const tableHistoryCodec: Codec<TableHistoryProof> = codec(
  'table history',
  historyLimits.bytes,
  tableHistoryShape,
);

/** Whether a file starts like a table history of any version. */
export function isTableHistory(bytes: Uint8Array): boolean {
  return frontVersion(bytes, tableHistoryMagic) !== null;
}

export function issueTableHistory(parts: Omit<TableHistoryProof, 'magic' | 'version'>): Uint8Array {
  return tableHistoryCodec.encode({
    ...parts,
    magic: tableHistoryMagic,
    version: parts.eras === undefined ? tableHistoryVersion : eraHistoryVersion,
  });
}
