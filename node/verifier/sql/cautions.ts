/** The cautions about a query that its receipt alone shows, whether it ran as one job or in stages. */
import { mark } from '../../../protocol/assert.ts';
import { oneLine } from '../../base/text.ts';
import { choiceCautions } from '../../engines/sql/choice-cautions.ts';
import { lowerQuery } from '../../engines/sql/planner/lower.ts';
import { parseQuery } from '../../engines/sql/planner/parse.ts';
import type { SqlQuestion } from '../../engines/sql/question.ts';
import type { SqlTable } from '../../engines/sql/table.ts';

const unplanned =
  'The job does not match the plan of any query that this verifier can show, so its result may answer a different question.';

/** @see spec/protocol/stages.md I21 */
export function queryCautions(
  sql: SqlQuestion,
  tables: readonly SqlTable[] = [sql.input, ...sql.linked],
): readonly string[] {
  mark('I21');
  if (sql.query === null) return [unplanned];
  const query = parseQuery(sql.query, sql);
  const { warnings, differences } = lowerQuery(query, tables, sql.options, sql);
  return [...choiceCautions(sql), ...[...warnings, ...differences].map(commandCaution)];
}

/** Repeats a warning of the command `sql`, whose advice is meant for the submitter. */
export function commandCaution(warning: string): string {
  return `The query has a warning for its submitter: ${oneLine(warning)}.`;
}
