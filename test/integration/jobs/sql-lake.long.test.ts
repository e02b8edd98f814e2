// Goal: stages work over data sets in an object store, and on a seat whose fleet runs its items.
// Method: the command on four processes, against `rclone serve s3` and nats-server.
// Needs: nats, s3
import { appendFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { hex } from '../../../protocol/bytes.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { anwansi, documentOf, newPlace } from '../../support/cli/anwansi-process.ts';
import { lacksNats, startNats } from '../../support/fleet/nats.ts';
import { startFleet } from '../../support/nodes/process-network.ts';
import { lacksS3, startS3 } from '../../support/object-store/s3.ts';

// This test needs rclone and nats-server.
test.skipIf(lacksS3 || lacksNats)(
  'two data sets are joined in stages, also by a fleet',
  async () => {
    const place = newPlace();
    onTestFinished(place.remove);
    const s3 = await startS3();
    onTestFinished(s3.stop);
    const stores = `\n${s3.settings('s3://lake/items/', [hex(devAccount(0).publicKey)])}`;
    const nats = await startNats(['a'], stores);
    onTestFinished(nats.remove);
    const network = await startFleet(4, { started: [] });
    onTestFinished(network.remove);
    await nats.configure(network.machines[0]!.paths.config, 'local = false');
    for (const { paths } of network.machines) await appendFile(paths.config, stores);
    await Promise.all([0, 1, 2, 3].map(network.start));
    await nats.startWorker('a').says('ready worker');

    const environment = { ...s3.environment, ANWANSI_DATA_DIR: place.directory };
    const run = (...words: string[]) => anwansi([...words, '--json'], { place, environment });
    const done = async (...words: string[]) => {
      const ended = await run(...words);
      expect(ended.exitCode, ended.err).toBe(0);
      return documentOf(ended);
    };
    s3.write('lake/sales/1.csv', `zip,total\n${'1,2\n'.repeat(300_000)}`);
    s3.write('lake/sales/2.csv', 'total,zip\n5,2\n');
    s3.write('lake/places/all.csv', 'zip,city\n1,Accra\n2,Kumasi\n');
    for (const name of ['sales', 'places'])
      await done('data', 'add', name, `s3://lake/${name}/`, '--to', `s3://lake/items/${name}/`);

    const query = 'select city, sum(total) from sales join places using (zip) group by 1';
    const sql = ['sql', query, '--data', 'sales', '--data', 'places'];
    const api = ['--api', network.client(1).url];
    const rows = [
      ['Accra', 600_000],
      ['Kumasi', 5],
    ];
    const first = await done(...sql, ...api, '--receipt', 'first');
    expect([first.data.rows, `${first.warnings}`]).toEqual([
      rows,
      expect.stringContaining('compressed and written to'),
    ]);
    expect(first.data.stages.length).toBeGreaterThan(2);
    expect(first.data.work.seats).toContainEqual(
      expect.objectContaining({ seat: 0, verdict: 'agreed' }),
    );
    const { tasks } = (await done('fleet', 'status', '--data-dir', network.machines[0]!.directory))
      .data;
    expect([tasks.done > 0, tasks.local]).toEqual([true, 0]);

    const again = await done(...sql, '--nodes', '4');
    expect([again.data.rows, again.warnings]).toEqual([rows, []]);
    for (const single of [['--since', 'all'], ['--detach']])
      expect(
        `${(await done(...sql, ...api, ...single, '--accept', 'disclosure')).warnings}`,
      ).toContain('its receipt reveals');

    const verify = [
      'verify',
      'first',
      '--trust',
      'dev',
      '--input',
      join(s3.folder, 'lake/sales'),
      join(s3.folder, 'lake/places'),
    ];
    await done(...verify);
    s3.write('lake/sales/2.csv', 'total,zip\n6,2\n');
    expect((await run(...verify)).exitCode).toBe(5);
  },
);
