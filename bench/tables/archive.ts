/** Measures the bytes that one call leaves in the journal of an archive. */
import { cp, readdir, rm, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { ClassicLevel } from 'classic-level';
import { nativeKeys } from '../../node/base/crypto.ts';
import { startApi } from '../../node/validator/api/server.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { packageRoot as root } from '../../test/support/cli/anwansi-process.ts';
import { testApi } from '../../test/support/nodes/api.ts';
import { createMachines } from '../../test/support/nodes/in-process.ts';
import { tablesAt } from '../../test/support/tables/owner.ts';
import { until } from '../../test/support/until.ts';
import type { Benchmark, Row } from '../support/benchmark.ts';
import { exactly } from '../support/measure.ts';
import { withCleanup } from './mirror.ts';
import { openPayments } from './template-payments.ts';
import { openAccounts } from './writer-tables.ts';

const loads = [
  { what: 'a payment that is alone in its group', rounds: 50, flight: 1 },
  { what: 'one of 1,000 concurrent payments', rounds: 3, flight: 1_000 },
] as const;

/** The size of a copy of an idle journal's database, after compaction. */
async function compactedBytes(journal: string): Promise<number> {
  const copy = `${journal}-copy`;
  await cp(journal, copy, { recursive: true });
  const database = new ClassicLevel<Buffer, Buffer>(copy, { keyEncoding: 'buffer' });
  await database.compactRange(Buffer.of(0), Buffer.of(255));
  await database.close();
  let bytes = 0;
  for (const name of await readdir(copy))
    if (name.endsWith('.ldb')) bytes += (await stat(join(copy, name))).size;
  await rm(copy, { recursive: true });
  return bytes;
}

/** Four validators share this process. One client pays through the template `table`, with a UUID for each call. */
export const archive: Benchmark = {
  name: 'archive',
  question: 'How many bytes does a call add to the journal of an archive?',
  run: () =>
    withCleanup(async (cleanup) => {
      const machines = await createMachines(4, {
        each: (options) => ({ ...options, archive: {} }),
      });
      cleanup.push(machines.remove);
      const node = (await machines.start([0, 1, 2, 3]))[0]!;
      const { app, deps } = testApi(
        { node, executor: machines.executor, scratch: machines.scratch },
        { stateProof: node.stateProof },
      );
      const address = { host: '127.0.0.1', port: 0, allowRemote: false };
      const { address: url, stop } = await startApi({ ...address, app, log: deps.log });
      cleanup.push(stop);
      const accounts = await openAccounts({
        root,
        urls: [url],
        owner: nativeKeys(devAccountSeed(0)),
      });
      const directory = machines.directoryOf(0);
      const site = { ...accounts, name: 'archive', root, url, pid: process.pid, directory };
      const { call, check } = await openPayments(site);
      const measure = async (): Promise<number> => {
        const { journal, list } = node.tables;
        const { address } = list()[0]!;
        const head = tablesAt(node).head(address).existing();
        await until(
          'the journal is complete',
          () => journal.next(address) === head.transitions && journal.holes(address).length === 0,
        );
        return compactedBytes(join(directory, 'journal'));
      };
      const rows: Row[] = [];
      for (const { what, rounds, flight } of loads) {
        const before = await measure();
        for (let round = 0; round < rounds; round++)
          await Promise.all(Array.from({ length: flight }, call));
        const bytes = ((await measure()) - before) / (rounds * flight);
        rows.push({ what, unit: 'bytes', figure: exactly(Math.round(bytes)) });
      }
      await check();
      return rows;
    }),
};
