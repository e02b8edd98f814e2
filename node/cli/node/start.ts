/** The commands `node start` and `node restore`, which run a node until it is stopped. */

import { hex } from '../../../protocol/bytes.ts';
import { fired } from '../../base/async.ts';
import { defaultConfigFile, defaultPorts } from '../../base/defaults.ts';
import { limitHeapGrowth } from '../../base/heap.ts';
import { operatorPaths } from '../../base/paths.ts';
import { shellWord } from '../../base/text.ts';
import { settleConfig } from '../../validator/operator/config.ts';
import type { Validator, ValidatorOptions } from '../../validator/operator/start.ts';
import { dataDirectory, dataDirOption } from '../connection/data-directory.ts';
import { type Context, defineCommand, type OptionValues } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { orphaned } from '../frame/orphaned.ts';

/** Timeout for stopping; slightly longer than the timeout of the node's components. */
const stopMsMax = 22_000;

const port = { kind: 'integer', placeholder: 'PORT', min: 0, max: 65_535 } as const;

const startOptions = {
  genesis: { kind: 'source', placeholder: 'FILE', describe: 'Genesis of the network to join.' },
  listen: {
    kind: 'texts',
    placeholder: 'ADDR',
    describe: `Address to listen on for peers: a multiaddr or IP:PORT. Default: all IPv4, port ${defaultPorts.peers}.`,
  },
  announce: {
    kind: 'texts',
    placeholder: 'ADDR',
    describe: 'Public IP:PORT to advertise to peers, for example behind port forwarding.',
  },
  peer: {
    kind: 'texts',
    placeholder: 'ADDR',
    describe: 'Peers to connect to: multiaddrs, preferably with /p2p/ID, or HOST:PORT.',
  },
  closed: {
    kind: 'flag',
    describe: 'Close an open network for good: only members and their guests can connect.',
  },
  dataDir: dataDirOption,
  config: {
    kind: 'source',
    placeholder: 'FILE',
    describe: `Settings file. Default: ${defaultConfigFile}.`,
  },
  apiHost: {
    kind: 'text',
    placeholder: 'HOST',
    describe: 'Address on which the HTTP API listens.',
  },
  apiPort: { ...port, describe: `Port of the HTTP API. Default: ${defaultPorts.api}.` },
  metricsPort: { ...port, describe: `Port of the metrics. Default: ${defaultPorts.metrics}.` },
  collectionsServe: {
    kind: 'flag',
    describe: `Also replicate the collections of the data directory, on port ${defaultPorts.collections}.`,
  },
  logLevel: { kind: 'text', placeholder: 'LEVEL', describe: 'Minimum log level.' },
} as const;

export const nodeStart = defineCommand({
  name: 'node start',
  summary: 'Run a node: join a network, synchronize and take part, until you stop it.',
  examples: [
    [
      'anwansi node start --genesis genesis.cbor --peer 192.0.2.7:26920',
      'First start. One peer is enough; the node finds the others through it.',
    ],
    [
      'anwansi node start',
      'Later starts. The data directory has the genesis and the addresses of earlier peers.',
    ],
    ['anwansi node start --observer --peer 192.0.2.7:26920', 'Follow the chain without a seat.'],
  ],
  options: {
    ...startOptions,
    validator: {
      kind: 'flag',
      describe: 'Refuse to start unless the key holds a seat, or has asked for one.',
    },
    observer: {
      kind: 'flag',
      describe: 'Follow the chain without voting. Needs no validator key.',
    },
  },
  stopMsMax,
  isServer: true,
  run: async (context, values) => {
    if (values.validator && values.observer)
      throw usageError('--validator and --observer exclude each other', 'Use one of them.');
    const role = values.observer ? 'observer' : values.validator ? 'validator' : 'any';
    return runNode(context, values, { role });
  },
});

export const nodeRestore = defineCommand({
  name: 'node restore',
  summary: 'Start a validator after a lost or damaged disk. It waits until it is safe to vote.',
  examples: [
    [
      'anwansi node restore --data-dir /var/lib/anwansi',
      'Copy your backup there first, and make sure that the old process has ended.',
    ],
  ],
  options: startOptions,
  stopMsMax,
  isServer: true,
  run: (context, values) => runNode(context, values, { role: 'any', restore: true }),
});

async function runNode(
  context: Context,
  values: OptionValues<typeof startOptions>,
  mode: Pick<ValidatorOptions, 'role' | 'restore'>,
): Promise<void> {
  const { output, signal, environment } = context;
  limitHeapGrowth();
  const { openLog } = await import('../../validator/operator/log.ts');
  const { runValidator } = await import('../../validator/operator/run.ts');
  const { servers } = await import('../../validator/operator/servers.ts');
  const paths = await operatorPaths(dataDirectory(context, values.dataDir));
  const reread = () =>
    settleConfig({
      flags: {
        'network.listen': given(values.listen),
        'network.announce': given(values.announce),
        'network.peers': given(values.peer),
        'api.host': values.apiHost,
        'api.port': values.apiPort,
        'metrics.port': values.metricsPort,
        'collections.serve': values.collectionsServe || undefined,
        'log.level': values.logLevel,
      },
      environment,
      file: values.config ?? paths.config,
      fileGiven: values.config !== undefined,
    });
  const settled = await reread();
  const log = openLog(settled.config.log.level, process.stderr);
  const options = {
    ...mode,
    close: values.closed,
    paths,
    config: settled.config,
    reread,
    genesisFile: values.genesis ?? null,
    log,
    servers: settled.config.collections.serve
      ? [...servers, (await import('../../extras/collections/host.ts')).collectionsServer]
      : servers,
  };
  let running: Validator | undefined;
  context.onExit(() => running?.stop());
  const started = (validator: Validator): void => {
    running = validator;
    if (!signal.aborted) sayReady(context, validator, values.genesis ?? paths.genesis);
  };
  const ended = Promise.race([fired(signal), orphaned()]).then(() =>
    log.info(
      `stopping: ${signal.aborted ? String(signal.reason) : 'the parent process has ended'}`,
    ),
  );
  await runValidator(options, started, ended);
  output.detail('stopped');
}

/** Returns undefined for an omitted option, so that other sources of the setting apply. */
function given(texts: readonly string[]): readonly string[] | undefined {
  return texts.length === 0 ? undefined : texts;
}

/** Prints how to reach this node: one line for scripts, or several short lines on a terminal. */
function sayReady({ output }: Context, validator: Validator, genesisFile: string): void {
  const { node, network, genesis, servers } = validator;
  const { seat } = node;
  const id = hex(genesis.network);
  const addresses = network.addresses();
  // Prefer an address that other machines can reach.
  const address = addresses.find((one) => !/^\/(ip4\/127\.|ip6\/::1\/)/.test(one)) ?? addresses[0]!;
  const file = shellWord(genesisFile);
  const join = `anwansi node start --genesis ${file} --peer ${address}`;
  const served = servers.map(({ name, address: at }) => ({ name, address: at }));
  const place = seat === null ? 'observer' : `seat ${seat} of ${node.rules.seats.length}`;
  output.event(
    { event: 'ready', network: id, seat, addresses, servers: served, join },
    [
      `ready network ${id} ${place} at ${addresses.join(' ')}`,
      ...served.map((server) => `${server.name} ${server.address}`),
      `join: ${join}`,
    ].join(' '),
    [
      `ready    ${place}; Ctrl+C stops it`,
      `network  ${id}`,
      ...served.map((server) => `${server.name.padEnd(7)}  ${server.address}`),
      `join     ${output.typed('anwansi node start')} \\`,
      `         --genesis ${file} \\`,
      `         --peer ${hostAndPort(address)}`,
    ].join('\n'),
  );
}

/** Shortens a multiaddr to `HOST:PORT` to fit a terminal. Other kinds of address are left unchanged. */
function hostAndPort(address: string): string {
  const [, kind, host, port] =
    /^\/(ip4|ip6|dns)\/([^/]+)\/tcp\/(\d+)\/p2p\/\w+$/.exec(address) ?? [];
  if (host === undefined) return address;
  return kind === 'ip6' ? `[${host}]:${port}` : `${host}:${port}`;
}
