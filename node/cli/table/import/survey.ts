/** The first pass over the rows of an import: it takes a sample, and tells an export from a file with plain ids. */
import { counted } from '../../../base/text.ts';
import { mayImport } from '../../../client/typed/import/exported.ts';
import type { PreparedImport } from '../../../client/typed/import/prepare.ts';
import { isRecord } from '../../../definition/checks.ts';
import { indexStatePrefix } from '../../../definition/keys.ts';
import type { TableRow } from '../../../verifier/tables/batch.ts';
import { quoted } from '../../../verifier/tables/error.ts';
import type { ImportSource } from './source.ts';

/** Four for each of the most columns that the reader accepts. */
const cellClassesMax = 8_000;
/** Beyond this length of its JSON, a sample takes only the first row of each class. */
const sampleLengthMax = 2 ** 21;
/** Enough to name the collections of any export. */
const namedCollectionsMax = 64;

/** Looks at every key of a file. An export has the state of an index, or only keys of this definition. */
function keyCensus({ collection, indexes, idOfKey, isFormer }: PreparedImport) {
  const otherRows = new Map<string, number>();
  const counts = { own: 0, former: 0, internal: 0, plain: 0 };
  let hasIndexState = false;
  let prefixed: string | undefined;
  const add = (key: string): void => {
    const [, name = '', index] = /^([a-z][a-z\d]*)(\.[a-z\d]+)?:/i.exec(key) ?? [];
    const isKnown = Object.hasOwn(indexes, name) || isFormer(`${name}:`);
    hasIndexState ||= key.startsWith(indexStatePrefix);
    if (isKnown) prefixed ??= key;
    if (idOfKey(key) !== null) counts.own++;
    else if (isFormer(key)) counts.former++;
    else if (name !== '' && index === undefined && otherRows.size < namedCollectionsMax)
      otherRows.set(name, (otherRows.get(name) ?? 0) + 1);
    else counts.internal++;
    if (!isKnown && !key.startsWith('_')) counts.plain++;
  };
  const isExport = (): boolean =>
    hasIndexState || (counts.own + counts.former > 0 && counts.plain === 0);
  const warning = (): string | undefined => {
    if (!isExport())
      return (
        prefixed &&
        `the key ${quoted(prefixed)} begins with the name of a collection, but the file is not an export of ${collection}, so the whole key becomes the id`
      );
    const skipped = [...otherRows].map(([name, count]) => `${counted(count, 'row')} of ${name}`);
    if (counts.internal > 0)
      skipped.push(`${counted(counts.internal, 'row')} with settings, indexes, ids or events`);
    const rest = skipped.length === 0 ? '' : `; the import skips ${skipped.join(', ')}`;
    const former =
      counts.former === 0
        ? ''
        : `, and ${counted(counts.former, 'row')} of former collections, which the migrations may move there`;
    return `the file is an export with ${counted(counts.own, 'row')} of ${collection}, whose ids follow the prefix "${collection}:"${former}${rest}`;
  };
  return { add, isExport, warning };
}

/** Keeps the first four rows with each class of cell in each column, and then the 16th, the 64th and so on. */
function rowSample({ classOf }: ImportSource) {
  const rows: TableRow[] = [];
  const counts = new Map<string, Map<string, number>>();
  let classCount = 0;
  let length = 0;
  let rowCount = 0;
  const isWanted = (name: string, cell: unknown): boolean => {
    const classes = counts.get(name) ?? new Map<string, number>();
    const cellClass = classOf(cell);
    const count = (classes.get(cellClass) ?? 0) + 1;
    if (count === 1 && ++classCount > cellClassesMax) return false;
    counts.set(name, classes.set(cellClass, count));
    if (length > sampleLengthMax) return count === 1;
    const isPowerOfFour = (count & (count - 1)) === 0 && count % 3 === 1;
    return count < 4 || isPowerOfFour;
  };
  const add = (row: TableRow): void => {
    rowCount++;
    const cells = isRecord(row.value) ? row.value : {};
    let isKept = isWanted('', row.key);
    for (const name of Object.keys(cells)) isKept = isWanted(name, cells[name]) || isKept;
    if (!isKept) return;
    rows.push(row);
    length += JSON.stringify(row).length;
  };
  return { rows, add, rowCount: () => rowCount };
}

export type Survey = {
  readonly isExport: boolean;
  readonly rowCount: number;
  readonly sample: readonly TableRow[];
};

export async function survey(
  source: ImportSource,
  prepared: PreparedImport,
  note: (text: string) => void,
): Promise<Survey> {
  // An export calls its column `key`, so ids from any other column are taken as they are.
  const census = /^(key)?$/i.test(source.keyNames.join()) ? keyCensus(prepared) : null;
  const own = rowSample(source);
  const others = rowSample(source);
  for await (const row of source.rows()) {
    census?.add(row.key);
    if (row.value !== null) (mayImport(prepared, row.key) ? own : others).add(row);
  }
  const warning = census?.warning();
  if (warning !== undefined) note(warning);
  const isExport = census?.isExport() ?? false;
  const sample = isExport ? own.rows : [...own.rows, ...others.rows];
  const rowCount = own.rowCount() + (isExport ? 0 : others.rowCount());
  return { isExport, rowCount, sample: sample.sort((a, b) => a.line! - b.line!) };
}
