/** Names the values of a file that its stored rows will lack. */
import { nearestWord, plainText } from '../../../base/text.ts';
import { isRecord } from '../../../definition/checks.ts';
import type { TableRow } from '../../../verifier/tables/batch.ts';
import { quoted } from '../../../verifier/tables/error.ts';
import { fieldOf, type SourceRow } from './choose.ts';
import { isBlank } from './readings.ts';
import type { RowOutcome, Trial } from './trial.ts';

/** As many as the command prints. */
const namedPathsMax = 1_000;

/** The rows that one call of the program takes. */
const trialRowCount = 1_024;
/** The sandboxes run these while the next rows are read. */
const runningTrialsMax = 4;

const shown = (value: unknown): string => plainText(JSON.stringify(value), 80);

/** Returns a function that warns once about each field that the schema drops, and once if it changes it. */
function lossReporter(note: (text: string) => void) {
  const named = new Set<string>();
  const isFirst = (name: string): boolean =>
    named.size < namedPathsMax && !named.has(name) && Boolean(named.add(name));
  const compare = (
    given: unknown,
    stored: unknown,
    line: number,
    path = '',
    others = (): string[] => [],
  ): void => {
    if (given === stored) return;
    if (isRecord(given) && isRecord(stored)) {
      const added = (): string[] =>
        Object.keys(stored).filter((name) => !Object.hasOwn(given, name));
      for (const [name, value] of Object.entries(given))
        compare(value, fieldOf(stored, name), line, path ? `${path}.${name}` : name, added);
      return;
    }
    if (Array.isArray(given) && Array.isArray(stored) && given.length === stored.length) {
      for (const [at, value] of given.entries()) compare(value, stored[at], line, `${path}[]`);
      return;
    }
    const isDropped = stored === undefined;
    if ((isBlank(given) && isBlank(stored)) || !isFirst(`${isDropped} ${path}`)) return;
    const start = `line ${line} has ${shown(given)}${path && ` in ${quoted(path)}`}`;
    const meant = nearestWord(plainText(path.slice(path.lastIndexOf('.') + 1), 80), others());
    const hint = meant === null ? '' : `; did you mean ${quoted(meant)}?`;
    note(
      isDropped
        ? `${start}, but the schema drops that field, so it is not imported${hint}`
        : `${start}, which the schema changes to ${shown(stored)}`,
    );
  };
  return (given: unknown, stored: unknown, line: number): void => compare(given, stored, line);
}

/**
 * Passes on the rows, and runs them all, because a schema can drop a field only in some kinds of rows.
 * @throws TableError TABLE_STEP_THREW
 */
export async function* reportingLosses(
  rows: AsyncIterable<SourceRow>,
  trial: Trial,
  note: (text: string) => void,
  onTried: (count: number) => void,
): AsyncGenerator<TableRow> {
  const report = lossReporter(note);
  const running: (readonly [SourceRow[], Promise<readonly RowOutcome[]>])[] = [];
  const waiting: SourceRow[] = [];
  let count = 0;
  const start = (some: SourceRow[]): void => {
    const outcomes = trial(some);
    // A failure is thrown later, when this trial is awaited.
    outcomes.catch(() => undefined);
    running.push([some, outcomes]);
  };
  const finishFirst = async (): Promise<void> => {
    const [some, outcomes] = running.shift()!;
    for (const [at, outcome] of (await outcomes).entries()) {
      if (outcome.kind === 'threw') throw outcome.error;
      if (outcome.kind === 'stored') report(some[at]!.value, outcome.value, some[at]!.line);
    }
    count += some.length;
    onTried(count);
  };
  for await (const row of rows) {
    yield { key: row.id, value: row.value, line: row.line };
    if (waiting.push(row) === trialRowCount) start(waiting.splice(0));
    if (running.length === runningTrialsMax) await finishFirst();
  }
  start(waiting);
  while (running.length > 0) await finishFirst();
}
