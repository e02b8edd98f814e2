/** The cautions about a query that its receipt alone shows, whether it ran as one job or in stages. */
import { mark } from '../../../../../protocol/assert.ts';
import { oneLine } from '../../../../base/text.ts';
import { readerFeatures } from '../../../../sql/features.ts';
import { lowerQuery } from '../../../../sql/planner/lower.ts';
import { parseQuery } from '../../../../sql/planner/parse.ts';
import type { SqlQuestion } from '../../../../sql/question.ts';
import type { SqlTable } from '../../../../sql/table.ts';

/** These options change no cell, and the row order has its own check. The report shows the last two. */
const harmlessOptions = ['oneItem', 'allColumns', 'dialect', 'params'];

const unplanned =
  'The job does not match the plan of any query that this verifier can show, so its result may answer a different question.';
const untyped =
  'The query ran with version 1 of the SQL engine, which compares dates and booleans as strings and adds decimals in floating point. The current version can give a different result.';

/** @see spec/protocol/stages.md I21 */
export function queryCautions(
  sql: SqlQuestion,
  tables: readonly SqlTable[] = [sql.input, ...sql.linked],
): readonly string[] {
  mark('I21');
  if (sql.query === null) return [unplanned];
  const query = parseQuery(sql.query, sql);
  const options = Object.entries(Object(sql.options)).filter(
    ([name]) => !harmlessOptions.includes(name),
  );
  const reading = `The submitter chose how the files were read, which can change the result: ${oneLine(JSON.stringify(Object.fromEntries(options)))}. Check that these options are right for the data.`;
  const { warnings, differences } = lowerQuery(query, tables, sql.options, sql);
  return [
    ...(readerFeatures(sql).typedColumns ? [] : [untyped]),
    ...(options.length > 0 ? [reading] : []),
    ...[...warnings, ...differences].map(commandCaution),
  ];
}

/** Repeats a warning of the command `sql`, whose advice is meant for the submitter. */
export function commandCaution(warning: string): string {
  return `The query has a warning for its submitter: ${oneLine(warning)}.`;
}
