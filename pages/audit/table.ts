/** Shows the result of a query as a table. */
import { cellText, rowTexts } from '../../node/engines/sql/format.ts';
import type { SqlResult } from '../../node/engines/sql/result.ts';
import { count, element } from '../elements.ts';

/** Cells that are shown at once. */
const cellCountMax = 2_000;

export function tableView(result: SqlResult): readonly HTMLElement[] {
  const { columns, rows } = result;
  const hasStrings = columns.map((_, at) => rows.some((row) => typeof row[at] === 'string'));
  const classOf = (at: number): string => (hasStrings[at] ? '' : 'figure');
  const headers = columns.map((title, at) =>
    element('th', { scope: 'col', className: classOf(at) }, cellText(title)),
  );
  const body = element('tbody');
  const more = element('button', { type: 'button' }, 'Show more rows');
  const addRows = (): void => {
    const from = body.childElementCount;
    const end = Math.min(
      from + Math.ceil(cellCountMax / Math.max(columns.length, 10)),
      rows.length,
    );
    for (let row = from; row < end; row++) {
      const cells = rowTexts(result, row, cellText).map((text, at) =>
        element(
          'td',
          { className: rows[row]![at] === null ? `${classOf(at)} hint` : classOf(at), dir: 'auto' },
          text,
        ),
      );
      body.append(element('tr', {}, ...cells));
    }
    more.hidden = body.childElementCount === rows.length;
  };
  more.addEventListener('click', addRows);
  addRows();
  const table = element('table', {}, element('thead', {}, element('tr', {}, ...headers)), body);
  const frame = element(
    'div',
    { className: 'rows', tabIndex: 0, role: 'region', ariaLabel: 'Rows of the result' },
    table,
  );
  return [frame, element('p', { className: 'hint' }, `${count(rows.length, 'row')} `, more)];
}
