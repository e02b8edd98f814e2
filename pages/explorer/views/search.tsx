/** The results of the search box. A single exact match opens at once. */
import { useEffect } from 'preact/hooks';
import type { SearchResult } from '../../../node/api-schema/routes/explorer.ts';
import { routes } from '../../../node/api-schema/routes/routes.ts';
import { call } from '../../../node/client/http/json-request.ts';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { transport, useNetwork } from '../network.ts';
import { Account, Card, Grid, Id, nameText, oneLine, Page } from '../parts.tsx';

export const search = (text: string) =>
  call(transport, routes.search, { query: { text } }, undefined);

function hrefOf({ kind, id, height, key }: SearchResult): string {
  if (kind === 'block') return links.block(height!);
  return kind === 'row' || kind === 'range' ? links[kind](id, key!) : links[kind](id);
}

function cellsOf(result: SearchResult) {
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
  if (kind === 'row' || kind === 'range')
    return [
      kind === 'row' ? 'Row' : 'List of rows',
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
  const found = useLoad(text, async () => {
    const { data, isPartial } = await search(text);
    return {
      isPartial,
      results: [...named.map(({ key }): SearchResult => ({ kind: 'account', id: key })), ...data],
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
