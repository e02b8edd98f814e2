/**
 * Stops at losses in the table forms that `protocol/input/` reads, such as `rows` and `numbers`.
 *
 * Their programs may reject unknown parameters, so only the parameters of these forms accept a loss.
 */
import { lineFeed } from '../../../protocol/bytes.ts';
import type { TableReader } from '../../../protocol/input/csv.ts';
import { type InputForm, isColumnForm } from '../../../protocol/input/form.ts';
import { shownCells, type TableLayout } from '../../../protocol/input/header-row.ts';
import { givenValue, type TableWatcher } from '../../../protocol/input/input.ts';
import { headerWidth, type RecordFilter } from '../../../protocol/input/records.ts';
import { SqlError } from '../../base/sql-error.ts';
import { cutterInput, formCutter, type InputFile, type JobInput } from '../../program/input.ts';
import { decodeText, splitRows } from './rows.ts';
import { TotalsSearch } from './totals.ts';

/** Has the same items as `filesInput`, which verifiers use. */
export function checkedFormInput(files: readonly InputFile[], form: InputForm): JobInput {
  return cutterInput(files, (job) => {
    const parameters = decodeText(job.parameters);
    const cutter = formCutter(files, job, ({ path }) => new FormLosses(path, form, parameters));
    // Cached items of an unchecked reading must not be reused.
    return { ...cutter, form: [...cutter.form, 'checked'] };
  });
}

class FormLosses implements TableWatcher {
  readonly #path: string;
  readonly #form: InputForm;
  readonly #parameters: string;
  #totals: TotalsSearch | null = null;
  #hasTotal = false;
  #width = 0;
  #lastRecords: Uint8Array = new Uint8Array();

  constructor(path: string, form: InputForm, parameters: string) {
    this.#path = path;
    this.#form = form;
    this.#parameters = parameters;
  }

  push(records: Uint8Array, layout: TableLayout): void {
    this.#totals ??= new TotalsSearch(layout, {
      receiver: 'program',
      note: () => {},
      lose: () => {
        this.#hasTotal = true;
      },
    });
    this.#totals.push(records);
    this.#width ||= headerWidth(layout);
    this.#lastRecords = records;
  }

  /** @throws SqlError INPUT_LOSS */
  finish(table: TableReader, filter: RecordFilter, isUnterminated: boolean): void {
    const loss =
      this.#countedTotal(filter) ??
      (isUnterminated ? this.#shortRow() : null) ??
      mixedCurrencies(table) ??
      this.#longFractions(table);
    if (loss !== null) throw new SqlError('INPUT_LOSS', `${this.#path}: ${loss}`);
  }

  /** `rows` and `series` leave out exact totals, but not means, rounded totals or those without a label. */
  #countedTotal(filter: RecordFilter): string | null {
    if (Number(givenValue(this.#parameters, 'keepTotals')) > 0) return null;
    const dropsTotals = this.#form.kind === 'rows' || this.#form.kind === 'series';
    const kinds = ['labelled', 'equal', ...(dropsTotals ? [] : ['total'])];
    const counted = filter.findings().find(({ kind }) => kinds.includes(kind));
    if (counted === undefined) return null;
    this.#totals!.finish();
    const advice = 'to read all totals as data, add "keepTotals":1 to the parameters';
    return this.#hasTotal ? `${counted.text}; ${advice}` : null;
  }

  #shortRow(): string | null {
    const start = this.#lastRecords.subarray(0, -1).lastIndexOf(lineFeed) + 1;
    const [cells = []] = splitRows(this.#lastRecords.subarray(start));
    // A single cell is often a footnote, which changes no result of the forms that read only numbers.
    const isHarmless =
      cells.join('').trim() === '' || (cells.length < 2 && this.#form.kind !== 'rows');
    if (isHarmless || cells.length >= this.#width) return null;
    return `the last row ("${shownCells(cells)}") has too few cells and no line break, so the file may be cut off: get the whole file, or end that row with a line break`;
  }

  /** A submitter who gives the number of decimal places has chosen to skip longer numbers. */
  #longFractions(table: TableReader): string | null {
    const form = this.#form;
    if (!isColumnForm(form) || givenValue(this.#parameters, form.digits) !== undefined) return null;
    if (table.tally().digits.length - 1 <= form.digitsMax) return null;
    return `some numbers have more than the ${form.digitsMax} decimal places that the program reads: round them, or use \`anwansi sql\`; to run it anyway, add "${form.digits}":${form.digitsMax} to the parameters`;
  }
}

function mixedCurrencies(table: TableReader): string | null {
  const [one, other] = table.mixedCurrencies();
  if (!one || !other) return null;
  return `line ${one.line} is in ${one.symbol} and line ${other.line} in ${other.symbol}, but the program gets the numbers without their currencies: convert them to one currency, or remove the symbols`;
}
