/** Reads the calls in a mirror, without a node: the proof of one call, and the history of one row. */
import { hex, utf8 } from '../../protocol/bytes.ts';
import { auditTableProof, entryOf, type TaggedProof } from '../../protocol/receipt/table/audit.ts';
import { parseJsonText, valueText } from '../../protocol/table/row.ts';
import {
  type CallProof,
  type CallStore,
  type FoundCall,
  proveStoredCall,
  unprovable,
  type WantedCall,
} from '../client/tables/read/prove-call.ts';
import type { RowHistory, RowHistoryEntry } from '../client/tables/read/row-history.ts';
import { rowByUserKey } from '../client/tables/read/user-keys.ts';
import type { TableSession } from '../client/tables/session.ts';
import { unlessInvalid } from '../verifier/tables/batch.ts';
import { TableError } from '../verifier/tables/error.ts';
import { damaged, type MirroredVersion } from './archive.ts';
import type { MirrorDatabase } from './database.ts';
import { unpackProofs } from './order-proofs.ts';
import {
  detailGaps,
  historySql,
  type MirrorEntry,
  mirrorFormats,
  storedText,
  writeTables,
} from './schema.ts';

/** The number of changes that one query returns. Each can have a message and a value of 16 KiB. */
const pageCount = 512;

type ProofReader = Pick<TableSession, 'trust' | 'suite'>;
type StoredMessage = Readonly<
  Record<'key' | 'message' | 'sent_as' | 'reply' | 'cause' | 'refusal', string | null>
>;

function auditedIn(
  entry: MirrorEntry,
  { trust, suite }: ProofReader,
  proof: Uint8Array,
): TaggedProof {
  const audit = auditTableProof(proof, trust, { suite, nowMs: Date.now() });
  const { proved, code, findings, verdict } = audit;
  if (proved === null) {
    const { because } = findings.find((one) => one.code === code)!;
    throw new TableError(verdict === 'refuted' ? 'MIRROR_DAMAGED' : code!, because);
  }
  const { name, owner } = entryOf(proved);
  if (hex(proved.table) === entry.address && name === entry.name && hex(owner) === entry.owner)
    return proved;
  throw damaged('the mirror has the proof of another table');
}

function checkVersion({ version }: MirrorEntry, wanted: number): void {
  if (wanted > version)
    throw new TableError('TABLE_VERSION_UNKNOWN', `the mirror ends with version ${version}`);
}

async function storeOf(
  database: MirrorDatabase,
  entry: MirrorEntry,
  auditor: ProofReader,
): Promise<CallStore> {
  const { prefix } = entry;
  const gaps = await detailGaps(database, entry);
  const gapAt = (version: number) =>
    gaps.find((one) => one.first <= version && version <= one.last);
  const range = `from version ${(gaps.at(-1)?.last ?? 0) + 1} on, and ends with version ${entry.version}`;
  const versionRow = async (version: number): Promise<MirroredVersion> => {
    checkVersion(entry, version);
    const sql = `select * from ${prefix}_versions where version = ?`;
    const [row] = await database.query<MirroredVersion>(sql, [version]);
    if (row !== undefined && row.kind !== 'snapshot') return row;
    throw unprovable(`the mirror lacks the calls of version ${version}; it has all calls ${range}`);
  };
  return {
    audit: (proof) => auditedIn(entry, auditor, proof),
    wrong: (what) => damaged(`the mirror has ${what}`),
    withId: async (id) => {
      const sql = `select version, place + 1 as "order", line, writer, reply from ${prefix}_messages
        where id = ? and failure is null order by version, place, line`;
      const hasIds = entry.format === mirrorFormats.calls;
      const calls = hasIds ? await database.query<FoundCall>(sql, [storedText(id)]) : [];
      return { calls, limits: `; the mirror has all ids ${range}` };
    },
    record: async (version) => {
      const { proof } = await versionRow(version);
      return proof && new Uint8Array(proof);
    },
    orders: async (group) => {
      const version = group.version + 1;
      const lacks = `the mirror has no proofs of the orders of version ${version}`;
      if (gapAt(version))
        throw unprovable(`${lacks}, which an earlier release stored; it has them ${range}`);
      const sql = `select proofs from ${prefix}_order_proofs where version = ?`;
      const [row] = await database.query<{ readonly proofs: Uint8Array | null }>(sql, [version]);
      if (row === undefined) throw damaged(lacks);
      if (row.proofs === null)
        throw unprovable(`${lacks}, because the node lacked them when the mirror stored it`);
      return unpackProofs(row.proofs, (await versionRow(version)).proof!);
    },
    outcomes: async ({ version }, place) => {
      const sql = `select * from ${prefix}_messages where version = ? and place = ? order by line`;
      const rows = await database.query<StoredMessage>(sql, [version + 1, place]);
      const lines = rows.map((one) => `${one.sent_as ?? `["${one.key}",${one.message}]`}\n`);
      const ends = rows.map(({ cause, reply, refusal }) =>
        cause === null ? `["done",${reply}]\n` : `["${cause}","${refusal}"]\n`,
      );
      return { lines: utf8(lines.join('')), outcomes: utf8(ends.join('')) };
    },
  };
}

/** @throws TableError MIRROR_DAMAGED, or as {@link proveStoredCall} */
export async function proveMirroredCall(
  database: MirrorDatabase,
  entry: MirrorEntry,
  auditor: ProofReader,
  wanted: WantedCall,
): Promise<CallProof> {
  return proveStoredCall(await storeOf(database, entry, auditor), wanted).catch(
    (cause: unknown) => {
      if (cause instanceof TableError) throw cause;
      // A changed column can hold anything, so any of several decoders can fail.
      throw new TableError('MIRROR_DAMAGED', 'the stored call cannot be read', {}, { cause });
    },
  );
}

type StoredWrite = Pick<MirroredVersion, 'version' | 'kind' | 'time'> &
  Readonly<Record<'place' | 'line', number>> &
  Readonly<Record<'writer' | 'operation' | 'message' | 'value', string | null>>;

/** Stored changes never change, so the pages need no transaction. */
async function* writesOf(
  database: MirrorDatabase,
  entry: MirrorEntry,
  key: string,
  since: number,
): AsyncGenerator<StoredWrite> {
  const page = `order by version, place, line limit ${pageCount}`;
  // With its own limit, each table is read through its index.
  const selects = writeTables(entry).map(
    ({ select, line }) => `select * from (${select}
      where key = ? and (version, place, ${line}) > (?, ?, ?) and version <= ? ${page}) as own`,
  );
  const sql = `${historySql(entry.prefix, `${selects.join(' union all ')} ${page}`)}
    order by w.version, w.place, w.line`;
  for (let last = { version: since + 1, place: -1, line: 0 }; ; ) {
    const values = [key, last.version, last.place, last.line, entry.version];
    const writes = await database.query<StoredWrite>(
      sql,
      selects.flatMap(() => values),
    );
    yield* writes;
    if (writes.length < pageCount) return;
    last = writes.at(-1)!;
  }
}

function checkedJson(text: string | null): string | null {
  if (text === null || unlessInvalid(() => valueText(parseJsonText(text))) !== null) return text;
  throw damaged('the history of the row has a column that is not JSON');
}

async function* entriesOf(
  database: MirrorDatabase,
  entry: MirrorEntry,
  key: string,
  since: number,
): AsyncGenerator<RowHistoryEntry> {
  const gaps = (await detailGaps(database, entry)).filter(({ last }) => last > since);
  const sql = `select value from ${entry.prefix}_changes where key = ? and version <= ?
    order by version desc, place desc limit 1`;
  let before = checkedJson(
    (await database.query<StoredWrite>(sql, [key, since]))[0]?.value ?? null,
  );
  for await (const write of writesOf(database, entry, key, since)) {
    const { version, kind, time, writer, operation } = write;
    const after = checkedJson(write.value);
    while (gaps.length > 0 && gaps[0]!.first <= version) yield { type: 'gap', ...gaps.shift()! };
    yield {
      type: 'change',
      version,
      kind,
      order: writer === null ? null : write.place + 1,
      line: write.line === 0 ? null : write.line,
      timeMs: time === null ? null : new Date(time).getTime(),
      writer,
      operation: operation && JSON.parse(checkedJson(`"${operation}"`)!),
      message: checkedJson(write.message),
      before,
      after,
    };
    before = after;
  }
  for (const gap of gaps) yield { type: 'gap', ...gap };
}

/** The changes after version `since`, as the database has them. Nothing is verified. */
export async function mirroredHistory(
  database: MirrorDatabase,
  entry: MirrorEntry,
  given: string,
  since: number,
): Promise<RowHistory> {
  checkVersion(entry, since);
  const selects = writeTables(entry).map(({ select }) => `${select} where key = ?`);
  // A key that has ever had a row means that row.
  const { key } = await rowByUserKey(null, given, async (stored) => {
    const values = selects.map(() => storedText(stored));
    const [value = null] = await database.query(`${selects.join(' union all ')} limit 1`, values);
    return { value };
  });
  const entries = entriesOf(database, entry, storedText(key), since);
  return { key, entries, version: () => entry.version };
}
