/** The built-in query `$inspect`, which says what stored rows need to suit this definition. */
import { checkedCount } from './counters.ts';
import { type CollectionRules, collectionRules, type IndexState } from './indexes.ts';
import { indexStatePrefix, isStorable, settingsKey, sliceCount } from './keys.ts';
import { moveOfRow, movesOf, throwing } from './migrations.ts';
import { collectionOfKey, keyIn } from './moves.ts';
import type { Refuser } from './refusals.ts';
import { settingsValues } from './rows.ts';
import type { RunningCall } from './runtime.ts';
import { sorted } from './stored.ts';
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
  /** For the index state of a collection, the indexes that are not complete. */
  incomplete?: string[];
};

/** A reply has up to 16 KiB, and a character up to three bytes. */
const replyBytesMax = 15_000;
const mismatchLengthMax = 400;

/** A refusal would end the call at the first row. */
const refuse: Refuser = (code, text) => throwing(text ?? code);

function inspectRow(
  rules: CollectionRules,
  key: string,
  stored: unknown,
  found: RowFindings,
): void {
  const id = isStorable(key) ? rules.ids.textOfKey(key) : null;
  if (id === null) throwing(`the key ${key} is too long, or its id has another form`);
  const upgraded = rules.upgrade(key, stored, found.migrations);
  const unknownField = rules.unknownField(upgraded);
  if (unknownField !== null) found.unknownField = unknownField;
  const row = rules.read(key, upgraded);
  const entries = rules.hasIndexes ? rules.entriesFor(id!, sorted(row)) : [];
  if (entries.some((entry) => entry !== null))
    Object.assign(found, { id, entries: entries.filter((entry) => entry !== null) });
  rules.parse(key, row, () => upgraded);
}

function inspectSettings(call: RunningCall, data: DataDeclaration, found: RowFindings): void {
  if (data.settings === undefined) return;
  const { upgrade, unknownField, read, write } = settingsValues(data, call.runtime);
  const upgraded = upgrade(call.rows.get(settingsKey), 'settings', throwing, found.migrations);
  const path = unknownField(upgraded);
  if (path !== null) found.unknownField = path;
  write(read(upgraded, 'settings', throwing), 'settings', () => upgraded, throwing);
}

/** Returns the findings of the first keys, as many as fit into a reply. Each key must have a row. */
export function inspectRows(
  call: RunningCall,
  data: DataDeclaration,
  keys: string[],
): RowFindings[] {
  const moves = movesOf(data);
  const known = new Map<string, CollectionRules>();
  const rulesOf = (name: string): CollectionRules => {
    if (!known.has(name)) known.set(name, collectionRules(data, name, refuse, call.runtime));
    return known.get(name)!;
  };
  const inspect = (key: string, found: RowFindings): void => {
    const stored = call.rows.get(key);
    const name = collectionOfKey(key);
    if (key === settingsKey) inspectSettings(call, data, found);
    else if (Object.hasOwn(data.rows, name)) inspectRow(rulesOf(name), key, stored, found);
    else if (Object.hasOwn(data.counters ?? {}, name)) checkedCount(key, stored, refuse);
    else if (key.startsWith(indexStatePrefix)) {
      const state = rulesOf(key.slice(indexStatePrefix.length)).nextState(stored as IndexState);
      found.incomplete = Object.keys(state).filter((index) => state[index]!.built < sliceCount);
    } else {
      const move = moveOfRow(moves, name, stored);
      if (move === undefined) found.isStranded = true;
      else found.migrations!.push(data.migrations!.indexOf(move));
      if (move?.into == null) return;
      found.to = keyIn(move.into, key);
      inspectRow(rulesOf(move.into), found.to, stored, found);
    }
  };
  const findings: RowFindings[] = [];
  let bytes = 0;
  for (const key of keys) {
    const found: RowFindings = { migrations: [] };
    try {
      inspect(key, found);
    } catch (thrown) {
      found.mismatch = `${Object(thrown).message}`.slice(0, mismatchLengthMax).toWellFormed();
    }
    if (found.migrations!.length === 0) delete found.migrations;
    const text = JSON.stringify(found);
    bytes += (/^[ -~]*$/.test(text) ? 1 : 3) * text.length + 1;
    if (bytes > replyBytesMax && findings.length > 0) break;
    findings.push(found);
  }
  return findings;
}
