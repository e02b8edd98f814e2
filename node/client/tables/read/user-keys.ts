/**
 * Lets a read take a key of a definition as its user knows it, such as `accounts:INV/2027/1`.
 *
 * A key that has a row always means that row. Only an absence needs the program's outline, which says what else
 * the key can mean.
 */
import { unlessThrown } from '../../../../protocol/errors.ts';
import { isStorable, separator } from '../../../definition/keys.ts';
import {
  isRowKey,
  type KeyedNames,
  keyOfId,
  storedKey,
  storedPrefix,
} from '../../../definition/user-keys.ts';
import { quoted, TableError } from '../../../verifier/tables/error.ts';
import { anyAge } from '../../http/proved.ts';
import type { ReadSession, TableSession } from '../session.ts';
import { provedRange, type RangeOptions } from './range.ts';
import { nullIfUnavailable } from './read.ts';

export type KeyedTable = {
  readonly session: TableSession;
  readonly table: Uint8Array;
  /** An earlier version may have had other collections. */
  readonly isLatest: boolean;
};

type ReadRows = { readonly rows: readonly { readonly key: string; readonly value: unknown }[] };
type RowsReader<Read> = (keys: readonly string[]) => Promise<Read>;

/** The name of the collection or counter that a key would belong to. */
const nameIn = (key: string): string | undefined => /^([A-Za-z][A-Za-z\d]*):./s.exec(key)?.[1];
const mayMeanOther = (key: string): boolean => /[/%]|:\[/.test(key);

/** Null for a table without a definition, and undefined if an old program cannot give its outline here. */
async function outlineOfTable(
  session: TableSession,
  table: Uint8Array,
): Promise<KeyedNames | null | undefined> {
  const [{ openLatest }, { knownOutline }] = await Promise.all([
    import('../../typed/open-version.ts'),
    import('../../typed/outline.ts'),
  ]);
  try {
    return (await knownOutline(await openLatest(session, table, anyAge))) ?? undefined;
  } catch (error) {
    if (error instanceof TableError && error.code === 'TABLE_NO_DEFINITION') return null;
    throw error;
  }
}

const unclear = (key: string, reason: string): TableError =>
  new TableError('TABLE_KEY_UNCLEAR', `${quoted(key)} ${reason}`, { key });

const declares = ({ indexes, counters = [] }: KeyedNames, name: string): boolean =>
  Object.hasOwn(indexes, name) || counters.includes(name);

async function hasRow(read: RowsReader<ReadRows>, key: string | null): Promise<boolean> {
  return key !== null && isStorable(key) && (await read([key])).rows[0]!.value !== null;
}

const otherRow = (key: string, other: string): TableError =>
  unclear(key, `has no row as a stored key, but as an id it means the row ${quoted(other)}`);

async function meantKey(
  outline: KeyedNames,
  key: string,
  read: RowsReader<ReadRows>,
  isLatest: boolean,
): Promise<string> {
  const name = nameIn(key)!;
  if (!declares(outline, name)) {
    if (!isLatest) return guessedKey(key, read);
    throw unclear(key, `names no row, because the table's program has no collection ${name}`);
  }
  const stored = storedKey(outline, key);
  if (!isRowKey(outline, stored))
    throw unclear(key, `needs its id as a JSON list of [${outline.idParts?.[name]?.join(', ')}]`);
  const other = keyOfId(outline, key);
  if (other !== stored && (await hasRow(read, other))) throw otherRow(key, other!);
  for (const { from, text } of outline.migrations ?? []) {
    const former = from && text.endsWith(` into ${name}`) ? from + stored.slice(name.length) : null;
    if (await hasRow(read, former))
      throw unclear(
        key,
        `may still be stored as ${quoted(former!)}, until the deployment finishes`,
      );
  }
  return stored;
}

/** Without the program, a key means another row only if that exists, and belongs to a collection. */
async function guessedKey(key: string, read: RowsReader<ReadRows>): Promise<string> {
  const name = nameIn(key)!;
  const id = unlessThrown(SyntaxError, () => JSON.parse(key.slice(name.length + 1)));
  const indexes = { [name]: [] };
  const withParts = Array.isArray(id) && { [name]: id.map((part) => typeof part) };
  for (const idParts of withParts ? [withParts, {}] : [{}]) {
    const outline = { indexes, idParts } as KeyedNames;
    const other = keyOfId(outline, key);
    if (other === key || !(await hasRow(read, other))) continue;
    if (storedKey(outline, key) === other && (await hasRow(read, `_indexes:${name}`)))
      return other!;
    throw otherRow(key, other!);
  }
  return key;
}

/**
 * Returns the rows under their stored keys.
 * @param source - Null for a reader that does not have the program, such as a mirror.
 * @throws TableError TABLE_KEY_UNCLEAR
 */
export async function readByUserKeys<Read extends ReadRows>(
  source: KeyedTable | null,
  keys: readonly string[],
  read: RowsReader<Read>,
): Promise<Read> {
  const first = await read(keys);
  const absent = first.rows.flatMap(({ key, value }) => (value === null && nameIn(key) ? key : []));
  if (absent.length === 0) return first;
  const asked = source && outlineOfTable(source.session, source.table);
  // A table whose program is lost can still prove that a plain key has no row.
  const outline = await (absent.some(mayMeanOther) ? asked : asked?.catch(nullIfUnavailable));
  if (source !== null && outline === null) return first;
  const meant = new Map<string, string>();
  for (const key of absent)
    meant.set(
      key,
      await (outline ? meantKey(outline, key, read, source!.isLatest) : guessedKey(key, read)),
    );
  const stored = keys.map((key) => meant.get(key) ?? key);
  return stored.every((key, at) => key === keys[at]) ? first : read([...new Set(stored)]);
}

/** The same for a read of one row. */
export async function rowByUserKey<Row extends { readonly value: unknown }>(
  source: KeyedTable | null,
  given: string,
  read: (key: string) => Promise<Row>,
): Promise<Row & { key: string }> {
  const { rows } = await readByUserKeys(source, [given], async ([key]) => ({
    rows: [{ ...(await read(key!)), key: key! }],
  }));
  return rows[0]!;
}

/** A prefix is `COLLECTION.INDEX:GROUP/`, or `COLLECTION:` and the first parts of an id. @throws TableError TABLE_KEY_UNCLEAR */
export async function rangeByUserKeys<Value>(
  session: TableSession,
  table: Uint8Array,
  prefix: string,
  options?: RangeOptions,
): ReturnType<typeof provedRange<Value>> {
  const literal = () => provedRange<Value>(session, table, prefix, options);
  const [, name, index] = /^([A-Za-z][A-Za-z\d]*)(?:\.([A-Za-z\d]+))?:./s.exec(prefix) ?? [];
  if (name === undefined) return literal();
  const start = options?.after ?? options?.from ?? prefix;
  const first = prefix.includes(separator) && start.startsWith(prefix) ? await literal() : null;
  if (first !== null && first.rows.length > 0) return first;
  const outline = await outlineOfTable(session, table);
  if (outline === null) return first ?? literal();
  if (outline === undefined) return unambiguousRange(session, table, prefix, options);
  if (!declares(outline, name) || (index !== undefined && !outline.indexes[name]?.includes(index)))
    throw unclear(prefix, "names no collection or index of the table's program");
  if (index === undefined && outline.idParts?.[name] === undefined)
    throw unclear(
      prefix,
      `is not a range, because the ids of ${name} have no parts: list an index`,
    );
  const stored = storedPrefix(outline, prefix);
  // The page after the last one is empty too.
  if (first !== null && (stored === prefix || start !== prefix)) return first;
  const from = options?.from && storedKey(outline, options.from);
  const after = options?.after && storedKey(outline, options.after);
  return provedRange<Value>(session, table, stored, { ...options, from, after });
}

/** For a reader that does not have the program. It fails if only the escaped prefix has rows. */
export async function unambiguousRange<Value>(
  session: ReadSession,
  table: Uint8Array,
  prefix: string,
  options?: RangeOptions,
): ReturnType<typeof provedRange<Value>> {
  const range = await provedRange<Value>(session, table, prefix, options);
  const isNamed = /^[A-Za-z][A-Za-z\d.]*:/.test(prefix);
  const stored = isNamed ? storedPrefix({ indexes: {} }, prefix) : prefix;
  const isEmpty = range.rows.length === 0 && (options?.after ?? options?.from) == null;
  if (!isEmpty || stored === prefix || !isStorable(stored)) return range;
  if ((await provedRange(session, table, stored, { limit: 1 })).rows.length === 0) return range;
  throw unclear(prefix, `has no rows, but its escaped form ${quoted(stored)} has`);
}
