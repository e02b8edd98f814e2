/** The process of the `watchers` benchmark in which each of many clients watches one row. */
import { createClient, openTable } from '../../node/client/index.ts';
import { until } from '../../test/support/until.ts';
import { selfCpuMs } from '../support/measure.ts';
import definition from './transfers/valibot.ts';

/** The parent's command: start watching, or stop when each client shows its balance. */
export type PagesCommand = { readonly balances: readonly number[] | null };
export type PagesReport = {
  readonly answers: number;
  readonly stale: number;
  readonly cpuMs: number;
};

const [url, table, count] = process.argv.slice(2) as [string, string, string];
const open = () => openTable(definition, { node: createClient({ url }), trust: 'dev', table });
const pages: { shop: Awaited<ReturnType<typeof open>>; cents: number | undefined }[] = [];
while (pages.length < Number(count)) pages.push({ shop: await open(), cents: undefined });
let stop = new AbortController();
let seen = { answers: 0, stale: 0, cpuMs: 0 };

async function follow(at: number): Promise<void> {
  const page = pages[at]!;
  const { signal } = stop;
  for await (const { value, isStale } of page.shop.$rows.accounts.watch(`w${at}`, { signal })) {
    page.cents = value?.cents;
    seen[isStale ? 'stale' : 'answers']++;
  }
}

async function obey({ balances }: PagesCommand): Promise<PagesReport> {
  if (balances === null) {
    stop = new AbortController();
    for (const [at, page] of pages.entries()) {
      page.cents = undefined;
      void follow(at);
    }
    await until('every page has an answer', () => pages.every(({ cents }) => cents !== undefined));
    seen = { answers: 0, stale: 0, cpuMs: selfCpuMs() };
  } else {
    await until('every page is right', () =>
      pages.every(({ cents }, at) => cents === balances[at]),
    );
    stop.abort();
  }
  return { ...seen, cpuMs: selfCpuMs() - seen.cpuMs };
}

process.on('message', async (command: PagesCommand) => process.send!(await obey(command)));
process.on('disconnect', () => process.exit());
process.send!('ready');
