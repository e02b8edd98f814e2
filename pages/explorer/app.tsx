/** The frame of the explorer, and the page that each URL shows. */
import { useEffect, useRef, useState } from 'preact/hooks';
import { Route, Router, Switch } from 'wouter-preact';
import { useHashLocation } from 'wouter-preact/use-hash-location';
import { routes } from '../../node/api-schema/routes/routes.ts';
import { visible } from '../elements.ts';
import { Page, trustName } from './components.tsx';
import { links, textOf } from './links.ts';
import { useLoad } from './load.tsx';
import { access, ask, node, storageKeys, useNetwork } from './network.ts';
import { AccountPage } from './views/account.tsx';
import { BlockPage, BlocksPage, TransactionPage } from './views/blocks.tsx';
import { CallPage } from './views/calls.tsx';
import { CollectionPage } from './views/collections.tsx';
import { JobPage, JobsPage } from './views/jobs.tsx';
import { MachinePage, MachinesPage } from './views/machines.tsx';
import { OverviewPage } from './views/overview.tsx';
import { RangePage } from './views/range.tsx';
import { RowPage } from './views/row.tsx';
import { RunPage } from './views/run.tsx';
import { SearchPage } from './views/search.tsx';
import { TablePage, TablesPage } from './views/table.tsx';
import { TokenForm } from './views/token.tsx';
import { ValidatorsPage } from './views/validators.tsx';
import { VersionPage, VersionsPage } from './views/version.tsx';

const sections = {
  '': 'Overview',
  tables: 'Tables',
  blocks: 'Blocks',
  jobs: 'Jobs',
  machines: 'Machines',
  validators: 'Validators',
  run: 'Run a job',
};
/** A phone has room for this many sections on one line, and shows the others in a menu. */
const phoneSectionCount = 4;

type RouteParams = Readonly<Record<number, string | undefined>>;
const numberOf = (text: string | undefined): number | undefined =>
  text === undefined ? undefined : Number(text);
const id = '([\\da-f]{64})';
const number = '(\\d{1,14})';
const text = '([^/]+)';

const pages = Object.entries({
  '/': () => <OverviewPage />,
  [`/search/${text}`]: (at: RouteParams) => <SearchPage text={textOf(at[0]!)} />,
  [`/blocks(?:/from/${number})?`]: (at: RouteParams) => <BlocksPage from={at[0]} />,
  [`/blocks/${number}(?:/from/${number})?`]: (at: RouteParams) => (
    <BlockPage height={Number(at[0])} from={at[1]} />
  ),
  [`/transactions/${id}`]: (at: RouteParams) => <TransactionPage id={at[0]!} />,
  [`/accounts/${id}`]: (at: RouteParams) => <AccountPage id={at[0]!} />,
  '/validators': () => <ValidatorsPage />,
  [`/jobs(?:/from/${text})?`]: (at: RouteParams) => <JobsPage from={at[0] && textOf(at[0])} />,
  [`/jobs/${id}`]: (at: RouteParams) => <JobPage id={at[0]!} />,
  '/run': () => <RunPage />,
  [`/machines(?:/from/${id})?`]: (at: RouteParams) => <MachinesPage from={at[0]} />,
  [`/machines/${id}`]: (at: RouteParams) => <MachinePage address={at[0]!} />,
  [`/tables(?:/from/${id})?`]: (at: RouteParams) => <TablesPage from={at[0]} />,
  [`/tables/${id}(?:/from/${number})?`]: (at: RouteParams) => (
    <TablePage address={at[0]!} from={numberOf(at[1])} />
  ),
  [`/tables/${id}/versions(?:/from/${number})?`]: (at: RouteParams) => (
    <VersionsPage address={at[0]!} from={at[1]} />
  ),
  [`/tables/${id}/versions/${number}`]: (at: RouteParams) => (
    <VersionPage address={at[0]!} version={Number(at[1])} />
  ),
  [`/tables/${id}(?:/versions/${number})?/rows/${text}`]: (at: RouteParams) => (
    <RowPage address={at[0]!} at={numberOf(at[1])} rowKey={textOf(at[2]!)} />
  ),
  [`/tables/${id}/collections/${text}(?:/index/${text})?(?:/group=([^/]*))?(?:/after/${text})?`]: (
    at: RouteParams,
  ) => {
    const [collection, index, group, after] = [1, 2, 3, 4].map(
      (part) => at[part] && textOf(at[part]),
    );
    const selection = {
      collection: collection!,
      index: index === '-' ? null : index,
      group,
      after,
    };
    return <CollectionPage address={at[0]!} selection={selection} />;
  },
  [`/tables/${id}/calls/${number}/${number}/${number}`]: (at: RouteParams) => (
    <CallPage
      name={{ table: at[0]!, number: Number(at[1]), order: Number(at[2]), line: Number(at[3]) }}
    />
  ),
  [`/tables/${id}/ranges/${text}(?:/after/${text})?`]: (at: RouteParams) => (
    <RangePage address={at[0]!} prefix={textOf(at[1]!)} after={at[2] && textOf(at[2])} />
  ),
}).map(([path, view]) => ({ path: new RegExp(`^${path}$`), view }));

export function App() {
  const [path] = useHashLocation();
  const { status, isRefused, lost } = useNetwork();
  const main = useRef<HTMLElement>(null);
  const firstPath = useRef<string | null>(path);
  useEffect(() => {
    if (firstPath.current === path) return;
    firstPath.current = null;
    // As after loading a new document, the keyboard and screen readers continue at the content.
    main.current!.focus({ preventScroll: true });
    scrollTo(0, 0);
  }, [path]);
  return (
    <>
      <Header section={path.split('/')[1]!} />
      <main ref={main} tabIndex={-1}>
        <p id="notice" role="alert">
          {lost}
        </p>
        {isRefused && (
          <Page title="This node asks for a token">
            <TokenForm wasRefused={access.token !== null} />
          </Page>
        )}
        {!isRefused && status === null && <p class="hint waiting">Connecting …</p>}
        {!isRefused && status !== null && (
          <Router hook={useHashLocation} key={path}>
            <Switch>
              {pages.map((page) => (
                <Route key={page.path.source} path={page.path}>
                  {page.view}
                </Route>
              ))}
              <Route>
                <Page title="There is no such page" />
              </Route>
            </Switch>
          </Router>
        )}
      </main>
      <Footer />
    </>
  );
}

/** These sections are hidden while their lists are empty. */
const optionalLists = { tables: ask.tables, jobs: node.jobs, machines: node.machines };

function useUnusedSections(): ReadonlySet<string> {
  const unused = useRef(new Set(Object.keys(optionalLists))).current;
  const isConnected = useNetwork().status !== null;
  const look = async (): Promise<void> => {
    for (const [name, list] of Object.entries(optionalLists)) {
      if (!isConnected || !unused.has(name)) continue;
      // A network with early rules may refuse the request.
      const page = await list({ limit: 1 }).catch(() => null);
      if (page !== null && (page.data.length > 0 || page.next !== null)) unused.delete(name);
    }
  };
  useLoad(`${isConnected}`, look, true);
  return unused;
}

function Header({ section }: { readonly section: string }) {
  const unused = useUnusedSections();
  const search = (event: SubmitEvent): void => {
    event.preventDefault();
    const wanted = `${new FormData(event.target as HTMLFormElement).get('text')}`.trim();
    (event.target as HTMLFormElement).reset();
    if (wanted !== '') location.hash = links.search(wanted);
  };
  const sectionLinks = (from: number) => [
    ...Object.entries(sections)
      .filter(([name]) => name === section || !unused.has(name))
      .slice(from)
      .map(([name, title]) => (
        <a key={name} href={`#/${name}`} aria-current={name === section ? 'page' : undefined}>
          {title}
        </a>
      )),
    <a key="audit" href={routes.auditPage.path}>
      Check a file
    </a>,
  ];
  return (
    <header>
      <div class="bar">
        <a class="brand" href="#/">
          <svg viewBox="0 0 22 22" aria-hidden="true">
            {[0, 1, 2, 3].map((at) => (
              <rect key={at} x={12 * (at % 2)} y={12 * (at >> 1)} width="10" height="10" rx="2" />
            ))}
          </svg>
          Anwansi
        </a>
        <search>
          <form onSubmit={search}>
            <input
              name="text"
              type="search"
              aria-label="Search"
              placeholder="Table, key, block or hash"
              maxLength={200}
              spellcheck={false}
              autocapitalize="off"
              autocomplete="off"
            />
            <button type="submit" class="main">
              Search
            </button>
          </form>
        </search>
      </div>
      <nav aria-label="Sections">
        {sectionLinks(0).slice(0, phoneSectionCount)}
        <div class="further">{sectionLinks(phoneSectionCount)}</div>
        <details key={section}>
          <summary>More</summary>
          <div>{sectionLinks(phoneSectionCount)}</div>
        </details>
      </nav>
    </header>
  );
}

function Footer() {
  const { status } = useNetwork();
  const [problem, setProblem] = useState('');
  const choose = async ({
    currentTarget,
  }: {
    readonly currentTarget: HTMLInputElement;
  }): Promise<void> => {
    const file = currentTarget.files![0]!;
    const trust = file.size > 2_000_000 ? '' : await file.text();
    if (!trust.includes('"headerHash"'))
      return setProblem(`${visible(file.name)} is not a trust file.`);
    sessionStorage.setItem(storageKeys.trust, trust);
    sessionStorage.setItem(storageKeys.trustName, file.name);
    location.reload();
  };
  return (
    <footer class="hint">
      <p>
        Whatever is marked as verified was checked in this browser against {trustName}. Everything
        else, including the names of validators, is only this node’s word. The node also serves this
        page, so if you distrust it, save a file and check it with your own offline copy of the
        audit page.
      </p>
      <p>
        <label class="link">
          Use your own trust file
          <input type="file" accept=".json,application/json" onChange={choose} />
        </label>
        {status && ` · Network ${status.network.slice(0, 12)} · ${visible(status.software)}`}{' '}
        <span role="alert">{problem}</span>
      </p>
    </footer>
  );
}
