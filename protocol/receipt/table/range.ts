/** Reads a range of rows from the witness in a proof, and finds out whether further rows follow. */
import { mark } from '../../assert.ts';
import { sizedText } from '../../codec/common.ts';
import { bool, nullable, type ShapeOf, struct, uint } from '../../codec/schema.ts';
import { rowKeyBytesMax, textAt } from '../../table/row.ts';
import { rangeSpan } from '../../table/trie/path.ts';
import { grains, pathQuery, select, spanQuery, type TrieQuery } from '../../table/trie/view.ts';
import { viewOfWitness } from '../../table/trie/witness.ts';
import { type ProofTrace, traceHashes } from '../trace.ts';
import { type CheckOutcome, fails, holds } from '../verdict.ts';
import { storedValueOf } from './trie-rows.ts';

/** A proof is verified in memory, and a report shows all of its rows. */
export const rangeLimits = { rows: 16_384, witnessBytes: 8 * 1024 * 1024 } as const;

export const rangeShape = struct({
  prefix: sizedText(rowKeyBytesMax, 1),
  /** The range starts at this key, or with `isAfter` just after it. */
  from: sizedText(rowKeyBytesMax, 1),
  isAfter: bool,
  limit: nullable(uint(rangeLimits.rows, 1)),
});
export type KeyRange = ShapeOf<typeof rangeShape>;

/** The first rows of a range, in key order. Each value is JSON. */
export type ProvedRange = KeyRange & {
  readonly rows: readonly { readonly key: string; readonly value: string }[];
  /** Whether the limit has left out rows after the last one. */
  readonly hasMore: boolean;
  /** Whether these are all the rows with the prefix: the range starts at the prefix, and no more follow. */
  readonly isComplete: boolean;
};

/** Says why a table cannot have this range. Null if it can. */
export function rangeFlaw({ prefix, from }: KeyRange, separator: string | null): string | null {
  if (separator === null) return 'a range needs a table with a separator';
  if (!prefix.includes(separator))
    return `the prefix of a range must contain the table's separator ${JSON.stringify(separator)}`;
  return from.startsWith(prefix) ? null : 'the starting key of a range must begin with its prefix';
}

/** Asks for the rows of a range that has no flaw. */
export function rangeQuery(range: KeyRange, separator: string | null): TrieQuery {
  const span = rangeSpan(range.prefix, range.from, separator);
  const from = range.isAfter ? pathQuery(span.from).to! : span.from;
  return spanQuery(grains.rows, { ...span, from }, range.limit ?? rangeLimits.rows);
}

/** @see spec/protocol/transactions.md Z142, Z143 */
export function checkRange(
  root: Uint8Array,
  range: KeyRange,
  witness: Uint8Array,
  trace?: ProofTrace,
): CheckOutcome<ProvedRange> {
  mark('Z142');
  const view = traceHashes(trace, { name: 'row', expected: root }, () =>
    viewOfWitness(root, witness),
  );
  if (view === null) return fails('AUDIT_ROW', "the proof does not match the table's root hash");
  const flaw = rangeFlaw(range, view.separator);
  if (flaw !== null) return fails('AUDIT_ROW', flaw);
  mark('Z143');
  const query = rangeQuery(range, view.separator);
  const { pieces, gaps } = select(view.top, query, view.tryOpen);
  const hasMore = select(view.top, spanQuery(grains.rows, query), view.tryOpen).gaps.length > 0;
  if (gaps.length > 0 || (hasMore && range.limit === null))
    return fails('AUDIT_ROW', 'the proof leaves out a part of its range');
  if (select(view.top, spanQuery(grains.rows), view.tryOpen).pieces.length > pieces.length)
    return fails('AUDIT_ROW', 'the proof has a row outside its range');
  const rows: ProvedRange['rows'][number][] = [];
  for (const { line } of pieces) {
    const key = textAt(line!);
    const value = storedValueOf(line!, key);
    if (value === null) return fails('AUDIT_ROW', 'the encoding of a row is not canonical');
    rows.push({ key, value });
  }
  const isComplete = !hasMore && !range.isAfter && range.from === range.prefix;
  const shown = { ...range, rows, hasMore, isComplete };
  const extent = isComplete ? 'and that none is missing' : 'but only for a part of the range';
  return holds(`the table's root hash confirms each row, ${extent}`, shown);
}
