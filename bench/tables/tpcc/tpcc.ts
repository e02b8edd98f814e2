/**
 * Measures TPC-C on each network and on SQLite.
 *
 * `source/` is the port as a new user wrote it, and must not be tuned. `workload.ts` has its rows and inputs.
 */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import type { TableClient } from '../../../node/client/typed/client-types.ts';
import { rateOf } from '../../network/load.ts';
import type { Row } from '../../support/benchmark.ts';
import { createDefinitionTable, type DefinitionSite } from '../definition-site.ts';
import { alternate, roundMs } from '../large-tables.ts';
import { withCleanup } from '../mirror.ts';
import { checkConsistency, type TpccRow } from './consistency.ts';
import type { Name } from './source/data.ts';
import definition from './source/program.ts';
import { openSqliteTpcc } from './sqlite.ts';
import { mix, population, type TpccCall, type TpccScale } from './workload.ts';

const oneWarehouse = { warehouses: 1, items: 10_000, customers: 300 };
const callerCount = 200;
const seed = 1;
/** The count of requests hardly varies, and the release needs many seconds for each query. */
const queryCountMax = 3;

export const tpccFolder = join(import.meta.dirname, 'source');

export function hasId({ type }: TpccCall): boolean {
  return type !== 'orderStatus' && type !== 'stockLevel';
}

export function isInvalid(scale: TpccScale, call: TpccCall): boolean {
  return call.type === 'newOrder' && call.input.lines.at(-1)!.item > scale.items;
}

export async function loadTpcc(
  table: TableClient<typeof definition>,
  scale: TpccScale,
): Promise<void> {
  await table.becomeLoader();
  for (const [name, rowsOf] of Object.entries(population(scale)))
    await table[name as Name](rowsOf() as never);
}

/** Returns a function that makes the next call. Only the New-Orders with an unknown item may be refused. */
function callerOf(
  scale: TpccScale,
  send: (call: TpccCall) => Promise<string | null>,
): () => Promise<void> {
  const next = mix(scale, seed);
  return async () => {
    const call = next();
    const refusal = await send(call);
    if (refusal !== (isInvalid(scale, call) ? 'unknown-item' : null))
      throw new Error(`${call.type} has ended with ${refusal ?? 'success'}`);
  };
}

async function countRequests(act: () => Promise<unknown>): Promise<number> {
  const plain = globalThis.fetch;
  let count = 0;
  globalThis.fetch = (...given) => {
    count++;
    return plain(...given);
  };
  await act().finally(() => {
    globalThis.fetch = plain;
  });
  return count;
}

/** @param client - The definition that the client uses. The program is always that of `source/`. */
export async function openTpcc(site: DefinitionSite, scale: TpccScale, client = definition) {
  const table = await createDefinitionTable(site, 'tpcc', tpccFolder, client);
  await loadTpcc(table, scale);
  const call = callerOf(scale, async (next) => {
    const once = hasId(next) ? { id: randomUUID(), createdMs: Date.now() } : {};
    const outcome = await table[next.type].attempt(next.input as never, once);
    return outcome.ok ? null : outcome.refusal;
  });
  async function* rows(): AsyncGenerator<TpccRow> {
    for await (const { key, value } of await table.$tables.rows(table.$address)) {
      const colon = key.indexOf(':');
      yield { name: key.slice(0, colon), id: key.slice(colon + 1), value };
    }
  }
  let district = 0;
  return {
    name: site.name,
    call,
    measure: () => rateOf(callerCount, roundMs, call).finally(site.synchronized),
    queryRequests: async (): Promise<number> => {
      const input = { w: 1, d: 1 + (district++ % 10), threshold: 20 };
      const { low } = await table.stockLevel(input);
      return countRequests(async () => {
        const { value } = await table.stockLevelQuery(input);
        if (value.low !== low) throw new Error('the query and the transaction disagree');
      });
    },
    check: () => checkConsistency(rows()).finally(table.$close),
  };
}

export function tpccRows(sites: readonly DefinitionSite[], runs: number): Promise<Row[]> {
  return withCleanup(async (cleanup, { directory }) => {
    const tables = [];
    for (const site of sites) tables.push(await openTpcc(site, oneWarehouse));
    const sqlite = openSqliteTpcc(join(directory, 'tpcc.db'), oneWarehouse);
    cleanup.push(sqlite.close);
    const call = callerOf(oneWarehouse, sqlite.send);
    const contenders = [...tables, { name: 'SQLite', measure: () => rateOf(1, roundMs / 4, call) }];
    for (const { measure } of contenders) await measure();
    const rates = await alternate('TPC-C', '/s', runs, contenders);
    const requests = await alternate(
      'Stock-Level as a query',
      'requests',
      Math.min(runs, queryCountMax),
      tables.map(({ name, queryRequests }) => ({ name, measure: queryRequests })),
    );
    for (const { check } of [...tables, sqlite]) await check();
    return [...rates, ...requests];
  });
}
