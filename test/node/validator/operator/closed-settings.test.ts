// Goal: a data directory stays closed, gets the right retention, and can take its keys from systemd.
// Method: the functions that `node start` calls, on real files.
import { chmodSync, existsSync, mkdirSync, renameSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { settleArchive } from '../../../../node/validator/operator/archive.ts';
import {
  type ClosedSince,
  withClosedMark,
} from '../../../../node/validator/operator/closed-mark.ts';
import { membershipOf } from '../../../../node/validator/operator/closed-network.ts';
import { adoptGenesis, genesisOf } from '../../../../node/validator/operator/genesis.ts';
import { makeKeys, readKey } from '../../../../node/validator/operator/keys.ts';
import {
  requiredTokenFile,
  settingsOf,
} from '../../../../node/validator/operator/local-settings.ts';
import { blobKeepMs } from '../../../../node/validator/operator/start.ts';
import { genesisCodec } from '../../../../protocol/ledger/genesis.ts';
import { devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';

const bytes = genesisCodec.encode(devGenesis({ seats: 4, nonce: new Uint8Array(32), timeMs: 0 }));
const dayMs = 24 * 3_600_000;

/** A data directory that was started with each of these genesis files. */
async function startedWith(...marks: (ClosedSince | null)[]) {
  const directory = temporaryFolder('closed');
  onTestFinished(() => removeTemporaryFolder(directory));
  const paths = await operatorPaths(directory);
  for (const closed of marks) {
    writeFileSync(join(directory, 'given'), withClosedMark(bytes, closed));
    await adoptGenesis(paths, await genesisOf(paths, join(directory, 'given')));
  }
  return { directory, paths, genesis: await genesisOf(paths, null) };
}

test.each<[(ClosedSince | null)[], boolean, number | undefined]>([
  [[null], false, undefined],
  [['genesis', null], true, dayMs],
  [['later'], true, undefined],
  [[null, 'genesis', null], true, undefined],
])('after %j, it is closed: %s', async (marks, isClosed, keepMs) => {
  const { directory, genesis } = await startedWith(...marks);
  expect([genesis.closed !== null, (await requiredTokenFile(directory, {})) !== null]).toEqual([
    isClosed,
    isClosed,
  ]);
  expect(blobKeepMs(await settingsOf(directory, {}), genesis)).toBe(keepMs);
  expect(blobKeepMs(await settingsOf(directory, { ANWANSI_BLOBS_KEEP_DAYS: '2' }), genesis)).toBe(
    2 * dayMs,
  );
});

test('an archive has only the retention time that was set, and stays one until it prunes', async () => {
  const { directory } = await startedWith('genesis');
  const archiveWith = async (environment: Record<string, string>) =>
    settleArchive(await settingsOf(directory, environment), directory);
  const noSnapshots = { ANWANSI_HISTORY_SNAPSHOTS: 'false' };
  expect(await archiveWith({})).toBeUndefined();
  expect(await archiveWith(noSnapshots)).toEqual({ batchKeepMs: undefined });
  expect(await archiveWith({ ANWANSI_BLOBS_KEEP_DAYS: '2' })).toEqual({ batchKeepMs: 2 * dayMs });
  expect(await archiveWith({ ...noSnapshots, ANWANSI_HISTORY_KEEP_DAYS: '90' })).toBeUndefined();
  expect(await archiveWith({})).toBeUndefined();
});

test.each([
  [{ ANWANSI_API_OPEN_TO_READ: 'true', ANWANSI_API_ALLOW_REMOTE: 'true' }, null, 'genesis'],
  [{ ANWANSI_NETWORK_REFUSE: 'AB'.repeat(32) }, 'genesis', null],
] as const)('%j suits only one kind of network', async (variables, fitting, other) => {
  const open = async (closed: ClosedSince | null) => {
    const { directory, paths, genesis } = await startedWith(closed);
    return membershipOf(
      { config: await settingsOf(directory, variables), paths, log: console as never },
      genesis,
      null,
    );
  };
  await open(fitting);
  await expect(open(other)).rejects.toMatchObject({ code: 'CONFIG_VALUE' });
});

test('keys are read from the credentials of systemd, whose mode would be refused elsewhere', async () => {
  const { directory, paths } = await startedWith(null);
  await makeKeys(paths);
  const folder = join(directory, 'credentials');
  mkdirSync(folder);
  const seeds = [];
  for (const file of [paths.seatKey, paths.peerKey]) {
    seeds.push(await readKey(paths, file));
    chmodSync(file, 0o440);
    await expect(readKey(paths, file)).rejects.toMatchObject({ code: 'KEY_MODE' });
    renameSync(file, join(folder, basename(file)));
  }
  vi.stubEnv('CREDENTIALS_DIRECTORY', folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  const moved = await operatorPaths(directory);
  await makeKeys(moved);
  expect([await readKey(moved, moved.seatKey), await readKey(moved, moved.peerKey)]).toEqual(seeds);
  expect(existsSync(paths.seatKey)).toBe(false);
});
