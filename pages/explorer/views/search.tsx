/** The results of the search box. A single exact match opens at once. */
import { useEffect } from 'preact/hooks';
import type { SearchResult } from '../../../node/api-schema/routes/explorer.ts';
import { routes } from '../../../node/api-schema/routes/routes.ts';
import { call } from '../../../node/client/http/json-request.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { Account, Card, Grid, Id, nameText, oneLine, Page } from '../components.tsx';
import { hasDefinition, outlineOf } from '../definitions.ts';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { ask, transport, useNetwork } from '../network.ts';

export const search = (text: string) =>
  call(transport, routes.search, { query: { text } }, undefined);

/** For a collection, `key` is its name. */
type Match = Omit<SearchResult, 'kind'> & { readonly kind: SearchResult['kind'] | 'collection' };

/** As many as the node searches for a key. */
const searchedTableCount = 16;

/** Only a table's program knows its collections, so this page asks the programs. */
async function collectionsNamed(text: string, signal: AbortSignal): Promise<readonly Match[]> {
  const key = /^([a-z][a-z\d]{0,31}):$/i.exec(text)?.[1];
  if (key === undefined) return [];
  const found: Match[] = [];
  for (const listed of (await search('')).data.slice(0, searchedTableCount)) {
    signal.throwIfAborted();
    const table = await ask.table(unhex(listed.id)!);
    // Anyone can create a table whose program fails.
    const outline = (await hasDefinition(table)) ? await outlineOf(table).catch(() => null) : null;
    if (Object.hasOwn(outline?.indexes ?? {}, key))
      found.push({ ...listed, kind: 'collection', key });
  }
  return found;
}

function hrefOf({ kind, id, height, key }: Match): string {
  if (kind === 'collection') return links.collection(id, { collection: key! });
  if (kind === 'block') return links.block(height!);
  return kind === 'row' || kind === 'range' ? links[kind](id, key!) : links[kind](id);
}

function cellsOf(result: Match) {
  const { kind, id, height, name, owners = [], key } = result;
  const owned = owners.map((owner, at) => (
    <>
      {at > 0 ? ', ' : 'owned by '}
      <Account id={owner} />
    </>
  ));
  const href = hrefOf(result);
  if (kind === 'account') return ['Account', <Account id={id} />, null];
  if (kind === 'block') return ['Block', <a href={href}>{figure(height!)}</a>, <Id id={id} />];
  if (kind === 'table')
    return [
      'Table',
      <a href={href}>
        <bdi>{nameText(name!)}</bdi>
      </a>,
      owned,
    ];
  if (kind === 'row' || kind === 'range' || kind === 'collection')
    return [
      { row: 'Row', range: 'List of rows', collection: 'Collection' }[kind],
      <a href={href}>
        <bdi>{nameText(key!)}</bdi>
      </a>,
      <>
        in <bdi>{nameText(name!)}</bdi>, {owned}
      </>,
    ];
  return [
    kind[0]!.toUpperCase() + kind.slice(1),
    <Id id={id} href={href} />,
    height === undefined ? null : `in block ${figure(height)}`,
  ];
}

export function SearchPage({ text }: { readonly text: string }) {
  const named = useNetwork().names.filter(({ name }) =>
    name.toLowerCase().includes(text.toLowerCase()),
  );
  const found = useLoad(text, async (signal) => {
    const { data, isPartial } = await search(text);
    return {
      isPartial,
      results: [
        ...named.map(({ key }): Match => ({ kind: 'account', id: key })),
        ...(await collectionsNamed(text, signal)),
        ...data,
      ],
    };
  });
  const { results = [], isPartial } = found.data ?? {};
  useEffect(() => {
    // The back button must not return to a page that leaves again.
    if (results.length === 1 && !isPartial) location.replace(hrefOf(results[0]!));
  }, [found.data]);
  return (
    <Page title={oneLine(text)} kind="Search">
      <Card title="Results">
        <Loaded from={found} wait="Searching …">
          {() => (
            <Grid
              label="results"
              columns={['Kind', 'Match', 'Details']}
              rows={results.map(cellsOf)}
              empty="Nothing was found. A hash needs at least four digits, and the key of a row must be complete, with any prefix such as order/."
            />
          )}
        </Loaded>
        {isPartial && (
          <p class="hint">
            Not every table was searched for this key. To look in a particular table, open it.
          </p>
        )}
      </Card>
    </Page>
  );
}
