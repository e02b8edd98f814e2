// Goal: validators recover from restarts, a lost database and damaged files without an operator.
// Method: four processes that are only ever started with `node start`, while their files are changed.
import { readdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { blobDirectoryOf, storeDirectoryOf } from '../../../node/validator/runtime/resources.ts';
import { inspect, startFleet } from '../../support/nodes/process-network.ts';
import { damageRows } from '../../support/storage/damage-rows.ts';

const soon = <T>(read: () => T) => expect.poll(read, { timeout: 150_000, interval: 250 });

test('a network starts from copied keys, and survives lost peers, damage and a wiped disk', async () => {
  const fleet = await startFleet(4, { started: [], to: 10_000 });
  onTestFinished(fleet.remove, 60_000);
  const status = (seat: number) => fleet.client(seat).status();
  const height = async (seat: number) => (await status(seat)).final.height;
  const directory = (seat: number) => fleet.machines[seat]!.directory;
  const three = [1, 2, 3];
  for (const seat of three) await rm(fleet.machines[seat]!.paths.unused);
  await Promise.all(three.map(fleet.start));
  await soon(() => height(1)).toBeGreaterThan(4);
  for (const seat of three) expect(fleet.log(seat)).toContain('the network is new');
  const job = await fleet.submit(1, 1);
  await soon(async () => (await fleet.client(1).job(job)).state).toBe('settled');
  const block = await fleet.client(1).block(2);

  await fleet.stop();
  await damageRows(storeDirectoryOf(directory(1)), 'block', [2]);
  const files = await readdir(blobDirectoryOf(directory(1)), {
    recursive: true,
    withFileTypes: true,
  });
  for (const { parentPath, name } of files.filter((file) => file.isFile())) {
    const path = join(parentPath, name);
    await writeFile(
      path,
      (await readFile(path)).map((byte) => byte ^ 1),
    );
  }
  // The only configured peer is down.
  const words = ['node', 'start', '--peer', fleet.machines[0]!.address];
  await Promise.all(three.map((seat) => fleet.startWith(seat, words)));
  const before = await height(1);
  await soon(() => height(1)).toBeGreaterThan(before + 2);
  await soon(() => fleet.client(1).block(2)).toEqual(block);
  await soon(() => fleet.client(1).receipt(job)).toBeDefined();
  await soon(() => fleet.log(1)).toMatch(/Chain records: 1 \(1 repaired\); blobs: [1-9]/);
  expect((await fleet.client(1).health()).findings).toContainEqual(
    expect.objectContaining({ name: 'damage', state: 'warning' }),
  );
  expect((await status(2)).warnings).toEqual([]);

  await fleet.kill(3);
  await rm(storeDirectoryOf(directory(3)), { recursive: true });
  await fleet.start(3);
  await soon(() => height(3)).toBeGreaterThan(before);
  expect(await status(3)).toMatchObject({ seat: null, warnings: [{ code: 'NODE_RESTORING' }] });
  await fleet.start(0);
  await soon(() => status(3)).toMatchObject({ seat: 3, warnings: [] });
  expect(fleet.log(3)).toMatch(/restores itself.*safe to vote again/s);
  await fleet.stop();
  expect(await inspect(fleet)).toMatchObject({ doubles: [], forks: [] });
});
