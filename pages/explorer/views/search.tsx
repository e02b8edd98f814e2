/** The results of the search box. A single exact match opens at once. */
import { useEffect } from 'preact/hooks';
import type { SearchResult } from '../../../node/api-schema/routes/explorer.ts';
import { routes } from '../../../node/api-schema/routes/routes.ts';
import { call } from '../../../node/client/http/json-request.ts';
import { isStorable } from '../../../node/definition/keys.ts';
import type { DefinitionOutline } from '../../../node/definition/outline.ts';
import { isRowKey, keyOfId, storedKey, userKey } from '../../../node/definition/user-keys.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { devAccount, devAccountCount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { Account, Card, Grid, Id, nameText, oneLine, Page } from '../components.tsx';
import { hasDefinition, outlineOf } from '../definitions.ts';
import { figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { ask, node, transport, useNetwork } from '../network.ts';
import { perform } from '../start-worker.ts';

export const search = (text: string) =>
  call(transport, routes.search, { query: { text } }, undefined);

/** For a collection, `key` is its name. */
type Match = Omit<SearchResult, 'kind'> & { readonly kind: SearchResult['kind'] | 'collection' };

/** As many as the node searches for a key. */
const searchedTableCount = 16;

/** The stored keys that a text can mean: a key, `COLLECTION:ID`, or an id in any collection. */
function keysMeant(outline: DefinitionOutline, text: string): readonly string[] {
  const names = [...Object.keys(outline.indexes), ...(outline.counters ?? [])];
  const keys = [text, ...names.map((name) => `${name}:${text}`)].map((key) =>
    keyOfId(outline, key),
  );
  return [...new Set([storedKey(outline, text), ...keys])].filter(
    (key): key is string => key !== null && isRowKey(outline, key) && isStorable(key),
  );
}

/** The collections and rows of a table, which only its outline can name. Null if it has no definition. */
async function declaredMatches(
  listed: SearchResult,
  text: string,
  signal: AbortSignal,
): Promise<readonly Match[] | null> {
  const table = await ask.table(unhex(listed.id)!);
  if (!(await hasDefinition(table))) return null;
  const outline = await outlineOf(table);
  const task = { table: listed.id, keys: keysMeant(outline, text) };
  const keys = await perform('tables.js', 'presentKeys', task, { signal });
  const collections = Object.keys(outline.indexes).filter((name) =>
    [name, `${name}:`].includes(text),
  );
  return [
    ...collections.map((key): Match => ({ ...listed, kind: 'collection', key })),
    ...keys.map((key): Match => ({ ...listed, kind: 'row', key: userKey(outline, key) })),
  ];
}

/** The accounts that the explorer calls `dev0` or `validator 1`. */
async function numberedAccounts(text: string): Promise<readonly string[]> {
  const [, kind, digits] = /^(dev|validator|seat) ?(\d+)$/.exec(text.toLowerCase()) ?? [];
  const number = Number(digits);
  if (kind === undefined) return [];
  if (kind === 'dev') return number < devAccountCount ? [hex(devAccount(number).publicKey)] : [];
  const { seats } = await node.epoch();
  return seats.filter(({ seat }) => seat === number).map(({ key }) => key);
}

async function findAll(text: string, namedAccounts: readonly string[], signal: AbortSignal) {
  let { data: results, isPartial }: { data: readonly Match[]; isPartial: boolean } =
    await search(text);
  for (const listed of (await search('')).data.slice(0, searchedTableCount)) {
    signal.throwIfAborted();
    // Anyone can create a table whose program fails.
    const declared = await declaredMatches(listed, text, signal).catch(() => undefined);
    isPartial ||= declared === undefined;
    if (declared == null) continue;
    // The node guesses the start of a key, and so also finds the definition's own records.
    const isKept = ({ id, kind, key }: Match): boolean =>
      id !== listed.id || kind !== 'row' || (key === text && declared.length === 0);
    results = [...results.filter(isKept), ...declared];
  }
  const accounts = new Set([...namedAccounts, ...(await numberedAccounts(text))]);
  return {
    isPartial,
    results: [...[...accounts].map((id): Match => ({ kind: 'account', id })), ...results],
  };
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
  const link = (text: string) => (
    <a href={href}>
      <bdi>{nameText(text)}</bdi>
    </a>
  );
  if (kind === 'account') return ['Account', <Account id={id} />, null];
  if (kind === 'block') return ['Block', <a href={href}>{figure(height!)}</a>, <Id id={id} />];
  if (kind === 'table') return ['Table', link(name!), owned];
  if (kind === 'row' || kind === 'range' || kind === 'collection')
    return [
      { row: 'Row', range: 'List of rows', collection: 'Collection' }[kind],
      link(key!),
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
  const named = useNetwork()
    .names.filter(({ name }) => name.toLowerCase().includes(text.toLowerCase()))
    .map(({ key }) => key);
  const found = useLoad(text, (signal) => findAll(text, named, signal));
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
