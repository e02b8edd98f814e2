/** The collections of a definition: their counts, and the rows of one in the order of an index. */
import type { TableView } from '../../../node/api-schema/table-views.ts';
import { valueText } from '../../../node/base/text.ts';
import { howMany } from '../../../node/client/tables/text.ts';
import type { DefinitionOutline } from '../../../node/definition/outline.ts';
import { idRules } from '../../../node/definition/row-ids.ts';
import { Card, Checked, Grid, nameText, Page, Pager, Verified } from '../components.tsx';
import { useOutline } from '../definitions.ts';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad, useRepeat } from '../load.tsx';
import { perform } from '../start-worker.ts';
import type { CollectionRows, RowSelection } from '../workers/collections.ts';
import { RowGrid, RowLookup, rowCount } from './rows.tsx';
import { TableLink, useTable } from './table-link.tsx';

type CollectionsProps = {
  readonly table: TableView;
  readonly outline: DefinitionOutline;
  readonly selection: RowSelection;
  readonly isCounted?: boolean;
};

function estimateText(count: number): string {
  return count === 0 ? 'few or none' : `about ${figure(Math.round(Number(count.toPrecision(2))))}`;
}

/** A small table follows its latest version. A large one waits for the reader, because each count is much work. */
const followedRowCountMax = 5_000;
/** Leaves room for the calls on a table's page. */
const previewRowCount = 8;

export function Collections({ table, outline, selection, isCounted = false }: CollectionsProps) {
  const { address } = table;
  const { collection } = selection;
  const counted = isCounted ? Object.keys(outline.indexes) : [];
  const limit = isCounted ? previewRowCount : rowCount;
  const idParts = new Map(Object.entries(outline.idParts ?? {})).get(collection);
  const sources = (outline.migrations ?? []).flatMap(({ from }) => from ?? []);
  const task = { table: address, counted, selection, idParts, sources, limit };
  const ids = idRules(collection, idParts);
  // An owner's edit can store a key that belongs to no id.
  const idOf = (key: string): string => {
    const text = ids.textOfKey(key);
    return text === null ? key : valueText(ids.idOf(text));
  };
  const read = useLoad(JSON.stringify(task), (signal) =>
    perform('tables.js', 'collections', task, { signal }),
  );
  const isBehind = table.version > (read.data?.version ?? Infinity);
  const isFollowed = table.rows <= followedRowCountMax;
  useRepeat(read, isBehind && isFollowed);
  const { counts, sampled = null, version = 0, storedCount = 0 } = read.data ?? {};
  const indexesOf = (name: string): readonly string[] =>
    Object.hasOwn(outline.indexes, name) ? outline.indexes[name]! : [];
  const summary = counted.map((name, at) => [
    <a href={links.collection(address, { collection: name })}>{nameText(name)}</a>,
    counts ? (sampled === null ? figure : estimateText)(counts[at]!) : '…',
    indexesOf(name).length > 0 && (
      <span class="ids">
        {indexesOf(name).map((index) => (
          <a key={index} href={links.collection(address, { collection: name, index })}>
            {nameText(index)}
          </a>
        ))}
      </span>
    ),
  ]);
  return (
    <>
      {read.data?.isMoving && (
        <p class="banner">
          A deployment has not finished moving rows between collections, so counts and lists can be
          incomplete.
        </p>
      )}
      {isCounted && (
        <Card
          title="Collections"
          aside={counts && (sampled === null ? <Verified /> : <Estimate />)}
        >
          <Grid
            label="collections"
            isTall
            columns={['Name', 'Rows', 'Indexes']}
            rows={summary}
            empty=""
          />
          {counts && (
            <p class="hint">
              {sampled === null
                ? `These are the exact counts in version ${figure(version)}. `
                : `These are estimates from a verified sample of ${figure(sampled)} rows. Each can be off by ${estimateText(storedCount / 20)}. `}
              With index entries and other records, the table stores{' '}
              <a href={`${links.table(address)}/from/0`}>{howMany(storedCount, 'row')}</a>.
            </p>
          )}
        </Card>
      )}
      <Checked title={`Rows of ${nameText(collection)}`} from={read}>
        {(page) => (
          <>
            <div class="controls">
              <OrderForm
                address={address}
                indexes={indexesOf(collection)}
                selection={selection}
                page={page}
              />
              <RowLookup address={address} separator={table.separator} prefix={`${collection}:`}>
                {isBehind && !isFollowed && (
                  <button type="button" onClick={read.reload}>
                    Show version {figure(table.version)}
                  </button>
                )}
              </RowLookup>
            </div>
            <Rows
              address={address}
              selection={selection}
              page={page}
              version={version}
              idOf={idOf}
            />
          </>
        )}
      </Checked>
    </>
  );
}

const Estimate = () => <span class="badge">Estimate</span>;

type RowsProps = {
  readonly address: string;
  readonly selection: RowSelection;
  readonly page: CollectionRows;
};

function OrderForm({
  address,
  indexes,
  selection: { collection, group },
  page: { index, hasGroups },
}: RowsProps & { readonly indexes: readonly string[] }) {
  const show = (chosen: Omit<RowSelection, 'collection'>): void => {
    location.hash = links.collection(address, { collection, ...chosen });
  };
  const submit = (event: SubmitEvent): void => {
    event.preventDefault();
    show({ index, group: `${new FormData(event.target as HTMLFormElement).get('group')}` });
  };
  if (indexes.length === 0) return null;
  return (
    <form class="inline" onSubmit={submit}>
      <select
        aria-label="Index"
        value={index ?? ''}
        onChange={({ currentTarget }) => show({ index: currentTarget.value || null })}
      >
        <option value="">No index</option>
        {indexes.map((name) => (
          <option key={name} value={name}>
            Index {nameText(name)}
          </option>
        ))}
      </select>
      {hasGroups && (
        <>
          <input
            name="group"
            aria-label="Group"
            placeholder="Group"
            defaultValue={group}
            spellcheck={false}
            autocapitalize="off"
          />
          <button type="submit">List</button>
        </>
      )}
    </form>
  );
}

const orderTexts: Readonly<Record<CollectionRows['order'], string>> = {
  index: 'in the order of the index',
  id: 'in the order of their ids',
  stored: 'in the order in which they are stored, because the table is too large to sort here',
};

function Rows({
  address,
  selection,
  page,
  version,
  idOf,
}: RowsProps & { readonly version: number; readonly idOf: (key: string) => string }) {
  const { collection, group, after } = selection;
  const { rows, next, index, order, hasGroups, groups } = page;
  if (hasGroups && group === undefined)
    return (
      <>
        <p class="hint">
          This index lists one group at a time. Enter the group
          {groups.length > 0 ? ', or choose one of these:' : '.'}
        </p>
        <p class="ids">
          {groups.map((one) => (
            <a key={one} href={links.collection(address, { collection, index, group: one })}>
              <bdi>{nameText(one || '""')}</bdi>
            </a>
          ))}
        </p>
      </>
    );
  const from = (start?: string): string =>
    links.collection(address, { collection, index, group, after: start });
  return (
    <>
      <RowGrid
        address={address}
        rows={rows.map(({ key, value }) => [key, value])}
        empty={next === null ? undefined : 'This part of the table has no row of the collection.'}
        idOf={idOf}
      />
      <Pager
        earlier={after !== undefined && ['First', from()]}
        later={next !== null && ['Next', from(next)]}
      >
        {howMany(rows.length, 'row')} of version {figure(version)}, {orderTexts[order]}.
        {next !== null && order === 'stored' && ' Choose Next to search further.'}
      </Pager>
    </>
  );
}

function DescribedCollection({ table, selection }: Omit<CollectionsProps, 'outline'>) {
  return (
    <Loaded from={useOutline(table)} wait="Reading the definition …">
      {(outline) =>
        Object.hasOwn(outline.indexes, selection.collection) ? (
          <Collections table={table} outline={outline} selection={selection} />
        ) : (
          <p>The table’s definition has no such collection.</p>
        )
      }
    </Loaded>
  );
}

export function CollectionPage({ address, selection }: Omit<RowsProps, 'page'>) {
  return (
    <Page
      title={nameText(selection.collection)}
      kind={
        <>
          Collection of <TableLink address={address} />
        </>
      }
    >
      <Loaded from={useTable(address, true)}>
        {(table) => <DescribedCollection table={table} selection={selection} />}
      </Loaded>
    </Page>
  );
}
