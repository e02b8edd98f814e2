/**
 * Measures the transactions of applications, against the release in `BENCH_RELEASED`.
 *
 * Each part starts its own networks, which get the same calls and the same warm-up, and then take turns.
 */
import { resolve } from 'node:path';
import { packageRoot } from '../../test/support/cli/anwansi-process.ts';
import { keepUp, rateOf } from '../network/load.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { importFrom } from '../support/import-from.ts';
import { spread } from '../support/measure.ts';
import { runSections } from '../support/sections.ts';
import { type DefinitionSite, openDefinitionSite, type SiteVersions } from './definition-site.ts';
import { alternate, paymentsAgainstBlocks, roundMs } from './large-tables.ts';
import { withCleanup } from './mirror.ts';
import { atRate } from './quiet.ts';
import { createSigners, openSigned, signedSource } from './signed-tables.ts';
import { openPayments, paymentFlight, type Workload } from './template-payments.ts';
import { tpccRows } from './tpcc/tpcc.ts';

/** Requests are signed beforehand, so a run has a fixed number for each second of `BENCH_ROUND_MS`. */
const signedKinds = {
  ed25519: { what: 'transfers signed with Ed25519', perSecond: 1_024 },
  passkey: { what: 'transfers signed with passkeys', perSecond: 384 },
};

type SiteRows = (sites: readonly DefinitionSite[], runs: number) => Promise<Row[]>;

function signedRows(kind: keyof typeof signedKinds): SiteRows {
  return async (sites, runs) => {
    const { what, perSecond } = signedKinds[kind];
    const count = Math.ceil((perSecond * roundMs) / 1_000);
    const warmUpCount = Math.ceil(count / 2);
    const users = await createSigners(kind);
    const tables = [];
    for (const site of sites) {
      const tools = await importFrom(site.root, 'test/support/tables/transactions.ts');
      const program = await tools.buildTableProgram(signedSource);
      const { rate, check } = await openSigned(site, program, users, warmUpCount + runs * count);
      await rate(warmUpCount);
      tables.push({
        name: site.name,
        measure: () => rate(count).finally(site.synchronized),
        check,
      });
    }
    const rows = await alternate(what, '/s', runs, tables);
    for (const { check } of tables) await check();
    return rows;
  };
}

/** The median time of calls that are awaited one after another. */
async function loopMs(call: Workload['call']): Promise<number> {
  const times: number[] = [];
  await keepUp(1, roundMs, async () => {
    const startMs = performance.now();
    await call();
    times.push(performance.now() - startMs);
  });
  return spread(times).median;
}

const templateLoads: readonly (readonly [
  what: string,
  unit: string,
  measure: (call: Workload['call']) => Promise<number>,
])[] = [
  ['one after another', 'ms', loopMs],
  ['ten a second', 'ms', async (call) => (await atRate(10, roundMs, call)).median],
  ['under full load', '/s', (call) => rateOf(paymentFlight, roundMs, call)],
];

const templateRows: SiteRows = async (sites, runs) => {
  const tables = [];
  for (const site of sites) tables.push({ site, ...(await openPayments(site)) });
  const rows: Row[] = [];
  for (const [what, unit, measure] of templateLoads) {
    const contenders = tables.map(({ site, call }) => ({
      name: site.name,
      measure: () => measure(call).finally(site.synchronized),
    }));
    // For the compilers of the validators and of their sandboxes.
    for (const contender of contenders) await contender.measure();
    rows.push(...(await alternate(`the template's payments, ${what}`, unit, runs, contenders)));
  }
  for (const { check } of tables) await check();
  return rows;
};

function onSites(rowsOf: SiteRows): (runs: number) => Promise<Row[]> {
  const all: SiteVersions[] = [{ name: 'this checkout', root: packageRoot }];
  const release = process.env.BENCH_RELEASED;
  if (release) all.push({ name: 'the release', root: resolve(release) });
  return (runs) =>
    withCleanup(async (cleanup) => {
      const sites = [];
      for (const versions of all) sites.push(await openDefinitionSite(versions, cleanup));
      return rowsOf(sites, runs);
    });
}

const parts: Readonly<Record<string, (runs: number) => Promise<Row[]>>> = {
  tpcc: onSites(tpccRows),
  ed25519: onSites(signedRows('ed25519')),
  passkey: onSites(signedRows('passkey')),
  template: onSites(templateRows),
  ledger2: paymentsAgainstBlocks,
};

export const transactions: Benchmark = {
  name: 'transactions',
  question: 'How fast are the transactions of real applications?',
  run: async (effort) => (await runSections(parts, (rowsOf) => rowsOf(effort.runs(5)))).flat(),
};
