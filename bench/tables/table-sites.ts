/** Networks with one table each, which the benchmarks of large tables import once and then share. */
import { readFileSync } from 'node:fs';
import { resolve } from 'node:path';
import { nativeKeys } from '../../node/base/crypto.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { until } from '../../test/support/until.ts';
import { startValidators } from '../support/checkout.ts';
import { importFrom } from '../support/import-from.ts';
import { take } from '../support/measure.ts';
import {
  type BenchTable,
  openAccounts,
  openBenchTable,
  type TableShape,
  type WriterAccounts,
} from './writer-tables.ts';

/** This checkout with either table format, or the checkout in `BENCH_RELEASED`. */
export type SiteName = 'format 2' | 'format 1' | 'the release';

export type TableSite = BenchTable &
  WriterAccounts & {
    readonly name: SiteName;
    readonly root: string;
    readonly urls: readonly string[];
    /** The process that has started the validators. */
    readonly pid: number;
    /** Waits until every holder has the latest version. */
    readonly stored: () => Promise<void>;
  };

export type SitePool = {
  /** Leaves out the release unless `BENCH_RELEASED` is set. */
  readonly open: (
    names: readonly SiteName[],
    shape: TableShape,
    seats?: number,
  ) => Promise<readonly TableSite[]>;
  readonly stop: () => Promise<void>;
};

const released = process.env.BENCH_RELEASED;

export function sitePool(): SitePool {
  const sites = new Map<string, TableSite>();
  const stops: (() => Promise<void>)[] = [];
  const start = async (name: SiteName, shape: TableShape, seats: number): Promise<TableSite> => {
    const root = name === 'the release' ? resolve(released!) : packageRoot;
    const { urls, pid, stop } = await startValidators(root, seats);
    stops.push(stop);
    const accounts = await openAccounts({ root, urls, owner: nativeKeys(devAccountSeed(0)) });
    // Each checkout builds the program with its own tools.
    const { buildExample } = await importFrom(root, 'node/authoring/load-program.ts');
    const table = await openBenchTable(accounts, shape, {
      tableFormat: name === 'format 1' ? 1 : 2,
      program: await buildExample(shape.name),
    });
    const stored = () =>
      until('every holder has the latest version', async () =>
        (await accounts.owner.holdings(table.address)).every(({ due, held }) => held === due),
      );
    const importMs = table.importMs + (await take(stored)).ms;
    console.error(`${name}: imported ${shape.name} in ${Math.round(importMs / 1_000)} s`);
    return { ...table, ...accounts, name, root, urls, pid, importMs, stored };
  };
  return {
    open: async (names, shape, seats = 4) => {
      const opened: TableSite[] = [];
      for (const name of names.filter((one) => released || one !== 'the release')) {
        const id = JSON.stringify([name, shape, seats]);
        if (!sites.has(id)) sites.set(id, await start(name, shape, seats));
        opened.push(sites.get(id)!);
      }
      return opened;
    },
    stop: async () => {
      sites.clear();
      await Promise.all(stops.splice(0).map((stop) => stop()));
    },
  };
}

/** The processes of the validators that are running. */
export function validatorsOf({ pid }: Pick<TableSite, 'pid'>): readonly number[] {
  const children = readFileSync(`/proc/${pid}/task/${pid}/children`, 'utf8');
  return children.split(' ').filter(Boolean).map(Number);
}
