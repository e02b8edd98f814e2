/**
 * The input form `rows-2`: items in the layout of `rows`, with the declared columns as values.
 *
 * The notation of a column is known only at the end of its file, so each file is examined first and
 * converted afterwards. Its items do not depend on other files, which lets a data set reuse them.
 */
import { concatBytes, utf8 } from '../../../protocol/bytes.ts';
import { escapedLineEnds, recordOf } from '../../../protocol/input/csv.ts';
import { Cutter } from '../../../protocol/input/cut.ts';
import { InputError } from '../../../protocol/input/error.ts';
import type { TypedColumns } from '../../../protocol/input/form.ts';
import { shownCells } from '../../../protocol/input/header-row.ts';
import { lineEnds } from '../../../protocol/input/text.ts';
import { itemBytesMax } from '../../../protocol/params.ts';
import { type CutRule, programManifest } from '../../../protocol/wasm/manifest.ts';
import { SqlError } from '../../base/sql-error.ts';
import { ClientError } from '../../program/error.ts';
import {
  cutterInput,
  type FileCutter,
  fewNotes,
  type InputFile,
  type InputOf,
  type JobInput,
  type KeepItem,
  naming,
  pathsOf,
} from '../../program/input.ts';
import { nameKey } from './column-names.ts';
import { type DecidedColumn, decideColumn, type TypedColumn } from './column-type.ts';
import { TableColumns } from './columns.ts';
import { pathColumns } from './path-columns.ts';
import {
  checkDeclared,
  optionAdvice,
  type ProgramReading,
  programReading,
} from './program-columns.ts';
import { type FileRequest, readFile } from './read-file.ts';
import { splitRows } from './rows.ts';
import { tableFiles } from './table-files.ts';
import { addEvidence, noEvidence } from './tally.ts';
import { cellValue } from './values.ts';

/** Beyond these sizes of its rows, a file is read a second time, and a stream is refused. */
const heldBytesMax = { file: 64 * 2 ** 20, stream: 384 * 2 ** 20 } as const;

/** Rows, and the line numbers that the reader has reported since the chunk before. */
type PlacedRows = { readonly chunk: Uint8Array; readonly lines: readonly number[] };

type ProgramReader = { readonly typedCells: boolean; readonly stopsAtLoss: boolean };

type ExaminedFile = {
  readonly table: TableColumns;
  /** The row numbers of a sheet do not count the line breaks in its cells. */
  readonly isSheet: boolean;
  readonly notes: readonly string[];
  readonly rows: Iterable<PlacedRows> | AsyncIterable<PlacedRows>;
};

type TypedRowsSummary = {
  readonly names: readonly string[];
  /** The declared columns; null for one that the file lacks. */
  readonly found: readonly (DecidedColumn | null)[];
  readonly notes: readonly string[];
};

/** @throws SqlError SQL_TABLE if the files are not those of a table */
export function typedRowsInput(
  found: readonly InputFile[],
  columns: TypedColumns,
  reader: ProgramReader,
): JobInput {
  const { files, notes } = tableFiles(found);
  return cutterInput(files, (job) => typedRowsCutter(files, columns, { ...job, ...reader }, notes));
}

function typedRowsCutter(
  files: readonly InputFile[],
  columns: TypedColumns,
  job: InputOf & ProgramReader,
  skipped: readonly string[],
): FileCutter<TypedRowsSummary> {
  const reading = programReading(columns, job.parameters);
  const { options, declared } = reading;
  const { cut } = programManifest(job.program);
  const named = new Set(declared.map(({ key }) => key));
  const accept = job.stopsAtLoss ? reading.accept : undefined;
  const request: FileRequest = { ...job, options, accept, named, receiver: 'program' };
  const taken: TypedRowsSummary[] = [];
  return {
    form: ['rows-2', reading, cut, job.typedCells],
    isNumbered: false,
    context: (file) => JSON.stringify(pathColumns(file, named)),
    cut: (file, keep) =>
      naming(file.path, async () => {
        const examined = await examineFile(file, request).catch(withAdvice);
        const all = examined.table.decided();
        const found = declared.map(
          ({ key }) => all.find(({ name }) => nameKey(name) === key) ?? null,
        );
        const notes = [...examined.notes];
        const written = all.map((column): TypedColumn => {
          const own = declared[found.indexOf(column)];
          if (own !== undefined) return { ...column, name: own.name };
          const { unreadable, irregularQuotes } = column.evidence.examples;
          const which = `the column ${JSON.stringify(column.name)} of`;
          if (unreadable) notes.push(`${which} ${unreadable.place} ${unreadable.text}`);
          if (irregularQuotes) notes.push(`${which} ${irregularQuotes.place} has irregular quotes`);
          return { name: column.name, type: 'text' };
        });
        for (const [at, { name }] of declared.entries()) {
          if (found[at]) checkAcross([found[at]], at, reading);
          else {
            written.push({ name, type: 'text' });
            notes.push(
              `${file.path} has no column ${JSON.stringify(name)}, which is empty in its rows`,
            );
          }
        }
        await writeItems(examined, written, cut, keep);
        return { names: all.map(({ name }) => name), found, notes };
      }),
    take: (_, summary, items) => {
      if (items > 0) taken.push(summary);
    },
    finish: () => {
      if (taken.length === 0) throw new ClientError({ code: 'INPUT_EMPTY', path: pathsOf(files) });
      const description = `the table has the columns ${shownCells(taken[0]!.names)}`;
      const warnings = declared.flatMap(({ name }, at) => {
        const parts = taken.flatMap(({ found }) => found[at] ?? []);
        if (parts.length > 0) return checkAcross(parts, at, reading);
        const reason = `${description}; for another header row, add "headerLine" to the parameters, with 0 for none`;
        throw new InputError({ code: 'INPUT_COLUMN', column: name, reason });
      });
      const notes = fewNotes([...warnings, ...taken.flatMap((one) => one.notes)]);
      const advice = notes.some((note) => note.includes(' --')) ? [optionAdvice] : [];
      return {
        parameters: job.parameters,
        notes: [...skipped, ...notes, ...advice],
        reading: description,
        isReformed: true,
      };
    },
  };
}

function withAdvice(error: unknown): never {
  if (error instanceof SqlError || error instanceof InputError)
    error.message += ` (${optionAdvice})`;
  throw error;
}

/** Checks a declared column as `sql` sees it in these files together, and returns its warnings. */
function checkAcross(
  parts: readonly DecidedColumn[],
  at: number,
  { declared, options }: ProgramReading,
): readonly string[] {
  const evidence = noEvidence();
  for (const part of parts) addEvidence(evidence, part.evidence);
  const whole = decideColumn(parts[0]!.name, evidence, parts[0]!.given);
  try {
    const warnings = checkDeclared(whole, declared[at]!, options);
    for (const part of parts) {
      const cell = part.evidence.examples.customaryDate;
      if (cell && part.notation !== whole.notation)
        throw new SqlError(
          'SQL_CELL',
          `${cell.place} has ${JSON.stringify(cell.text)}, and only other files show its order of day and month: add --date-format ${whole.notation}`,
        );
    }
    return warnings;
  } catch (error) {
    return withAdvice(error);
  }
}

async function examineFile(file: InputFile, request: FileRequest): Promise<ExaminedFile> {
  const table = new TableColumns(request.options);
  const layout = table.layout();
  const lines: number[] = [];
  const onRow = (line: number): void => void lines.push(line);
  const { rows, columns, notes } = readFile(file, layout, { ...request, onRow });
  const source = file.bytes === null ? 'stream' : 'file';
  let held: PlacedRows[] | null = [];
  let bytes = 0;
  for await (const chunk of rows) {
    bytes += chunk.length + Float64Array.BYTES_PER_ELEMENT * lines.length;
    if (bytes > heldBytesMax[source]) held = null;
    if (held === null && source === 'stream')
      throw new SqlError(
        'INPUT_TOO_LARGE',
        `the rows of ${file.path} need more than ${heldBytesMax.stream / 2 ** 20} MiB, which is the limit for a stream: save it as a file first`,
      );
    held?.push({ chunk: new Uint8Array(chunk), lines: [...lines] });
    lines.length = 0;
  }
  table.add(columns.evidence());
  async function* again(): AsyncGenerator<PlacedRows, void, undefined> {
    for await (const chunk of readFile(file, layout, { ...request, onRow, onRead: undefined }).rows)
      yield { chunk, lines: lines.splice(0) };
  }
  return { table, isSheet: columns.address !== undefined, notes, rows: held ?? again() };
}

function programCell(cell: string, column: TypedColumn, nulls: ReadonlySet<string>): string {
  const text = String(cellValue(cell, column, nulls) ?? '');
  return column.type === 'timestamp' && /^[\d-]{10}$/.test(text) ? `${text} 00:00:00` : text;
}

async function writeItems(
  { table, isSheet, rows }: ExaminedFile,
  columns: readonly TypedColumn[],
  rule: CutRule,
  keep: KeepItem,
): Promise<void> {
  const header = utf8(`${recordOf(columns.map(({ name }) => name))}\n`);
  const cutter = new Cutter(rule, true);
  let itemLine = 0;
  let nextLine = 0;
  let offset = 0;
  let pending: readonly number[] = [];
  const keepAll = async (items: readonly Uint8Array[]): Promise<boolean> => {
    for (const item of items) {
      if (header.length + item.length > itemBytesMax)
        throw new InputError({ code: 'INPUT_UNSPLITTABLE', offset, itemBytesMax });
      if ((await keep(concatBytes(header, item), itemLine)) === false) return false;
      offset += item.length;
      itemLine += lineEnds(item) + escapedLineEnds(item);
    }
    return true;
  };
  for await (const { chunk, lines } of rows) {
    pending = pending.concat(lines);
    const records = splitRows(chunk).map((row, at) => {
      const line = pending[at]!;
      itemLine ||= line;
      nextLine ||= line;
      const cells = columns.map((column, index) =>
        programCell(row[index] ?? '', column, table.nulls),
      );
      // Empty lines stand for lines without data, so a row of one NULL needs a tab.
      const gap = Math.max(0, line - nextLine);
      nextLine += gap + (isSheet ? 1 : cells.join('').split('\n').length);
      return `${'\n'.repeat(gap)}${recordOf(cells) || '\t'}\n`;
    });
    pending = pending.slice(records.length);
    if (!(await keepAll(cutter.push(utf8(records.join('')))))) return;
  }
  await keepAll(cutter.finish());
}
