// Goal: real nodes prove the fate of transactions and jobs, also after their validators have changed, and
// their reads of an old state carry a warning.
// Method: a network behind a client that falsifies the node's answers. Time passes
// faster by moving the clock of the process, which the nodes and the client share.

import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { poll } from '../../../node/base/async.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { readAdminChanges } from '../../../node/cli/connection/admin-log.ts';
import {
  ApiError,
  type Client,
  createClient,
  openTables,
  transact,
} from '../../../node/client/index.ts';
import { submitRenewing } from '../../../node/client/jobs/follow.ts';
import { remoteGateway } from '../../../node/client/jobs/gateway.ts';
import type { PreparedJob } from '../../../node/client/jobs/prepare.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { secondEndCountMin } from '../../../node/validator/runtime/expiry.ts';
import { jobId } from '../../../protocol/job/job.ts';
import {
  devAccount,
  devAccountTokens,
  devGenesis,
  devSeatKeys,
} from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { problem } from '../../support/nodes/client-answers.ts';
import { signPrimes } from '../../support/nodes/in-process.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

const nonce = new Uint8Array(32);
const { now } = Date;
const timeMs = now();
/** Deadlines and epochs pass this many times as fast. */
const speed = 10;
const directory = temporaryFolder('network');
const { signal } = new AbortController();
let network: TestNetwork;
let node: Client;

const until = (check: () => Promise<boolean>) =>
  poll(async () => (await check()) || undefined, {
    intervalMs: 50,
    signal: AbortSignal.timeout(60_000),
  });

beforeAll(async () => {
  vi.spyOn(Date, 'now').mockImplementation(() => timeMs + speed * (now() - timeMs));
  const dev = devGenesis({ seats: 5, nonce, timeMs, version: defaultRules });
  const keys = devSeatKeys(4);
  const genesis = { ...dev, accounts: [...dev.accounts, { key: keys.publicKey, tokens: 100n }] };
  const kept = { genesis, directory };
  network = await startTestNetwork({ seats: 5, nonce, inMemory: true, kept });
  ({ node } = localNode(network));
  await transact({ node, keys, actions: [{ kind: 'leave', key: keys.publicKey }] });
  await until(async () => (await node.status()).seats === 4);
});
afterAll(async () => {
  await network.stop();
  vi.restoreAllMocks();
  await removeTemporaryFolder(directory);
});

/** Answers the first submission with a refusal, after forwarding or dropping it. */
function lying<S, T>(submit: (signed: S) => Promise<T>, code: string, forwards: boolean) {
  let count = 0;
  return async (signed: S): Promise<T> => {
    if (count++ > 0) return submit(signed);
    if (forwards) await submit(signed);
    throw new ApiError({ ...problem, code, status: 422 }, 'too late');
  };
}

test.each([true, false])('a "late" transfer is paid once; forwarded: %s', async (forwards) => {
  const to = devAccount(forwards ? 1 : 2).publicKey;
  const submitTransaction = lying(
    node.submitTransaction,
    'TRANSACTION_NOT_INCLUDED_IN_TIME',
    forwards,
  );
  const actions = [{ kind: 'transfer', to, tokens: 1_000n }] as const;
  expect((await transact({ node: { ...node, submitTransaction }, actions })).state).toBe('ordered');
  expect((await node.account(to)).tokens).toBe(`${devAccountTokens + 1_000n}`);
});

test('a node says why it has no proof, and drops old states', async () => {
  const ask = (latestMs: number) => node.expiryProof!({ account: nonce, nonce: 1n, latestMs });
  await until(async () => (await node.status()).final.height > secondEndCountMin + 2);
  const isReached = (error: ApiError) => error.code === 'API_EXPIRY_NOT_KEPT';
  await until(() => ask(timeMs).then(() => false, isReached));
  await expect(ask(Date.now() + 3_600_000)).rejects.toMatchObject({
    code: 'API_EXPIRY_NOT_REACHED',
  });
});

test('a "late" job is signed again if the node proves that it was dropped', async () => {
  const submit = lying(node.submit, 'JOB_NOT_INCLUDED_IN_TIME', false);
  const gateway = await remoteGateway(
    { ...node, submit },
    { files: { write: async () => '' }, signal },
  );
  const program = await node.putBlob(nonce);
  const anchor = await gateway.anchor(signal);
  const signed = signPrimes({ network: gateway.network, program, items: 1, to: 9, anchor });
  const first = {
    signed,
    id: jobId(signed.job),
    feeMax: 1_000n,
    renewals: 0,
  } as unknown as PreparedJob;
  const second = await submitRenewing(first, {
    gateway,
    signal,
    keys: devAccount(0),
    renewing: () => {},
  });
  expect(second.renewals).toBe(1);
  await until(async () => (await gateway.provedRecord(second.id, signal)) !== null);
  expect(await gateway.provedFate(second.signed, signal)).toMatchObject({ isUsed: true });
});

// This comes last, because it stops the network.
test('reads have the time of their block and a warning, and tables obey the price limit', async () => {
  const limited = await openTables({ node, priceLimit: 0n });
  await expect(limited.create('cheap')).rejects.toMatchObject({ code: 'TRANSACTION_PRICE' });
  await (await openTables({ node })).create('money');
  const { url } = network;
  node = createClient({ url, maxAgeMs: Infinity });
  const tables = await openTables({ node });
  await Promise.all(network.nodes.slice(1).map((one) => one.stop()));
  await until(async () => Date.now() - (await node.status()).final.timeMs > 120_000);
  const reads = await Promise.all([
    tables.get('money', 'ama'),
    tables.rows('money'),
    tables.status('money'),
    tables.list(),
    tables.log('money'),
    tables.getAt('money', 'a', (await tables.status('money')).version),
    readAdminChanges((page) => tables.changes('money', page), 1),
    node.account(tables.account),
    node.state(nonce),
    node.machines(),
    node.entries(tables.account),
    node.inbox(tables.account),
  ]);
  const { final } = await node.status();
  for (const { blockTimeMs, staleWarning } of reads) {
    expect(blockTimeMs).toBeGreaterThan(timeMs);
    expect(blockTimeMs).toBeLessThanOrEqual(final.timeMs);
    expect(staleWarning).toContain('stale');
  }
});
