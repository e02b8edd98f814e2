/** The page of one row: its value, its history, the chain of its proof, and files to save. */
import { useMemo, useState } from 'preact/hooks';
import { howMany } from '../../../node/client/tables/text.ts';
import { capitalized } from '../../../node/verifier/text.ts';
import { isRecord } from '../../../protocol/json.ts';
import { chainView } from '../../audit/chain.ts';
import { Card, Grid, Mount, nameText, oneLine, Page, Value, Verified } from '../components.tsx';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { perform } from '../start-worker.ts';
import { columnsOf } from '../values.ts';
import { FileLinks } from './file-links.tsx';
import { History } from './history.tsx';
import { TableLink, useTable } from './table-link.tsx';

type RowProps = {
  readonly address: string;
  readonly rowKey: string;
  readonly at: number | undefined;
};

/** A list of objects, such as the legs of a transfer, becomes a table. */
function Field({ name, value }: { readonly name: string; readonly value: unknown }) {
  if (!Array.isArray(value) || value.length === 0 || !value.every(isRecord))
    return <Value value={value} />;
  const records = value.map((one) => new Map(Object.entries(one)));
  const columns = columnsOf(records);
  return (
    <Grid
      label={name}
      columns={columns.map(nameText)}
      rows={records.map((record) => columns.map((column) => <Value value={record.get(column)} />))}
      empty=""
    />
  );
}

function Statement({ address, rowKey, at }: RowProps) {
  const made = useLoad('statement', (signal) =>
    perform('tables.js', 'statement', { table: address, key: rowKey, at }, { signal }),
  );
  return (
    <Loaded from={made} wait="Asking the validators to sign …">
      {({ statement }) => <FileLinks what="statement" subject={rowKey} bytes={statement} />}
    </Loaded>
  );
}

/** Nothing is shown if no row has the prefix. */
function RangeLink({ address, prefix }: { readonly address: string; readonly prefix: string }) {
  const range = useLoad(prefix, (signal) =>
    perform(
      'tables.js',
      'range',
      { table: address, prefix, after: undefined, limit: 1 },
      { signal },
    ),
  );
  return range.data?.rows.length ? (
    <a class="button" href={links.range(address, prefix)}>
      List the rows in <bdi>{nameText(prefix)}</bdi>
    </a>
  ) : null;
}

/** Links to the row's partition, and to the narrowest prefix that it has. */
function RangeLinks({ address, rowKey }: Omit<RowProps, 'at'>) {
  const separator = useTable(address).data?.separator;
  if (!separator) return null;
  const parts = rowKey.split(separator);
  const prefixes = new Set([parts[0], parts.slice(0, -1).join(separator) || parts[0]]);
  return (
    <p class="actions">
      {[...prefixes].map((start) => (
        <RangeLink key={start} address={address} prefix={start + separator} />
      ))}
    </p>
  );
}

export function RowPage({ address, rowKey, at }: RowProps) {
  const row = useLoad('row', (signal) =>
    perform('tables.js', 'row', { table: address, key: rowKey, at }, { signal }),
  );
  const chain = useMemo(() => (row.data ? [chainView(row.data.explanation)!] : []), [row.data]);
  const [wantsStatement, setWantsStatement] = useState(false);
  const [allowsOtherRows, setAllowsOtherRows] = useState(false);
  return (
    <Page
      title={nameText(rowKey)}
      kind={
        <>
          Row of <TableLink address={address} />
        </>
      }
    >
      <Loaded from={row} wait="Verifying …">
        {({ storedKey, value, version, proof, otherCount, staleWarning }) => (
          <>
            <Card title="Value" aside={<Verified />}>
              {staleWarning && at === undefined && (
                <p class="banner">{capitalized(staleWarning)}</p>
              )}
              {value === null ? (
                <p>The table has no row with this key.</p>
              ) : (
                <dl>
                  {Object.entries(isRecord(value) ? value : { value }).flatMap(([name, one]) => [
                    <dt key={`${name}:`}>
                      <bdi>{nameText(name)}</bdi>
                    </dt>,
                    <dd key={name}>
                      <Field name={oneLine(name)} value={one} />
                    </dd>,
                  ])}
                </dl>
              )}
              <p class="hint">
                As of version {figure(version)} of the table.{' '}
                {at !== undefined && <a href={links.row(address, rowKey)}>Show the latest value</a>}
              </p>
              <RangeLinks address={address} rowKey={storedKey} />
            </Card>
            <History address={address} rowKey={storedKey} />
            <div class="halves">
              <Card title="Statement">
                <p>
                  A small file that the validators sign. It shows only this row, so you can give it
                  to anyone.
                </p>
                <div aria-live="polite">
                  {wantsStatement ? (
                    <Statement address={address} rowKey={storedKey} at={version} />
                  ) : (
                    <button type="button" class="main" onClick={() => setWantsStatement(true)}>
                      Get a statement
                    </button>
                  )}
                </div>
              </Card>
              <Card title="Proof">
                <p>
                  A file that needs no new signatures.{' '}
                  {otherCount > 0 && (
                    <strong>
                      It also contains {howMany(otherCount, 'other row')} in plain text.
                    </strong>
                  )}
                </p>
                {otherCount === 0 || allowsOtherRows ? (
                  <FileLinks what="proof" subject={rowKey} bytes={proof} />
                ) : (
                  <button type="button" onClick={() => setAllowsOtherRows(true)}>
                    Get the proof with the other rows
                  </button>
                )}
              </Card>
            </div>
            <Mount nodes={chain} />
          </>
        )}
      </Loaded>
    </Page>
  );
}
