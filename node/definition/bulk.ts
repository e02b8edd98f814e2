/**
 * The `step` of a definition: bulk operations, imports, the building of indexes, and the end of moves.
 *
 * A writer's messages arrive in round 1, and an author's code sees only rows of its collection there. All
 * messages of round 2 come from this file, and go to an index entry, an index state or the settings.
 *
 * A step cannot read the settings, so a writer's message *claims* their value. The claim is sent to the real
 * row, whose refusal in round 2 fails the whole batch.
 */
import { fromStored, toStored } from './bigints.ts';
import { hasOnly, taking } from './checks.ts';
import {
  type CollectionRules,
  type EntryKeys,
  type IndexState,
  moveEntries,
  type SliceRange,
} from './indexes.ts';
import { parserOf, type ValueParser } from './inputs.ts';
import { indexStatePrefix, settingsKey, sliceCount, sliceOf } from './keys.ts';
import { pendingMoveText } from './list.ts';
import { movesOf } from './migrations.ts';
import { collectionOfKey, moveAt } from './moves.ts';
import { type Refuser, refusalText } from './refusals.ts';
import { settingsRules } from './rows.ts';
import type { RunningCall } from './runtime.ts';
import { type StoredText, sorted } from './stored.ts';
import type { DataDeclaration, TableDefinition, TableOperation } from './types.ts';
import { takenText, unbuiltText } from './upkeep.ts';

/** The context that the runtime gives to `step`. It is one object for all messages of a call. */
type PlainStepContext = {
  readonly key: string;
  readonly from: { readonly writer: string };
  readonly timeMs: number;
  readonly round: number;
  readonly isEach: boolean;
  readonly send: (key: string, message: unknown) => void;
  readonly refuse: (reason: string) => never;
};
export type PlainStep = (row: unknown, message: unknown, context: PlainStepContext) => unknown;

type BulkOperation = TableOperation & { readonly parse: ValueParser };
/** What the equal messages of a call have in common, once they are checked. */
type CheckedClaim = {
  readonly operation: BulkOperation;
  /** The JSON of the claimed settings. */
  readonly text: string | null;
  readonly settings: unknown;
  readonly input: unknown;
};
type StepHandler = (state: StepState, row: unknown, message: Record<string, unknown>) => unknown;

type StepState = {
  readonly data: DataDeclaration;
  readonly collections: ReadonlyMap<unknown, CollectionRules>;
  readonly operations: ReadonlyMap<unknown, BulkOperation>;
  readonly parseSettings: ValueParser;
  readonly refuse: Refuser;
  readonly textOf: StoredText;
  context: PlainStepContext;
  /** The last claim that this call has sent for each collection. */
  sent: Map<string, CheckedClaim>;
  /** The messages for each row are equal, so only the first one of a call chooses its handler. */
  onEach: StepHandler | null;
  /** What `run` gets. A new object for each row would cost more than a typical operation. */
  readonly given: Record<string, unknown>;
  hasSentSlices: boolean;
  /** A refusal of a bulk operation, which an author's `catch` must not undo. */
  failure: Error | null;
};

/** The message to the entry of a unique index, which only the row that has it may remove. */
type UniqueChange = readonly [id: string, isAdded: boolean];

const noEntries: EntryKeys = [];
const nothing = (): null => null;
const removal = {};
const remove = taking(0, 'remove', () => removal);
const bulkFields = ['bulk', 'settings', 'input'];
const reindexFields = ['reindex', 'from', 'to'];
const endMovesFields = ['endMoves'];

export function checkAllowed({ allow }: TableOperation, caller: object, refuse: Refuser): void {
  if (allow!(caller) !== true) refuse('not-allowed', 'this writer may not run the operation');
}

/** The rows of a call share the settings and the input, so a change would depend on how the batch is split. */
export function frozen<T>(value: T): T {
  if (typeof value !== 'object' || value === null || Object.isFrozen(value)) return value;
  for (const part of Object.values(Object.freeze(value))) frozen(part);
  return value;
}

function checkedClaim(
  { context, parseSettings, refuse, textOf }: StepState,
  operation: BulkOperation,
  { settings: copy = null, input }: Record<string, unknown>,
): CheckedClaim {
  const text = textOf(copy);
  const settings = parseSettings(sorted(copy));
  checkAllowed(operation, { writer: context.from.writer, settings }, refuse);
  const parsed = context.isEach ? operation.parse(sorted(input)) : null;
  return { operation, text, settings: frozen(settings), input: frozen(parsed) };
}

/** Returns the row to store. That is the stored one if the operation skips it. */
function bulkResult(
  state: StepState,
  rules: CollectionRules,
  { operation, settings, input }: CheckedClaim,
  id: string,
  stored: unknown,
): unknown {
  const { textOf, given } = state;
  const { key, from, timeMs } = state.context;
  const { bigints } = rules;
  const json = rules.readJson(key, stored);
  const text = textOf(json);
  const row = bigints === null ? json : fromStored(json, bigints);
  given.id = rules.ids.idOf(id);
  given.row = row;
  given.settings = settings;
  given.writer = from.writer;
  given.timeMs = timeMs;
  const result = operation.run!(given, input);
  if (state.failure !== null) throw state.failure;
  if (result === removal) return null;
  const changed = bigints === null ? result : toStored(result, bigints);
  // The operation may have changed the row in place.
  if (result === row && textOf(changed) === text) return stored;
  return rules.parse(key, changed, () => (json === stored ? JSON.parse(text!) : stored));
}

function importedRow(state: StepState, rules: CollectionRules, given: unknown, stored: unknown) {
  const { key } = state.context;
  const row = rules.parse(key, given, nothing);
  const isOther = stored !== null && state.textOf(rules.upgrade(key, stored)) !== state.textOf(row);
  return isOther ? state.refuse('row-exists', key) : row;
}

function sendChanges(
  { context: { send } }: StepState,
  { isUnique }: CollectionRules,
  id: string,
  before: EntryKeys,
  after: EntryKeys,
): void {
  moveEntries(id, before, after, (key, value, at) =>
    send(key, isUnique[at] ? ([id, value !== null] satisfies UniqueChange) : value),
  );
}

function changeRow(state: StepState, row: unknown, message: Record<string, unknown>): unknown {
  const { refuse } = state;
  const { key, isEach, send } = state.context;
  const operation = state.operations.get(message.bulk);
  // Lines could choose the rows of a bulk operation, or visit one twice.
  if (operation?.kind !== (isEach ? 'bulk' : 'import'))
    return refuse('unknown-operation', 'expected a bulk operation for each row, or an import');
  const name = operation.collection ?? collectionOfKey(key);
  const rules = state.collections.get(name) ?? refuse('invalid-input', 'expected a collection');
  const { sources } = rules.moves;
  const id = rules.ids.textOfKey(key);
  // While no row has moved yet, no claim is sent.
  if (id === null && isEach && sources.length > 0 && sources.includes(collectionOfKey(key)))
    refuse('index-incomplete', pendingMoveText(collectionOfKey(key), name));
  if (id === null) return isEach ? row : refuse('invalid-input', `expected an id of ${name}`);
  const sent = state.sent.get(name);
  const isSent =
    sent?.operation === operation &&
    (isEach || sent.text === state.textOf(message.settings ?? null));
  const claim = isSent ? sent : checkedClaim(state, operation, message);

  // An index function gets a copy, because it may change its argument.
  const { hasIndexes, sortedCopy } = rules;
  const before = hasIndexes && row !== null ? rules.storedEntries(id, sortedCopy(row)) : noEntries;
  const changed = isEach
    ? bulkResult(state, rules, claim, id, row)
    : importedRow(state, rules, message.input, row);
  if (hasIndexes) sendChanges(state, rules, id, before, rules.entriesFor(id, sortedCopy(changed)));
  if (!isSent) {
    send(settingsKey, claim.text);
    send(indexStatePrefix + name, null);
    for (const from of sources) send(indexStatePrefix + from, name);
    // A refusal drops what its message has sent, so this comes after everything that can refuse.
    state.sent.set(name, claim);
  }
  return changed;
}

const isSliceBound = (bound: unknown): bound is number =>
  Number.isInteger(bound) && (bound as number) >= 0 && (bound as number) <= sliceCount;

/** Returns the row to store. Entries follow from the stored row, so it gets its defaults if an index needs one. */
function sendEntries(state: StepState, rules: CollectionRules, id: string, stored: unknown) {
  const row = rules.readJson(state.context.key, stored);
  const entries = rules.entriesFor(id, rules.sortedCopy(row));
  sendChanges(state, rules, id, noEntries, entries);
  if (row === stored) return stored;
  const withoutDefaults = rules.storedEntries(id, rules.sortedCopy(stored));
  return entries.every((entry, at) => entry === withoutDefaults[at]) ? stored : row;
}

/** All entries of the slices delete themselves, and their rows send the right ones again. */
function reindex(state: StepState, row: unknown, message: Record<string, unknown>): unknown {
  const { key, isEach, send } = state.context;
  const { reindex: name, from, to } = message;
  const rules = state.collections.get(name);
  // Only a message that reaches every row can complete an index.
  if (!isEach || rules === undefined || !isSliceBound(from) || !isSliceBound(to))
    return state.refuse('invalid-input', 'expected a collection and its slices, for each row');
  const isInSlices = (id: string): boolean => {
    const slice = to - from === sliceCount ? 0 : sliceOf(id);
    return slice >= from && slice < to;
  };
  if (key === indexStatePrefix + name) return rules.nextState(row as IndexState, { from, to });
  if (key.startsWith(`${name}.`)) return typeof row === 'string' && !isInSlices(row) ? row : null;
  const id = rules.ids.textOfKey(key);
  if (id === null) return row;
  const kept = isInSlices(id) ? sendEntries(state, rules, id, row) : row;
  // If all rows came from an edit, there is no state that round 1 could reach.
  if (!state.hasSentSlices) send(indexStatePrefix + name, { from, to });
  state.hasSentSlices = true;
  return kept;
}

/** Deletes the index states of all former collections. A row that has yet to move fails the whole batch. */
function endMoves({ context, refuse, data }: StepState, row: unknown): unknown {
  const { key, isEach } = context;
  if (!isEach) return refuse('invalid-input', 'expected endMoves for each row');
  if (moveAt(data, key, row) !== undefined) refuse('index-incomplete', `${key} has yet to move`);
  return movesOf(data).some(({ from }) => key === indexStatePrefix + from) ? null : row;
}

function deliver(
  { context, collections, textOf }: StepState,
  row: unknown,
  message: unknown,
): unknown {
  const { key, refuse } = context;
  if (key === settingsKey)
    return textOf(row) === message ? row : refuse('the table has other settings');
  if (Array.isArray(message)) {
    const [id, isAdded] = message as unknown as UniqueChange;
    if (row === null || row === id) return isAdded ? id : null;
    return isAdded ? refuse(refusalText('row-exists', takenText(key, id, row))) : row;
  }
  if (!key.startsWith(indexStatePrefix)) return message;
  const name = key.slice(indexStatePrefix.length);
  const incomplete = (text: string): never => refuse(refusalText('index-incomplete', text));
  if (typeof message === 'string')
    return row === null ? null : incomplete(pendingMoveText(name, message));
  const { nextState, indexNames, isUnique } = collections.get(name)!;
  if (message !== null) return nextState((row as IndexState | null) ?? {}, message as SliceRange);
  const next = nextState(row as IndexState | null);
  const open = indexNames.find((index, at) => isUnique[at] && next[index]!.built < sliceCount);
  return open === undefined ? next : incomplete(unbuiltText(name, open));
}

function handlerOf({ refuse }: StepState, message: unknown): StepHandler {
  if (hasOnly(message, bulkFields)) return changeRow;
  if (hasOnly(message, reindexFields)) return reindex;
  if (hasOnly(message, endMovesFields)) return endMoves;
  return refuse('invalid-input', 'expected { bulk, settings, input } or { reindex, from, to }');
}

export function stepOf(call: RunningCall, { data, operations }: TableDefinition): PlainStep {
  const { collections, runtime } = call;
  /** A line is refused alone. A message for each row is atomic, so its refusal fails the batch. */
  const refuse: Refuser = (code, text) => {
    if (!state.context.isEach) return state.context.refuse(refusalText(code, text));
    state.failure ??= new Error(`refused with ${refusalText(code, text)}`);
    throw state.failure;
  };
  const state: StepState = {
    data,
    collections,
    operations: new Map(
      Object.entries(operations)
        .filter(([, { kind }]) => kind === 'bulk' || kind === 'import')
        .map(([name, one]) => [
          name,
          { ...one, parse: parserOf(one.input, 'input', 'invalid-input', refuse, runtime.copy) },
        ]),
    ),
    parseSettings: settingsRules(data, refuse, runtime).read,
    refuse,
    textOf: runtime.storedText,
    context: null as never,
    sent: new Map(),
    onEach: null,
    given: { refuse: taking(2, 'refuse', refuse), remove },
    hasSentSlices: false,
    failure: null,
  };
  const step: PlainStep = (row, message, context) => {
    if (context !== state.context) {
      const sent = new Map();
      Object.assign(state, { context, sent, onEach: null, hasSentSlices: false, failure: null });
      call.onRefusal = refuse;
    }
    if (context.round > 1) return deliver(state, row, message);
    const handle = context.isEach
      ? (state.onEach ??= handlerOf(state, message))
      : handlerOf(state, message);
    return handle(state, row, message as Record<string, unknown>);
  };
  // See `step.js`. Only copies of a message for each row reach an author's code.
  return Object.assign(step, { [Symbol.for('anwansi:keeps-messages')]: true });
}
