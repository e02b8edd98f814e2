// Goal: 64 whole nodes run a job to a verified receipt, and a short job gets one lane with the same bound.
// Method: the nodes share this process and pass messages in memory, each with its own database. The
// library runs one job with default options and one with a chosen number of subtasks.
import { mkdtemp, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { run } from '../../../node/client/index.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { folderFiles } from '../../../node/program/files.ts';
import { defaultPolicy } from '../../../node/validator/operator/genesis.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { checkpointOf } from '../../../protocol/receipt/trust/trust.ts';
import { primesProgram } from '../../support/nodes/in-process.ts';
import { largeGenesis } from '../../support/nodes/large-genesis.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';

test('64 nodes verify a short job in one lane, or in as many as requested', async () => {
  // This heartbeat is longer than the usual interval after which a node assumes a standstill.
  const { genesis } = await largeGenesis(64, { heartbeatMs: 5_000 });
  const directory = await mkdtemp(join(tmpdir(), 'anwansi-large-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const network = await startTestNetwork({
    seats: 64,
    nonce: genesis.nonce,
    inMemory: true,
    kept: { genesis, directory },
  });
  onTestFinished(network.stop);
  const program = new Uint8Array(await readFile(primesProgram));
  const options = {
    node: localNode(network).node,
    executor: { ...network.executor, files: folderFiles(network.scratch) },
    keys: nativeKeys(devAccountSeed(0)),
    trust: checkpointOf(genesis, defaultPolicy),
    params: { from: 0, to: 10_000_000 },
  };
  const auditOf = async (choice: { readonly subtasks?: number }) => {
    const { verdict, text, receipt } = await run(program, { ...options, ...choice });
    expect([verdict, text()]).toEqual(['verified', expect.stringContaining('664579')]);
    return auditReceipt(receipt, options.trust);
  };
  const short = await auditOf({});
  const wide = await auditOf({ subtasks: 20 });
  expect([short.lanes!.length, wide.lanes!.length]).toEqual([1, 5]);
  expect(short.assurance).toMatchObject({ seats: 64, perLane: 12, bound: wide.assurance!.bound });
  const heights = () => network.nodes.map((node) => node.state().final.header.height);
  const reached = Math.max(...heights());
  await expect
    .poll(() => Math.min(...heights()), { timeout: 60_000 })
    .toBeGreaterThanOrEqual(reached);
});
