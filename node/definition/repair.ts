/**
 * The built-in transaction `$migrate`, which stores rows as operations see them, and corrects index entries.
 *
 * It takes any keys, and changes no row as operations see it, so every writer may send it, and any number of
 * times. An index that it finds wrong becomes incomplete. A transaction cannot know that it has been given all keys,
 * so only an owner who could also edit the index state alone may say when the repairs are finished. Everyone
 * else needs the scan of `repair-scan.ts`, or the batches of `bulk.ts`. Both reach every row.
 */
import type { CollectionRules, IndexState } from './indexes.ts';
import { indexStatePrefix, isStorable, settingsKey, sliceCount } from './keys.ts';
import { movesOf } from './migrations.ts';
import { collectionOfKey, keyIn, moveAt } from './moves.ts';
import { checkSettingsSize, settingsValues } from './rows.ts';
import type { RunningCall } from './runtime.ts';
import type { DataDeclaration } from './types.ts';
import { deleteFormer, markIncomplete, takenText, upkeepOf } from './upkeep.ts';

type RepairedCollection = {
  /** The indexes that this call has marked as incomplete. */
  readonly marked: Set<string>;
  readonly call: RunningCall;
  readonly name: string;
  readonly rules: CollectionRules;
};

function markOnce({ call, name, marked }: RepairedCollection, index: string): void {
  if (!marked.has(index)) markIncomplete(call, name, index);
  marked.add(index);
}

/** Whether the value of an entry is the id of a row that should have that entry. */
function isOwnEntry({ call, rules }: RepairedCollection, entry: string, id: unknown): boolean {
  if (typeof id !== 'string' || id === '') return false;
  const key = rules.ids.keyOf(id);
  return isStorable(key) && rules.storedEntries(id, call.rows.get(key)).includes(entry);
}

function repairRow(collection: RepairedCollection, key: string, stored: unknown): void {
  const { call, rules } = collection;
  const { rows } = call;
  const id = rules.ids.textOfKey(key);
  if (id === null) return;
  const upgraded = rules.upgrade(key, stored);
  const row = rules.readJson(key, upgraded);
  if (row !== stored) rows.set(key, row);
  if (!rules.hasIndexes) return;
  // The row is stored by now, so an index function may change it.
  const after = rules.entriesFor(id, row, row === upgraded);
  const before = row === upgraded ? after : rules.storedEntries(id, upgraded);
  for (let at = 0; at < after.length; at++) {
    const entry = after[at] ?? null;
    const old = before[at] ?? null;
    const isOldLeft = old !== null && old !== entry && rows.get(old) === id;
    const holder: unknown = entry === null ? id : rows.get(entry);
    if (isOldLeft) rows.set(old, null);
    if (holder !== id) {
      if (isOwnEntry(collection, entry!, holder))
        call.refuse('row-exists', takenText(entry!, id, holder));
      rows.set(entry!, id);
    }
    if (isOldLeft || holder !== id) markOnce(collection, rules.indexNames[at]!);
  }
}

function repairEntry(collection: RepairedCollection, index: string, key: string): void {
  const { rows } = collection.call;
  if (isOwnEntry(collection, key, rows.get(key))) return;
  rows.set(key, null);
  markOnce(collection, index);
}

function moveRow(collection: RepairedCollection, formerKey: string, stored: unknown): void {
  const { call, name, rules } = collection;
  const key = keyIn(name, formerKey);
  // This refuses the call if another row claims the key.
  rules.moves.find(key, call.rows.get);
  deleteFormer(call, collectionOfKey(formerKey), formerKey);
  call.rows.set(key, stored);
  repairRow(collection, key, stored);
}

function repairSettings(call: RunningCall, data: DataDeclaration): void {
  const invalid = (text: string): never => call.refuse('invalid-row', text);
  const stored = call.rows.get(settingsKey);
  if (data.settings === undefined) return;
  const settings = settingsValues(data, call.runtime).read(stored, 'settings', invalid);
  if (settings === stored) return;
  checkSettingsSize(settings, invalid);
  call.rows.set(settingsKey, settings);
}

export function repairRows(call: RunningCall, data: DataDeclaration, keys: string[]): null {
  const opened = new Map<string, RepairedCollection>();
  const open = (name: string): RepairedCollection => {
    if (!opened.has(name)) {
      const rules = call.collections.get(name)!;
      upkeepOf(call, name, rules).updateState();
      opened.set(name, { call, name, rules, marked: new Set() });
    }
    return opened.get(name)!;
  };
  for (const key of keys) {
    const stored = key !== '' && isStorable(key) ? call.rows.get(key) : null;
    if (stored === null) continue;
    const owner = collectionOfKey(key);
    if (call.collections.has(owner)) {
      repairRow(open(owner), key, stored);
      continue;
    }
    const [name = '', index] = owner.split('.');
    if (key === settingsKey) repairSettings(call, data);
    else if (call.collections.has(name)) repairEntry(open(name), index!, key);
    else if (movesOf(data).some(({ from }) => from === name)) {
      const into = index === undefined ? moveAt(data, key, stored)?.into : null;
      if (into === null) deleteFormer(call, name, key);
      else if (into !== undefined) moveRow(open(into), key, stored);
    }
  }
  return null;
}

/** Marks all indexes as complete, and all moves as done. */
export function finishRepairs(call: RunningCall, data: DataDeclaration): null {
  const { rows } = call;
  for (const [name, { nextState }] of call.collections) {
    const state = rows.get(indexStatePrefix + name) as IndexState | null;
    if (state !== null)
      rows.set(indexStatePrefix + name, nextState(state, { from: 0, to: sliceCount }));
  }
  for (const { from } of movesOf(data)) rows.set(indexStatePrefix + from, null);
  return null;
}
