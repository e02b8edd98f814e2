/** The first page: the network's health, its recent activity, and the latest blocks, tables and jobs. */
import { catchUpText } from '../../../node/api-schema/catch-up-text.ts';
import type { BlockView } from '../../../node/client/http/http.ts';
import { unhex } from '../../../protocol/bytes.ts';
import { count, visible } from '../../elements.ts';
import { Card, Page } from '../components.tsx';
import { hasDefinition } from '../definitions.ts';
import { clockText, figure } from '../labels.ts';
import { links } from '../links.ts';
import { Loaded, useLoad } from '../load.tsx';
import { ask, node, useNetwork } from '../network.ts';
import { BlockGrid } from './blocks.tsx';
import { Calls, lastTransitions } from './calls.tsx';
import { JobGrid } from './jobs.tsx';
import { search } from './search.tsx';
import { TableGrid } from './table.tsx';

const shownCount = 6;
const syncWords = { synced: 'Running', syncing: 'Catching up', stalled: 'Stalled' } as const;

export function OverviewPage() {
  const { status, blocks, lost } = useNetwork();
  const { sync, reason, catchUp, final, seats, heard, quorum, warnings } = status!;
  const tables = useLoad(
    'tables',
    async () =>
      Promise.all(
        (await search('')).data.slice(0, shownCount).map(({ id }) => ask.table(unhex(id)!)),
      ),
    true,
  );
  const listed = tables.data ?? [];
  const defined = useLoad(
    `${listed.map(({ address, program }) => address + program).sort()}`,
    async () => {
      const found = await Promise.all(listed.map(hasDefinition));
      return new Map(
        listed.filter((_, at) => found[at]).map(({ address, name }) => [address, name]),
      );
    },
  ).data;
  const jobs = useLoad('jobs', () => node.jobs({ limit: shownCount }), true);
  const notes = [
    reason?.meaning,
    catchUp && `The ${catchUpText(catchUp)}.`,
    ...warnings.map(({ meaning }) => meaning),
  ];
  const busy = blocks.filter(({ items }) => items.length > 0);
  return (
    <Page title="Overview">
      <div class="tiles">
        <section aria-label="Health">
          <p class="hint">Network</p>
          <p class={`tile state ${lost === null ? sync : 'stalled'}`} role="status">
            {lost === null ? syncWords[sync] : 'Not reachable'}
          </p>
        </section>
        <section aria-label="Latest block">
          <p class="hint">Latest block</p>
          <p class="tile">
            <a id="height" href={links.block(final.height)}>
              {figure(final.height)}
            </a>
          </p>
        </section>
        <section aria-label="Validators online">
          <p class="hint">Validators online, {quorum} needed</p>
          <p class="tile">
            <a href="#/validators">
              {heard.length} of {seats}
            </a>
          </p>
        </section>
      </div>
      {notes.map(
        (note) =>
          note && (
            <p key={note} class="banner">
              {visible(note)}
            </p>
          ),
      )}
      <Card title="Recent activity">
        <Activity blocks={blocks.toReversed()} />
      </Card>
      {defined !== undefined && defined.size > 0 && (
        <Calls
          title="Recent calls"
          list={() => lastTransitions([...defined.keys()], shownCount)}
          limit={shownCount}
          tableNames={defined}
        />
      )}
      <Card title="Tables" aside={<a href="#/tables">All tables</a>}>
        <Loaded from={tables}>{(data) => <TableGrid tables={data} />}</Loaded>
      </Card>
      <div class="halves">
        <Card title="Blocks" aside={<a href="#/blocks">All blocks</a>}>
          <BlockGrid blocks={(busy.length > 0 ? busy : blocks).slice(0, shownCount)} isBrief />
        </Card>
        <Card title="Jobs" aside={<a href="#/jobs">All jobs</a>}>
          <Loaded from={jobs}>{({ data }) => <JobGrid jobs={data} isBrief />}</Loaded>
        </Card>
      </div>
    </Page>
  );
}

/** One bar for each block: its transactions, and above them its other items. */
function Activity({ blocks }: { readonly blocks: readonly BlockView[] }) {
  if (blocks.length === 0) return <p class="hint">There are no blocks yet.</p>;
  const bars = blocks.map(({ header, items }) => ({
    height: header.height,
    all: items.length,
    paid: items.filter(({ kind }) => kind === 'transaction').length,
  }));
  const most = Math.max(4, ...bars.map(({ all }) => all));
  const total = (field: 'all' | 'paid'): number => bars.reduce((sum, bar) => sum + bar[field], 0);
  const words = [
    count(total('paid'), 'transaction'),
    count(total('all') - total('paid'), 'message about a job', 'messages about jobs'),
  ];
  return (
    <>
      <svg
        class="activity"
        viewBox={`0 0 ${10 * Math.max(48, bars.length)} ${most}`}
        preserveAspectRatio="none"
        role="img"
        aria-label={`${words.join(' and ')} in the last ${count(bars.length, 'block')}`}
      >
        {bars.map(({ height, all, paid }, at) => (
          <g key={height}>
            <title>{`Block ${figure(height)}: ${count(all, 'item')}`}</title>
            <rect class="track" x={10 * at + 1} width="8" height={most} />
            <rect class="others" x={10 * at + 1} width="8" y={most - all} height={all} />
            <rect class="paid" x={10 * at + 1} width="8" y={most - paid} height={paid} />
          </g>
        ))}
      </svg>
      <ul class="legend">
        <li>
          <span class="cell committed" /> {words[0]}
        </li>
        <li>
          <span class="cell executed" /> {words[1]}
        </li>
        <li class="hint">
          in {count(bars.length, 'block')} since {clockText(blocks[0]!.header.timeMs)}
        </li>
      </ul>
    </>
  );
}
