/** Reads several rows of one version, with a proof that the client assembles from their pages. */
import { hex } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import { tableProofCodec } from '../../../protocol/receipt/table/proof.ts';
import {
  auditRowsProof,
  issueRowsProof,
  type ProvedRows,
  pagesOfKeys,
  provedKeyCountMax,
  type RowsProofPieces,
} from '../../../protocol/receipt/table/rows-proof.ts';
import { linesOfBytes } from '../../../protocol/table/row.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { mapLimit } from '../../base/async.ts';
import { checkedKey, type TableRow } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { type PageSource, pagesOf } from '../../verifier/tables/pages.ts';
import { type TableVersion, wrongAnswer } from './read.ts';
import type { TableSession } from './session.ts';

const concurrentPageCount = 8;

/** Rows in the order of their keys, with null for one that does not exist. `proof` is for `anwansi verify`. */
export type ManyRows<Value = unknown> = {
  readonly rows: readonly TableRow<Value | null>[];
  readonly version: number;
  readonly root: string;
  readonly proof: Uint8Array;
};

/** @throws TableError TABLE_BATCH, TABLE_MALFORMED */
export function checkKeys(keys: readonly string[]): void {
  if (!Array.isArray(keys) || keys.length < 1 || keys.length > provedKeyCountMax)
    throw new TableError('TABLE_MALFORMED', `give a list of 1 to ${provedKeyCountMax} keys`);
  for (const key of keys) checkedKey(key, null);
}

/** The state proof inside a row proof or a receipt that has been verified. */
export const stateProofIn = (proof: Uint8Array): Uint8Array => tableProofCodec.decode(proof).state;

/** Makes a proof, and returns only what its audit shows. */
export async function proveRows<Value>(
  { trust, suite }: Pick<TableSession, 'trust' | 'suite'>,
  table: Uint8Array,
  { version, pages, page }: Pick<TableVersion, 'version' | 'pages' | 'page'>,
  pieces: Pick<RowsProofPieces, 'state' | 'later' | 'keys'>,
): Promise<ManyRows<Value> & { readonly proved: ProvedRows }> {
  const indexes = pagesOfKeys(pages, pieces.keys);
  const found = await mapLimit(indexes, concurrentPageCount, (index) => page(index));
  const linesOf = (index: number): Uint8Array => found[indexes.indexOf(index)]!;
  const proof = issueRowsProof({ ...pieces, tableVersion: version, pages, linesOf });
  const { proved, code, findings } = auditRowsProof(proof, trust, { suite, nowMs: Date.now() });
  if (proved === null)
    throw new TableError(code!, findings.find((one) => one.code === code)!.because);
  if (hex(proved.table) !== hex(table)) throw wrongAnswer('a proof of another table');
  const rows = proved.rows.map(({ key, value }) => ({
    key,
    value: parseJson(value ?? 'null') as Value | null,
  }));
  return { rows, version, root: cidView(proved.root), proof, proved };
}

export async function* rowsOfPages<Value>(version: PageSource): AsyncGenerator<TableRow<Value>> {
  for await (const page of pagesOf(version))
    for (const line of linesOfBytes(page)) {
      const [key, value] = parseJson(line) as [string, Value];
      yield { key, value };
    }
}
