/** Reads the rows of an export in any format for `table restore`, and finds out if that gives them back. */
import { createHash } from 'node:crypto';
import { ProtocolError } from '../../../protocol/errors.ts';
import { parseJson } from '../../../protocol/json.ts';
import { valueText } from '../../../protocol/table/row.ts';
import type { InputFile } from '../../program/input.ts';
import { type TableRow, unlessInvalid } from '../../verifier/tables/batch.ts';
import { exportedRows, type ReadingOptions } from '../../verifier/tables/json-file.ts';
import { startOf } from '../../verifier/tables/rows-file.ts';
import { tabularRows } from '../../verifier/tables/tabular-file.ts';
import type { OpenRows } from './export-formats.ts';

type Cells = Readonly<Record<string, unknown>>;

/**
 * The ways to read a file. JSON has one. Columns are ambiguous: `42` can be a string or a number, and an
 * empty cell a string, a null or a missing field. A wrong reading is harmless, since it matches no page.
 */
export async function readingsOf(
  file: InputFile,
  options: ReadingOptions,
): Promise<readonly OpenRows[]> {
  const start = await startOf(file, options);
  if (start === 'json' || start === 'blank') return [() => exportedRows(file, options)];
  // The reader's notes advise options for an import, which `restore` does not have.
  const read = (isAllText: boolean) =>
    tabularRows(file, { ...options, note: () => {}, isAllText }, start === 'parquet');
  const texts = await read(true);
  /** With the types that an import infers. No rows if an import would refuse the file. */
  async function* imported(): AsyncGenerator<TableRow> {
    try {
      yield* storableRows((await read(false))(), (cells) => cells);
    } catch (error) {
      if (!(error instanceof ProtocolError && error.code === 'TABLE_FILE')) throw error;
    }
  }
  return [
    () => storableRows(texts(), (cells) => valueOfTexts(cells, 'missing')),
    () => storableRows(texts(), (cells) => valueOfTexts(cells, 'null')),
    imported,
  ];
}

/** Skips a value that no row can have, such as one that its nulls make too long. */
async function* storableRows(
  rows: AsyncIterable<TableRow<Cells>>,
  convert: (cells: Cells) => unknown,
): AsyncGenerator<TableRow> {
  for await (const row of rows) {
    const value = convert(row.value);
    if (unlessInvalid(() => valueText(value)) !== null) yield { ...row, value };
  }
}

/** Undoes what `export-formats.ts` does to fit a value into columns. */
function valueOfTexts(cells: Cells, emptyCell: 'missing' | 'null'): unknown {
  const fields = Object.entries(cells)
    .map(([name, cell]) => [name.replace(/^value_(?=key$)/i, ''), valueOfText(cell)] as const)
    .filter(([, value]) => value !== null || emptyCell === 'null');
  const isBare = emptyCell === 'missing' && fields.length === 1 && fields[0]![0] === 'value';
  return isBare ? fields[0]![1] : Object.fromEntries(fields);
}

function valueOfText(cell: unknown): unknown {
  if (typeof cell !== 'string' || cell === '') return null;
  if (!/^([[{]|(true|false|-?(0|[1-9]\d*)(\.\d+)?(e-\d+)?)$)/.test(cell))
    return cell.replace(/^'(?=\s*[=+\-@])/, '');
  try {
    return parseJson(cell);
  } catch {
    return cell;
  }
}

/** Passes on the rows, and then gives their hash to `onEnd`. */
export async function* hashingRows(
  rows: AsyncIterable<TableRow>,
  onEnd: (digest: string) => void,
): AsyncGenerator<TableRow> {
  const hash = createHash('sha256');
  for await (const row of rows) {
    hash.update(`${JSON.stringify(row.key)}${valueText(row.value)}\n`);
    yield row;
  }
  onEnd(hash.digest('hex'));
}

/** Whether a reading of the file gives exactly the rows that had this hash. */
export async function isRestorable(
  file: InputFile,
  digest: string,
  signal: AbortSignal,
): Promise<boolean> {
  try {
    for (const open of await readingsOf(file, { note: () => {}, signal })) {
      let found = '';
      for await (const _ of hashingRows(open(), (end) => (found = end)));
      if (found === digest) return true;
    }
  } catch (error) {
    if (!(error instanceof ProtocolError)) throw error;
  }
  return false;
}
