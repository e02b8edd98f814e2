/** Four validator processes of a checkout, with its own client: only what both have released is used. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { createRequire } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { freshNonce } from '../../node/api-schema/nonce.ts';
import { nativeKeys } from '../../node/base/crypto.ts';
import type * as ClientEntry from '../../node/client/index.ts';
import { freePort } from '../../node/validator/operator/dev-network.ts';
import { unhex } from '../../protocol/bytes.ts';
import { type Digest, signedMessage } from '../../protocol/index.ts';
import { jobCodec, type SignedJob } from '../../protocol/job/job.ts';
import { devAccountSeed } from '../../protocol/receipt/trust/dev-keys.ts';
import { descendants } from '../../test/support/cli/anwansi-process.ts';
import { childrenCpu } from './measure.ts';

const accounts = Array.from({ length: 10 }, (_, at) => nativeKeys(devAccountSeed(at)));

export type Checkout = {
  /** Submits a job of one small item to one of the nodes. @throws unless it is settled */
  readonly job: (turn: number) => Promise<void>;
  readonly account: ClientEntry.MachineAccount;
  /** The final height, and the processor time of the validators and their sandboxes so far. */
  readonly meter: () => Promise<{ readonly height: number; readonly cpuMs: number }>;
  /** Megabytes of the largest validator, at its peak so far. */
  readonly peakMb: () => Promise<number>;
  readonly stop: () => Promise<void>;
};

export function clientEntryOf(root: string): Promise<typeof ClientEntry> {
  return import(createRequire(join(root, 'package.json')).resolve('anwansi/client'));
}

/** The resident memory of a process: now (`VmRSS`), or at its peak so far (`VmHWM`). */
export async function memoryMb(pid: number, field: 'VmRSS' | 'VmHWM'): Promise<number> {
  const status = await readFile(`/proc/${pid}/status`, 'utf8').catch(() => '');
  return Number(new RegExp(`${field}:\\s*(\\d+)`).exec(status)?.[1] ?? 0) / 1_000;
}

type Validators = Pick<Checkout, 'stop'> & {
  readonly urls: readonly string[];
  readonly pid: number;
  /** Has the data directory of each validator. */
  readonly directory: string;
};

/** @param preload - A module that each process imports first. */
export async function startValidators(root: string, count = 4, preload?: URL): Promise<Validators> {
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-load-'));
  // Each seat has ten ports from here on.
  const port = await freePort();
  for (let left = 10 * count; left > 0; left--) await freePort();
  const words = `dev --processes --nodes ${count} --epoch 60min --api-port ${port + 2}`;
  const env = { ...process.env };
  if (preload) env.NODE_OPTIONS = `${env.NODE_OPTIONS ?? ''} --import ${preload}`;
  const dev = spawn(
    process.execPath,
    [join(root, 'node/anwansi.mjs'), ...words.split(' '), '--data-dir', join(directory, 'net')],
    { stdio: ['ignore', 'pipe', 'ignore'], env },
  );
  const ended = once(dev, 'exit');
  const stop = async (): Promise<void> => {
    dev.kill('SIGTERM');
    await ended;
    await rm(directory, { recursive: true, force: true });
  };
  try {
    const failed = ended.then(() => Promise.reject(new Error(`no network in ${root}`)));
    await Promise.race([once(dev.stdout, 'data'), failed]);
    dev.stdout.resume();
    return {
      urls: Array.from({ length: count }, (_, seat) => `http://127.0.0.1:${port + 2 + 10 * seat}`),
      pid: dev.pid!,
      directory: join(directory, 'net'),
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** @param root - A folder in which `npm ci` has run. */
export async function startCheckout(root: string): Promise<Checkout> {
  const { urls, pid: parent, stop } = await startValidators(root);
  try {
    const entry = await clientEntryOf(root);
    const nodes = urls.map((url) => entry.createClient({ url }));
    const program = new Uint8Array(await readFile(join(root, 'programs/jobs/primes/primes.wasm')));
    return {
      job: await jobCopier(entry, nodes, { program, params: { from: 0, to: 1_000 } }),
      account: await entry.openAccount({ node: nodes[0]!, keys: accounts[1]! }),
      meter: async () => ({
        height: (await nodes[0]!.status()).final.height,
        cpuMs: childrenCpu(parent).allMs,
      }),
      peakMb: async () =>
        Math.max(...(await Promise.all(descendants(parent).map((pid) => memoryMb(pid, 'VmHWM'))))),
      stop,
    };
  } catch (error) {
    await stop();
    throw error;
  }
}

/** Runs one job as a user does. Its copies only need a signature, so that the nodes are what is measured. */
async function jobCopier(
  entry: typeof ClientEntry,
  nodes: readonly ClientEntry.Client[],
  request: ClientEntry.JobRequest,
): Promise<Checkout['job']> {
  let model: SignedJob | undefined;
  const submit: ClientEntry.Client['submit'] = (signed, asking) => {
    model = signed;
    return nodes[0]!.submit(signed, asking);
  };
  for await (const event of entry.runJob(request, { node: { ...nodes[0]!, submit } }))
    if (event.kind === 'ended' && event.verdict !== 'verified') throw new Error('no first job');
  for (const node of nodes) await node.putBlob(request.program);
  const anchors = nodes.map((node) => ({ atMs: Date.now(), status: node.status() }));
  return async (turn) => {
    const seat = turn % nodes.length;
    const [node, keys] = [nodes[seat]!, accounts[turn % accounts.length]!];
    if (Date.now() - anchors[seat]!.atMs > 2_000)
      anchors[seat] = { atMs: Date.now(), status: node.status() };
    const { final } = await anchors[seat]!.status;
    const job = {
      ...{ ...model!.job, submitter: keys.publicKey, nonce: freshNonce() },
      ...{ anchorHeight: final.height, anchorHash: unhex(final.hash)! },
      includeByMs: final.timeMs + 60_000,
    };
    const signature = keys.sign(signedMessage('job', job.network as Digest, jobCodec.encode(job)));
    const { id } = await node.submit({ job, signature });
    for await (const event of node.events(id))
      if (event.kind === 'ended' && event.job.state === 'settled') return;
    throw new Error(`job ${id} was acknowledged, and is not settled`);
  };
}
