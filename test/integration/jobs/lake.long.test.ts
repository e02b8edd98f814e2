// Goal: a query over 5 GB in S3, run by four seats with worker fleets, matches DuckDB's answer even
// though a worker and then a NATS server are killed.
// Method: everything runs as real processes, and the seats run no subtasks themselves.
// Needs: nats, s3

import { appendFile, mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { DuckDBInstance } from '@duckdb/node-api';
import { expect, onTestFinished, test, vi } from 'vitest';
import { checkSame, queryOf, writeTable } from '../../../bench/jobs/sql-job.ts';
import { hex } from '../../../protocol/bytes.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { anwansi, documentOf, newPlace, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { rounds } from '../../support/effort.ts';
import { lacksNats, startNats } from '../../support/fleet/nats.ts';
import { startFleet } from '../../support/nodes/process-network.ts';
import { lacksS3, startS3 } from '../../support/object-store/s3.ts';

const fileCount = 10;
const fileBytes = rounds(500_000_000, 50_000_000);

// This test needs rclone and nats-server.
test.skipIf(lacksS3 || lacksNats)(
  'a query over 5 GB matches DuckDB although a worker and a NATS server are killed',
  async () => {
    const place = newPlace();
    onTestFinished(place.remove);
    const s3 = await startS3({ hasEtags: false, seesChanges: false });
    onTestFinished(s3.stop);
    const folder = join(s3.folder, 'lake/big');
    await mkdir(folder);
    for (let at = 1; at <= fileCount; at++)
      await writeTable(join(folder, `${at}.csv`), fileBytes, at);

    const network = await startFleet(4, { started: [] });
    onTestFinished(network.remove);
    const stores = `\n${s3.settings('s3://lake/items/', [hex(devAccount(0).publicKey)])}`;
    const fleets = [];
    for (const [seat, { paths }] of network.machines.entries()) {
      const nats = await startNats(['a', 'b'], stores);
      onTestFinished(nats.remove);
      await nats.configure(paths.config, 'local = false');
      await appendFile(paths.config, stores);
      await network.start(seat);
      const workers = [nats.startWorker('a'), nats.startWorker('b')];
      for (const worker of workers) await worker.says('ready worker');
      fleets.push({ nats, workers });
    }

    const options = {
      place,
      environment: { ...s3.environment, ANWANSI_DATA_DIR: place.directory },
    };
    const json = async (...words: string[]) =>
      documentOf(await anwansi([...words, '--json'], options)).data;
    await json('data', 'add', 'big', 's3://lake/big/', '--to', 's3://lake/items/');
    const api = ['--api', network.client(0).url];
    const running = startAnwansi(['sql', queryOf('big'), '--data', 'big', ...api], options);
    await running.says('running');
    const submittedAt = performance.now();
    const tasksOf = async (seat: number) =>
      (await json('fleet', 'status', '--data-dir', network.machines[seat]!.directory)).tasks;
    const hasDone = (seat: number, count: number) =>
      vi.waitFor(async () => expect((await tasksOf(seat)).done).toBeGreaterThan(count), {
        timeout: 600_000,
        interval: 3_000,
      });
    await hasDone(0, 10);
    await fleets[0]!.workers[0]!.kill();
    await hasDone(0, 40);
    await fleets[0]!.nats.server().kill();
    await fleets[0]!.nats.startServer();

    const { exitCode, out, err, elapsedMs } = await running.ended;
    expect(exitCode, err).toBe(0);
    console.log(
      `${Math.round(elapsedMs / 1e3)} s, of which the job ${Math.round((performance.now() - submittedAt) / 1e3)} s`,
      err.slice(-900),
    );
    const duckDb = await (await DuckDBInstance.create()).connect();
    const expected = await duckDb.runAndReadAll(queryOf(`'${folder}/*.csv'`));
    checkSame(Buffer.from(out).toString(), expected.getRows().join('\n'));
    const [duty] = (await network.client(0).duties()).data;
    expect(duty).toMatchObject({ state: 'counted' });
    const { repeated, local } = await tasksOf(0);
    expect([repeated > 0, local]).toEqual([true, 0]);
  },
);
