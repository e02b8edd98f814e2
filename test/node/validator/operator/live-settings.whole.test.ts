// Goal: whatever an operator writes takes effect, or the node says why not.
// Method: change each file of a data directory, and each setting, under the watcher of a node.
import { chmodSync, mkdirSync, readFileSync, rmSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { readTokenFile } from '../../../../node/validator/api/token-file.ts';
import { refusalFinding } from '../../../../node/validator/operator/closed-network.ts';
import { settings, settleConfig } from '../../../../node/validator/operator/config.ts';
import { addExpelledKey } from '../../../../node/validator/operator/expelled-keys.ts';
import { checkPrivate } from '../../../../node/validator/operator/keys.ts';
import { watchSettings } from '../../../../node/validator/operator/live-settings.ts';
import { anwansi, documentOf, newPlace } from '../../../support/cli/anwansi-process.ts';

const guest = `12D3KooW${'a'.repeat(44)}`;
const [first, second] = ['ab'.repeat(32), 'cd'.repeat(32)];

function newFolder(): string {
  const directory = temporaryFolder('settings');
  onTestFinished(() => removeTemporaryFolder(directory));
  return directory;
}

async function watched(text = '', environment = {}, file?: string) {
  const paths = await operatorPaths(newFolder());
  writeFileSync(paths.config, text);
  const reread = () =>
    settleConfig({ flags: {}, environment, file: file ?? paths.config, fileGiven: false });
  const setLists = vi.fn();
  const warn = vi.fn();
  const { config } = await reread();
  const parts = { config, reread, paths, gate: { setLists } as never, log: { warn } as never };
  const live = await watchSettings(parts);
  live.stop();
  const write = async (changed: string) => {
    writeFileSync(paths.config, changed);
    for (const _ of [1, 2]) await live.refresh();
    return live.findings().map(({ cause }) => cause);
  };
  return { paths, live, write, warn, lists: () => setLists.mock.lastCall![0] };
}

test('guests and refusals apply, and survive a file that is broken', async () => {
  const { paths, write, lists, warn } = await watched();
  await addExpelledKey(paths, second);
  expect(await write(`[network]\nguests = ["${guest}"]\nrefuse = ["${first}"]`)).toEqual([]);
  const expected = { guests: [guest], refuse: [first, second] };
  expect(lists()).toEqual(expected);
  for (const _ of [1, 2])
    expect(await write('[network')).toEqual([expect.stringContaining(paths.config)]);
  expect([lists(), warn.mock.calls.length]).toEqual([expected, 1]);
  expect(await write('')).toEqual(['the settings file is missing or empty']);
  expect(lists()).toEqual(expected);
  expect(await write('[network]')).toEqual([]);
  expect(lists()).toEqual({ guests: [], refuse: [second] });
});

test('a change of any other setting is reported', async () => {
  const { write } = await watched();
  const samples = ['true', 'false', '1', '2', '600', '2000000000', '"debug"', '"localhost"'];
  const special = ['["203.0.113.7:1"]', '"anybody"', '"https://a.example"', '"tls://a:1"'];
  const lists = ['["https://a.example"]', `["backend=${first}"]`];
  for (const { key } of settings.filter((one) => !/^network\.(guests|refuse)$/.test(one.key))) {
    const causes: string[] = [];
    const cause = `a change of ${key} needs a restart`;
    for (const value of [...samples, ...special, ...lists])
      if (!causes.includes(cause)) causes.push(...(await write(`${key} = ${value}`)));
    expect(causes).toContain(cause);
  }
});

test('a setting that a variable overrides is reported', async () => {
  const { write } = await watched('', { ANWANSI_NETWORK_REFUSE: first });
  expect(await write(`network.refuse = ["${first}"]`)).toEqual([]);
  expect(await write(`network.refuse = ["${second}"]`)).toEqual([
    expect.stringMatching(/^network.refuse in .* is overridden by ANWANSI_NETWORK_REFUSE$/),
  ]);
});

test('settings beside those of --config are reported', async () => {
  const { write } = await watched('', {}, join(newFolder(), 'other.toml'));
  expect(await write('[network]\n# refuse = []')).toEqual([]);
  expect(await write('[network]\nrefuse = []')).toEqual([
    expect.stringMatching(/is ignored.*other.toml$/),
  ]);
});

test('a change of a secret that is read only at the start is reported', async () => {
  const file = join(newFolder(), 'token');
  writeFileSync(file, first);
  utimesSync(file, 1, 1);
  const { write } = await watched('', { ANWANSI_COLLECTIONS_TOKEN_FILE: file });
  expect(await write('')).toEqual([]);
  writeFileSync(file, second);
  expect(await write('')).toEqual([`a change of ${file} needs a restart`]);
});

test('the token follows its file, and an unusable file leaves none', async () => {
  const { paths, live } = await watched();
  const old = live.token();
  expect(old).toBe(readFileSync(paths.apiToken, 'utf8').trim());
  writeFileSync(paths.apiToken, 'short');
  await live.refresh();
  expect([live.token(), live.findings().length]).toEqual([null, 1]);
  rmSync(paths.apiToken);
  await live.refresh();
  expect(live.token()).toMatch(/^[0-9a-f]{64}$/);
  expect(live.token()).not.toBe(old);
});

test('a relative token file is found next to the settings', async () => {
  const file = join(newFolder(), 'config.toml');
  writeFileSync(file, 'api.token_file = "my-token"');
  const { config } = await settleConfig({ flags: {}, environment: {}, file, fileGiven: true });
  expect(config.api.token_file).toBe(join(dirname(file), 'my-token'));
});

test('a fleet’s files are found next to the settings that name them', async () => {
  const folder = newFolder();
  const file = join(folder, 'other.toml');
  writeFileSync(file, 'fleet.credentials_file = "seat.key"\nfleet.ca_file = "elsewhere.pem"');
  writeFileSync(join(folder, 'seat.key'), first);
  const { config } = await settleConfig({ flags: {}, environment: {}, file, fileGiven: true });
  expect(config.fleet).toMatchObject({
    credentials_file: join(folder, 'seat.key'),
    ca_file: 'elsewhere.pem',
  });
});

test.each([true, false])('the new key of a refused seat is a warning (votes: %s)', (canVote) => {
  const refused = { key: first, isListed: false, isMember: true, hasSeat: true };
  expect(refusalFinding(refused, canVote)).toMatchObject({
    state: 'warning',
    cause: expect.stringContaining(`new key ${first}`),
  });
});

test('a secret may have the mode of a systemd credential only if it is one', async () => {
  const folder = newFolder();
  const file = join(folder, 'api-token');
  writeFileSync(file, first);
  chmodSync(file, 0o440);
  await expect(readTokenFile(file)).rejects.toMatchObject({ code: 'API_TOKEN_FILE' });
  await expect(checkPrivate(file)).rejects.toMatchObject({ code: 'KEY_MODE' });
  vi.stubEnv('CREDENTIALS_DIRECTORY', folder);
  onTestFinished(() => void vi.unstubAllEnvs());
  const paths = await operatorPaths(newFolder());
  expect(await readTokenFile(paths.apiToken)).toBe(first);
  await checkPrivate(file);
  writeFileSync(join(paths.data, 'api-token'), second);
  expect(paths.ignored()).toEqual([[join(paths.data, 'api-token'), file]]);
});

test('with the default folders, settings in the data directory are read if there are no others', async () => {
  const place = newPlace();
  onTestFinished(place.remove);
  const file = join(place.directory, 'anwansi', 'config.toml');
  mkdirSync(dirname(file));
  writeFileSync(file, '');
  const environment = { XDG_DATA_HOME: place.directory, XDG_STATE_HOME: place.temporary };
  const ended = await anwansi(['node', 'init', '--json'], { place, environment });
  expect(documentOf(ended).data.config).toBe(file);
});
