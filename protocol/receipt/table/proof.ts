/** The format that proves a row of a table or its absence, a range, a transition, an order, or one outcome. */

import { type Codec, codec } from '../../codec/codec.ts';
import { sizedText } from '../../codec/common.ts';
import { bytesUpTo, type ShapeOf, struct, text, uint, union } from '../../codec/schema.ts';
import { inclusionProof } from '../../merkle/list.ts';
import { pageLimits } from '../../table/encoding/page.ts';
import { rowKeyBytesMax } from '../../table/row.ts';
import { type OrderOutcomes, outcomeLeaves } from '../../table/transact/outcomes.ts';
import { frontVersion } from '../magic.ts';
import { stateProofBytesMax } from '../state/proof.ts';
import { pageProofFields } from './legacy/pages.ts';
import { outcomeShape } from './outcome.ts';
import { rangeLimits, rangeShape } from './range.ts';
import { rowWitnessBytesMax } from './trie-rows.ts';

export const tableProofMagic = 'anwansi-table-proof';
export const tableProofVersion = 1;
/** The version of each kind of proof. Versions 3 and 5 prove several rows (`rows-proof.ts`). */
export const proofVersions = {
  row: tableProofVersion,
  transition: tableProofVersion,
  /** Only the receipts of orders have this version, so that earlier releases can read the other kinds. */
  order: 2,
  /** The proof of a row in table format 2. */
  trieRow: 4,
  range: 6,
  outcome: 7,
} as const;

const tableProofShape = struct({
  magic: text(tableProofMagic.length),
  version: uint(proofVersions.outcome, tableProofVersion),
  /** A state proof of the table's head (for rows), the transition's record, or the order's entry. */
  state: bytesUpTo(stateProofBytesMax),
  about: union({
    row: struct({ key: sizedText(rowKeyBytesMax, 1), ...pageProofFields }),
    /** The state proof is of the transition's record. */
    transition: struct({}),
    /** The state proof is of the entry of an order that has ended. */
    order: struct({}),
    /** The witness shows the key's row or its absence in the head's version, and no other row. */
    trieRow: struct({ key: sizedText(rowKeyBytesMax, 1), witness: bytesUpTo(rowWitnessBytesMax) }),
    /** The witness answers the range's query in the head's version, and shows no other row. */
    range: struct({ range: rangeShape, witness: bytesUpTo(rangeLimits.witnessBytes) }),
    outcome: outcomeShape,
  }),
});

/** @see spec/protocol/table.md */
export type TableProof = ShapeOf<typeof tableProofShape>;
export const tableProofCodec: Codec<TableProof> = codec(
  'table proof',
  stateProofBytesMax + 2 * pageLimits.bytes + rangeLimits.witnessBytes,
  tableProofShape,
);

/** Whether a file starts like a table proof of any version. */
export function isTableProof(bytes: Uint8Array): boolean {
  return frontVersion(bytes, tableProofMagic) !== null;
}

export function issueTableProof(state: Uint8Array, about: TableProof['about']): Uint8Array {
  const version = proofVersions[about.kind];
  return tableProofCodec.encode({ magic: tableProofMagic, version, state, about });
}

/** @param state - As in the receipt of the order. @throws InvalidRow */
export function issueOutcomeProof(
  state: Uint8Array,
  { lines, outcomes }: OrderOutcomes,
  line: number,
): Uint8Array {
  const leaves = outcomeLeaves(lines, outcomes);
  const path = inclusionProof(leaves, line - 1);
  return issueTableProof(state, { kind: 'outcome', line, leaf: leaves[line - 1]!, path });
}

/** Whether a proof is that of a row, in either format. Its state proof is then that of the head. */
export function isAboutRow(
  about: TableProof['about'],
): about is Extract<TableProof['about'], { kind: 'row' | 'trieRow' }> {
  return about.kind === 'row' || about.kind === 'trieRow';
}
