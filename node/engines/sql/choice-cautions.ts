/** The cautions about a submitter's choice of the reader and its options. */
import { oneLine } from '../../base/text.ts';
import { readerFeatures, type SqlVersions } from './features.ts';

/** These options change no cell, and the row order has its own check. The report shows the last two. */
const harmlessOptions = ['oneItem', 'allColumns', 'dialect', 'params'];

const untyped =
  'The query ran with version 1 of the SQL engine, which compares dates and booleans as strings and adds decimals in floating point. The current version can give a different result.';

export function choiceCautions(
  sql: SqlVersions & { readonly options: unknown },
): readonly string[] {
  const options = Object.entries(Object(sql.options)).filter(
    ([name]) => !harmlessOptions.includes(name),
  );
  const reading = `The submitter chose how the files were read, which can change the result: ${oneLine(JSON.stringify(Object.fromEntries(options)))}. Check that these options are right for the data.`;
  return [
    ...(readerFeatures(sql).typedColumns ? [] : [untyped]),
    ...(options.length > 0 ? [reading] : []),
  ];
}
