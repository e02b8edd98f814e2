// Goal: users without accounts sign requests, any back end submits them, and the users verify the outcomes.
// Method: one network of `dev`. The page calls it from a listed origin without a token, and the back end
// gets each request as JSON.

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { tableCommands } from '../../../node/cli/table/table.ts';
import {
  type Client,
  createClient,
  createPasskey,
  createSigner,
  type Fetch,
  findPasskey,
  openRequests,
  openTables,
  parseRequest,
  type RequestTable,
  type SignedRequest,
  type TableAccount,
  type TableWriter,
  verify,
} from '../../../node/client/index.ts';
import { signRequest } from '../../../node/client/requests/request.ts';
import { hex } from '../../../protocol/bytes.ts';
import { tableHeadCodec, tableKeys } from '../../../protocol/ledger/tables/store.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { newPlace } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { type Dev, startDev } from '../../support/cli/dev-process.ts';
import { installAuthenticator } from '../../support/tables/authenticator.ts';
import { inFormat2 } from '../../support/tables/tags.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';
import { until } from '../../support/until.ts';

const origin = 'https://wallet.example.com';
const source = `import { isSigned, runSigned } from 'anwansi:requests';
export function transact(message, db, context) {
  if (!isSigned(message)) return db.set(context.key, message);
  const spend = ({ body, signer }) => {
    const left = (db.get(signer + '/cents') ?? 0) - body.cents;
    if (left < 0) context.refuse('not enough');
    db.set(signer + '/cents', left);
    return { left };
  };
  const passkeys = { relyingParty: 'wallet.example.com', origins: ['${origin}'] };
  return runSigned(message, db, context, spend, { passkeys });
}`;

const place = newPlace();
let dev: Dev;
let node: Client;
let program: Uint8Array;
let tables: TableAccount;
let writer: TableWriter;
let wallet: RequestTable;

const fromPage: Fetch = (url, init) =>
  fetch(url, { ...init, headers: { ...init.headers, origin } });
const open = (name = 'wallets', send = fromPage): Promise<RequestTable> =>
  openRequests({
    node: createClient({ url: node.url, fetch: send }),
    trust: 'dev',
    table: `${hex(tables.account)}/${name}`,
  });
const submit = (request: SignedRequest, to = writer) =>
  to.send(parseRequest(JSON.parse(JSON.stringify(request))));
const fund = ({ id }: { id: string }, cents: number) =>
  writer.send({ key: `${id}/cents`, message: cents });
const altered = (request: SignedRequest, fields: object): SignedRequest => ({
  ...request,
  message: { signed: { ...request.message.signed, ...fields } },
});

beforeAll(async () => {
  dev = await startDev(`--nodes 4 --origin ${origin}`, { place });
  program = await buildTableProgram(source);
  node = createClient({ url: dev.api });
  installAuthenticator(origin);
  tables = await openTables({ node });
  await Promise.all([
    tables.create('wallets', { program, separator: '/' }),
    tables.create('again', { program, separator: '/' }),
    tables.create('plain', { tableFormat: 1 }),
  ]);
  writer = tables.writer('wallets');
  wallet = await open();
});
afterAll(async () => {
  vi.unstubAllGlobals();
  await dev.stop();
  place.remove();
});

test('each kind of signer has several requests in flight, and proves their outcomes', async () => {
  await createPasskey({ userName: 'ama' });
  const signers = [await createSigner(), await createSigner('p256'), await findPasskey()];
  await Promise.all(signers.map((signer) => fund(signer, 10)));
  const spendThrice = async (signer: (typeof signers)[number]) => {
    const requests = await Promise.all(
      [3, 3, 3].map((cents) => wallet.sign(signer, 'k', { cents })),
    );
    const waits = requests.map((request) => wallet.outcome<{ left: number }>(request));
    await Promise.all(requests.map((request) => submit(request)));
    const outcomes = await Promise.all(waits);
    expect(outcomes.map((one) => one.status === 'done' && one.reply.left).sort()).toEqual([
      1, 4, 7,
    ]);
    expect((await wallet.range(`${signer.id}/`)).rows).toMatchObject([{ value: 1 }]);
    return outcomes[0]!;
  };
  const [outcome] = await Promise.all(signers.map(spendThrice));
  if (outcome?.status !== 'done') return expect.unreachable();
  const { statement, value } = await wallet.statement(outcome.markerKey);
  expect(value).toEqual({ signer: signers[0]!.id, reply: outcome.reply });
  for (const file of [outcome.proof, statement]) {
    const report = await verify(file, { trust: 'dev', rowKey: outcome.markerKey });
    expect(report.verdict).toBe('verified');
  }
});

test('a refused request stays used up, and an altered or repeated one changes nothing', async () => {
  const signer = await createSigner();
  const [early, faulty, request] = await Promise.all(
    [{ cents: 5 }, null, { cents: 1 }].map((body) => wallet.sign(signer, 'k', body)),
  );
  await Promise.all([submit(early!), submit(faulty!)]);
  await fund(signer, 10);
  const forged = altered(request!, { body: '{"cents":9}' });
  const sent = await Promise.all([early!, forged, request!, request!].map((one) => submit(one)));
  expect(sent.map(({ cause }) => cause)).toEqual([null, 'refused', null, null]);
  expect(
    await Promise.all([early!, faulty!, forged, request!].map((one) => wallet.outcome(one))),
  ).toMatchObject([
    { status: 'refused', reason: 'not enough' },
    { status: 'failed', reason: expect.stringContaining('TypeError') },
    { status: 'unknown', cause: 'other-table' },
    { status: 'done', reply: { left: 9 } },
  ]);
  expect((await wallet.get(`${signer.id}/cents`)).value).toBe(9);
});

test('a request that the back end holds back expires, and can then no longer run', async () => {
  const request = await wallet.sign(await createSigner(), 'k', { cents: 0 }, { lifetimeMs: 1 });
  expect(await wallet.outcome(request)).toMatchObject({ status: 'expired' });
  expect(await submit(request)).toMatchObject({ refusal: 'the request has expired' });
});

test('a stale node leaves the outcome unknown, and a lying node is caught', async () => {
  const saved = new Map<string, Response>();
  const stale = await open('wallets', async (url, init) => {
    if (!saved.has(url)) saved.set(url, await fromPage(url, { ...init, signal: null }));
    return saved.get(url)!.clone();
  });
  const request = await wallet.sign(await createSigner(), 'k', { cents: 5 });
  const stop = new AbortController();
  const waiting = stale.outcome(request, { signal: stop.signal });
  await until('it reads the marker', () => [...saved.keys()].join().includes('signed-request'));
  stop.abort('closed');
  await expect(waiting).rejects.toBe('closed');
  await submit(request);
  expect(await stale.outcome(request, { timeoutMs: 500 })).toMatchObject({ cause: 'timeout' });

  const hiding = await open('wallets', (url, init) =>
    fromPage(url.replace('signed-request', 'other'), init),
  );
  await expect(hiding.outcome(request)).rejects.toMatchObject({ code: 'TABLE_ANSWER_WRONG' });
  const forging = await open('wallets', async (url, init) => {
    const response = await fromPage(url, init);
    const bytes = Buffer.from(await response.arrayBuffer()).toString('latin1');
    return new Response(Buffer.from(bytes.replace('"refused"', '"replied"'), 'latin1'), response);
  });
  await expect(forging.outcome(request)).rejects.toMatchObject({ code: 'AUDIT_ROW' });
});

test('a request does not outlive its table', async () => {
  await expect(open('plain')).rejects.toMatchObject({ code: 'TABLE_NEEDS_FORMAT_2' });
  const again = await open('again');
  const signer = await createSigner();
  const request = await again.sign(signer, 'k', { cents: 0 });
  await tables.delete('again');
  expect(await again.outcome(request)).toMatchObject({ status: 'unknown', cause: 'no-table' });
  await tables.create('again', { program, separator: '/' });
  const later = await again.sign(signer, 'k', { cents: 0 });
  const { directory } = place;
  const lines = [request, later].map((one) => `${JSON.stringify(one)}\n`);
  writeFileSync(join(directory, 'requests.jsonl'), lines.join(''));
  const words = `table apply again requests.jsonl --json --api ${node.url}`.split(' ');
  const environment = { HOME: directory, XDG_DATA_HOME: directory };
  const { out } = await runWords(tableCommands, words, { directory, environment });
  expect(JSON.parse(out).data.refusals).toMatchObject([{ line: 1, cause: 'refused' }]);
  expect(await again.outcome(request)).toMatchObject({ status: 'unknown', cause: 'other-table' });
  expect(await again.outcome(later)).toMatchObject({ status: 'done' });
});

test('a writer packs signed requests, and bad ones fail neither an order nor their neighbors', async () => {
  const address = tables.address('wallets');
  const { value } = stateProofCodec.decode(await node.stateProof(tableKeys.head(address)));
  const scope = {
    table: hex(address),
    createdMs: inFormat2(tableHeadCodec.decode(value!)).createdMs,
  };
  const content = { key: 'k', body: { cents: 0 }, deadlineMs: scope.createdMs + 3_600_000 };
  const key = await createSigner();
  const passkey = await createPasskey({ userName: 'jonas' });
  const good = await Promise.all(
    Array.from({ length: 120 }, (_, at) => signRequest(at < 80 ? key : passkey, scope, content)),
  );
  const nested = `${'['.repeat(7_000)}${']'.repeat(7_000)}`;
  const bad = [
    altered(good[0]!, { signature: '0'.repeat(128) }),
    altered(good[0]!, { body: nested }),
    altered(good[0]!, { body: JSON.stringify(new Array(7_000).fill(1)) }),
    altered(good[119]!, { clientData: `{"a":${nested}}` }),
    { key: 'k', message: { signed: 7 } },
  ];
  const unsendable = [null, { key: 7 }, { key: 'k' }, altered(good[0]!, { body: nested + nested })];
  const before = (await tables.status('wallets')).transitions;
  const outcomes = await Promise.allSettled(
    [...bad, ...unsendable, ...good].map((one) => writer.send(one as SignedRequest)),
  );
  expect(outcomes).toMatchObject([
    ...bad.map(() => ({ value: { reply: null, refusal: expect.any(String) } })),
    ...unsendable.map(() => ({ reason: { code: 'TABLE_BATCH', mayBeApplied: false } })),
    ...good.map(() => ({ value: { reply: { reply: { left: 0 } } } })),
  ]);
  const receipts = outcomes.flatMap((one) => ('value' in one ? [one.value.receipt] : []));
  expect(new Set(receipts).size).toBeLessThanOrEqual(16);
  const { data } = await tables.log('wallets');
  const failed = data.filter(({ number, failure }) => number >= before && failure !== null);
  expect(failed).toEqual([]);
});
