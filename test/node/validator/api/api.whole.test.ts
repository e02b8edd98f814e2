// Goal: everything a node does is available over HTTP and described in the OpenAPI document: submitting
// a job, getting its events, result and audited receipt, uploading and downloading blobs, and reading
// the chain.
// Method: an embedded network of four validators and a plain HTTP client. Each response is validated
// against the OpenAPI document, and the validation itself is tested with invalid responses.
import { randomBytes } from 'node:crypto';
import { readdirSync } from 'node:fs';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { blobSetCountMax, joinBlobs } from '../../../../node/api-schema/blob-set.ts';
import {
  blobSchema,
  cborType,
  type JobView,
  jobSchema,
} from '../../../../node/api-schema/schemas.ts';
import { nativeSuite } from '../../../../node/base/crypto.ts';
import type { App } from '../../../../node/validator/api/app.ts';
import { createMetrics, createMetricsApp } from '../../../../node/validator/api/metrics.ts';
import { hex, sameBytes, utf8 } from '../../../../protocol/bytes.ts';
import { jobId, type SignedJob, signedJobCodec } from '../../../../protocol/job/job.ts';
import { genesisCodec, networkId } from '../../../../protocol/ledger/genesis.ts';
import { stateKeys } from '../../../../protocol/ledger/state.ts';
import {
  blobCid,
  formatCid,
  listBlobCodec,
  parseCid,
  verifyListBlob,
} from '../../../../protocol/merkle/blob.ts';
import { smallBlobBytesMax } from '../../../../protocol/params.ts';
import { auditReceipt } from '../../../../protocol/receipt/job/audit.ts';
import { auditStateProof } from '../../../../protocol/receipt/state/audit.ts';
import { devTrust, parseTrust } from '../../../../protocol/receipt/trust/trust.ts';
import {
  ask,
  type Document,
  deviations,
  eventsOf,
  testApi,
  undocumented,
} from '../../../support/nodes/api.ts';
import { primesJob } from '../../../support/nodes/in-process.ts';
import { startTestNetwork, type TestNetwork } from '../../../support/nodes/test-network.ts';

const bytesBody = { 'content-type': 'application/octet-stream' };
const cborBody = { 'content-type': cborType };

let network: TestNetwork;
let api: ReturnType<typeof testApi>;
let document: Document;
let signed: SignedJob;
let id: string;
let metrics: ReturnType<typeof createMetrics>;

/** Sends a request and validates the response against the OpenAPI document. */
async function get(path: string, init: RequestInit = {}, app: App = api.app): Promise<Response> {
  const response = await ask(app, path, init);
  const method = init.method === 'HEAD' ? 'GET' : (init.method ?? 'GET');
  expect(await deviations(document, method, path, response), path).toEqual([]);
  return response;
}
const job = async (): Promise<JobView> => (await (await get(`/v1/jobs/${id}`)).json()) as JobView;
const bytesOf = async (response: Response) => new Uint8Array(await response.arrayBuffer());

beforeAll(async () => {
  network = await startTestNetwork({ parameters: { stepMinMs: 50, heartbeatMs: 200 } });
  const node = network.nodes[0]!;
  metrics = createMetrics({
    node,
    software: 'anwansi test',
    peers: () => [],
    measures: [{ name: 'anwansi_disk_free_bytes', help: 'Free.', read: () => 5 }],
    exceeded: () => ({ bytes: 2 }),
    process: true,
  });
  const lent = { node, executor: network.executor, scratch: network.scratch };
  api = testApi(lent, {
    log: (event) => metrics.heard(event),
    stateProof: node.stateProof,
    duties: node.duties,
  });
  document = (await (await ask(api.app, '/openapi.json')).json()) as Document;
  signed = await primesJob({ executor: network.executor } as never, node);
  id = hex(jobId(signed.job));
});
afterAll(async () => {
  metrics.stop();
  await network.stop();
});

describe('a job', () => {
  const post = (
    key: string | null = null,
    body: Uint8Array = signedJobCodec.encode(signed),
    more: Record<string, string> = {},
  ) =>
    get('/v1/jobs', {
      method: 'POST',
      body: body as never,
      headers: { ...cborBody, ...(key === null ? {} : { 'idempotency-key': key }), ...more },
    });

  test('is accepted, recognized when resubmitted, and bound to its idempotency key', async () => {
    expect((await get(`/v1/jobs/${id}`)).status).toBe(404);
    for (const name of ['', '%ff', 'a%0Ab', 'a'.repeat(101)]) {
      const refused = await post('key-1', undefined, { 'job-name': name });
      expect([refused.status, (await refused.text()).includes('Job-Name')], name).toEqual([
        400,
        true,
      ]);
    }
    const first = await post('key-1', undefined, { 'job-name': encodeURIComponent('März, 2nd') });
    expect([first.status, first.headers.get('location')]).toEqual([202, `/v1/jobs/${id}`]);
    expect(await first.json()).toMatchObject({ id, known: false });
    expect(await (await post('key-1')).json()).toMatchObject({ id, known: true });
    expect(await (await get(`/v1/jobs/${id}`)).json()).toMatchObject({
      name: 'März, 2nd',
      program: { name: 'primes', cid: expect.stringMatching(/^baf/) },
      parameters: Buffer.from(signed.job.parameters).toString(),
    });
    const other = await primesJob({ executor: network.executor } as never, network.nodes[0]!, 9);
    const reused = await post('key-1', signedJobCodec.encode(other));
    expect([reused.status, ((await reused.json()) as { code: string }).code]).toEqual([
      409,
      'API_KEY_REUSED',
    ]);
  });

  test("is rejected with the protocol's error code if it is invalid", async () => {
    const bad = { ...signed, signature: new Uint8Array(64) };
    const refused = await post(null, signedJobCodec.encode(bad));
    expect([refused.status, ((await refused.json()) as { code: string }).code]).toEqual([
      422,
      'JOB_SIGNATURE',
    ]);
    const torn = await post(null, signedJobCodec.encode(signed).subarray(1));
    expect(torn.status).toBe(400);
    expect(((await torn.json()) as { code: string }).code).toMatch(/^CODEC_/);
  });

  test('streams its events until it ends, and resumes from Last-Event-ID', async () => {
    const heights: number[] = [];
    const kinds: (string | null)[] = [];
    let endId = '';
    for await (const { event, id: at, data } of eventsOf(await get(`/v1/jobs/${id}/events`))) {
      if (data === null) continue;
      expect(jobSchema.parse(data)).toEqual(data);
      heights.push(Number(at));
      kinds.push(event);
      endId = at!;
    }
    expect(kinds.at(-1)).toBe('ended');
    expect(kinds.slice(0, -1)).toEqual(kinds.slice(0, -1).map(() => 'seen'));
    expect(heights).toEqual([...heights].sort((a, b) => a - b));
    const from = (last: string): Promise<Response> =>
      get(`/v1/jobs/${id}/events`, { headers: { 'last-event-id': last } });
    // A standard EventSource reconnects after the stream ends, and only stops on status 204.
    expect((await from(endId)).status).toBe(204);
    // Any other client receives the final event, whichever height it last saw.
    const again = await from(String(heights.at(-1)));
    const events = [];
    for await (const one of eventsOf(again)) if (one.event !== null) events.push(one.event);
    expect(events).toEqual(['ended']);
  });

  test('has a result and a receipt that anybody can verify', async () => {
    expect(await job()).toMatchObject({ state: 'settled', reason: { code: 'JOB_SETTLED' } });
    const [one, two] = await Promise.all([
      get(`/v1/jobs/${id}/result`),
      get(`/v1/jobs/${id}/result`),
    ]);
    const text = await one.text();
    // Primes below 200 000.
    expect(text).toBe('17984');
    expect(await two.text()).toBe(text);
    const receipt = await bytesOf(await get(`/v1/jobs/${id}/receipt`));
    const audit = auditReceipt(receipt, devTrust, { suite: nativeSuite });
    expect(audit.findings.filter(({ status }) => status !== 'ok')).toEqual([]);
    expect(readdirSync(network.scratch)).toEqual([]);
    expect((await get(`/v1/jobs/${id}`, { method: 'DELETE' })).status).toBe(409);
  });

  test('is listed with pagination and a state filter', async () => {
    const page = async (query: string) =>
      (await (await get(`/v1/jobs${query}`)).json()) as { data: JobView[]; next: string | null };
    expect((await page('?limit=1')).data.map((one) => one.id)).toEqual([id]);
    expect((await page('?state=settled')).data).toHaveLength(1);
    expect((await page('?state=failed')).data).toEqual([]);
    expect((await get('/v1/jobs?cursor=nonsense!')).status).toBe(400);
  });
});

describe('the chain', () => {
  test('serves blocks by height, hash or name, and returns 404 for missing ones', async () => {
    const { includedHeight, endedHeight } = await job();
    const block = (await (await get(`/v1/blocks/${includedHeight}`)).json()) as never;
    expect(block).toMatchObject({ items: [{ kind: 'job', job: id }] });
    const { hash, height } = (block as { header: { hash: string; height: number } }).header;
    expect(height).toBe(includedHeight);
    expect(await (await get(`/v1/blocks/${hash}`)).json()).toEqual(block);
    expect(await (await get(`/v1/headers/${hash}`)).json()).toMatchObject({ height });
    expect(await (await get('/v1/headers/0')).json()).toMatchObject({ height: 0 });
    for (const none of ['blocks/0', 'blocks/999999999', `headers/${'0'.repeat(64)}`])
      expect((await get(`/v1/${none}`)).status, none).toBe(404);
    for (const final of ['blocks/final', 'headers/final', 'status', 'health', 'peers', 'duties'])
      expect((await get(`/v1/${final}`)).status, final).toBe(200);
    // The node that received the job is not always among the seats drawn for it.
    const pages = await Promise.all(network.nodes.map((node) => node.duties(null, 9)));
    const drawn = pages.findIndex(({ data }) => data.length > 0);
    const { app } = testApi(
      { ...api.deps, node: network.nodes[drawn]! },
      {
        duties: network.nodes[drawn]!.duties,
      },
    );
    const duties = (await (await get('/v1/duties', {}, app)).json()) as object;
    expect(duties).toEqual(pages[drawn]);
    expect(duties).toMatchObject({
      data: expect.arrayContaining([expect.objectContaining({ job: id })]),
    });
    expect((await get('/v1/duties?cursor=nonsense')).status).toBe(400);
    type Page = { data: { header: { height: number } }[]; next: string | null };
    const from = `/v1/blocks?from=${endedHeight}&limit=2`;
    const page = (await (await get(from)).json()) as Page;
    expect(page.data.map((one) => one.header.height)).toEqual([endedHeight, endedHeight! - 1]);
    expect(page.next).toBe(String(endedHeight! - 2));
    const last = (await (await get('/v1/blocks?from=1')).json()) as Page;
    expect([last.data.length, last.next]).toEqual([1, null]);
  });

  test('serves the genesis, the trust file, and state entries with or without a proof', async () => {
    const genesis = genesisCodec.decode(await bytesOf(await get('/v1/genesis')));
    expect(sameBytes(networkId(genesis), network.network)).toBe(true);
    const trust = parseTrust(await (await get('/v1/trust')).text());
    expect(sameBytes(trust.network, network.network)).toBe(true);
    const key = hex(stateKeys.job(jobId(signed.job)));
    const entry = (await (await get(`/v1/state/${key}`)).json()) as { value: string };
    expect(entry).toMatchObject({ key, value: expect.stringMatching(/^[0-9a-f]+$/) });
    expect(await (await get('/v1/state/00')).json()).toMatchObject({ value: null });
    for (const [name, isHeld] of [
      [key, true],
      ['00', false],
    ] as const) {
      const proof = await bytesOf(await get(`/v1/state/${name}?proof=true`));
      const { verdict, proved } = auditStateProof(proof, devTrust, { suite: nativeSuite });
      expect([verdict, proved !== null && proved.value !== null]).toEqual(['verified', isHeld]);
    }
  });
});

describe('blobs', () => {
  const long = randomBytes(700_000);
  const cid = formatCid(blobCid(long));

  test('can be uploaded in chunks and downloaded whole, by range or conditionally', async () => {
    async function* pieces() {
      for (let at = 0; at < long.length; at += 65_536) yield long.subarray(at, at + 65_536);
    }
    const body = ReadableStream.from(pieces());
    const up = await get('/v1/blobs', {
      method: 'POST',
      body: body as never,
      headers: bytesBody,
      duplex: 'half',
    } as RequestInit);
    expect(up.status).toBe(201);
    expect(blobSchema.parse(await up.json())).toEqual({ cid, bytes: long.length });
    const path = `/v1/blobs/${cid}`;
    const down = await get(path);
    expect(sameBytes(await bytesOf(down), long)).toBe(true);
    expect(down.headers.get('cache-control')).toContain('immutable');
    const etag = down.headers.get('etag')!;
    const head = await get(path, { method: 'HEAD' });
    expect([head.headers.get('content-length'), await head.text()]).toEqual(['700000', '']);
    expect((await get(path, { headers: { 'if-none-match': etag } })).status).toBe(304);
    for (const [range, from, to] of [
      ['bytes=262143-262144', 262_143, 262_145],
      ['bytes=699999-', 699_999, 700_000],
      ['bytes=-3', 699_997, 700_000],
      ['bytes=0-9999999', 0, 700_000],
    ] as const) {
      const part = await get(path, { headers: { range } });
      expect(part.status, range).toBe(206);
      expect(sameBytes(await bytesOf(part), long.subarray(from, to)), range).toBe(true);
    }
    expect((await get(path, { headers: { range: 'bytes=700000-' } })).status).toBe(416);
    const other = formatCid(blobCid(utf8('nobody has this')));
    expect((await get(`/v1/blobs/${other}`)).status).toBe(404);
  });

  test('can be empty', async () => {
    const up = await get('/v1/blobs', { method: 'POST', headers: bytesBody });
    const { cid: empty } = (await up.json()) as { cid: string };
    const down = await get(`/v1/blobs/${empty}`);
    expect([down.status, await down.text()]).toEqual([200, '']);
  });

  test('can be uploaded as a set if they are small', async () => {
    const post = (body: Uint8Array) =>
      get('/v1/blob-sets', { method: 'POST', body: body as never, headers: bytesBody });
    const set = Array.from({ length: 500 }, (_, at) => utf8(`item ${at}`));
    const body = joinBlobs(set);
    const stored = await post(body);
    const named = { cid: formatCid(blobCid(body)), bytes: body.length };
    expect([stored.status, await stored.json()]).toEqual([201, named]);
    const one = await get(`/v1/blobs/${formatCid(blobCid(set[77]!))}`);
    expect(await one.text()).toBe('item 77');
    const long = joinBlobs([new Uint8Array(smallBlobBytesMax + 1)]);
    const many = new Uint8Array(4 * (blobSetCountMax + 1));
    for (const wrong of [new Uint8Array(), joinBlobs(set).subarray(1), long, many])
      expect((await post(wrong)).status).toBe(400);
  });

  test('can be grouped in a list in either encoding, and invalid lists are rejected', async () => {
    const ids = [blobCid(long), blobCid(utf8('two'))];
    const post = (body: Uint8Array, headers: Record<string, string>) =>
      get('/v1/lists', { method: 'POST', body: body as never, headers });
    const encoded = listBlobCodec.encode(ids);
    const first = await post(Buffer.concat(ids), bytesBody);
    const list = (await first.json()) as { cid: string; bytes: number };
    expect(await (await post(encoded, cborBody)).json()).toEqual(list);
    expect(list.bytes).toBe(encoded.length);
    const down = await bytesOf(await get(`/v1/blobs/${list.cid}`));
    expect(verifyListBlob(parseCid(list.cid)!, down)?.map(hex)).toEqual(ids.map(hex));
    for (const [body, headers] of [
      [new Uint8Array(0), bytesBody],
      [new Uint8Array(35), bytesBody],
      [new Uint8Array(36), bytesBody],
      [listBlobCodec.encode([utf8('no id')]), cborBody],
      [encoded.subarray(1), cborBody],
    ] as const)
      expect((await post(body, headers)).status).toBe(400);
  });
});

describe('the OpenAPI document', () => {
  test('describes every route, and no other', () => {
    expect(undocumented(api.app, document)).toEqual([]);
    expect(Object.keys(document.paths).length).toBeGreaterThan(18);
  });

  test('the check reports an undocumented route and a documented route that does not exist', () => {
    const { app } = testApi({ ...api.deps });
    app.get('/v1/secret', () => new Response(''));
    expect(undocumented(app, document)).toEqual(['get /v1/secret']);
    const more = {
      ...document,
      paths: { ...document.paths, '/v1/gone': { get: { responses: {} } } },
    };
    expect(undocumented(api.app, more)).toEqual(['get /v1/gone']);
  });

  test('the check reports a response with the wrong shape, status or content type', async () => {
    const told = (body: unknown, status = 200, type = 'application/json') =>
      deviations(
        document,
        'GET',
        '/v1/status',
        new Response(JSON.stringify(body), { status, headers: { 'content-type': type } }),
      );
    const status = (await (await get('/v1/status')).json()) as object;
    expect(await told(status)).toEqual([]);
    expect(await told({ ...status, view: 'high' })).not.toEqual([]);
    expect(await told({ ...status, secret: 1 })).not.toEqual([]);
    expect(await told(status, 418)).not.toEqual([]);
    expect(await told(status, 200, 'text/html')).not.toEqual([]);
  });
});

test('metrics count requests, jobs and receipts without exposing job ids', async () => {
  const app = createMetricsApp(metrics, { token: null, allowedHosts: [] }, () => {});
  const text = await (await ask(app, '/metrics')).text();
  const value = (name: string) =>
    Number(
      text
        .split('\n')
        .find((line) => line.startsWith(`${name} `))
        ?.split(' ')
        .at(-1),
    );
  expect(value('anwansi_chain_finalized_height')).toBeGreaterThan(0);
  expect(value('anwansi_jobs_submitted_total')).toBe(1);
  expect(value('anwansi_jobs_finished_total{outcome="settled"}')).toBe(1);
  expect(value('anwansi_job_finality_seconds_count')).toBe(1);
  expect(value('anwansi_events_clients')).toBe(0);
  expect(value('anwansi_receipts_issued_total')).toBe(1);
  expect(value('anwansi_disk_free_bytes')).toBe(5);
  expect(value('anwansi_peer_budget_exceeded_total{limit="bytes"}')).toBe(2);
  expect(value('anwansi_api_requests_total{route="/v1/jobs",method="POST",code="422"}')).toBe(1);
  expect(value('process_open_fds')).toBeGreaterThan(0);
  expect(text).not.toContain(id);
  expect((await ask(app, '/v1/status')).status).toBe(404);
});

test('serves the result of a job that only one seat ran (`--loss none`)', async () => {
  const lent = { executor: network.executor } as never;
  const unchecked = await primesJob(lent, network.nodes[0]!, 100, 'none');
  const body = signedJobCodec.encode(unchecked) as never;
  expect((await get('/v1/jobs', { method: 'POST', body, headers: cborBody })).status).toBe(202);
  const path = `/v1/jobs/${hex(jobId(unchecked.job))}`;
  // The stream of events ends with the job.
  await (await ask(api.app, `${path}/events`)).text();
  expect(await (await get(`${path}/result`)).text()).toBe('25');
});
