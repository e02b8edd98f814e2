/** Shows the first rows of a table, or the row with a given key. */

import { cutText } from '../../node/base/text.ts';
import type { TableVersion } from '../../node/client/tables/read.ts';
import { rowInPage } from '../../protocol/table/page.ts';
import { linesOfBytes, pathOf } from '../../protocol/table/row.ts';
import { element, visible } from '../elements.ts';

/** Maximum rows in the preview, and maximum characters of each value in it. */
const rowCountMax = 10;
const valueLengthMax = 300;

/** Values stay JSON text, because parsing could round their numbers. */
type ShownRow = readonly [key: string, value: string];

/** @param key - Empty for the first rows. */
export async function rowParts(version: TableVersion, key: string): Promise<HTMLElement[]> {
  const rows = key === '' ? await firstRows(version) : await rowsWithKey(version, key);
  if (rows.length === 0)
    return [element('p', {}, key === '' ? 'This table is empty.' : 'No row has this key.')];
  const line = (tag: 'th' | 'td', cells: ShownRow): HTMLElement =>
    element('tr', {}, ...cells.map((text) => element(tag, {}, visible(text))));
  const table = element(
    'table',
    {},
    element('thead', {}, line('th', ['Key', 'Value'])),
    element('tbody', {}, ...rows.map((row) => line('td', row))),
  );
  const total = version.pages.reduce((sum, page) => sum + page.rows, 0).toLocaleString('en');
  return [
    element('div', { className: 'rows', tabIndex: 0, role: 'region', ariaLabel: 'Rows' }, table),
    element(
      'p',
      { className: 'hint' },
      `Showing ${rows.length} of ${total} in version ${version.version}, as reported by this node (not verified).`,
    ),
  ];
}

async function rowsWithKey({ page, find }: TableVersion, key: string): Promise<ShownRow[]> {
  const value = rowInPage(await page(find(pathOf(key))), key);
  return value === null ? [] : [[key, value]];
}

async function firstRows({ pages, page }: TableVersion): Promise<ShownRow[]> {
  const rows: ShownRow[] = [];
  for (let index = 0; index < pages.length && rows.length < rowCountMax; index++) {
    const bytes = await page(index);
    for (const line of linesOfBytes(bytes).slice(0, rowCountMax - rows.length)) {
      const [key] = JSON.parse(line) as [string];
      rows.push([key, cutText(rowInPage(bytes, key) ?? '', valueLengthMax)]);
    }
  }
  return rows;
}
