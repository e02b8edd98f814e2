// Goal: after two of four validators have lost their disks, every node names the halt, and `node resume`
// ends it without losing a block. The command reports lost rows, and refuses without a witness.
// Method: four processes. One loses its database, and one goes back to a backup. In a closed network,
// two lose all their data, and one of them refuses to connect to a witness.
import { cp, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { openTables } from '../../../node/client/tables/tables.ts';
import { storeDirectoryOf } from '../../../node/validator/runtime/resources.ts';
import { anwansi, documentOf, newPlace } from '../../support/cli/anwansi-process.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';
import { inspect, startFleet } from '../../support/nodes/process-network.ts';

const soon = <T>(read: () => T) => expect.poll(read, { timeout: 150_000, interval: 250 });

test('a halted network is resumed by its operators', async () => {
  const fleet = await startFleet(4, { to: 10_000 });
  onTestFinished(fleet.remove, 60_000);
  const place = newPlace();
  const seats = [0, 1, 2, 3];
  const directory = (seat: number) => fleet.machines[seat]!.directory;
  const status = (seat: number) => fleet.client(seat).status();
  const height = async (seat: number) => (await status(seat)).final.height;
  const codes = async (seat: number) => (await status(seat)).warnings!.map(({ code }) => code);
  const resume = async (seat: number) =>
    documentOf(
      await anwansi(['node', 'resume', '--data-dir', directory(seat), '--json'], { place }),
    );
  const tables = await openTables({ node: fleet.client(0) });
  await tables.create('kept', { rows: [{ key: 'a', value: 1 }] });
  await fleet.kill(3);
  const backup = `${directory(3)}-backup`;
  await cp(storeDirectoryOf(directory(3)), backup, { recursive: true });
  expect(await resume(3)).toMatchObject({ errors: [{ code: 'RESUME_UNANSWERED' }] });
  await fleet.start(3);
  const job = await fleet.submit(0, 1);
  await soon(async () => (await fleet.client(0).job(job)).state).toBe('settled');

  await Promise.all([2, 3].map(fleet.kill));
  for (const seat of [2, 3]) await rm(storeDirectoryOf(directory(seat)), { recursive: true });
  await cp(backup, storeDirectoryOf(directory(3)), { recursive: true });
  await Promise.all([fleet.start(2), fleet.startWith(3, ['node', 'restore'])]);
  for (const seat of seats) await soon(() => codes(seat)).toContain('NETWORK_VOTES_LOST');
  const halted = await height(0);
  const block = await fleet.client(0).block(halted);

  await fleet.kill(1);
  expect(await resume(2)).toMatchObject({
    errors: [{ code: 'RESUME_REFUSED', message: expect.stringContaining('seats 1, 2, 3') }],
  });
  await fleet.start(1);
  expect(await height(0)).toBe(halted);
  expect(await resume(2)).toMatchObject({
    data: { voting: true, resumed: true, hasQuorum: true, restoring: [3], lostTables: [] },
  });
  await soon(() => height(2)).toBeGreaterThan(halted + 2);
  expect(await fleet.client(2).block(halted)).toMatchObject({ header: block.header });
  expect(await resume(3)).toMatchObject({ data: { resumed: false, hasQuorum: true } });
  await soon(() => status(3)).toMatchObject({ seat: 3 });
  for (const seat of seats) expect(await codes(seat)).toEqual([]);

  await fleet.stop();
  expect(await inspect(fleet)).toMatchObject({ doubles: [], forks: [] });
  for (const seat of seats)
    for (const folder of ['tables', 'journal', 'blobs'])
      await rm(join(directory(seat), folder), { recursive: true, force: true });
  await Promise.all(seats.map(fleet.start));
  expect(await resume(0)).toMatchObject({
    data: { resumed: false, lostTables: [{ name: 'kept', rows: 1 }] },
  });
});

test('a closed network with epochs is resumed although a witness answers only through a relay', async () => {
  const { firms, path, cli, client, start, stop, height, advances, found, remove } =
    newConsortium();
  onTestFinished(remove, 60_000);
  await found('--open --admit --epoch 15s');
  const flags = ['--closed'];
  await Promise.all(founders.map((name) => start(name, { flags })));
  await advances(...founders);
  await writeFile(path('rows.csv'), 'id,cents\nx,5\ny,7\n');
  const access = '--key-file jobs.key --trust trust.json';
  await cli('a', `table create bank --from rows.csv --key id ${access}`);

  await Promise.all(['c', 'd'].map((name) => stop(name, 'SIGKILL')));
  for (const name of ['c', 'd'])
    for (const folder of ['store', 'tables', 'journal', 'blobs'])
      await rm(path(name, folder), { recursive: true, force: true });
  await Promise.all([start('c', { flags, network: { refuse: [firms.b!.key] } }), start('d')]);
  const codes = async (name: string) =>
    (await client(name).status()).warnings!.map(({ code }) => code);
  for (const name of founders) await soon(() => codes(name)).toContain('NETWORK_VOTES_LOST');
  const { data: peers } = await client('c').peers();
  expect(
    peers
      .filter(({ connected }) => connected)
      .map(({ id }) => id)
      .sort(),
  ).toEqual([firms.a!.peerId, firms.d!.peerId].sort());
  const halted = await height('a');

  // Peers can replay the votes of the killed process, and the command then refuses for 20 seconds.
  const resume = async () => (await cli('c', 'node resume --json', 'any')).document.data;
  await soon(resume).toMatchObject({
    resumed: true,
    silent: [],
    hasQuorum: true,
    lostTables: [],
  });
  expect(await height('c')).toBeGreaterThan(halted);
  expect((await cli('c', `table get bank y ${access}`)).out).toContain('7');
});
