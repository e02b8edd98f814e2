/**
 * Checks the rows that an owner writes without the definition, and repairs the indexes afterward.
 *
 * The check surveys the table as the edit would leave it. Writers can change a row's entries until the edit runs,
 * so the edit carries no entries. It carries the marks of `marks.ts` instead, which take effect with its rows.
 * Lists are therefore refused, and never wrong, until the repair has ended, even if that is interrupted.
 */
import { joinBytes } from '../../../protocol/bytes.ts';
import { linesOfBytes, quoted, textAt } from '../../../protocol/table/row.ts';
import { valueOfLine } from '../../../protocol/table/trie/overlay.ts';
import { counted, plainText } from '../../base/text.ts';
import { indexStatePrefix, streamKey } from '../../definition/keys.ts';
import { collectionOfKey } from '../../definition/moves.ts';
import type { TableBatch } from '../../verifier/tables/batch.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { markerPrefix } from '../requests/request.ts';
import type { TableEdit } from '../tables/batches/request.ts';
import type { OpenedVersion } from '../typed/access.ts';
import { outlineIn } from '../typed/outline.ts';
import { type ScannedPage, scanPages } from '../typed/scan.ts';
import { emptyCensus, noteRow } from './census.ts';
import { type DeploymentTarget, migrate, wakeSchedule } from './deploy.ts';
import { marksOf } from './marks.ts';
import { planOf } from './plan.ts';
import { type Danger, type SurveyedProgram, surveyRows } from './survey.ts';

type LinePages = () => AsyncIterable<readonly string[]> | Iterable<readonly string[]>;

const reasonLengthMax = 600;

export function editRefused(reason: string): TableError {
  const message = `no row was written, because ${plainText(reason, reasonLengthMax)}`;
  return new TableError('TABLE_EDIT_REFUSED', message);
}

function dangerText({ kind, subject, example, rows }: Danger): string {
  if (kind === 'stranded') return `no operation could reach the row ${example}`;
  if (kind === 'erased') return `the schema has no field ${subject}, which is in ${example}`;
  if (kind === 'collision') return `two rows would have the key ${example}`;
  if (kind === 'duplicate') return `${example} would repeat a value of the unique index ${subject}`;
  return `the definition rejects ${counted(rows, 'row')} of ${subject} (${example})`;
}

/**
 * Surveys a table that consists of the lines `written` and `kept`. A written null deletes a row.
 * @throws TableError TABLE_EDIT_REFUSED
 */
export async function checkWritten(
  version: OpenedVersion,
  program: SurveyedProgram,
  written: LinePages,
  kept: LinePages = () => [],
): Promise<{ readonly collections: readonly string[]; readonly needsRepairs: boolean }> {
  const { outline } = program;
  const sources = outline.migrations?.flatMap(({ from }) => from ?? []) ?? [];
  const indexed = new Set([...Object.keys(outline.indexes), ...sources]);
  const collections = new Set<string>();
  const events = emptyCensus();
  const isRow = (line: string): boolean => {
    const key = textAt(line);
    const text = valueOfLine(line, quoted(key));
    const isStored = text !== 'null';
    if (isStored && key.startsWith(streamKey(''))) noteRow(events, outline, key, text);
    const isState = key.startsWith(indexStatePrefix);
    const name = isState ? key.slice(indexStatePrefix.length) : collectionOfKey(key).split('.')[0]!;
    const isBuiltIn = key.startsWith('_') || key.startsWith(markerPrefix);
    if (indexed.has(name)) collections.add(name);
    else if (isStored && !isBuiltIn && !outline.counters?.includes(name))
      throw editRefused(
        `no operation could reach the row ${quoted(key)}; a key has the form COLLECTION:ID, and an import operation adds that prefix`,
      );
    return isStored;
  };
  async function* editedPages(): AsyncGenerator<ScannedPage> {
    for await (const lines of written()) yield { lines: lines.filter(isRow) };
    for await (const lines of kept()) yield { lines };
  }
  const survey = await surveyRows({ ...version, editedPages }, program);
  for (const danger of survey.dangers.values())
    if (danger.kind !== 'stranded' || collections.has(danger.subject))
      throw editRefused(dangerText(danger));
  for (const [stream, key] of events.misshapen)
    throw editRefused(`the event ${key} does not have the shape of the stream ${stream}`);
  const { needsRepairs } = planOf(outline, outline, survey, true);
  return { collections: [...collections], needsRepairs };
}

function withInstalled<T>(
  version: OpenedVersion,
  use: (program: SurveyedProgram) => Promise<T>,
): Promise<T> {
  return version.withProgram(async (sandbox) =>
    use({ sandbox, outline: await outlineIn(version) }),
  );
}

/** Returns the batch with its marks. @throws TableError TABLE_EDIT_REFUSED */
export async function checkEdit(
  version: OpenedVersion,
  { batch, each }: TableEdit,
): Promise<TableBatch | null> {
  const isWhole = each === 'null';
  if (each !== null && !isWhole)
    throw editRefused(
      'a value for each row would also replace the indexes and ids of the definition',
    );
  if (batch === null) return null;
  // The last line of a key counts.
  const lines = new Map(linesOfBytes(batch.bytes).map((line) => [textAt(line), line]));
  async function* kept(): AsyncGenerator<readonly string[]> {
    if (isWhole) return;
    for await (const page of scanPages(version))
      yield page.lines.filter((line) => !lines.has(textAt(line)));
  }
  const edited = { ...version, rowCount: lines.size + (isWhole ? 0 : version.rowCount) };
  const { collections, needsRepairs } = await withInstalled(version, (program) =>
    checkWritten(edited, program, () => [[...lines.values()]], kept),
  );
  // An export with its indexes replaces whatever writers do meanwhile, so it stays right.
  const isExported = (name: string): boolean =>
    isWhole && !needsRepairs && lines.get(indexStatePrefix + name)?.endsWith('}]') === true;
  const marks = await marksOf(collections.filter((name) => !isExported(name)));
  if (marks === null) return batch;
  return {
    ...batch,
    bytes: joinBytes([batch.bytes, marks.bytes]),
    count: batch.count + marks.count,
  };
}

/** @param version - The version of the edit, or a later one. */
export async function repairEdit(
  target: Omit<DeploymentTarget, 'install'>,
  version: OpenedVersion,
): Promise<void> {
  const survey = await withInstalled(version, (program) =>
    migrate(target, null, version, program, program.outline, {}),
  );
  await wakeSchedule(target.access, survey);
}
