/** The input format that a program declares in a custom section. */
import { assert, mark } from '../assert.ts';
import { concatBytes, utf8 } from '../bytes.ts';
import { ProgramError } from '../wasm/error.ts';
import { readModule } from '../wasm/sections.ts';
import { Writer } from '../wasm/writer.ts';

/** Name of the custom section with the format. Seats ignore it. */
export const formSection = 'anwansi.input';

/** The columns that a program needs, by name. Numbers are normalized. */
export type DeclaredColumns = Readonly<Record<string, 'text' | 'number'>>;

export const declaredTypes = ['text', 'number', 'boolean', 'date', 'time', 'timestamp'] as const;
export type TypedColumns = Readonly<Record<string, (typeof declaredTypes)[number]>>;

/**
 * The input format of a program. `bytes` is the unchanged file. The other forms are decoded from text
 * files (see `input.ts`): `text` may be cut between words, `lines` only between lines. The rest are
 * tables, with one record per line and tabs between cells.
 *
 * `rows` and `series` separate data from header rows and totals. In `rows`, every item begins with the
 * header row. `series` has normalized numbers in the column that a job parameter selects.
 *
 * `rows-2` has the layout of `rows`. Its items are built by the reader of tables, in `node/engines/reader/`.
 *
 * The other table forms pass on every record: `table` keeps cells as they are, `numbers` converts all
 * numbers to plain decimals, and `column` converts only the selected column.
 *
 * `numbered` and `files` are unchanged bytes preceded by a line with the item's index (`numbered.ts`).
 * In `files`, each item is one file, and that line also has its path.
 *
 * `sql` is the form of the SQL engine. Its rows depend on the query and are built by `node/engines/sql/legacy/`.
 *
 * The items that a form produces from a file must never change, because receipts are checked against
 * files.
 */
export type InputForm =
  | { readonly kind: 'bytes' | 'text' | 'lines' | 'table' | 'numbers' | 'sql' }
  | NumberedForm
  | RowsForm
  | ColumnForm;

type RowsForm =
  | { readonly kind: 'rows'; readonly columns?: DeclaredColumns | undefined }
  | { readonly kind: 'rows-2'; readonly columns?: TypedColumns | undefined };

export type NumberedForm = {
  readonly kind: 'numbered' | 'files';
  /** For `numbered`: whether each item begins with the header row (`row-cutter.ts`). */
  readonly header?: boolean | undefined;
  /** Whether the client decompresses gzip and zstd files first. */
  readonly decompress?: boolean | undefined;
};

export type ColumnForm = {
  readonly kind: 'column' | 'series';
  /** The parameter that selects the column, by 1-based number or by name. */
  readonly column: string;
  /** The parameter for the number of decimal places, and its maximum. */
  readonly digits: string;
  readonly digitsMax: number;
};

/** Whether items consist of records with tabs between their cells. */
export function isTableForm({ kind }: InputForm): boolean {
  return !['bytes', 'text', 'lines', 'numbered', 'files'].includes(kind);
}

/** Whether items begin with a line of column names. */
export function isRowsForm(form: InputForm | undefined): form is RowsForm {
  return form?.kind === 'rows' || form?.kind === 'rows-2';
}

/** Whether items begin with a line that has their index. */
export function isNumberedForm(form: InputForm): form is NumberedForm {
  return form.kind === 'numbered' || form.kind === 'files';
}

/** Whether a parameter of the job selects a column. */
export function isColumnForm(form: InputForm): form is ColumnForm {
  return form.kind === 'column' || form.kind === 'series';
}

/** Maximum number of columns that a program may declare. Each is searched for in the first records. */
export const declaredCountMax = 256;

const plainKinds = [
  'text',
  'lines',
  'table',
  'numbers',
  'rows',
  'rows-2',
  'sql',
  'numbered',
  'files',
] as const;
const columnPattern = /^(column|series) ([A-Za-z]\w{0,31}) ([A-Za-z]\w{0,31}) (\d|1\d)$/;

function formText(form: InputForm): string {
  if (isNumberedForm(form))
    return `${form.kind}${form.header ? ' header' : ''}${form.decompress ? ' decompress' : ''}`;
  if (isColumnForm(form)) return `${form.kind} ${form.column} ${form.digits} ${form.digitsMax}`;
  if (!isRowsForm(form) || Object.keys(form.columns ?? {}).length === 0) return form.kind;
  return `${form.kind} ${JSON.stringify(form.columns)}`;
}

function parseForm(text: string): InputForm | null {
  const plain = plainKinds.find((kind) => kind === text);
  if (plain !== undefined) return { kind: plain };
  if (/^(files|numbered( header)?)( decompress)?$/.test(text))
    return {
      kind: text.startsWith('files') ? 'files' : 'numbered',
      header: text.includes(' header'),
      decompress: text.endsWith(' decompress'),
    };
  if (text.startsWith('rows {')) return parseRows('rows', text);
  if (text.startsWith('rows-2 {')) return parseRows('rows-2', text);
  const [, kind, column, digits, digitsMax] = columnPattern.exec(text) ?? [];
  if (column === undefined || digits === undefined || column === digits) return null;
  return { kind: kind as ColumnForm['kind'], column, digits, digitsMax: Number(digitsMax) };
}

function parseRows(kind: RowsForm['kind'], text: string): InputForm | null {
  let columns: DeclaredColumns;
  try {
    columns = JSON.parse(text.slice(kind.length));
  } catch {
    return null;
  }
  const entries = Object.entries(columns);
  const types: readonly string[] = kind === 'rows' ? ['text', 'number'] : declaredTypes;
  const isValid =
    entries.length <= declaredCountMax &&
    entries.every(([name, type]) => name.trim() !== '' && types.includes(type));
  return isValid && formText({ kind, columns }) === text ? { kind, columns } : null;
}

/**
 * The format that a program declares; by default `bytes`.
 * @throws {@link ProgramError} PROGRAM_MANIFEST for an unknown format
 */
export function programForm(program: Uint8Array): InputForm {
  const [section, second] = readModule(program).customs.filter(({ name }) => name === formSection);
  if (section === undefined) return { kind: 'bytes' };
  const text = new TextDecoder().decode(program.subarray(section.start, section.end));
  const form = second === undefined ? parseForm(text) : null;
  if (form !== null) return form;
  mark('X101');
  const reason = `the custom section ${formSection} names an unknown input form`;
  throw new ProgramError('PROGRAM_MANIFEST', section.start, reason);
}

/** A program with its input format appended. The program must not have one yet. */
export function packForm(program: Uint8Array, form: InputForm): Uint8Array {
  if (form.kind === 'bytes') return program;
  const text = formText(form);
  assert(parseForm(text) !== null, 'a form is one that can be read');
  assert(programForm(program).kind === 'bytes', 'a form is packed once');
  const name = utf8(formSection);
  const body = concatBytes(Uint8Array.of(name.length), name, utf8(text));
  const section = new Writer();
  section.byte(0);
  section.sized(body);
  return concatBytes(program, section.written);
}
