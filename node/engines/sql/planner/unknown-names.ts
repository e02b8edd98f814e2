/** The errors for a column or a table that a query names, but does not have. */
import type { Span } from 'sqlite3-parser';
import type { SqlError } from '../../../base/sql-error.ts';
import { cutText, nearestWord } from '../../../base/text.ts';
import { errorAt, quoted } from './syntax.ts';

type NamedSource = {
  readonly all: readonly { readonly name: string }[];
  readonly qualifiers: readonly string[];
};

export function unknownColumn(
  sources: readonly NamedSource[],
  written: string,
  span: Span,
  hint = '',
): SqlError {
  const shownMax = 30;
  const all = sources.flatMap((source) => source.all.map(({ name }) => cutText(name, 64)));
  const known = [...new Set(all)];
  const nearest = nearestWord(cutText(written, 64), known);
  const shown = (name: string): string => (/^[a-z_]\w*$/i.test(name) ? name : quoted(name));
  const more = known.length > shownMax ? ` and ${known.length - shownMax} more` : '';
  const list = `; the columns are ${known.slice(0, shownMax).map(shown).join(', ')}${more}`;
  const advice = nearest !== null ? `; did you mean ${shown(nearest)}?` : hint + list;
  return errorAt(
    'SQL_UNKNOWN_NAME',
    span,
    `there is no column ${shown(written)}${known.length ? advice : hint}`,
  );
}

export function unknownTable(
  scope: { readonly sources?: readonly NamedSource[] },
  qualifier: string,
  span: Span,
): SqlError {
  const known = (scope.sources ?? []).flatMap(({ qualifiers }) => qualifiers.slice(-1));
  const advice = known.length > 0 ? `, only ${known.join(', ')}` : '';
  return errorAt(
    'SQL_UNKNOWN_NAME',
    span,
    `FROM has no table ${qualifier}${advice}; for a field of a nested column, write column ->> 'field'`,
  );
}
