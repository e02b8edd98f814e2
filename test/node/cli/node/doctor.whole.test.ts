// Goal: `node doctor` checks the ports that the node actually uses, not just the default ones.
// Method: a scripted node that reports its addresses, real listeners, and the settings of a stopped
// node.

import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, createServer, type Server } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, describe, expect, test } from 'vitest';
import { operatorPaths } from '../../../../node/base/paths.ts';
import { genesisNew } from '../../../../node/cli/network/genesis.ts';
import { nodeDoctor, nodeInit } from '../../../../node/cli/node/node.ts';
import type { Finding } from '../../../../node/client/http/http.ts';
import { freePort } from '../../../../node/validator/operator/dev-network.ts';
import { readGenesis } from '../../../../node/validator/operator/genesis.ts';
import { lockKey } from '../../../../node/validator/operator/key-lock.ts';
import { readKey } from '../../../../node/validator/operator/keys.ts';
import { concatBytes } from '../../../../protocol/bytes.ts';
import { runWords, type World } from '../../../support/cli/command-line.ts';
import { status } from '../../../support/nodes/client-answers.ts';
import {
  type ScriptedServer,
  says,
  scriptedServer,
} from '../../../support/nodes/scripted-server.ts';

const scratch = mkdtempSync(join(tmpdir(), 'anwansi-doctor-'));
afterAll(() => rmSync(scratch, { recursive: true, force: true }));

let node: ScriptedServer;
let open: Server[] = [];
beforeEach(async () => {
  node = await scriptedServer();
});
afterEach(async () => {
  await node.stop();
  for (const server of open) await new Promise((resolve) => server.close(resolve));
  open = [];
});

/** Returns a port that is listening if `taken` is true, and a free port otherwise. */
async function port(taken: boolean): Promise<number> {
  if (!taken) return freePort();
  const server = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  open.push(server);
  return (server.address() as AddressInfo).port;
}

/** Returns the doctor's findings about ports and settings. */
async function doors(words: string[], api = node.url, environment: World['environment'] = {}) {
  const all = ['node', 'doctor', '--api', api, ...words, '--json'];
  const world = { directory: scratch, environment };
  const { document } = await runWords([nodeDoctor], all, world);
  const findings: Finding[] = document.data.findings;
  return findings
    .filter(({ name }) => name === 'ports' || name === 'settings')
    .map(({ name, state, cause }) => `${name} ${state}: ${cause}`);
}

const listensOn = (...addresses: string[]): void =>
  node.on('GET /v1/status', says({ ...status, addresses }));

describe('for a running node', () => {
  test('prints a check once, hides no problem, and keeps all findings in JSON', async () => {
    const finding = { cause: 'A cause.', consequence: 'An effect.', remedy: 'A fix.' };
    const findings = [
      { ...finding, name: 'quorum', state: 'ok' },
      { ...finding, name: 'peers', state: 'warning' },
      { ...finding, name: 'disk', state: 'ok' },
    ];
    const addresses = [`/ip4/127.0.0.1/tcp/${await port(true)}`];
    node.on(
      'GET /v1/status',
      says({ ...status, addresses, peers: 1, seats: 4, quorum: 3, heard: [0, 1, 2] }),
    );
    node.on('GET /v1/health', says({ state: 'ready', findings }));
    const words = ['node', 'doctor', '--api', node.url];
    const { out } = await runWords([nodeDoctor], words, { directory: scratch });
    expect(out.match(/^\w+ +(node )?(quorum|peers|disk):/gm)).toEqual([
      'WARN  quorum:',
      'WARN  node peers:',
      'ok    node disk:',
    ]);
    expect(out).toContain('missing seat 3');
    const { document } = await runWords([nodeDoctor], [...words, '--json'], { directory: scratch });
    expect(document.data.findings.map(({ name }: Finding) => name)).toEqual(
      expect.arrayContaining(['quorum', 'node quorum', 'peers', 'node peers']),
    );
  });

  test('checks the ports that the node reports', async () => {
    const [one, other] = [await port(true), await port(false)];
    listensOn(`/ip4/127.0.0.1/tcp/${one}/p2p/12D3`);
    expect(await doors([])).toEqual([`ports ok: port ${one} accepts connections`]);
    listensOn(`/ip4/127.0.0.1/tcp/${other}`);
    expect(await doors([])).toEqual([`ports warning: nothing is listening on port ${other}`]);
    listensOn(`/ip4/127.0.0.1/tcp/${one}`, `/ip4/127.0.0.1/tcp/${other}`);
    expect((await doors([])).map((line) => line.split(':')[0])).toEqual([
      'ports ok',
      'ports warning',
    ]);
  });

  test('checks each port once, over loopback if it is open there', async () => {
    const one = await port(true);
    // 192.0.2.1 is an unassigned address, which would not respond.
    listensOn(`/ip4/192.0.2.1/tcp/${one}/p2p/12D3`, `/ip4/127.0.0.1/tcp/${one}/p2p/12D3`);
    expect(await doors([])).toEqual([`ports ok: port ${one} accepts connections`]);
    listensOn(`/ip4/0.0.0.0/tcp/${one}`);
    expect(await doors([])).toEqual([`ports ok: port ${one} accepts connections`]);
  });

  test('warns if the node reports no usable address', async () => {
    for (const addresses of [[], ['/dns4/x/tcp/1', '/ip4/1.2.3.4/tcp/0', 'x'.repeat(9_999)]]) {
      listensOn(...addresses);
      expect(await doors([])).toEqual(['ports warning: the node is not listening for peers']);
    }
  });

  test('checks the port given with --p2p-port', async () => {
    const [one, other] = [await port(true), await port(false)];
    listensOn(`/ip4/127.0.0.1/tcp/${one}`);
    expect(await doors(['--p2p-port', `${other}`])).toEqual([
      `ports warning: nothing is listening on port ${other}`,
    ]);
  });
});

describe('for a stopped node', () => {
  const nobody = 'http://127.0.0.1:9';
  const settings = (name: string, text: string): string[] => {
    const directory = join(scratch, name);
    mkdirSync(directory, { recursive: true });
    writeFileSync(join(directory, 'config.toml'), text);
    return ['--data-dir', directory];
  };

  test('checks that the ports in config.toml are free', async () => {
    const [one, other] = [await port(true), await port(false)];
    const words = settings(
      'two',
      `[network]\nlisten = ["127.0.0.1:${one}", "/ip4/0.0.0.0/tcp/${other}"]\n`,
    );
    expect(await doors(words, nobody)).toEqual([
      `ports warning: something listens on port ${one}, and no node answers`,
      `ports ok: port ${other} is free`,
    ]);
  });

  test('checks the default port unless the environment or --p2p-port sets another', async () => {
    const words = settings('plain', '');
    expect((await doors(words, nobody)).join()).toContain('port 26920');
    const one = await port(true);
    const set = { ANWANSI_NETWORK_LISTEN: `127.0.0.1:${one}` };
    expect((await doors(words, nobody, set)).join()).toContain(`something listens on port ${one}`);
    expect((await doors([...words, '--p2p-port', `${one}`], nobody)).join()).toContain(
      `something listens on port ${one}`,
    );
  });

  test('uses the API port from config.toml unless --api is given', async () => {
    const one = await port(false);
    const words = ['node', 'doctor', '--json', ...settings('api', `[api]\nport = ${one}\n`)];
    const asked = async (...more: string[]) =>
      (await runWords([nodeDoctor], [...words, ...more], { directory: scratch })).document.data.api;
    expect(await asked()).toBe(`http://127.0.0.1:${one}`);
    expect(await asked('--api', node.url)).toBe(node.url);
  });

  test('notices from the key lock that the node is running at another address', async () => {
    const run = (...words: string[]) =>
      runWords([nodeInit, genesisNew, nodeDoctor], words, { directory: scratch });
    const folders = ['v0', 'v1', 'v2', 'v3'];
    for (const folder of folders) await run('node', 'init', '--data-dir', folder);
    const validators = folders.map((folder) => join(folder, 'validator.json'));
    await run('genesis', 'new', '--open', '--validator', ...validators, '--out', 'v0/genesis.cbor');
    const paths = await operatorPaths(join(scratch, 'v0'));
    const { network } = await readGenesis(paths.genesis);
    const api = async (): Promise<Finding> => {
      const ended = await run('node', 'doctor', '--data-dir', 'v0', '--api', nobody, '--json');
      return ended.document.data.findings[0];
    };
    const seed = await readKey(paths, paths.seatKey);
    const lock = await lockKey(concatBytes(seed, network), paths.data);
    const held = await api();
    await lock.release();
    expect(held.remedy).toContain('that it printed when it started');
    expect((await api()).remedy).toMatch(/^Start it/);
  });

  test('reports settings that prevent the node from starting', async () => {
    expect((await doors(settings('bad', 'listen = 1\n'), nobody)).join()).toMatch(
      /^settings failed: .*config\.toml: there is no setting/,
    );
  });
});
