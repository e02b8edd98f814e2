/** The commands `dev`, which runs a development network, and `demo`. */

import { randomBytes } from 'node:crypto';
import { readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { hex, utf8 } from '../../../protocol/brand.ts';
import { sha256 } from '../../../protocol/crypto/hash.ts';
import { hasEpochs } from '../../../protocol/ledger/epochs/epoch-change.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { featuresOf, usualRules } from '../../../protocol/versions.ts';
import { fired } from '../../async.ts';
import { bundledProgram, loadProgram } from '../../authoring/load-program.ts';
import type { JobOptions } from '../../client/job.ts';
import type { DevLayout } from '../../operator/dev.ts';
import { findFiles } from '../../program/find-files.ts';
import { usualFee } from '../../program/fuel.ts';
import { filesInput } from '../../program/input.ts';
import { shellWord } from '../../text.ts';
import { type Context, defineCommand } from '../frame/command.ts';
import { CliError, exitCodes, usageError } from '../frame/error.ts';
import { parseEpoch } from '../frame/options.ts';
import { scratchFolder } from '../shared/connect.ts';
import type { FinishedJob, JobConnection } from '../shared/run-job.ts';
import { orphaned } from './node-start.ts';
import { verifyFile } from './verify.ts';

/** Timeout for stopping all validators, in milliseconds. */
const stopMsMax = 30_000;

export const dev = defineCommand({
  name: 'dev',
  summary: 'Run a development network on this machine, until you stop it.',
  examples: [
    ['anwansi dev', 'Seven validators in one process, with an API at 127.0.0.1:26922.'],
    [
      'anwansi dev --processes --data-dir net',
      'One process per validator; the next start continues the chain.',
    ],
    [
      'anwansi run primes --params \'{"from":0,"to":1000}\'',
      'Run a job on it, from another terminal.',
    ],
  ],
  options: {
    nodes: {
      kind: 'integer',
      placeholder: 'N',
      describe: 'Number of validators. Default: 7, or that of the existing network.',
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
      describe:
        'Version of the rules; 3 has machines. Default: 2, or that of the existing network.',
      min: 1,
      max: 3,
    },
    epoch: {
      kind: 'text',
      placeholder: 'TIME',
      describe:
        'Time after which validators can join and leave, such as 10min (default: 60s). New networks only.',
    },
    seed: { kind: 'text', placeholder: 'S', describe: 'Create the same new network each time.' },
    apiPort: {
      kind: 'integer',
      placeholder: 'PORT',
      describe:
        'API port of validator 0; its port for peers is two lower, and the ports of each further validator are ten higher. 0 selects free ports.',
      min: 0,
      max: 65_000,
      default: 26_922,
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
  run: async (context, values) => {
    const { output, signal, onExit } = context;
    const [{ layDevNetwork }, { startDevProcesses, startDevTogether }, { openLog }] =
      await Promise.all([
        import('../../operator/dev.ts'),
        import('../../operator/dev.ts'),
        import('../../operator/log.ts'),
      ]);
    const root = values.dataDir ?? scratchFolder(context);
    const nonce = values.seed === undefined ? randomBytes(32) : sha256(utf8(values.seed));
    if (values.epoch !== undefined && !featuresOf(values.rules ?? usualRules).epochs)
      throw usageError('--epoch needs --rules 2', 'Leave out --rules 1, or --epoch.');
    const layout = await layDevNetwork({
      root,
      seats: values.nodes ?? null,
      nonce,
      apiPort: values.apiPort,
      ...(values.rules === undefined ? {} : { rules: values.rules }),
      ...(values.epoch === undefined ? {} : { epochMs: parseEpoch(values.epoch) }),
    });
    const { version } = layout.genesis;
    if (values.rules !== undefined && values.rules !== version)
      throw usageError(
        `the network in ${root} has rules of version ${version}, and keeps them`,
        'Omit --rules to continue it, or choose another folder with --data-dir.',
      );
    output.note(
      `starting ${layout.seats.length} validators with public keys, for development only` +
        (values.dataDir === undefined ? '; deleted at the end (--data-dir keeps the data)' : ''),
    );
    const log = openLog(values.logLevel, process.stderr);
    const start = values.processes ? startDevProcesses : startDevTogether;
    const network = await start(layout, log, signal);
    onExit(() => network.stop());
    if (!signal.aborted) sayReady(context, layout, network.api);
    await Promise.race([fired(signal), orphaned(), network.failed]);
    return undefined;
  },
});

/** Prints how to use this network, and how to join it. */
function sayReady({ output }: Context, layout: DevLayout, api: string): void {
  const { genesis, genesisFile, trustFile, seats } = layout;
  const network = hex(networkId(genesis));
  // Where seats change, it can ask for one later.
  const role = hasEpochs({ genesis }) ? '' : '--observer ';
  const join =
    `anwansi node init --data-dir joined && anwansi node start --data-dir joined ${role}` +
    `--genesis ${shellWord(genesisFile)} --peer ${seats[0]!.address} ` +
    '--listen /ip4/127.0.0.1/tcp/0 --api-port 0 --metrics-port 0';
  output.event(
    { event: 'ready', network, seats: seats.length, api, trust: trustFile, join },
    [
      `ready network ${network}, ${seats.length} validators; Ctrl+C stops it`,
      `api    ${api}`,
      `open   ${api} in a browser shows the network and runs jobs`,
      `audit  ${api}/audit in a browser verifies receipts`,
      `trust  ${trustFile}`,
      `join   ${output.typed(join)}`,
    ].join('\n'),
  );
}

// The command `demo`: two jobs on an embedded network, with receipts that are verified offline.

const specFolder = fileURLToPath(new URL('../../../spec/', import.meta.url));
/** The number of primes below twenty million is well known. */
const primesBelow = 20_000_000;
const primesKnown = '1270607';

export const demo = defineCommand({
  name: 'demo',
  summary: 'Count primes, then the words of the specification, and verify both receipts.',
  examples: [['anwansi demo', 'Seven validators in one process; takes half a minute.']],
  run: async (context) => {
    const { embeddedConnection, startNetwork } = await import('../shared/run-job.ts');
    const { output } = context;
    const folder = scratchFolder(context);
    const text = join(folder, 'spec.md');
    const words = await writeSpecification(text);
    const wish = { seats: 7, faulty: 0, fault: null, seed: null, looking: false };
    const ground = await embeddedConnection(await startNetwork(wish, context), context);
    const common = { subtasks: null, lossExponent: 9, adversary: '1/5', fee: usualFee } as const;
    output.note(`\nprimes below ${primesBelow}`);
    const primes = await runAndVerify(
      {
        ...common,
        program: await loadProgram(bundledProgram('primes'), context.resolvePath),
        parameters: `{"from":0,"to":${primesBelow}}`,
        input: null,
      },
      join(folder, 'primes.receipt'),
      ground,
      context,
    );
    expect('the count of primes', primes.text, primesKnown);
    output.note('\nwords of the specification');
    const counted = await runAndVerify(
      {
        ...common,
        program: await loadProgram(bundledProgram('wordcount'), context.resolvePath),
        parameters: '',
        input: filesInput(await findFiles([text])),
      },
      join(folder, 'words.receipt'),
      ground,
      context,
    );
    const found = JSON.parse(counted.text) as Record<string, number>;
    const total = Object.values(found).reduce((sum, count) => sum + count, 0);
    expect('the count of words', String(total), String(words));
    const shown = [
      `primes below ${primesBelow}: ${primes.text}`,
      `words of the specification: ${total}, ${Object.keys(found).length} different`,
      'both receipts verified offline',
    ];
    output.result({ primes: primes.text, words: total }, shown.join('\n'));
  },
});

async function runAndVerify(
  wish: JobOptions,
  receiptFile: string,
  ground: JobConnection,
  context: Context,
): Promise<{ readonly job: FinishedJob; readonly text: string }> {
  const { finishAndPrint, submitAndPrint } = await import('../shared/run-job.ts');
  const { passLaws } = await import('../shared/law-check.ts');
  const named = {
    program: wish.program.name,
    input: wish.input?.files.map(({ path }) => path) ?? [],
  };
  await passLaws(wish, ground, { ...named, params: wish.parameters }, context);
  const job = await finishAndPrint(await submitAndPrint(wish, ground, context), ground, context);
  await writeFile(receiptFile, job.receipt);
  const { conclusion } = await verifyFile(receiptFile, 'dev', context);
  const { result } = conclusion;
  if (conclusion.verdict !== 'verified' || result === null)
    throw new CliError({
      code: conclusion.code ?? 'RECEIPT_UNVERIFIED',
      message: `the receipt does not verify: ${conclusion.verdict}`,
      hint: 'This is a bug: report it with the lines above.',
      exitCode: exitCodes.refuted,
    });
  return { job, text: new TextDecoder().decode(result) };
}

function expect(what: string, found: string, known: string): void {
  if (found === known) return;
  throw new CliError({
    code: 'DEMO_MISMATCH',
    message: `${what} is ${found}, expected ${known}`,
    hint: 'This is a bug: report it with the lines above.',
    exitCode: exitCodes.refuted,
  });
}

/** Joins the pages of spec/ into one file, and counts their words independently. */
export async function writeSpecification(file: string): Promise<number> {
  const names = (await readdir(specFolder, { recursive: true })).filter((n) => n.endsWith('.md'));
  const pages = await Promise.all(names.sort().map((name) => readFile(join(specFolder, name))));
  const text = Buffer.concat(pages);
  await writeFile(file, text);
  return text.toString().match(/[\p{L}\p{M}\p{N}]+/gu)?.length ?? 0;
}
