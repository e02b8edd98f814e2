/** Reads rows from the pages in a proof, for a table of format 1. `../trie-rows.ts` does that for format 2. */

import { mark } from '../../../assert.ts';
import { sameBytes } from '../../../bytes.ts';
import { bytesUpTo, type ShapeOf, struct, uint } from '../../../codec/schema.ts';
import type { TableHead } from '../../../ledger/tables/store.ts';
import { blobCid, cidDigest, isCid } from '../../../merkle/blob.ts';
import { listProofShape, verifyInclusion } from '../../../merkle/list.ts';
import { pageLimits, pageShape } from '../../../table/encoding/page.ts';
import { pageCountMax } from '../../../table/encoding/rounds.ts';
import { pathOf } from '../../../table/holders.ts';
import { isUnder, pageCodec, rowInPage } from '../../../table/legacy/page.ts';
import { InvalidRow, parseJsonText, valueText } from '../../../table/row.ts';
import { type ProofTrace, traceHashes } from '../../trace.ts';
import { type CheckOutcome, fails, holds } from '../../verdict.ts';
import type { WitnessedRow } from '../trie-rows.ts';

/** An entry in the list of pages, its index and Merkle path in that list, and the whole page. */
export const pageProofFields = {
  page: pageShape,
  index: uint(pageCountMax - 1),
  path: listProofShape,
  lines: bytesUpTo(pageLimits.bytes),
};
export const pageProofShape = struct(pageProofFields);
type PageProof = ShapeOf<typeof pageProofShape>;

function checkPageUnder(
  { root, pages: size }: Pick<TableHead, 'root' | 'pages'>,
  { page, index, path: proof, lines }: PageProof,
  trace?: ProofTrace,
): CheckOutcome<true> {
  const leaf = pageCodec.encode(page);
  const isListed = (): boolean =>
    isCid(root) && verifyInclusion({ root: cidDigest(root), size, index, leaf, proof });
  if (!traceHashes(trace, { name: 'page-list', index, expected: root }, isListed))
    return fails('AUDIT_ROW', "the page in the proof does not match the table's root hash");
  const hasRows = (): boolean => sameBytes(blobCid(lines), page.cid);
  if (!traceHashes(trace, { name: 'page', index, expected: page.cid }, hasRows))
    return fails('AUDIT_ROW', "the rows in the proof do not match the page's hash");
  return holds(`page ${index} belongs to the version`, true);
}

/** Finds the value of a key in a page that must be under a root. */
export function checkPage(
  version: Pick<TableHead, 'root' | 'pages'>,
  about: PageProof & { readonly key: string },
  trace?: ProofTrace,
): CheckOutcome<{ readonly value: string | null }> {
  mark('Z52');
  const { key, page, index, lines } = about;
  const under = checkPageUnder(version, about, trace);
  if (under.value === null) return { ...under, value: null };
  if (!isUnder(pathOf(key), page.prefix))
    return fails('AUDIT_ROW', 'the key belongs to a different page from the one in the proof');
  try {
    const value = rowInPage(lines, key);
    if (value !== null && valueText(parseJsonText(value)) !== value)
      throw new InvalidRow('its encoding is not canonical');
    return holds(
      `the key belongs to page ${index}, which has ${value === null ? 'no such row' : 'the row'}`,
      { value },
    );
  } catch (error) {
    if (error instanceof InvalidRow)
      return fails('AUDIT_ROW', `the page cannot be read: ${error.message}`);
    throw error;
  }
}

type PagedRows = {
  readonly keys: readonly string[];
  readonly pages: readonly PageProof[];
  readonly pageCount: number;
};

export function checkPagedRows(
  root: Uint8Array,
  { keys, pages, pageCount }: PagedRows,
  trace: ProofTrace | undefined,
): CheckOutcome<readonly WitnessedRow[]> {
  mark('Z92');
  const used = keys.map((key) => pages.find(({ page }) => isUnder(pathOf(key), page.prefix)));
  if (used.includes(undefined) || new Set(used).size < pages.length)
    return fails('AUDIT_ROW', 'the pages in the proof are not those of its keys');
  const rows: WitnessedRow[] = [];
  for (const [at, key] of keys.entries()) {
    const outcome = checkPage({ root, pages: pageCount }, { ...used[at]!, key }, trace);
    if (outcome.value === null) return { ...outcome, value: null };
    rows.push({ key, ...outcome.value });
  }
  return holds('each key belongs to a page of that version', rows);
}

/** The lines of all rows of a page. */
export function pageLines(
  version: Pick<TableHead, 'root' | 'pages'>,
  page: PageProof,
): CheckOutcome<readonly Uint8Array[]> {
  const under = checkPageUnder(version, page);
  if (under.value === null) return { ...under, value: null };
  const lines: Uint8Array[] = [];
  for (
    let at = 0, end = page.lines.indexOf(10);
    end >= 0;
    at = end + 1, end = page.lines.indexOf(10, at)
  )
    lines.push(page.lines.subarray(at, end));
  return lines.length > 0 && lines.length <= pageLimits.rows
    ? holds(under.because, lines)
    : fails('AUDIT_ROW', `the page has ${lines.length} rows`);
}
