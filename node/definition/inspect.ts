/** The built-in query `$inspect`, which says what stored rows need to suit this definition. */
import { hasOnly, isRecord } from './checks.ts';
import { checkedCount } from './counters.ts';
import type { CollectionRules, IndexState } from './indexes.ts';
import { idOfKey, indexStatePrefix, settingsKey, sliceCount } from './keys.ts';
import { throwing } from './migrations.ts';
import { collectionOfKey, keyIn, moveAt } from './moves.ts';
import type { Refuser } from './refusals.ts';
import { checkSettingsSize, settingsValues } from './rows.ts';
import type { RunningCall } from './runtime.ts';
import { sortedText } from './stored.ts';
import type { DataDeclaration } from './types.ts';

/** A row that suits the definition, and has no entry, has none of these fields. */
export type RowFindings = {
  /** The numbers of the migrations that apply. */
  migrations?: number[];
  /** The key to which the row moves. */
  to?: string;
  /** The keys of its index entries, whose value is `id`. */
  entries?: string[];
  id?: string;
  /** No collection, counter or migration takes the row. */
  isStranded?: true;
  /** The path of a stored field that the schema does not have. */
  unknownField?: readonly (string | number)[];
  /** Why operations could not read the row, or not write it back. */
  mismatch?: string;
  /** The part of the definition that has caused `mismatch`. */
  failedAt?: 'id' | 'migration' | 'schema' | 'index' | 'counter';
  /** The schema adds a default that is not stored. */
  lacksDefaults?: true;
  /** A private field that would get another key or name. */
  displacedField?: string;
  /** For the index state of a collection, the indexes that are not complete. */
  incomplete?: string[];
};

/** A reply has up to 16 KiB. */
const replyLengthMax = 16_000;
const mismatchLengthMax = 400;
/** As in protocol/table/row.ts. */
const rowBytesMax = 16_384;
/** As in spec/protocol/private-fields.md. */
const privateParts = ['box', 'hash'];
const hashPattern = /^[\da-f]{64}$/;

/** A refusal would end the call at the first row. */
const refuse: Refuser = (code, text) => throwing(text ?? code);

/** A private field can be opened only in the row and under the name for which it was hidden. */
function displacedField(stored: unknown, upgraded: unknown, hasMoved: boolean): string | undefined {
  if ((upgraded === stored && !hasMoved) || !isRecord(stored)) return undefined;
  for (const name in stored) {
    const hash = (stored[name] as { readonly hash?: unknown } | null)?.hash;
    if (typeof hash !== 'string' || !hasOnly(stored[name], privateParts) || !hashPattern.test(hash))
      continue;
    const isInPlace = !hasMoved && Object(upgraded)[name]?.hash === hash;
    if (!isInPlace && JSON.stringify(upgraded).includes(hash)) return name;
  }
  return undefined;
}

function checkStorable(
  { runtime }: RunningCall,
  key: string,
  value: unknown,
  found: RowFindings,
): void {
  found.failedAt = 'migration';
  if (runtime.storedText(value) === null)
    throwing(`the new value of ${key} is not plain JSON of at most ${rowBytesMax} bytes`);
}

/** The checks that rows and settings share. Returns the value as operations see it. */
function inspectValue(
  call: RunningCall,
  { readJson, unknownField }: Pick<CollectionRules, 'readJson' | 'unknownField'>,
  { key, upgraded }: { readonly key: string; readonly upgraded: unknown },
  found: RowFindings,
): unknown {
  found.failedAt = 'schema';
  const path = unknownField(upgraded);
  if (path !== null) found.unknownField = path;
  const value = readJson(key, upgraded);
  if (value !== upgraded && sortedText(value) !== sortedText(upgraded)) found.lacksDefaults = true;
  if (found.lacksDefaults || found.migrations!.length > 0) checkStorable(call, key, value, found);
  found.failedAt = 'schema';
  return value;
}

function inspectRow(
  call: RunningCall,
  rules: CollectionRules,
  key: string,
  stored: unknown,
  found: RowFindings,
): void {
  found.failedAt = 'id';
  const id = rules.ids.textOfKey(key);
  if (id === null) throwing(`the key ${key} is not valid, or its id has another form`);
  found.failedAt = 'migration';
  const upgraded = rules.upgrade(key, stored, found.migrations);
  const displaced = displacedField(stored, upgraded, found.to !== undefined);
  if (displaced !== undefined) found.displacedField = displaced;
  let row = upgraded;
  // The schema would return a row with its exact pattern as it is, and `upgrade` has tried each `when` on it.
  const isExact = row !== null && call.runtime.matches(row, rules.patterns.exact);
  if (!isExact) {
    const value = inspectValue(call, rules, { key, upgraded }, found);
    // An index function or a schema may change its argument.
    row = rules.sortedCopy(value);
    rules.parse(key, value, () => upgraded);
  } else if (found.migrations!.length > 0) checkStorable(call, key, row, found);
  found.failedAt = 'index';
  const all = rules.entriesFor(id!, row, isExact);
  const entries = all.includes(null) ? all.filter((entry) => entry !== null) : (all as string[]);
  if (entries.length === 0) return;
  found.id = id!;
  found.entries = entries;
}

function inspectSettings(call: RunningCall, data: DataDeclaration, found: RowFindings): void {
  if (data.settings === undefined) return;
  const { upgrade, unknownField, read, write } = settingsValues(data, call.runtime);
  const key = 'settings';
  const upgraded = upgrade(call.rows.get(settingsKey), key, throwing, found.migrations);
  const readJson = (_: string, value: unknown): unknown => read(value, key, throwing);
  const settings = inspectValue(call, { readJson, unknownField }, { key, upgraded }, found);
  write(settings, key, () => upgraded, throwing);
  found.failedAt = 'migration';
  checkSettingsSize(settings, throwing);
}

function inspect(call: RunningCall, data: DataDeclaration, key: string, found: RowFindings): void {
  const { collections } = call;
  const stored = call.rows.get(key);
  const name = collectionOfKey(key);
  const rules = collections.get(name);
  if (rules !== undefined) inspectRow(call, rules, key, stored, found);
  else if (key === settingsKey) inspectSettings(call, data, found);
  else if (Object.hasOwn(data.counters ?? {}, name)) {
    found.failedAt = 'counter';
    if (idOfKey(name, key) === null) throwing(`${key} is not the key of a counter`);
    checkedCount(key, stored, refuse);
  } else if (key.startsWith(indexStatePrefix)) {
    const { nextState, indexNames } = collections.get(key.slice(indexStatePrefix.length))!;
    const state = nextState(stored as IndexState);
    found.incomplete = indexNames.filter((index) => state[index]!.built !== sliceCount);
  } else {
    const move = moveAt(data, key, stored);
    if (move === undefined) found.isStranded = true;
    else found.migrations!.push(data.migrations!.indexOf(move));
    if (move?.into == null) return;
    found.to = keyIn(move.into, key);
    inspectRow(call, collections.get(move.into)!, found.to, stored, found);
  }
}

/** Returns the findings of the first keys, as many as fit into a reply. Each key must have a row. */
export function inspectRows(
  call: RunningCall,
  data: DataDeclaration,
  keys: string[],
): RowFindings[] {
  const { storedText } = call.runtime;
  const findings: RowFindings[] = [];
  call.onRefusal = refuse;
  for (let length = 0; findings.length < keys.length; ) {
    const found: RowFindings = { migrations: [], failedAt: 'migration' };
    try {
      inspect(call, data, keys[findings.length]!, found);
      delete found.failedAt;
    } catch (thrown) {
      found.mismatch = `${Object(thrown).message}`.slice(0, mismatchLengthMax).toWellFormed();
    }
    if (found.migrations!.length === 0) delete found.migrations;
    length += (storedText(found)?.length ?? replyLengthMax) + 1;
    if (length > replyLengthMax && findings.length > 0) break;
    findings.push(found);
  }
  // A character outside ASCII takes several bytes.
  while (findings.length > 1 && storedText({ reply: findings }) === null) findings.length >>= 1;
  return findings;
}
