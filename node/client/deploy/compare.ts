/**
 * Finds what would change for callers if another program replaced the installed one.
 *
 * The text of a function does not identify it: it can call helpers, and a bundler renames its variables. So both
 * programs run on this computer, and their results are compared. That also works for programs of earlier releases.
 * This file compares migrations and settings, `changed-indexes.ts` the indexes, `changed-callers.ts` the ids, and
 * `changed-schedule.ts` the waiting calls.
 */
import { counted } from '../../base/text.ts';
import { indexStatePrefix, settingsKey } from '../../definition/keys.ts';
import { collectionOfKey } from '../../definition/moves.ts';
import type { DefinitionOutline } from '../../definition/outline.ts';
import { sortedText } from '../../definition/stored.ts';
import type { OpenedVersion } from '../typed/access.ts';
import { nullIfCallFailed } from '../typed/errors.ts';
import { askWithRows, readRows } from '../typed/reads.ts';
import { callerDangers } from './changed-callers.ts';
import { indexDangers, wrongIndexes } from './changed-indexes.ts';
import { scheduleDangers } from './changed-schedule.ts';
import type { SurveyMemory } from './inspect.ts';
import { firstKeys } from './pieces.ts';
import type { DeploymentPlan } from './plan.ts';
import { type ProgramChange, type RowSurvey, type SurveyedProgram, surveyRows } from './survey.ts';

type FoundChanges = Pick<DeploymentPlan, 'steps' | 'dangers'>;
type RowsByKey = Readonly<Record<string, unknown>>;

/** Some rows as the operations of a program see them, under their final keys. Null if it cannot read one. */
async function rowsAsSeen(
  version: OpenedVersion,
  { sandbox }: SurveyedProgram,
  rows: RowsByKey,
): Promise<RowsByKey | null> {
  const texts = new Map(Object.entries(rows).map(([key, row]) => [key, JSON.stringify(row)]));
  const written = new Map<string, string>();
  const line = { key: '$migrate', message: [...texts.keys()] };
  const isRow = ([key, text]: [string, string]): boolean =>
    text !== 'null' && !key.startsWith(indexStatePrefix) && !collectionOfKey(key).includes('.');
  return askWithRows(version, sandbox, [line], texts, written).then(() => {
    const seen = [...new Map([...texts, ...written])].filter(isRow);
    return Object.fromEntries(seen.map(([key, text]) => [key, JSON.parse(text)]));
  }, nullIfCallFailed);
}

/**
 * Operations have seen rows in their migrated form. Returns the key of a row that the new program would read
 * differently if that form were stored. The installed program cannot write another such row later.
 */
async function undoneRow(change: ProgramChange, keys: readonly string[]): Promise<string | null> {
  const { version, installed, next } = change;
  const values = await readRows(version, keys);
  const stored = Object.fromEntries(keys.map((key, at) => [key, values[at]]));
  const seen = await rowsAsSeen(version, installed, stored);
  const nextText = async (rows: RowsByKey): Promise<string> =>
    sortedText(await rowsAsSeen(version, next, rows));
  if (seen !== null) {
    const text = await nextText(stored);
    // Several rows can fail together by exceeding a limit.
    if ((text !== 'null' || keys.length === 1) && text === (await nextText(seen))) return null;
  }
  if (keys.length === 1) return seen === null ? null : keys[0]!;
  const middle = keys.length >> 1;
  return (await undoneRow(change, keys.slice(0, middle))) ?? undoneRow(change, keys.slice(middle));
}

/** Surveys the rows with the installed program, if they could have anything that it has yet to store. */
async function unfinishedWork(change: ProgramChange, pages: SurveyMemory['pages']) {
  const { version, installed, survey } = change;
  const dangers: string[] = [];
  const repair = async (keys: readonly string[]): Promise<void> => {
    for (let at = 0; at < keys.length && dangers.length === 0; ) {
      const piece = firstKeys(keys, at);
      at += piece.length;
      const key = await undoneRow(change, piece);
      if (key !== null)
        dangers.push(
          `the installed program reads ${key} with a migration or a default that has not been stored, and the new program would undo that; deploy the installed definition again first, or keep that migration or default`,
        );
    }
  };
  const isNeeded =
    installed.outline.migrations?.length || survey.defaulted.size || wrongIndexes(change).length;
  const memory = { pages, findings: new Map() };
  const own =
    change.canInspect && isNeeded ? await surveyRows(version, installed, { repair, memory }) : null;
  return { dangers, wrongAlready: own?.indexes ?? new Map() };
}

/** Settings that were never stored are read as an empty object, so they follow the defaults of each program. */
async function settingsChanges(change: ProgramChange): Promise<FoundChanges> {
  const { version, installed, next, survey } = change;
  if (survey.census.hasSettings) return { steps: [], dangers: [] };
  const defaultsIn = async (program: SurveyedProgram): Promise<string> =>
    sortedText((await rowsAsSeen(version, program, { [settingsKey]: {} }))?.[settingsKey] ?? null);
  const before = change.canInspect ? await defaultsIn(installed) : '{}';
  const after = await defaultsIn(next);
  if (before === after || before === 'null') return { steps: [], dangers: [] };
  if (after !== 'null')
    return { steps: [`change the default settings from ${before} to ${after}`], dangers: [] };
  if (before === '{}' && installed.outline.shapes?.settings === undefined)
    return { steps: ['refuse the calls that read the settings, until they are set'], dangers: [] };
  const danger =
    'the table runs on the defaults of its settings, but a new setting has none; give it a default';
  return { steps: [], dangers: [danger] };
}

/** Events are read as they are stored, and no migration changes them. */
export function streamDangers(
  version: OpenedVersion,
  { rules: before, shapes: oldShapes }: DefinitionOutline,
  { rules: after, shapes }: DefinitionOutline,
  survey: RowSurvey,
): string[] {
  const removed = [...survey.census.streams].flatMap(([name, lastMs]) => {
    const lifetimeMs = before === undefined ? Infinity : before.streams[name];
    const isKept = after === undefined || Object.hasOwn(after.streams, name);
    if (isKept || lifetimeMs === undefined || lastMs + lifetimeMs < version.timeMs) return [];
    return `the stream ${name} is no longer declared, but followers may not have read its last events; keep it until they have expired, for which you can shorten its lifetimeMs`;
  });
  const reshaped = [...survey.census.misshapen]
    .filter(([name]) => sortedText(oldShapes?.events[name]) !== sortedText(shapes?.events[name]))
    .map(
      ([name, key]) =>
        `the stored event ${key} does not have the new shape of the stream ${name}; emit to a stream with a new name, or let the schema describe both shapes`,
    );
  return [...removed, ...reshaped];
}

/** Operations rely on the index state of a collection to know that it has rows, which counters and edits lack. */
function statelessDangers({ installed, next, survey }: ProgramChange): string[] {
  return [...survey.routes.keys()].flatMap((route) => {
    const [from, into] = route.split(' ') as [string, string];
    const isUnseen = from !== into && !survey.census.states.has(from);
    if (installed.outline.counters?.includes(from))
      return from !== into || next.outline.indexes[into]?.length
        ? `the counters ${from} cannot become rows of ${into}; keep them, and move their values with a transaction`
        : [];
    return isUnseen &&
      Object.hasOwn(installed.outline.indexes, from) &&
      into in next.outline.indexes
      ? `all rows of ${from} come from edits, so operations would miss them while they move; first run \`anwansi table call TABLE reindex '{"collection":"${from}"}'\``
      : [];
  });
}

/** @param before - The outline of the installed program, which must be a definition. */
export function comparePrograms(
  version: OpenedVersion,
  before: DefinitionOutline,
  next: SurveyedProgram,
  survey: RowSurvey,
  { isDevelopment = false, memory }: { isDevelopment?: boolean | undefined; memory: SurveyMemory },
): Promise<FoundChanges> {
  return version.withProgram(async (sandbox) => {
    const canInspect = (await version.runtime()) > 2;
    const change = { version, installed: { sandbox, outline: before }, next, survey, canInspect };
    const unfinished = await unfinishedWork(change, memory.pages);
    const settings = await settingsChanges(change);
    const outside = [...survey.census.outOfBounds].map(
      ([name, count]) =>
        `leave ${counted(count, 'counter')} of ${name} out of bounds; additions that lead further out are refused`,
    );
    const dangers = [
      ...(await callerDangers(change, isDevelopment)),
      ...unfinished.dangers,
      ...(await indexDangers(change, unfinished.wrongAlready)),
      ...settings.dangers,
      ...streamDangers(version, before, next.outline, survey),
      ...statelessDangers(change),
      ...(await scheduleDangers(change)),
    ];
    return { steps: [...settings.steps, ...outside], dangers };
  });
}
