/** Firms with their own keys, each with a node in a separate process. Commands run in this process. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stringify } from 'smol-toml';
import { expect } from 'vitest';
import { commandsFor } from '../../../node/cli/commands.ts';
import { createClient } from '../../../node/client/http/http.ts';
import { freePort } from '../../../node/validator/operator/dev-network.ts';
import {
  script as currentScript,
  newPlace,
  type Started,
  startAnwansi,
} from '../cli/anwansi-process.ts';
import { runWords } from '../cli/command-line.ts';
import { until } from '../until.ts';
import { rewriteGenesis } from './old-rules.ts';

export const founders = ['a', 'b', 'c', 'd'];

type Firm = {
  key: string;
  peerId: string;
  address: string;
  apiPort: number;
  metricsPort: number;
  process?: Started;
};
export type Start = {
  flags?: string[];
  peers?: string[];
  network?: object;
  api?: object;
  blobs?: object;
  metrics?: object;
  nodeOptions?: string[];
  /** The command line of another release. */
  script?: string;
};

export function newConsortium(members: readonly string[] = founders) {
  const place = newPlace();
  const firms: Record<string, Firm> = {};
  const path = (...parts: string[]) => join(place.directory, ...parts);
  const url = (name: string) => `http://127.0.0.1:${firms[name]!.apiPort}`;
  const client = (name: string, options = {}) =>
    createClient({
      ...options,
      url: url(name),
      token: readFileSync(path(name, 'api-token'), 'utf8').trim(),
    });

  /** Runs a command as a firm's operator, who passes no token. Double quotes group words. */
  const cli = async (name: string, line: string, exitCode: number | 'any' = 0) => {
    const words = line.match(/"[^"]*"|\S+/g)!.map((word) => word.replace(/^"|"$/g, ''));
    const environment = {
      ANWANSI_DATA_DIR: path(name),
      ...(name in firms && { ANWANSI_API: url(name) }),
    };
    const ended = await runWords(await commandsFor(words), words, {
      directory: place.directory,
      environment,
    });
    if (exitCode !== 'any')
      expect(ended.exitCode, `${line}\n${ended.out}${ended.err}`).toBe(exitCode);
    return ended;
  };
  const json = async (name: string, line: string, exitCode = 0) =>
    (await cli(name, `${line} --json`, exitCode)).document.data;
  const init = async (name: string) => {
    const { publicKey: key, peerId } = await json(name, 'node init');
    firms[name] = {
      key,
      peerId,
      address: `127.0.0.1:${await freePort()}`,
      apiPort: await freePort(),
      metricsPort: await freePort(),
    };
    return firms[name];
  };
  const stop = async (name: string, signal: NodeJS.Signals = 'SIGTERM') => {
    firms[name]!.process?.child.kill(signal);
    await firms[name]!.process?.ended;
  };
  /** Starts a node, or restarts it with other settings. */
  const start = async (
    name: string,
    {
      flags = [],
      peers = [...members],
      network,
      api,
      blobs = {},
      metrics,
      nodeOptions = [],
      script = currentScript,
    }: Start = {},
  ) => {
    await stop(name);
    const firm = firms[name]!;
    const addresses = peers.filter((one) => one !== name).map((one) => firms[one]!.address);
    const settings = {
      network: { listen: [firm.address], peers: addresses, ...network },
      api: { port: firm.apiPort, ...api },
      metrics: { port: firm.metricsPort, ...metrics },
      blobs,
    };
    writeFileSync(path(name, 'config.toml'), stringify(settings));
    const genesis = flags.includes('--genesis') ? [] : ['--genesis', 'genesis.cbor'];
    const started = startAnwansi(['node', 'start', '--data-dir', name, ...genesis, ...flags], {
      place,
      nodeOptions,
      script,
    });
    firm.process = started;
    await until(`${name} is ready`, async () => {
      if (started.child.exitCode !== null) throw new Error((await started.ended).err);
      return started.out().includes('ready network');
    });
    return started;
  };
  const height = (name: string) =>
    client(name)
      .status()
      .then(
        ({ final }) => final.height,
        () => 0,
      );
  /** Waits until these nodes have new final blocks. */
  const advances = async (...names: string[]) => {
    const before = Math.max(...(await Promise.all(names.map(height))));
    for (const name of names)
      await until(`${name} advances`, async () => (await height(name)) > before + 1);
  };
  /** Creates the genesis, with tokens for the founders, jobs.key and other.key. */
  const found = async (flags: string, tokens = 1_000_000_000) => {
    const keys: string[] = [];
    for (const name of members) keys.push((await init(name)).key);
    for (const file of ['jobs.key', 'other.key'])
      keys.push((await json('a', `account new --key-file ${file}`)).key);
    const validators = members.map((name) => `${name}/validator.json`).join(' ');
    const accounts = keys.map((key) => `${key}=${tokens}`).join(' ');
    return cli(
      'a',
      `genesis new --validator ${validators} --account ${accounts} --least-bond 10 ${flags}`,
    );
  };
  /** An open network with rules that `genesis new` no longer creates. */
  const foundWithRules = async (rules: number, flags = '', tokens?: number) => {
    await found(`--open ${flags}`, tokens);
    rewriteGenesis(place.directory, rules);
  };
  const remove = async () => {
    await Promise.all(Object.keys(firms).map((name) => stop(name, 'SIGKILL')));
    place.remove();
  };
  return {
    place,
    firms,
    path,
    client,
    cli,
    json,
    init,
    start,
    stop,
    height,
    advances,
    found,
    foundWithRules,
    remove,
  };
}
