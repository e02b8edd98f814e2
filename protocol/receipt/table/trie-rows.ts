/** Reads rows from the witness in a proof, for a table of format 2. */
import { mark } from '../../assert.ts';
import { unlessThrown } from '../../errors.ts';
import { InvalidRow, parseJsonText, quoted, valueText } from '../../table/row.ts';
import { valueOfLine } from '../../table/trie/overlay.ts';
import { grains, pathQuery, select, spanQuery } from '../../table/trie/view.ts';
import { viewOfWitness } from '../../table/trie/witness.ts';
import { type ProofTrace, traceHashes } from '../trace.ts';
import { type CheckOutcome, fails, holds } from '../verdict.ts';

/** Enough for one row at the greatest depth. */
export const rowWitnessBytesMax = 1024 * 1024;

/** A value is JSON, or null if there is no such row. */
export type WitnessedRow = { readonly key: string; readonly value: string | null };

/** @see spec/protocol/trie.md Z114 */
export function checkTrieRows(
  root: Uint8Array,
  witness: Uint8Array,
  keys: readonly string[],
  trace?: ProofTrace,
): CheckOutcome<readonly WitnessedRow[]> {
  mark('Z114');
  const view = traceHashes(trace, { name: 'row', expected: root }, () =>
    viewOfWitness(root, witness),
  );
  if (view === null) return fails('AUDIT_ROW', "the proof does not match the table's root hash");
  const paths = keys.map((key) => view.pathOf(key));
  const shown = select(view.top, spanQuery(grains.rows), view.tryOpen).pieces;
  const hasOtherRow = shown.some(({ prefix }) => !paths.includes(prefix));
  if (hasOtherRow || view.gaps(paths.map((path) => pathQuery(path))).length > 0)
    return fails('AUDIT_ROW', 'the rows in the proof are not those of its keys');
  const rows: WitnessedRow[] = [];
  for (const [at, key] of keys.entries()) {
    const { row } = view.find(paths[at]!);
    const value = row && storedValueOf(row.line!, key);
    if (row !== null && value === null)
      return fails('AUDIT_ROW', 'the encoding of a row is not canonical');
    rows.push({ key, value });
  }
  return holds("the table's root hash confirms each row, or its absence", rows);
}

/** The value in the line of a key's row. Null if no table can have that line. */
export function storedValueOf(line: string, key: string): string | null {
  const value = valueOfLine(line, quoted(key));
  const isStored =
    value !== 'null' && unlessThrown(InvalidRow, () => valueText(parseJsonText(value))) === value;
  return isStored && line.endsWith(']') ? value : null;
}
