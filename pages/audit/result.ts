/** Shows a verified result as a table, a number, a JSON tree, text or bytes, and saves it to a file. */

import { asciiText, unmistakable, utf8Text, valueText } from '../../node/base/text.ts';
import { formatResult } from '../../node/engines/sql/format.ts';
import type { SqlResult } from '../../node/engines/sql/result.ts';
import type { OpenedField } from '../../node/verifier/tables/openings.ts';
import { tryOrNull } from '../../protocol/errors.ts';
import { count, element, section, visible } from '../elements.ts';
import { tableView } from './table.ts';

/** Maximum number of characters shown. The saved file has the full text. */
const shownLengthMax = 100_000;
/** Entries of a list or object that are shown at once. */
const entryCountMax = 200;
/** A nested list or object with up to this many entries starts out expanded. */
const openCountMax = 30;
/** Maximum entries of a list or object that is shown on one line. */
const lineCountMax = 4;
/** Maximum length of a result that is formatted as a number. */
const digitCountMax = 60;

/**
 * @param receiptName - Null for an unverified result, which cannot be saved.
 * @param table - The rows of the result, if the job was a query.
 */
export function resultView(
  result: Uint8Array,
  receiptName: string | null,
  table: SqlResult | null,
): HTMLElement {
  const [view, ending] = table === null ? viewOf(result) : [tableView(table), 'json'];
  if (receiptName === null) return section('Result', ...view);
  const link = (words: string, content: Uint8Array | string, type: string): HTMLElement => {
    // Never a type that a browser would open as a page.
    const blob = new Blob([content as BlobPart], { type: 'application/octet-stream' });
    const download = `${receiptName.replace(/\.receipt$/, '')}.${type}`;
    return element('a', { className: 'button', download, href: URL.createObjectURL(blob) }, words);
  };
  // Without a byte order mark, Excel reads the file as Windows-1252.
  const csv = table && link('Save as CSV', `\ufeff${formatResult(table, 'csv')}`, 'csv');
  return element(
    'section',
    { className: 'result' },
    element('h2', {}, 'Result'),
    ...view,
    element('p', { className: 'actions' }, csv, link('Save the result', result, ending)),
  );
}

/** A row of a network table, with a line for each field. @param value - JSON; null if there is no row. */
export function rowView(key: string, value: string | null): HTMLElement {
  if (value === null)
    return section(
      'Row',
      element(
        'p',
        {},
        `The table has no row with the key ${unmistakable(visible(JSON.stringify(key)), asciiText)}.`,
      ),
    );
  const parsed = rowValueOf(value);
  const cells = fieldsOf(parsed) ?? [['Value', parsed] as const];
  const view = section(
    'Row',
    element(
      'dl',
      { className: 'table-row' },
      ...cell('Row key', unmistakable(visible(key))),
      ...cells.flatMap(([name, field]) => cell(name, fieldView(field))),
    ),
  );
  view.className = 'result';
  return view;
}

/** The private fields whose openings match. Their names and values are untrusted text. */
export function openedView(openings: readonly OpenedField[], caveat: string): HTMLElement {
  const cells = openings.flatMap(({ field, value }) =>
    cell(unmistakable(field), fieldView(rowValueOf(value))),
  );
  const view = section(
    'Opened fields',
    element('dl', { className: 'table-row' }, ...cells),
    element('p', { className: 'hint' }, `Each value matches the hash in its field. ${caveat}`),
  );
  view.className = 'result';
  return view;
}

function rowValueOf(json: string): unknown {
  return ((jsonOf(`[${json}]`) ?? [json]) as readonly unknown[])[0];
}

function cell(name: string, content: Node | string): readonly HTMLElement[] {
  return [element('dt', {}, visible(name)), element('dd', {}, content)];
}

/** Null unless the value is an object that can be shown with a line for each field. */
function fieldsOf(value: unknown): readonly (readonly [string, unknown])[] | null {
  const fields = isContainer(value) && !Array.isArray(value) ? Object.entries(value) : [];
  return fields.length > 0 && fields.length <= openCountMax ? fields : null;
}

/** A flat object looks like the row itself. Anything deeper is a tree. */
function fieldView(value: unknown): Node | string {
  if (typeof value === 'string') return visible(valueText(value));
  if (!isContainer(value)) return leafView(value);
  const fields = fieldsOf(value);
  if (fields === null || fields.some(([, one]) => isContainer(one))) return tree(null, value);
  const lines = fields.map(([name, one]) => element('div', {}, keyView(name), fieldView(one)));
  return element('div', {}, ...lines);
}

/** A result in the form that suits it, without the buttons to save it. */
export function valueView(result: Uint8Array): readonly HTMLElement[] {
  return viewOf(result)[0];
}

function viewOf(result: Uint8Array): readonly [view: readonly HTMLElement[], ending: string] {
  const text = utf8Text(result);
  if (text === null) return [[element('p', {}, 'Binary data.')], 'bin'];
  if (text === '') return [[element('p', {}, 'The result is empty.')], 'txt'];
  const number = /^(-?)(\d+)(\.\d+)?\n?$/.exec(text);
  if (number !== null && text.length <= digitCountMax) return [[numberView(text.trim())], 'txt'];
  const value = jsonOf(text);
  if (value === null) return [[textView(text)], 'txt'];
  const asText = element('details', {}, element('summary', {}, 'As text'), textView(text));
  return [[element('div', { className: 'tree' }, tree(null, value)), asText], 'json'];
}

export function textView(text: string, rest = 'The saved file has the rest.'): HTMLElement {
  const shown = visible(text.slice(0, shownLengthMax));
  const more = text.length > shownLengthMax ? `\n… ${rest}` : '';
  return element('pre', { tabIndex: 0, dir: 'auto' }, shown, more);
}

/** Groups the digits in threes. Copied text has no gaps. */
function numberView(text: string): HTMLElement {
  const [whole = '', rest] = text.split('.');
  const groups = whole.split(/(?=(?:\d{3})+$)/).map((digits) => element('span', {}, digits));
  return element('p', { className: 'number' }, ...groups, rest === undefined ? null : `.${rest}`);
}

// JSON as a tree.

/** A number as it was written, because parsing it could change its value. */
class WrittenNumber {
  readonly text: string;
  constructor(text: string) {
    this.text = text;
  }
}

type Container = readonly unknown[] | Readonly<Record<string, unknown>>;

/** Parses a JSON array or object; null for any other text. */
function jsonOf(text: string): Container | null {
  if (!/^\s*[[{]/.test(text)) return null;
  const keep = (_: string, value: unknown, context?: { readonly source?: string }): unknown =>
    typeof value === 'number' ? new WrittenNumber(context?.source ?? String(value)) : value;
  return tryOrNull(() => JSON.parse(text, keep));
}

function tree(name: string | null, value: unknown, depth = 0): HTMLElement {
  const label = name === null ? null : keyView(name);
  if (!isContainer(value)) return element('div', {}, label, leafView(value));
  const entries = Object.entries(value);
  const isList = Array.isArray(value);
  if (depth > 0 && isShort(entries)) {
    const views = entries.flatMap(([key, one], at) => [
      ...(at === 0 ? [] : [', ']),
      ...(isList ? [] : [keyView(key)]),
      leafView(one as Leaf),
    ]);
    return element('div', {}, label, ...views);
  }
  const size = isList
    ? `[${count(entries.length, 'item')}]`
    : `{${count(entries.length, 'entry', 'entries')}}`;
  const made = element('details', {}, element('summary', {}, label, size));
  // Create children on first expansion, because a result can have millions.
  made.addEventListener('toggle', () => addEntries(made, entries, depth + 1), { once: true });
  made.open = depth === 0 || (depth === 1 && entries.length <= openCountMax);
  return made;
}

type Leaf = string | boolean | null | WrittenNumber;

function isContainer(value: unknown): value is Container {
  return typeof value === 'object' && value !== null && !(value instanceof WrittenNumber);
}

/** Whether entries fit on one line. */
function isShort(entries: readonly (readonly [string, unknown])[]): boolean {
  if (entries.length === 0 || entries.length > lineCountMax) return false;
  return entries.every(([, value]) => !isContainer(value) && leafText(value as Leaf).length <= 40);
}

function keyView(name: string): HTMLElement {
  return element('span', { className: 'key' }, `${visible(name)}: `);
}

function leafView(value: unknown): HTMLElement {
  const className = typeof value === 'string' ? 'string' : 'other';
  return element('span', { className }, visible(leafText(value as Leaf)));
}

function leafText(value: Leaf): string {
  return value instanceof WrittenNumber ? value.text : JSON.stringify(value);
}

function addEntries(
  parent: HTMLElement,
  entries: readonly (readonly [string, unknown])[],
  depth: number,
): void {
  parent.append(...entries.slice(0, entryCountMax).map(([key, value]) => tree(key, value, depth)));
  const rest = entries.slice(entryCountMax);
  if (rest.length === 0) return;
  const more = element('button', { type: 'button' }, `Show more of ${rest.length}`);
  more.addEventListener('click', () => {
    more.remove();
    addEntries(parent, rest, depth);
  });
  parent.append(more);
}
