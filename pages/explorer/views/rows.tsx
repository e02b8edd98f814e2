/** A list of rows with a column for each field, and the form that finds a row by its key. */
import type { ComponentChildren } from 'preact';
import type { TableView } from '../../../node/api-schema/table-views.ts';
import { isRecord } from '../../../protocol/json.ts';
import { Grid, nameText, Text, Value } from '../components.tsx';
import { links } from '../links.ts';
import { columnsOf } from '../values.ts';

export const rowCount = 20;
/** Further fields, and the rest of a long value, are on the page of the row. */
const columnCountMax = 12;
const cellLengthMax = 80;

export function RowGrid({
  address,
  rows,
  idOf,
  empty = 'There are no rows here.',
}: {
  readonly address: string;
  readonly rows: readonly (readonly [string, unknown])[];
  /** For the rows of a collection, which are shown by their ids. */
  readonly idOf?: (key: string) => string;
  readonly empty?: string | undefined;
}) {
  const records = rows.map(
    ([, value]) => new Map(Object.entries(isRecord(value) ? value : { value })),
  );
  const fields = columnsOf(records).slice(0, columnCountMax);
  const figures = fields.filter((field) =>
    records.every((record) => typeof (record.get(field) ?? 0) === 'number'),
  );
  const cells = rows.map(([key], at) => [
    <a href={links.row(address, key)}>
      <Text>{nameText(idOf?.(key) ?? key)}</Text>
    </a>,
    ...fields.map((field) => <Value value={records[at]!.get(field)} lengthMax={cellLengthMax} />),
  ]);
  return (
    <Grid
      label="rows"
      columns={[idOf ? 'Id' : 'Key', ...fields.map(nameText)]}
      figures={figures.map(nameText)}
      rows={cells}
      empty={empty}
    />
  );
}

type RowLookupProps = {
  readonly address: string;
  readonly separator: TableView['separator'];
  /** The start of the key, as a suggestion. */
  readonly prefix?: string;
  readonly children?: ComponentChildren;
};

export function RowLookup({ address, separator, prefix, children }: RowLookupProps) {
  const lookUp = (event: SubmitEvent): void => {
    event.preventDefault();
    const key = `${new FormData(event.target as HTMLFormElement).get('key')}`;
    location.hash = links[separator && key.endsWith(separator) ? 'range' : 'row'](address, key);
  };
  return (
    <form class="inline" onSubmit={lookUp}>
      <input
        name="key"
        type="search"
        aria-label="Key of a row"
        placeholder="Key of a row"
        defaultValue={prefix}
        required
        spellcheck={false}
        autocapitalize="off"
      />
      <button type="submit">Look up</button>
      {children}
    </form>
  );
}
