/** Lists tables and shows one's rows, writers and history, as reported by the node (unverified). */

import type { TableView, TransitionView } from '../../node/api-schema/table-views.ts';
import type { Client } from '../../node/client/http/http.ts';
import { short } from '../../node/client/machines/capability-text.ts';
import { type TableEndpoints, tableEndpoints } from '../../node/client/tables/endpoints.ts';
import { openVersion } from '../../node/client/tables/read.ts';
import {
  batchText,
  endText,
  howMany,
  stageText,
  versionText,
} from '../../node/client/tables/text.ts';
import { controlText } from '../../node/verifier/tables/control-text.ts';
import { unhex } from '../../protocol/bytes.ts';
import { parseCid } from '../../protocol/merkle/cid.ts';
import { byId, element, visible } from '../elements.ts';
import { failureText } from './labels.ts';
import { listed, lookingAt, renew } from './panel.ts';
import { rowParts } from './table-rows.ts';

/** Maximum rows per list, and maximum pages drawn. */
const limit = 20;
const pageCountMax = 2_048;

/** Returns a function that refreshes the panel. */
export function openTablePanel(
  node: Client,
  isSupported: () => boolean,
  onListed: (tables: readonly TableView[]) => void,
): () => void {
  const ask = tableEndpoints(node);
  const search = byId('table-search') as HTMLInputElement;
  const key = byId('table-key') as HTMLInputElement;
  let rows: { readonly of: string; readonly parts: readonly HTMLElement[] } | null = null;
  let chosen: string | undefined;
  /** Cached, because the pages of a version never change and may have to be fetched from a holder. */
  let drawn: { readonly of: string; readonly parts: readonly HTMLElement[] } | null = null;
  const show = async (): Promise<void> => {
    const searchPrefix = search.value.trim().toLowerCase();
    const { data, next } = await ask.tables({ limit, cursor: searchPrefix });
    const found = data.filter(({ address }) => address.startsWith(searchPrefix));
    byId('tables-panel').hidden = searchPrefix === '' && found.length === 0;
    onListed(found);
    const [, named, number] = /^#table=([0-9a-f]{64})(?:\/(\d{1,14}))?$/.exec(location.hash) ?? [];
    chosen = named ?? chosen ?? found[0]?.address;
    renew(
      byId('tables'),
      found.map((table) => tableRow(table, chosen)),
    );
    const more = next?.startsWith(searchPrefix) ? 'There are more: type an address.' : '';
    byId('tables-more').textContent = found.length === 0 ? 'No table found.' : more;
    if (chosen === undefined) return;
    const address = unhex(chosen)!;
    const [table, log, at] = await Promise.all([
      ask.table(address),
      ask.transitions(address, { limit }),
      ask.transitions(address, { limit: 1, cursor: number }),
    ]);
    const [ended] = at.data;
    const version = (number !== undefined && (ended?.after ?? ended?.before)) || table;
    const of = `${chosen} ${version.version}`;
    const pages =
      drawn?.of === of
        ? drawn.parts
        : await pageParts(ask, address, version.version).then(
            (parts) => (drawn = { of, parts }).parts,
            (error: unknown) => [element('p', { className: 'hint' }, failureText(error))],
          );
    renew(byId('table-head'), headParts(table));
    renew(byId('table-history'), [
      ...(table.run !== null && number === undefined ? runParts(table.run) : endedParts(ended)),
      element('h3', {}, `Pages of version ${version.version}`),
      ...pages,
      ...listed('Queue', { data: table.queue, next: null }, (one) => [
        element('code', {}, one.tag),
        `${batchText(one)} by ${short(one.writer)}`,
      ]),
      ...listed('Transitions', log, (one) => [
        element('a', { href: `#table=${chosen}/${one.number}` }, `Transition ${one.number}`),
        `${batchText(one)}; ${endText(one)}`,
      ]),
    ]);
    if (table.deleted) return renew(byId('table-rows'), []);
    const wanted = key.value;
    if (rows?.of !== `${of} ${wanted}`) {
      const root = parseCid(version.root)!;
      const opened = await openVersion({ ask }, address, { version: version.version, root });
      rows = { of: `${of} ${wanted}`, parts: await rowParts(opened, wanted) };
    }
    renew(byId('table-rows'), rows.parts);
  };
  const look = lookingAt(isSupported, byId('table-rows'), show);
  key.addEventListener('input', look);
  search.addEventListener('input', look);
  return look;
}

function tableRow({ address, name, rows, run }: TableView, chosen: string | undefined) {
  const link = { href: `#table=${address}`, ariaCurrent: address === chosen ? 'true' : null };
  const hint = `${short(address)}, ${howMany(rows, 'row')}${run === null ? '' : ', changing'}`;
  return element(
    'li',
    {},
    element('a', link, visible(name), element('span', { className: 'hint' }, hint)),
  );
}

function headParts(table: TableView): readonly HTMLElement[] {
  const state = table.deleted ? 'deleted' : versionText(table);
  const owners = (table.control?.owners ?? [table.owner]).map((one) => short(one));
  const writers = table.writers && [
    ...owners.map((one) => `${one} (owner)`),
    ...table.writers.map((one) => short(one)),
  ];
  const facts = {
    State: state,
    Owner: owners.join(', '),
    ...(table.control && { Control: controlText(table.control) }),
    Writers: writers?.join(', ') ?? 'anyone',
    'Error probability': `at most ${table.loss}`,
  };
  return [
    element('h2', {}, `Table ${visible(table.name)}`),
    element('p', { className: 'hint' }, table.address),
    element(
      'dl',
      {},
      ...Object.entries(facts).flatMap(([name, text]) => [
        element('dt', {}, name),
        element('dd', {}, text),
      ]),
    ),
  ];
}

/** @param last - The outcome of the last stage, or its current activity. */
function stages(title: string, count: number, rounds: number, ...last: (string | HTMLElement)[]) {
  const names = Array.from({ length: rounds }, (_, at) => `Round ${at + 1}`);
  const all = ['Sorting', ...names, 'Storing'].slice(0, count);
  const rows = all.map((name, at) =>
    element('li', {}, `${name}: `, ...(at === all.length - 1 ? last : ['done'])),
  );
  return [element('h3', {}, title), element('ul', { ariaLabel: 'Rounds' }, ...rows)];
}

function runParts(run: NonNullable<TableView['run']>): readonly HTMLElement[] {
  const { round, stage, job } = run;
  const now = stageText(run).replace(/^round \d+: /, '');
  const status = job === null ? now : element('a', { href: `#job=${job}` }, now);
  return stages('Under way', round + (stage === 'storing' ? 2 : 1), round, status);
}

function endedParts(ended: TransitionView | undefined): readonly HTMLElement[] {
  if (ended === undefined) return [];
  const { number, round, failure } = ended;
  const isAtStoring = failure === null || /^(TABLE_NOT_STORED|TABLES_FULL)$/.test(failure.code);
  const count = round + (isAtStoring ? 2 : 1);
  return stages(`Transition ${number}`, count, round, visible(endText(ended)));
}

async function pageParts(ask: TableEndpoints, table: Uint8Array, version: number) {
  const { data, next } = await ask.pages(table, version, { limit: pageCountMax });
  const fresh = data.filter(({ changed }) => changed).length;
  const news = data[0]?.changed === null ? '' : `, of which ${fresh} changed with this version`;
  const text = `${next === null ? '' : 'The first '}${howMany(data.length, 'page')}${news}.`;
  const cells = data.map(({ prefix, rows, changed }) =>
    element('span', {
      className: `cell ${changed ? 'accepted' : 'waiting'}`,
      title: `Prefix "${prefix}": ${howMany(rows, 'row')}`,
    }),
  );
  return [
    element('p', {}, text),
    element('div', { className: 'table-pages', role: 'img', ariaLabel: text }, ...cells),
  ];
}
