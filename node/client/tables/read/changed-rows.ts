/** Finds the rows that differ between two versions of a table, or that an edit wrote. */
import { hex } from '../../../../protocol/bytes.ts';
import { parseJson, textEnd } from '../../../../protocol/json.ts';
import type { TransitionRecord } from '../../../../protocol/ledger/tables/store.ts';
import { recent } from '../../../../protocol/lru.ts';
import { isConversion } from '../../../../protocol/table/encoding/change.ts';
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import { pathOf } from '../../../../protocol/table/holders.ts';
import { linesOfBytes, textAt } from '../../../../protocol/table/row.ts';
import { fetchBlob } from '../local/reexecute.ts';
import type { TableSession } from '../session.ts';
import { nullIfUnavailable } from './read.ts';
import { differingRows, type RowValues } from './trie-changes.ts';
import { remoteTrie } from './trie-version.ts';
import { openVersion, type TableVersion, type VersionName } from './version.ts';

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

/** Stops reading once it has enough rows. */
export async function firstChanges(found: AsyncIterable<RowValues>): Promise<ChangedRows> {
  const rows: ChangedRow[] = [];
  for await (const [key, before, after] of found) {
    if (before === after) continue;
    if (rows.length === rowCountMax) return { rows, truncated: true };
    rows.push({ key, before: parseJson(before), after: parseJson(after) });
  }
  return { rows, truncated: false };
}

/** The versions must have the same format. */
async function compareVersions(
  session: TableSession,
  table: Uint8Array,
  before: VersionName,
  after: VersionName,
): Promise<ChangedRows> {
  const trie = (name: VersionName) => remoteTrie(session.ask, table, name);
  if (formatOf(before) === 2) return firstChanges(differingRows(trie(before), trie(after)));
  const paged = (name: VersionName) => openVersion(session, table, name);
  return changedRows(...(await Promise.all([paged(before), paged(after)])));
}

/** Compares two versions of format 1. Reads only the pages that differ. */
export function changedRows(before: ComparedVersion, after: ComparedVersion): Promise<ChangedRows> {
  return firstChanges(rowsOfChangedPages(before, after));
}

async function* rowsOfChangedPages(
  before: ComparedVersion,
  after: ComparedVersion,
): AsyncGenerator<RowValues> {
  const cache = recent<ReadonlyMap<string, string>>(cachedPageCount);
  const valuesIn = async ({ pages, page }: ComparedVersion, index: number) => {
    const id = hex(pages[index]!.cid);
    const values = cache.get(id) ?? new Map(linesOfBytes(await page(index)).map(keyAndValue));
    cache.set(id, values);
    return values;
  };
  // The first pass finds new and changed rows, and the second finds deleted rows.
  for (const side of [after, before]) {
    const other = side === after ? before : after;
    const shared = new Set(other.pages.map(({ cid }) => hex(cid)));
    for (const [index, { cid }] of side.pages.entries()) {
      if (shared.has(hex(cid))) continue;
      for (const [key, value] of await valuesIn(side, index)) {
        const otherValue = (await valuesIn(other, other.find(pathOf(key)))).get(key);
        if (side === after) yield [key, otherValue ?? 'null', value];
        else if (otherValue === undefined) yield [key, value, 'null'];
      }
    }
  }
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
  if (isConversion(record)) return { rows: [], truncated: false };
  const made = { version: version + 1, root: outcome.root };
  const compared = await compareVersions(session, table, record, made).catch(nullIfUnavailable);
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
