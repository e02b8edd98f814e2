/** The command `dev`: runs a development network. */

import { randomBytes } from 'node:crypto';
import { existsSync } from 'node:fs';
import { availableParallelism } from 'node:os';
import { join } from 'node:path';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { hasEpochs, networkId } from '../../../protocol/ledger/genesis.ts';
import { devEpochMs } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules, latestRules, oldestLiveRules } from '../../../protocol/versions.ts';
import type { Status } from '../../api-schema/schemas.ts';
import { fired, poll } from '../../base/async.ts';
import { defaultHost, defaultPorts, defaultSeatCount } from '../../base/defaults.ts';
import { limitHeapGrowth } from '../../base/heap.ts';
import { checkNewNetworkRules } from '../../base/new-network-rules.ts';
import { shellWord } from '../../base/text.ts';
import { warnIfUnreleased } from '../../base/unreleased-rules.ts';
import type { DevLayout } from '../../validator/operator/dev-network.ts';
import { scratchFolder } from '../connection/connect.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { usageError } from '../frame/error.ts';
import { parseEpoch } from '../frame/options.ts';
import { orphaned } from '../frame/orphaned.ts';

/** Timeout for stopping all validators, in milliseconds. */
const stopMsMax = 30_000;

/** The fewest that tolerate a fault, because each one slows down the start and every installation. */
const projectSeatCount = 4;

export const dev = defineCommand({
  name: 'dev',
  summary: 'Run a development network on this computer, until you stop it.',
  examples: [
    [
      'anwansi dev',
      `${defaultSeatCount} validators in one process, with an API at ${defaultHost}:${defaultPorts.api}.`,
    ],
    [
      'anwansi dev --processes --data-dir net',
      'One process per validator; the next start continues the chain.',
    ],
    ['anwansi dev --program .', 'Run the table of this project, and install it on every save.'],
    [
      'anwansi run primes --params \'{"from":0,"to":1000}\'',
      'Run a job on it, from another terminal.',
    ],
  ],
  options: {
    program: {
      kind: 'path',
      placeholder: 'DIR',
      describe: `Project of a table to create, seed, and install on every save. The network then has ${projectSeatCount} validators, and keeps its data in DIR/.anwansi.`,
    },
    start: {
      kind: 'text',
      placeholder: 'COMMAND',
      describe: 'Shell command to run when the table of --program is ready, such as a web server.',
    },
    nodes: {
      kind: 'integer',
      placeholder: 'N',
      describe: `Number of validators. Default: ${defaultSeatCount}, or that of the existing network.`,
      min: 4,
      max: 31,
    },
    processes: { kind: 'flag', describe: 'Run each validator in a process of its own.' },
    dataDir: {
      kind: 'path',
      placeholder: 'DIR',
      describe: 'Folder for the data of the network; an existing network continues.',
    },
    rules: {
      kind: 'integer',
      placeholder: 'N',
      describe: `Protocol version, ${oldestLiveRules} or later for a new network. Default: ${defaultRules}, or that of the existing network.`,
      min: 1,
      max: latestRules(),
    },
    upgrade: {
      kind: 'flag',
      describe:
        'Upgrade the network in --data-dir to the latest released protocol version at its next epoch.',
    },
    epoch: {
      kind: 'text',
      placeholder: 'TIME',
      describe: `Time after which validators can join and leave, such as 10min (default: ${devEpochMs / 1_000}s). New networks only.`,
    },
    stores: {
      kind: 'path',
      placeholder: 'FILE',
      describe: 'TOML file with the [[stores]] from which the validators may read items.',
    },
    origin: {
      kind: 'texts',
      placeholder: 'URL',
      describe: 'Web origins whose pages may read from the API, such as http://localhost:5173.',
    },
    seed: { kind: 'text', placeholder: 'S', describe: 'Create the same new network each time.' },
    apiPort: {
      kind: 'integer',
      placeholder: 'PORT',
      describe:
        'API port of validator 0. Its peer port is 2 lower, and each further validator adds 10. Use 0 for free ports.',
      min: 0,
      max: 65_000,
      default: defaultPorts.api,
    },
    logLevel: {
      kind: 'text',
      placeholder: 'LEVEL',
      describe: 'Minimum log level.',
      default: 'warn',
      choices: ['trace', 'debug', 'info', 'warn', 'error', 'fatal', 'silent'],
    },
  },
  stopMsMax,
  isServer: true,
  run: async (context, values) => {
    const { output, signal, onExit } = context;
    limitHeapGrowth();
    const { program: folder, apiPort } = values;
    if (values.start !== undefined && folder === undefined)
      throw usageError('--start needs --program', 'Name the folder of the project.');
    const claimed =
      folder === undefined
        ? null
        : await (await import('../dev/claim.ts')).claimProject(context, {
            folder,
            dataDir: values.dataDir,
            apiPort,
          });
    const dataDir = claimed?.root ?? values.dataDir;
    if (values.upgrade && dataDir === undefined)
      throw usageError('--upgrade needs --data-dir', 'Name the folder of the network.');
    const { layDevNetwork, startDevProcesses, startDevTogether, upgradeDevNetwork } = await import(
      '../../validator/operator/dev-network.ts'
    );
    const { openLog } = await import('../../validator/operator/log.ts');
    const { sharedCoreTimeouts } = await import('../../validator/runtime/parameters.ts');
    const root = dataDir ?? scratchFolder(context);
    const nonce = values.seed === undefined ? randomBytes(32) : sha256(utf8(values.seed));
    const isNew = !existsSync(join(root, 'genesis.cbor'));
    if (isNew && values.rules !== undefined) checkNewNetworkRules(values.rules);
    const defaultSeats = claimed === null ? defaultSeatCount : projectSeatCount;
    const layout = await layDevNetwork({
      root,
      seats: values.nodes ?? null,
      defaultSeats,
      nonce,
      apiPort,
      storesFile: values.stores,
      origins: values.origin,
      parameters: values.processes
        ? sharedCoreTimeouts(values.nodes ?? defaultSeats, availableParallelism())
        : {},
      ...(values.rules === undefined ? {} : { rules: values.rules }),
      ...(values.epoch === undefined ? {} : { epochMs: parseEpoch(values.epoch) }),
    });
    const { version } = layout.genesis;
    if (values.rules !== undefined && values.rules !== version)
      throw usageError(
        `the network in ${root} began with rules of version ${version}`,
        'Omit --rules to continue it, and add --upgrade for later rules; or choose another folder with --data-dir.',
      );
    warnIfUnreleased(version, output.warn);
    if (values.upgrade) {
      await upgradeDevNetwork(layout);
      output.note(
        `the network gets rules ${defaultRules} by its next epoch, unless it has them already: see \`anwansi node rules\``,
      );
    }
    output.note(
      `starting ${layout.seats.length} validators with publicly known keys, for development only` +
        (dataDir === undefined ? '; data is deleted on exit unless you use --data-dir' : ''),
    );
    const log = openLog(values.logLevel, process.stderr);
    const start = values.processes ? startDevProcesses : startDevTogether;
    const network = await start(layout, log, signal);
    onExit(() => network.stop());
    const { api } = network;
    await untilLiveRules(api, context);
    await untilReadable(api, signal);
    if (signal.aborted) return;
    sayReady(context, layout, api, claimed !== null);
    const ends = [fired(signal), orphaned(), network.failed];
    if (claimed !== null) {
      const { runLoop } = await import('../dev/loop.ts');
      // The loop must also stop if the network fails, or the parent process ends.
      const stop = new AbortController();
      const loopContext = { ...context, signal: AbortSignal.any([signal, stop.signal]) };
      ends.push(runLoop(loopContext, { ...claimed, api, start: values.start }));
      return Promise.race(ends).finally(() => stop.abort());
    }
    await Promise.race(ends);
  },
});

const switchMsMax = 120_000;

async function statusAt(api: string, signal: AbortSignal): Promise<Status> {
  return (await (await fetch(`${api}/v1/status`, { signal })).json()) as Status;
}

/** A stored network of old rules switches by itself, and clients send it no work until then. */
async function untilLiveRules(api: string, { output, signal }: Context): Promise<void> {
  const check = async (checks: number): Promise<true | undefined> => {
    const { rules } = await statusAt(api, signal);
    const isOld = rules < oldestLiveRules;
    if (isOld && checks === 1)
      output.note(`switching the network from rules ${rules} to ${defaultRules}`);
    return isOld ? undefined : true;
  };
  const polling = { intervalMs: 50, timeoutMs: switchMsMax, signal };
  if (await poll(check, polling).catch(() => true)) return;
  output.warn(
    'the network has not switched yet, so it takes no new work: see `anwansi node rules`',
  );
}

/** Half of the age from which readers reject a block. */
const recentMs = 10_000;
const readableMsMax = 20_000;

/** A resumed network first serves the block at which it stopped, which readers reject as too old. */
async function untilReadable(api: string, signal: AbortSignal): Promise<void> {
  let firstHeight: number | undefined;
  const check = async (): Promise<true | undefined> => {
    const { final } = await statusAt(api, signal);
    firstHeight ??= final.height;
    // Chain time can lag for long after an outage, and the next block may have been certified before it.
    return Date.now() - final.timeMs < recentMs || final.height > firstHeight + 1 || undefined;
  };
  // A network that makes no progress is announced anyway, so that you can ask for its status.
  await poll(check, { intervalMs: 50, timeoutMs: readableMsMax, signal }).catch(() => undefined);
}

/** Prints how to use this network, and how to join it. */
function sayReady({ output }: Context, layout: DevLayout, api: string, hasProject: boolean): void {
  const { root, genesis, genesisFile, trustFile, seats } = layout;
  const network = hex(networkId(genesis));
  // If the network has epochs, the new node can request a seat later.
  const role = hasEpochs({ genesis }) ? '' : '--observer ';
  const joining =
    `anwansi node init --data-dir joined && anwansi node start --data-dir joined ${role}` +
    `--genesis ${shellWord(genesisFile)} --peer ${seats[0]!.address} ` +
    '--listen /ip4/127.0.0.1/tcp/0 --api-port 0 --metrics-port 0';
  output.event(
    { event: 'ready', network, seats: seats.length, api, trust: trustFile, join: joining },
    [
      `ready network ${network}, ${seats.length} validators; Ctrl+C stops it`,
      `api    ${api}`,
      `open   ${api} in a browser to watch the network and run jobs`,
      `audit  ${api}/audit (a page that verifies receipts)`,
      `trust  ${trustFile}`,
      hasProject
        ? `data   ${root} (to start again, stop the network and delete this folder)`
        : `join   ${output.typed(joining)}`,
    ].join('\n'),
  );
}
