/** The list of tables, and the page of one: its rows, its terms and its pending approvals. */
import type { TableView } from '../../../node/api-schema/table-views.ts';
import { batchText, howMany, stageText } from '../../../node/client/tables/text.ts';
import { controlText } from '../../../node/verifier/tables/control-text.ts';
import { capitalized } from '../../../node/verifier/text.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { isRecord } from '../../../protocol/json.ts';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { ask } from '../network.ts';
import {
  Account,
  Accounts,
  Card,
  Facts,
  Grid,
  Id,
  nameText,
  oneLine,
  Page,
  Pager,
  Text,
  Time,
  Value,
  Verified,
} from '../parts.tsx';
import { perform } from '../start-worker.ts';
import { columnsOf } from '../values.ts';
import { ActionFacts, transactionsOf } from './blocks.tsx';
import { useTable } from './table-link.tsx';
import { VersionList } from './version.tsx';

export const rowCount = 20;
/** Further fields, and the rest of a long value, are on the page of the row. */
const columnCountMax = 12;
const cellLengthMax = 80;

export function TableGrid({ tables }: { readonly tables: readonly TableView[] }) {
  const rows = tables.map(({ address, name, owner, control, rows, version }) => [
    <a href={links.table(address)}>
      <bdi>{nameText(name)}</bdi>
    </a>,
    figure(rows),
    figure(version),
    <Account id={owner} />,
    control === undefined
      ? 'one owner'
      : control.threshold === null
        ? 'sealed'
        : `${control.threshold} of ${control.owners.length} owners`,
  ]);
  return (
    <Grid
      label="tables"
      columns={['Name', 'Rows', 'Version', 'Created by', 'Control']}
      figures={['Rows', 'Version']}
      rows={rows}
      empty="There are no tables yet."
    />
  );
}

export function TablesPage({ from }: { readonly from: string | undefined }) {
  const page = useLoad(`${from}`, () => ask.tables({ cursor: from, limit: 50 }), true);
  return (
    <Page title="Tables">
      <Card title="All tables">
        <Loaded from={page}>
          {({ data, next }) => (
            <>
              <TableGrid tables={data} />
              {next !== null && <Pager later={['More', `#/tables/from/${next}`]} />}
            </>
          )}
        </Loaded>
      </Card>
    </Page>
  );
}

export function RowGrid({
  address,
  rows,
}: {
  readonly address: string;
  readonly rows: readonly (readonly [string, unknown])[];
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
      <Text>{nameText(key)}</Text>
    </a>,
    ...fields.map((field) => <Value value={records[at]!.get(field)} lengthMax={cellLengthMax} />),
  ]);
  return (
    <Grid
      label="rows"
      columns={['Key', ...fields.map(nameText)]}
      figures={figures.map(nameText)}
      rows={cells}
      empty="There are no rows here."
    />
  );
}

export function TablePage({ address, from }: { readonly address: string; readonly from: number }) {
  const view = useTable(address, true);
  const proved = useLoad(`${address} ${from}`, (signal) =>
    perform('tables.js', 'table', { table: address, from, count: rowCount }, { signal }),
  );
  const lookUp = (event: SubmitEvent): void => {
    event.preventDefault();
    const key = `${new FormData(event.target as HTMLFormElement).get('key')}`;
    const separator = view.data?.separator;
    location.hash = links[separator && key.endsWith(separator) ? 'range' : 'row'](address, key);
  };
  const {
    run,
    approvals = [],
    queue = [],
    waitingOrders = 0,
    version: latest = 0,
  } = view.data ?? {};
  const waiting = waitingOrders + queue.filter(({ order }) => !order).length;
  return (
    <Page title={nameText((proved.data ?? view.data)?.name ?? address.slice(0, 12))} kind="Table">
      <Loaded from={proved} wait="Verifying …">
        {(table) => (
          <>
            <Card title="Rows" aside={<Verified />}>
              {table.staleWarning && <p class="banner">{capitalized(table.staleWarning)}</p>}
              <form class="inline" onSubmit={lookUp}>
                <input
                  name="key"
                  type="search"
                  aria-label="Key of a row"
                  placeholder="Key of a row"
                  required
                  spellcheck={false}
                  autocapitalize="off"
                />
                <button type="submit">Look up</button>
                {latest > table.version && (
                  <button type="button" onClick={proved.reload}>
                    Show version {figure(latest)}
                  </button>
                )}
              </form>
              <RowGrid address={address} rows={table.rows} />
              <Pager
                earlier={
                  from > 0 && [
                    'Previous',
                    `${links.table(address)}/from/${Math.max(0, from - rowCount)}`,
                  ]
                }
                later={
                  from + rowCount < table.rowCount && [
                    'Next',
                    `${links.table(address)}/from/${from + rowCount}`,
                  ]
                }
              >
                {table.rows.length > 0 &&
                  `${figure(from + 1)} to ${figure(from + table.rows.length)} of `}
                {howMany(table.rowCount, 'row')} in version {figure(table.version)}
              </Pager>
            </Card>
            <Card title="Terms" aside={<Verified />}>
              <Facts
                of={{
                  Address: <Id id={address} />,
                  [table.owners.length > 1 ? 'Owners' : 'Owner']: <Accounts ids={table.owners} />,
                  Control: table.control
                    ? capitalized(controlText(table.control))
                    : 'The owner can edit, configure or delete the table',
                  Writers:
                    table.writers === null ? (
                      'anyone'
                    ) : table.writers.length === 0 ? (
                      'only the owners'
                    ) : (
                      <Accounts ids={table.writers} />
                    ),
                  Program: table.program === null ? 'none' : <Id id={table.program} />,
                  Format: <bdi>{oneLine(table.format)}</bdi>,
                  Size: howMany(table.bytes, 'byte'),
                  ...(table.adversary === 'quorum'
                    ? {
                        Guarantee:
                          'correct unless more than two thirds of the validators of some epoch collude; a third can fork its history',
                      }
                    : { 'Error probability': `at most 1e-${table.lossExponent}` }),
                  'As of': <Time ms={table.blockTimeMs} />,
                }}
              />
            </Card>
          </>
        )}
      </Loaded>
      {[...Map.groupBy(approvals, ({ id }) => id)].map(([id, given]) => (
        <Approval key={id} table={view.data!} given={given} />
      ))}
      <Card
        title="Latest versions"
        aside={<a href={`${links.table(address)}/versions`}>All versions</a>}
      >
        {run && (
          <p class="hint">
            Running: {oneLine(batchText(run))}, {stageText(run)}.
            {waiting > 0 && ` ${figure(waiting)} more are waiting.`}{' '}
            <a href={links.version(address, latest + 1)}>Watch its lanes</a>
          </p>
        )}
        <VersionList address={address} from={undefined} limit={5} />
      </Card>
    </Page>
  );
}

type Given = NonNullable<TableView['approvals']>;

const effectTexts: Partial<Record<Given[number]['kind'], string>> = {
  delete: 'It would delete the table',
  convert: 'It would convert the table to format 2, and change no row',
};

function Approval({ table, given }: { readonly table: TableView; readonly given: Given }) {
  const { id, kind, untilMs } = given[0]!;
  const change = useLoad(id, async () => {
    const { data } = await ask.changes(unhex(table.address)!, { limit: 200 });
    const height = data.find(({ details }) => details.id === id)?.height;
    const sent =
      height === undefined
        ? []
        : (await transactionsOf(height, { id }).catch(() => ({ data: [] }))).data;
    return sent[0]?.actions.find(({ decision }) => decision === id) ?? null;
  });
  const current: Readonly<Record<string, unknown>> = {
    ...table,
    ...table.control,
    table: table.address,
  };
  // `replaces` is a condition of the change, not a setting.
  const differences = ({ control, replaces: _, ...action }: Record<string, unknown>) =>
    Object.fromEntries(
      Object.entries({ ...action, ...Object(control) }).filter(
        ([name, value]) => JSON.stringify(value) !== JSON.stringify(current[name]),
      ),
    );
  return (
    <Card
      title={`Pending approval: ${kind === 'apply' ? 'edit' : kind}`}
      aside={
        <span class="badge">
          {given.length} of {table.control!.threshold} needed
        </span>
      }
    >
      <Facts
        of={{
          'Approved by': <Accounts ids={given.map(({ owner }) => owner)} />,
          Expires: <Time ms={untilMs} />,
          Id: <Id id={id} />,
        }}
      />
      <h3>{effectTexts[kind] ?? 'What it would change'}</h3>
      <Loaded from={change}>
        {(action) =>
          action === null ? (
            <p class="hint">This node no longer has the transaction.</p>
          ) : (
            <ActionFacts action={differences(action)} />
          )
        }
      </Loaded>
    </Card>
  );
}
