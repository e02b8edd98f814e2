/** Finds the rows that differ between two versions of a table, or that an edit wrote. */
import { hex } from '../../../protocol/bytes.ts';
import { parseJson, textEnd } from '../../../protocol/json.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { recent } from '../../../protocol/lru.ts';
import { linesOfBytes, pathOf, textAt } from '../../../protocol/table/row.ts';
import { nullIfUnavailable, openVersion, type TableVersion } from './read.ts';
import { fetchBlob } from './reexecute.ts';
import type { TableSession } from './session.ts';

/** A comparison stops after this many rows, so that it does not download a whole table. */
const rowCountMax = 1_000;
/** Pages are compared in order, so only the pieces of one split page are needed at a time. */
const cachedPageCount = 256;

/** A null value means that the row does not exist. `before` is absent if it is unknown. */
export type ChangedRow = {
  readonly key: string;
  readonly before?: unknown;
  readonly after: unknown;
};
export type ChangedRows = {
  readonly rows: readonly ChangedRow[];
  /** Whether there may be more rows than these. */
  readonly truncated: boolean;
};

type ComparedVersion = Pick<TableVersion, 'pages' | 'find' | 'page'>;

/** Reads only the pages that differ. */
export async function changedRows(
  before: ComparedVersion,
  after: ComparedVersion,
): Promise<ChangedRows> {
  const cache = recent<ReadonlyMap<string, string>>(cachedPageCount);
  const valuesIn = async ({ pages, page }: ComparedVersion, index: number) => {
    const id = hex(pages[index]!.cid);
    const values = cache.get(id) ?? new Map(linesOfBytes(await page(index)).map(keyAndValue));
    cache.set(id, values);
    return values;
  };
  const rows: ChangedRow[] = [];
  // The first pass finds new and changed rows, and the second finds deleted rows.
  for (const side of [after, before]) {
    const other = side === after ? before : after;
    const shared = new Set(other.pages.map(({ cid }) => hex(cid)));
    for (const [index, { cid }] of side.pages.entries()) {
      if (shared.has(hex(cid))) continue;
      for (const [key, value] of await valuesIn(side, index)) {
        const otherValue = (await valuesIn(other, other.find(pathOf(key)))).get(key);
        if (side === after && value !== otherValue)
          rows.push({ key, before: parseJson(otherValue ?? 'null'), after: parseJson(value) });
        else if (otherValue === undefined)
          rows.push({ key, before: parseJson(value), after: null });
        if (rows.length > rowCountMax) return { rows: rows.slice(0, -1), truncated: true };
      }
    }
  }
  return { rows, truncated: false };
}

function keyAndValue(line: string): readonly [string, string] {
  return [textAt(line), line.slice(textEnd(line, 1) + 1, -1)];
}

/** The rows of a complete edit, from its two versions or else its batch; null if neither is available. */
export async function editedRows(
  session: TableSession,
  table: Uint8Array,
  record: TransitionRecord,
): Promise<ChangedRows | null> {
  const { version, outcome, batch, each } = record;
  if (outcome.kind !== 'done') return null;
  const compared = await Promise.all([
    openVersion(session, table, record),
    openVersion(session, table, { version: version + 1, root: outcome.root }),
  ])
    .then(([before, after]) => changedRows(before, after))
    .catch(nullIfUnavailable);
  if (compared !== null || batch === null) return compared;
  const bytes = await fetchBlob(session, 'batch', batch.cid, batch.bytes).catch(nullIfUnavailable);
  if (bytes === null) return null;
  const written = new Map<string, unknown>();
  let truncated = each !== null;
  for (const line of linesOfBytes(bytes)) {
    const [key, value] = parseJson(line) as [string, unknown];
    if (written.has(key) || written.size < rowCountMax) written.set(key, value);
    else truncated = true;
  }
  return { rows: [...written].map(([key, after]) => ({ key, after })), truncated };
}
