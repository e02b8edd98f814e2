/** Compares the verified rows of a version with what a program needs, by running its `$inspect` on this computer. */
import { quoted } from '../../../protocol/table/row.ts';
import type { RowFindings } from '../../definition/inspect.ts';
import { indexStatePrefix, settingsKey, textHash } from '../../definition/keys.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import type { TableSandbox } from '../../program/local-table.ts';
import type { OpenedVersion } from '../typed/access.ts';
import { emptyCensus, noteRow, type RowCensus } from './census.ts';
import { inspectVersion, type SurveyMemory } from './inspect.ts';
import type { RepairKind } from './pieces.ts';

export type SurveyedProgram = {
  readonly sandbox: TableSandbox;
  readonly outline: DefinitionOutline;
};

export type DangerKind =
  | 'stranded'
  | 'erased'
  | 'displaced'
  | 'duplicate'
  | 'collision'
  | NonNullable<RowFindings['failedAt']>;

/** `subject` names a collection, a field or an index. `example` is about one of the rows. */
export type Danger = {
  readonly kind: DangerKind;
  readonly subject: string;
  readonly example: string;
  rows: number;
};

export type RowSurvey = {
  readonly dangers: Map<string, Danger>;
  /** How many more dangers can be listed. */
  dangersLeft: number;
  /** How many rows each migration changes, by its number. */
  readonly migrated: number[];
  /** The indexes that are not right and complete, as COLLECTION.INDEX, each with a key that shows that, if any. */
  readonly indexes: Map<string, string | null>;
  /** Those of `indexes` that the program itself knows to be incomplete. */
  readonly incomplete: Set<string>;
  readonly census: RowCensus;
  /** How many rows of each collection lack a default. */
  readonly defaulted: Map<string, number>;
  /** For each pair `FROM INTO` of a present and a future collection, the key of one row. */
  readonly routes: Map<string, string>;
  /** Whether the table has the index state of a former collection, so that its move is pending. */
  isMovePending: boolean;
  /** How many index entries belong to no declared index. */
  oldEntryCount: number;
};

/** The replacement of an installed definition. */
export type ProgramChange = {
  readonly version: OpenedVersion;
  readonly installed: SurveyedProgram;
  /** False if the installed program has runtime 2, which lacks `$inspect` and `$migrate`. */
  readonly canInspect: boolean;
  readonly next: SurveyedProgram;
  /** The survey with the next program. */
  readonly survey: RowSurvey;
};

export type SurveyOptions = {
  readonly memory?: SurveyMemory;
  /** Gets the keys that need `$migrate`, once for each share of the table. */
  readonly repair?: (keys: readonly string[], kind: RepairKind) => Promise<void>;
  readonly onProgress?: (done: number, total: number) => void;
  /** A larger table is read several times, for one *share* of its rows each, which bounds the memory. */
  readonly rowsPerShare?: number;
};

/** What is known about the rows of one share. */
type ShareRows = {
  /** The entries that the rows should have. */
  readonly wanted: Map<string, { readonly key: string; readonly id: string }>;
  /** The stored entries, with the JSON of their ids. */
  readonly stored: Map<string, string>;
  /** The new keys of moving rows, and the keys of all other rows, if the program has any move. */
  readonly taken: Set<string> | null;
  readonly repairs: Set<string>;
};

const rowsPerShareDefault = 2_000_000;
/** A schema with a record can give each row another path. Stranded rows do not count, as they may only warn. */
const dangerCountMax = 50;
const keyPattern = /^([A-Za-z][A-Za-z\d]*)(\.[A-Za-z\d]+)?:/;

/** Ignores the characters of escapes, so that a row's key and the id in its entries have the same share. */
const shareOf = (id: string, count: number): number =>
  (textHash(id.replace(/[%25F/]/g, '')) >>> 8) % count;

const nameOf = (key: string): string => key.slice(0, key.indexOf(':'));

function addDanger(survey: RowSurvey, kind: DangerKind, subject: string, example: string): void {
  const { dangers } = survey;
  const name = `${kind} ${subject}`;
  if (dangers.has(name)) dangers.get(name)!.rows++;
  else if (kind === 'stranded' || survey.dangersLeft-- > 0)
    dangers.set(name, { kind, subject, example, rows: 1 });
}

function addFindings(survey: RowSurvey, share: ShareRows, key: string, found: RowFindings): void {
  const { migrations = [], to = key, entries = [], id, unknownField, incomplete = [] } = found;
  const name = key === settingsKey ? 'settings' : nameOf(to);
  if (found.isStranded) addDanger(survey, 'stranded', name, key);
  if (unknownField !== undefined) {
    const path = unknownField.map((part) => (typeof part === 'number' ? '*' : part));
    addDanger(survey, 'erased', [name, ...path].join('.'), key);
  }
  // A row with a field that the schema lacks probably needs a rename, which also ends the mismatch.
  const isExplained = unknownField !== undefined && found.failedAt === 'schema';
  if (found.mismatch !== undefined && !isExplained)
    addDanger(survey, found.failedAt!, name, found.mismatch);
  if (found.displacedField !== undefined)
    addDanger(survey, 'displaced', `${nameOf(key)}.${found.displacedField}`, key);
  if (!found.isStranded && !key.startsWith('_')) survey.routes.set(`${nameOf(key)} ${name}`, key);
  if (share.taken?.has(to)) addDanger(survey, 'collision', name, to);
  share.taken?.add(to);
  const subjectOf = (index: string): string => `${key.slice(indexStatePrefix.length)}.${index}`;
  for (const subject of incomplete.map(subjectOf)) {
    survey.incomplete.add(subject);
    if (!survey.indexes.has(subject)) survey.indexes.set(subject, null);
  }
  if (found.lacksDefaults) survey.defaulted.set(name, (survey.defaulted.get(name) ?? 0) + 1);
  for (const number of migrations) survey.migrated[number] = (survey.migrated[number] ?? 0) + 1;
  if (migrations.length > 0 || found.lacksDefaults) share.repairs.add(key);
  for (const entry of entries) {
    const other = share.wanted.get(entry);
    if (other !== undefined && other.id !== id)
      addDanger(survey, 'duplicate', nameOf(entry), `${other.key} and ${key}`);
    share.wanted.set(entry, { key, id: id! });
  }
}

function compareEntries(survey: RowSurvey, share: ShareRows, { indexes }: DefinitionOutline): void {
  const { wanted, stored, repairs } = share;
  const addWrong = (entry: string, key: string): void => {
    repairs.add(key);
    const [name, index] = nameOf(entry).split('.') as [string, string];
    const isDeclared = Object.hasOwn(indexes, name) && indexes[name]!.includes(index);
    if (!isDeclared) survey.oldEntryCount++;
    else if (!survey.indexes.get(nameOf(entry))) survey.indexes.set(nameOf(entry), key);
  };
  for (const [entry, { key, id }] of wanted)
    if (stored.get(entry) === quoted(id)) stored.delete(entry);
    else addWrong(entry, key);
  // The row that should have a unique entry may be deleted before its repair.
  for (const entry of stored.keys()) addWrong(entry, entry);
}

function emptySurvey(): RowSurvey {
  return {
    dangers: new Map(),
    dangersLeft: dangerCountMax,
    migrated: [],
    indexes: new Map(),
    incomplete: new Set(),
    census: emptyCensus(),
    defaulted: new Map(),
    routes: new Map(),
    isMovePending: false,
    oldEntryCount: 0,
  };
}

export async function surveyRows(
  version: OpenedVersion,
  program: SurveyedProgram,
  { rowsPerShare = rowsPerShareDefault, memory, ...options }: SurveyOptions = {},
): Promise<RowSurvey> {
  const { outline } = program;
  const sources = new Set(outline.migrations?.flatMap(({ from }) => from ?? []));
  const isCollection = (name: string): boolean => Object.hasOwn(outline.indexes, name);
  const shareCount = Math.max(1, Math.ceil(version.rowCount / rowsPerShare));
  const survey = emptySurvey();
  let done = 0;

  /** Returns whether the program must inspect the row. */
  const sortRow = (share: ShareRows, number: number, key: string, value: string): boolean => {
    if (key.startsWith(indexStatePrefix)) {
      survey.isMovePending ||= sources.has(key.slice(indexStatePrefix.length));
      return number === 0 && isCollection(key.slice(indexStatePrefix.length));
    }
    const [start, name, index] = keyPattern.exec(key) ?? [];
    if (start === undefined) return number === 0 && key === settingsKey;
    const idOf = (): string =>
      index === undefined ? key.slice(start.length) : `${JSON.parse(value)}`;
    if (shareCount > 1 && shareOf(idOf(), shareCount) !== number) return false;
    if (index !== undefined && (isCollection(name!) || sources.has(name!)))
      share.stored.set(key, value);
    return index === undefined;
  };

  for (let number = 0; number < shareCount; number++) {
    const share: ShareRows = {
      wanted: new Map(),
      stored: new Map(),
      taken: sources.size > 0 ? new Set() : null,
      repairs: new Set(),
    };
    await inspectVersion(version, program.sandbox, memory, {
      isInspected: (key, value) => {
        if (number === 0) noteRow(survey.census, outline, key, value);
        return sortRow(share, number, key, value);
      },
      add: (key, found) => addFindings(survey, share, key, found),
      onPage: (lineCount) =>
        options.onProgress?.(Math.floor((done += lineCount) / shareCount), version.rowCount),
    });
    compareEntries(survey, share, outline);
    const isInPlace = !survey.isMovePending && survey.indexes.size + survey.oldEntryCount === 0;
    await options.repair?.([...share.repairs], isInPlace ? 'inPlace' : 'any');
  }
  return survey;
}
