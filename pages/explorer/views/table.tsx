/** The list of tables, and the page of one: its rows, its terms and its pending approvals. */

import type { TableView } from '../../../node/api-schema/table-views.ts';
import { batchText, formatText, howMany, stageText } from '../../../node/client/tables/text.ts';
import { controlText } from '../../../node/verifier/tables/control-text.ts';
import { capitalized } from '../../../node/verifier/text.ts';
import { unhex } from '../../../protocol/bytes.ts';
import {
  Account,
  Accounts,
  Card,
  Checked,
  Facts,
  Grid,
  Id,
  nameText,
  oneLine,
  Page,
  Pager,
  Time,
} from '../components.tsx';
import { useHasDefinition, useOutline } from '../definitions.ts';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, type Loading, useLoad } from '../load.tsx';
import { ask } from '../network.ts';
import { perform } from '../start-worker.ts';
import type { TableTasks } from '../workers/tables.ts';
import { ActionFacts, transactionsOf } from './blocks.tsx';
import { Calls, lastTransitions } from './calls.tsx';
import { Collections } from './collections.tsx';
import { Operations } from './operations.tsx';
import { RowGrid, RowLookup, rowCount } from './rows.tsx';
import { Schedule } from './schedule.tsx';
import { useTable } from './table-link.tsx';
import { VersionList } from './version.tsx';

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
      columns={['Name', 'Stored rows', 'Version', 'Created by', 'Control']}
      figures={['Stored rows', 'Version']}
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

const recentCallCount = 10;

type ProvedTable = Awaited<ReturnType<TableTasks['table']>>;
type TableTerms = Pick<TableView, 'writers' | 'program' | 'bytes'> & {
  readonly owners: readonly string[];
  readonly format: string;
  readonly control?: Parameters<typeof controlText>[0] | undefined;
  /** Only verified terms have these. */
  readonly guarantee?: string;
  readonly blockTimeMs?: number | undefined;
};

function StoredRows({
  address,
  from,
  view,
  proved,
}: {
  readonly address: string;
  readonly from: number;
  readonly view: TableView | undefined;
  readonly proved: Loading<ProvedTable | undefined>;
}) {
  const latest = view?.version ?? 0;
  const page = (start: number): string => `${links.table(address)}/from/${Math.max(0, start)}`;
  return (
    <Checked title="Rows" from={proved}>
      {(table) => (
        <>
          <RowLookup address={address} separator={view?.separator ?? null}>
            {latest > table.version && (
              <button type="button" onClick={proved.reload}>
                Show version {figure(latest)}
              </button>
            )}
          </RowLookup>
          <RowGrid address={address} rows={table.rows} />
          <Pager
            earlier={from > 0 && ['Previous', page(from - rowCount)]}
            later={from + rowCount < table.rowCount && ['Next', page(from + rowCount)]}
          >
            {table.rows.length > 0 &&
              `${figure(from + 1)} to ${figure(from + table.rows.length)} of `}
            {howMany(table.rowCount, 'row')} in version {figure(table.version)}
          </Pager>
        </>
      )}
    </Checked>
  );
}

function Terms({ address, terms }: { readonly address: string; readonly terms: TableTerms }) {
  const { owners, control, writers, program, guarantee, blockTimeMs } = terms;
  return (
    <Facts
      of={{
        Address: <Id id={address} />,
        [owners.length > 1 ? 'Owners' : 'Owner']: <Accounts ids={owners} />,
        Control: control
          ? capitalized(controlText(control))
          : 'The owner can edit, configure or delete the table',
        Writers:
          writers === null ? (
            'anyone'
          ) : writers.length === 0 ? (
            'only the owners'
          ) : (
            <Accounts ids={writers} />
          ),
        Program: program === null ? 'none' : <Id id={program} />,
        Format: <bdi>{oneLine(terms.format)}</bdi>,
        Size: howMany(terms.bytes, 'byte'),
        Guarantee: guarantee,
        'As of': guarantee && <Time ms={blockTimeMs!} />,
      }}
    />
  );
}

function Definition({ table }: { readonly table: TableView }) {
  const { address } = table;
  const outline = useOutline(table);
  const [collection] = Object.keys(outline.data?.indexes ?? {});
  return (
    <>
      <Loaded from={outline} wait="Reading the definition …">
        {(data) =>
          collection !== undefined && (
            <Collections table={table} outline={data} selection={{ collection }} isCounted />
          )
        }
      </Loaded>
      <Calls
        title="Recent calls"
        list={() => lastTransitions([address], recentCallCount)}
        limit={recentCallCount}
      />
      {outline.data && <Operations address={address} outline={outline.data} />}
    </>
  );
}

/** @param from - With it, even a table with a definition shows its rows as they are stored. */
export function TablePage({
  address,
  from,
}: {
  readonly address: string;
  readonly from: number | undefined;
}) {
  const view = useTable(address, true);
  const hasDefinition = useHasDefinition(view);
  const showsRows = from !== undefined || hasDefinition === false;
  const proved = useLoad(`${address} ${from} ${hasDefinition}`, async (signal) => {
    if (hasDefinition === undefined) return undefined;
    const task = { table: address, from: from ?? 0, count: showsRows ? rowCount : 0 };
    return perform('tables.js', 'table', task, { signal });
  });
  const reported = view.data && {
    ...view.data,
    owners: view.data.control?.owners ?? [view.data.owner],
    format: formatText(view.data),
  };
  const {
    run,
    approvals = [],
    queue = [],
    waitingOrders = 0,
    version: latest = 0,
  } = view.data ?? {};
  const waiting = waitingOrders + queue.filter(({ order }) => !order).length;
  const { staleWarning } = proved.data ?? {};
  return (
    <Page title={nameText((proved.data ?? view.data)?.name ?? address.slice(0, 12))} kind="Table">
      {staleWarning && <p class="banner">{capitalized(staleWarning)}</p>}
      {showsRows && (
        <StoredRows address={address} from={from ?? 0} view={view.data} proved={proved} />
      )}
      {!showsRows && hasDefinition && <Definition table={view.data!} />}
      {view.data?.schedule && <Schedule table={view.data} />}
      <Checked<TableTerms> title="Terms" from={{ ...proved, reported }}>
        {(terms) => <Terms address={address} terms={terms} />}
      </Checked>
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
        <VersionList address={address} from={undefined} limit={5} hasDefinition={hasDefinition} />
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
