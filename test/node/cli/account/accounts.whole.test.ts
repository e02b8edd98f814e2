// Goal: users can send tokens over HTTP and with commands on a running network, and see the
// cost or the reason for a rejection. Every response matches the OpenAPI document.
// Method: an embedded network of four with a real API.
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { cborType } from '../../../../node/api-schema/schemas.ts';
import { nativeSuite } from '../../../../node/base/crypto.ts';
import { accountSend, accountShow } from '../../../../node/cli/account/account.ts';
import { transact } from '../../../../node/client/accounts/transaction.ts';
import { createClient } from '../../../../node/client/http/http.ts';
import { signedTransactionCodec, transactionId } from '../../../../protocol/account/transaction.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { stateKeys } from '../../../../protocol/ledger/state.ts';
import { auditStateProof } from '../../../../protocol/receipt/state/audit.ts';
import { devAccount, devAccountTokens } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../../protocol/receipt/trust/trust.ts';
import { runWords } from '../../../support/cli/command-line.ts';
import { signedTransfer } from '../../../support/ledger/transactions.ts';
import { ask, type Document, deviations } from '../../../support/nodes/api.ts';
import { startTestNetwork, type TestNetwork } from '../../../support/nodes/test-network.ts';

const folder = mkdtempSync(join(tmpdir(), 'anwansi-accounts-'));
const owner = '11'.repeat(32);

let network: TestNetwork;
beforeAll(async () => {
  network = await startTestNetwork();
  writeFileSync(join(folder, 'owner.key'), `${owner}\n`, { mode: 0o600 });
});
afterAll(async () => {
  await network?.stop();
  rmSync(folder, { recursive: true, force: true });
});

const run = (words: string) =>
  runWords([accountShow, accountSend], [...words.split(' '), '--api', network.url], {
    directory: folder,
  });
const tokensOf = async (account: string): Promise<bigint> =>
  BigInt((await run(`account show ${account} --json`)).document.data.tokens);

test('account send moves tokens and prints the cost, and the recipient can spend them', async () => {
  const shown = await run('account show --key-file owner.key --json');
  const { key, tokens, seats } = shown.document.data;
  expect([tokens, seats]).toEqual(['0', []]);
  const poor = await run('account send --to dev1 --tokens 1 --key-file owner.key');
  expect([poor.exitCode, poor.err]).toEqual([2, expect.stringContaining('TRANSACTION_TOKENS')]);
  const sent = await run(`account send --to ${key} --tokens 1000 --json`);
  expect(sent.exitCode, sent.err).toBe(0);
  expect(sent.document.data).toMatchObject({ to: key, tokens: '1000', price: '1' });
  expect([await tokensOf(key), await tokensOf('dev0')]).toEqual([
    1_000n,
    devAccountTokens - 1_001n,
  ]);
  const on = await run('account send --to dev1 --tokens 999 --key-file owner.key');
  expect([on.exitCode, on.out], on.err).toEqual([
    0,
    expect.stringMatching(/^sent 999 to [0-9a-f]{64} in block \d+; that cost 1 token\n$/),
  ]);
  expect([await tokensOf(key), await tokensOf('dev1')]).toEqual([0n, devAccountTokens + 999n]);
  expect((await run(`account show ${hex(network.genesis.seats[2]!.publicKey)}`)).out).toMatch(
    /^account {2}[0-9a-f]{64}\ntokens {3}0\nseats {4}2\n$/,
  );
});

test.each([
  ['--to dev1', 'missing --tokens'],
  ['--tokens 5', 'missing --to'],
  ['--to dev1 --tokens 0', 'not a valid number of tokens'],
  ['--to dev1 --tokens 1e3', 'not a valid number of tokens'],
  [`--to dev1 --tokens ${2n ** 64n}`, 'not a valid number of tokens'],
  ['--to 2f --tokens 5', 'not a public key'],
  [`--to ${'00'.repeat(32)} --tokens 5`, 'not a valid account key'],
])('account send %s is rejected before anything is sent', async (words, why) => {
  const refused = await run(`account send ${words}`);
  expect([refused.exitCode, refused.err]).toEqual([2, expect.stringContaining(why)]);
});

test('the HTTP API orders a transaction only once and reports its state', async () => {
  const document = (await (await ask(network.app, '/openapi.json')).json()) as Document;
  const get = async (path: string, init: RequestInit = {}) => {
    const response = await ask(network.app, path, init);
    expect(await deviations(document, init.method ?? 'GET', path, response), path).toEqual([]);
    return { status: response.status, body: (await response.json()) as Record<string, unknown> };
  };
  const post = (body: Uint8Array) =>
    get('/v1/transactions', {
      ...{ method: 'POST', headers: { 'content-type': cborType }, body: body as never },
    });
  const node = network.nodes[0]!;
  const { publicKey } = devAccount(3);
  const signed = signedTransfer(devAccount(2), publicKey, node.state().final);
  const bytes = signedTransactionCodec.encode(signed);
  const id = hex(transactionId(signed.transaction));
  expect(await get(`/v1/transactions/${id}`)).toMatchObject({
    ...{ status: 404, body: { code: 'API_TRANSACTION_UNKNOWN' } },
  });
  expect(await post(bytes)).toMatchObject({ status: 202, body: { id, state: 'pending' } });
  for (let round = 0; (await get(`/v1/transactions/${id}`)).body.state === 'pending'; round++) {
    expect(round).toBeLessThan(200);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
  const ordered = { id, state: 'ordered', height: expect.any(Number), reason: null };
  expect(await post(bytes)).toMatchObject({ status: 202, body: ordered });
  // The used nonce proves that the transaction was ordered, for as long as it could be replayed.
  const proof = await node.stateProof(stateKeys.nonce(signed.transaction.account, 1n));
  const audit = auditStateProof(proof, devTrust, { suite: nativeSuite });
  expect([audit.verdict, audit.proved?.value === null]).toEqual(['verified', false]);
  expect((await get(`/v1/accounts/${hex(publicKey)}`)).body).toMatchObject({
    tokens: String(devAccountTokens + 1n),
  });
  const forged = { ...signed, signature: new Uint8Array(64) };
  forged.transaction = { ...signed.transaction, nonce: 2n };
  expect(await post(signedTransactionCodec.encode(forged))).toMatchObject({
    ...{ status: 422, body: { code: 'TRANSACTION_SIGNATURE' } },
  });
  expect((await post(bytes.subarray(1))).status).toBe(400);
});

test('`transact` applies several actions atomically', async () => {
  const node = createClient({ url: network.url });
  const transfer = (to: number, tokens: bigint) =>
    ({ kind: 'transfer', to: devAccount(to).publicKey, tokens }) as const;
  const keys = devAccount(5);
  const both = await transact({ node, keys, actions: [transfer(6, 5n), transfer(7, 6n)] });
  expect(both).toMatchObject({ state: 'ordered', price: 1n });
  const all = [transfer(6, 5n), transfer(7, devAccountTokens)];
  await expect(transact({ node, keys, actions: all })).rejects.toMatchObject({
    code: 'TRANSACTION_TOKENS',
  });
  const held = [5, 6, 7].map((index) => tokensOf(`dev${index}`));
  expect(await Promise.all(held)).toEqual([-12n, 5n, 6n].map((more) => devAccountTokens + more));
});

test.each([
  ['', '1024'],
  [' --price-limit 5', '5'],
])('account send%s pays %s tokens if the node quotes a million', async (option, price) => {
  const honest = fetch;
  const lying = vi.spyOn(globalThis, 'fetch').mockImplementation(async (url, init) => {
    const response = await honest(url, init);
    if (!`${url}`.endsWith('/status')) return response;
    return Response.json({ ...((await response.json()) as object), transactionPrice: '1000000' });
  });
  onTestFinished(() => lying.mockRestore());
  const { document } = await run(`account send --to dev1 --tokens 1 --json${option}`);
  expect(document.data.price).toBe(price);
});
