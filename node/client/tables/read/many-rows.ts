/** Reads several rows of one version, with a proof that the client assembles. */
import { hex } from '../../../../protocol/bytes.ts';
import { parseJson } from '../../../../protocol/json.ts';
import { isAboutRow, tableProofCodec } from '../../../../protocol/receipt/table/proof.ts';
import {
  auditRowsProof,
  provedKeyCountMax,
  type TaggedRows,
} from '../../../../protocol/receipt/table/rows-proof.ts';
import { linesOfBytes } from '../../../../protocol/table/row.ts';
import type { Freshness } from '../../../api-schema/freshness.ts';
import { cidView } from '../../../api-schema/table-views.ts';
import { checkedKey, parseRow, type TableRow } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { type PageSource, pagesOf } from '../../../verifier/tables/pages.ts';
import type { ReadSession, TableSession } from '../session.ts';
import { nullIfUnavailable, provedRecord, provedRoot, wrongAnswer } from './read.ts';
import { type OpenedPages, openRows, type VersionName, type VersionRows } from './version.ts';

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

/** A version with one or two state proofs: of its root, and of a later time at which it was current. */
export type ProvableVersion<Reader = OpenedPages> = Reader & {
  readonly table: Uint8Array;
  readonly version: number;
  readonly states: readonly Uint8Array[];
};

/** @param open - `openRows` for a few rows, or `openVersion` for all. */
export async function provableVersion<Reader>(
  session: TableSession,
  table: Uint8Array,
  at: number | 'before' | undefined,
  open: (session: TableSession, table: Uint8Array, name: VersionName) => Promise<Reader>,
): Promise<ProvableVersion<Reader> & Freshness> {
  const { proof, root, version, blockTimeMs, staleWarning } = await provedRoot(session, table, at);
  const reader = await open(session, table, { version, root });
  const { state, about } = tableProofCodec.decode(proof);
  const origin = isAboutRow(about) || !version ? null : await originProof(session, table, version);
  const states = origin === null ? [state] : [origin, state];
  return { ...reader, table, version, states, blockTimeMs, staleWarning };
}

/**
 * The state proof of the transition that made a version, which shows its program and since when it was
 * current. Null if the state no longer has that record.
 */
async function originProof(
  session: ReadSession,
  table: Uint8Array,
  version: number,
): Promise<Uint8Array | null> {
  const filter = { version: `${version - 1}` };
  const [last] = (await session.ask.transitions(table, { limit: 1 }, filter)).data;
  const made = last && (await provedRecord(session, table, last.number));
  return made?.record.outcome.kind === 'done' ? stateProofIn(made.receipt) : null;
}

/**
 * Proves the whole period of a version again, under recent blocks, which every validator has.
 * @returns Null if the state no longer has the records.
 */
export async function freshStates(
  session: ReadSession,
  table: Uint8Array,
  version: number,
): Promise<ProvableVersion['states'] | null> {
  try {
    const { proof } = await provedRoot(session, table, version);
    const origin = version > 0 ? await originProof(session, table, version) : null;
    return origin && [origin, stateProofIn(proof)];
  } catch (error) {
    return nullIfUnavailable(error);
  }
}

/** Makes a proof, and returns only what its audit shows. */
export async function proveRows<Value>(
  { trust, suite, trace }: Pick<TableSession, 'trust' | 'suite' | 'trace'>,
  { table, version, proofOf, states: [state, later] }: ProvableVersion<VersionRows>,
  keys: readonly string[],
): Promise<ManyRows<Value> & { readonly proved: TaggedRows }> {
  const proof = await proofOf({ state: state!, later: later ?? null, keys, tableVersion: version });
  const { proved, code, findings } = auditRowsProof(proof, trust, {
    suite,
    trace,
    nowMs: Date.now(),
  });
  if (proved === null)
    throw new TableError(code!, findings.find((one) => one.code === code)!.because);
  if (hex(proved.table) !== hex(table)) throw wrongAnswer('a proof of another table');
  const rows = proved.rows.map(({ key, value }) => ({
    key,
    value: parseJson(value ?? 'null') as Value | null,
  }));
  return { rows, version, root: cidView(proved.root), proof, proved };
}

/** One row of a given version, in the form in which `get` returns that of the latest. */
export async function earlierRow<Value>(
  session: TableSession,
  table: Uint8Array,
  key: string,
  at: number | 'before',
) {
  checkKeys([key]);
  const opened = await provableVersion(session, table, at, openRows);
  const { rows, proved, ...version } = await proveRows<Value>(session, opened, [key]);
  const { blockTimeMs, staleWarning } = opened;
  const loss = `1e-${proved.entry.lossExponent}`;
  return { value: rows[0]!.value, ...version, loss, blockTimeMs, staleWarning };
}

export async function* rowsOfPages<Value>(version: PageSource): AsyncGenerator<TableRow<Value>> {
  for await (const page of pagesOf(version))
    for (const line of linesOfBytes(page)) yield parseRow<Value>(line);
}
