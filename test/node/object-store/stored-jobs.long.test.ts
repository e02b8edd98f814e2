// Goal: a job whose items are in a store settles with the right result, whichever peer gives the seats
// its places. If seats cannot read the store, the submitter and the operators are told why.
// Method: four complete nodes on an in-memory network, with rclone or a mock as their store.
// Needs: s3
import { randomUUID } from 'node:crypto';
import { readdirSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { join, resolve } from 'node:path';
import { zstdCompressSync } from 'node:zlib';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { wait } from '../../../node/base/async.ts';
import { nativeKeys, nativeSuite } from '../../../node/base/crypto.ts';
import type { Network, StoredPlace } from '../../../node/base/interfaces.ts';
import { type Gateway, remoteGateway } from '../../../node/client/jobs/gateway.ts';
import { type JobOptions, prepareJob } from '../../../node/client/jobs/prepare.ts';
import { finishJob } from '../../../node/client/jobs/submit.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { allowedStores, type StoreAccess } from '../../../node/object-store/allowed.ts';
import { withStores } from '../../../node/object-store/stores.ts';
import { folderFiles } from '../../../node/program/files.ts';
import { findingsOf } from '../../../node/validator/operator/health-checks.ts';
import type { AnwansiNode } from '../../../node/validator/runtime/node.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { blobCid, type Cid } from '../../../protocol/merkle/blob.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { createMachines, type Machines } from '../../support/nodes/in-process.ts';
import {
  type Misbehaviour,
  type MockStore,
  mockStore,
  refuses,
} from '../../support/object-store/mock-store.ts';
import { lacksS3, type S3Server, startS3 } from '../../support/object-store/s3.ts';
import { until } from '../../support/until.ts';

const signal = new AbortController().signal;
const keys = nativeKeys(devAccountSeed(0));
const url = 's3://lake/logs/words.txt';
const seats = [0, 1, 2, 3];

/**
 * Items that are unique to one test. Together they contain "one" `count` times, and "two" twice as
 * often.
 */
function wordItems(count: number): Uint8Array[] {
  const unique = randomUUID().replace(/[^a-f]/g, '');
  const word = (at: number) => `${at}`.replace(/\d/g, (digit) => 'ghijklmnop'[Number(digit)]!);
  return Array.from({ length: count }, (_, at) => utf8(`one two two ${unique}${word(at)}\n`));
}

function placesOf(items: readonly Uint8Array[]): StoredPlace[] {
  let start = 0;
  return items.map(({ length: bytes }) => {
    start += bytes;
    return { url, start: start - bytes, bytes, plainBytes: null, head: new Uint8Array(0) };
  });
}

let machines: Machines;
let mock: MockStore;
beforeAll(async () => {
  mock = await mockStore();
});
afterAll(() => mock.stop());
afterEach(async () => {
  await machines.remove();
  mock.reset();
});

type Setup = {
  readonly stores: (seat: number) => readonly StoreAccess[];
  readonly wrap?: (network: Network, seat: number) => Network;
};

async function startSeats({ stores, wrap = (network) => network }: Setup) {
  machines = await createMachines(4, {
    each: (node) => ({
      ...node,
      network: wrap(node.network, node.seat!),
      stores: stores(node.seat!),
      executor: withStores(node.executor, {
        stores: stores(node.seat!),
        scratch: machines.scratch,
      }),
    }),
  });
  return machines.start(seats);
}

function gatewayOf(node: AnwansiNode): Promise<Gateway> {
  const { node: client } = localNode({ ...machines, nodes: [node] });
  return remoteGateway(client, { files: folderFiles(machines.scratch), signal });
}

/** Signs a job over these items, and uploads those without a place. */
async function prepare(node: AnwansiNode, items: Uint8Array[], places: (StoredPlace | null)[]) {
  const [gateway, files] = [await gatewayOf(node), folderFiles(machines.scratch)];
  const stored = new Map(
    items.flatMap((item, at) => (places[at] ? [[hex(blobCid(item)), item]] : [])),
  );
  const putBlob: Gateway['putBlob'] = async (bytes) =>
    stored.has(hex(blobCid(bytes))) ? blobCid(bytes) : gateway.putBlob(bytes, signal);
  const withholding: Gateway = {
    ...gateway,
    putBlob,
    putBlobs: async (blobs) => {
      const cids: Cid[] = [];
      for (const bytes of blobs) cids.push(await putBlob(bytes, signal));
      return cids;
    },
    file: (cid) =>
      stored.has(hex(cid)) ? files.write(stored.get(hex(cid))!) : gateway.file(cid, signal),
  };
  const options: JobOptions = {
    ...{ program: await loadProgram('wordcount', resolve), parameters: '', subtasks: 8, fee: 1n },
    ...{ lossExponent: 9, adversary: 'max' },
    input: {
      files: [],
      read: async ({ parameters }, take) => {
        for (const [at, bytes] of items.entries()) await take({ bytes, line: at + 1, start: at });
        return { parameters, bytes: items.length, notes: [], reading: null, isReformed: false };
      },
    },
  };
  const { executor } = machines;
  const prepared = await prepareJob(
    options,
    { gateway: withholding, executor, files, keys },
    signal,
  );
  const hint = await gateway.putPlaces(places, signal);
  const finish = async (by = gateway): Promise<string> => {
    const trust = checkpointOf(machines.genesis, devPolicy);
    const parts = { gateway: by, executor, files, keys, trust, suite: nativeSuite };
    const { audited } = await finishJob(
      { prepared, prepareMs: 0 },
      { ...parts, signal, emit: () => undefined },
    );
    return Buffer.from(audited!.conclusion.result!).toString();
  };
  const submit = () => gateway.submit(prepared.signed, signal, hint);
  return { prepared, submit, finish, run: () => submit().then(() => finish()) };
}

const counted = (count: number): RegExp => new RegExp(`${2 * count}\\W+two|two\\W+${2 * count}\\b`);

function failuresOf(nodes: readonly AnwansiNode[]): string[][] {
  return nodes.map((node) => {
    const told: string[] = [];
    node.watch((event) => event.kind === 'failed' && told.push(String(event.reason)));
    return told;
  });
}

// Requires rclone.
describe.skipIf(lacksS3)('with a real store', () => {
  let s3: S3Server;
  let stores: readonly StoreAccess[];
  const allow = (credentials_file: string) =>
    allowedStores([{ prefix: 's3://lake/logs', endpoint: s3.endpoint, credentials_file }], '.');
  beforeAll(async () => {
    s3 = await startS3();
    stores = await allow(s3.credentialsFile);
  });
  afterAll(() => s3.stop());

  test('a job with several pages of stored and uploaded items settles without keeping stored ones', async () => {
    const items = wordItems(2_500);
    s3.write('lake/logs/words.txt', Buffer.concat(items));
    const nodes = await startSeats({ stores: () => stores });
    const told = failuresOf(nodes);
    const places = placesOf(items).map((place, at) => (at % 50 === 7 ? null : place));
    expect(await (await prepare(nodes[0]!, items, places)).run()).toMatch(counted(2_500));
    for (const { blobs } of nodes) expect(await blobs.has(blobCid(items[100]!))).toBe(false);
    expect(await nodes[0]!.blobs.has(blobCid(items[57]!))).toBe(true);
    const fetched = () => readdirSync(machines.scratch).filter((name) => name.startsWith('items-'));
    await until('scratch files are removed', () => fetched().length === 0);
    expect(told.flat()).toEqual([]);
  });

  test.each([
    [
      'changed',
      /do not match the job's item/,
      (path: string) => writeFileSync(path, 'x'.repeat(9_999)),
    ],
    ['missing', /no such object/, (path: string) => rmSync(path)],
  ])(
    'an object that is %s voids the job, and the submitter and operator are told',
    async (_, cause, spoil) => {
      const items = wordItems(40);
      s3.write('lake/logs/words.txt', Buffer.concat(items));
      const nodes = await startSeats({ stores: () => stores });
      const told = failuresOf(nodes);
      const job = await prepare(nodes[0]!, items, placesOf(items));
      spoil(join(s3.folder, 'lake/logs/words.txt'));
      await expect(job.run()).rejects.toThrow(`${url} has changed or is gone`);
      const seat = told.findIndex((lines) => lines.length > 0);
      expect(told[seat]).toEqual([expect.stringMatching(cause)]);
      const findings = await findingsOf({ node: nodes[seat]!, peers: () => [], directory: '.' });
      expect(findings.find(({ name }) => name === 'stores')?.cause).toContain(url);
    },
  );

  test('compressed items arrive through a proxy that is busy, slow, broken or ignores ranges', async () => {
    const items = wordItems(16);
    const frames = items.map((item) => zstdCompressSync(item));
    s3.write('lake/logs/words.txt', Buffer.concat(frames));
    const forward: Misbehaviour = ({ url: path, headers }, response) =>
      void get(`${s3.endpoint}${path}`, { headers }, (answer) =>
        answer.pipe(response.writeHead(answer.statusCode!, answer.headers)),
      );
    const ways: Misbehaviour[] = [
      refuses(503, 'SlowDown'),
      (...parts) => void setTimeout(forward, 200, ...parts),
      (_, response) => response.destroy(),
      (request, ...rest) => {
        delete request.headers.range;
        forward(request, ...rest);
      },
    ];
    mock.misbehave = (...parts) => ways[mock.requests.length % ways.length]!(...parts);
    const [store] = await mock.allow({ credentials_file: s3.credentialsFile });
    const patient = [
      { ...store!, retryPolicy: { ...store!.retryPolicy, attempts: 30, pauseMs: 1 } },
    ];
    const [node] = await startSeats({ stores: () => patient });
    const places = placesOf(frames).map((place, at) => ({
      ...place,
      plainBytes: items[at]!.length,
    }));
    expect(await (await prepare(node!, items, places)).run()).toMatch(counted(16));
    expect(mock.requests.length).toBeGreaterThan(ways.length);
  });

  test('rejected credentials are reported, and new ones are read without a restart', async () => {
    const items = wordItems(8);
    s3.write('lake/logs/words.txt', Buffer.concat(items));
    const file = join(s3.folder, '..', 'renewed.key');
    writeFileSync(file, 'AWS_ACCESS_KEY_ID=old\nAWS_SECRET_ACCESS_KEY=old');
    const renewed = await allow(file);
    const [node] = await startSeats({ stores: () => renewed });
    const run = async () => (await prepare(node!, items, placesOf(items))).run();
    await expect(run()).rejects.toThrow('credentials are wrong or have expired');
    writeFileSync(
      file,
      Object.entries(s3.environment)
        .map((pair) => pair.join('='))
        .join('\n'),
    );
    await wait(1_000);
    expect(await run()).toMatch(counted(8));
  });
});

describe('seats that may not read the store', () => {
  test.each([
    ['have none', null, /no \[\[stores\]\] prefix matches/],
    ['allow other accounts', { submitters: ['ab'.repeat(32)] }, /not among the submitters/],
    ['allow fewer bytes', { bytes_per_job: 100 }, /bytes_per_job is 100/],
  ])('because they %s send it no request, and report why', async (_, settings, cause) => {
    const items = wordItems(400);
    mock.objects.set('lake/logs/words.txt', Buffer.concat(items));
    const stores = settings === null ? [] : await mock.allow(settings);
    const nodes = await startSeats({ stores: () => stores });
    const told = failuresOf(nodes);
    const job = await prepare(nodes[0]!, items, placesOf(items));
    await expect(job.run()).rejects.toMatchObject({
      code: 'OBJECT_UNAVAILABLE',
      message: expect.stringContaining(`${url} is not allowed`),
    });
    expect(told.find((lines) => lines.length > 0)).toEqual([expect.stringMatching(cause)]);
    expect(mock.requests).toEqual([]);
  });

  test('fetch the items from a peer, as do seats whose store fails', async () => {
    const items = wordItems(400);
    mock.misbehave = refuses(503, 'SlowDown');
    const stores = await mock.allow();
    const nodes = await startSeats({ stores: (seat) => (seat === 1 ? [] : stores) });
    await nodes[0]!.blobs.putAll(items);
    const job = await prepare(nodes[0]!, items, placesOf(items));
    expect(await job.run()).toMatch(counted(400));
  });

  test('can be detected before the job is submitted', async () => {
    const stores = await mock.allow({ submitters: [hex(keys.publicKey)] });
    const gateway = await gatewayOf((await startSeats({ stores: () => stores }))[0]!);
    const many = Array.from({ length: 3_000 }, (_, at) => `s3://lake/logs/${at}`);
    const refusal = (urls: string[], key = keys.publicKey) =>
      gateway.storeRefusal(urls, key, signal);
    expect(await refusal(many)).toBeNull();
    expect(await refusal([...many, 's3://lake/other'])).toMatch(/^s3:\/\/lake\/other: no /);
    expect(await refusal(many, new Uint8Array(32))).toMatch(/not among the submitters/);
    expect(mock.requests).toEqual([]);
  });
});

describe('seats get the places', () => {
  const stock = (count: number): Uint8Array[] => {
    const items = wordItems(count);
    mock.objects.set('lake/logs/words.txt', Buffer.concat(items));
    return items;
  };

  test('from other seats, if the origin is reachable by only one of them', async () => {
    const [items, stores] = [stock(16), await mock.allow()];
    const nodes = await startSeats({
      stores: () => stores,
      wrap: (network, seat) => ({
        ...network,
        request: (peer, protocol, ...rest) =>
          protocol === 'places' && peer === 'seat 0' && seat > 1
            ? Promise.reject(new Error('not connected'))
            : network.request(peer, protocol, ...rest),
      }),
    });
    // No seat finishes until all of them have sent a request to the store.
    const held: (() => void)[] = [];
    mock.misbehave = (_request, _response, serve) => void held.push(serve);
    const job = await prepare(nodes[0]!, items, placesOf(items));
    await job.submit();
    await until('all seats have asked', () => held.length >= 4);
    mock.misbehave = null;
    for (const serve of held) serve();
    expect(await job.finish()).toMatch(counted(16));
  });

  test('after all nodes have restarted', async () => {
    const [items, stores] = [stock(16), await mock.allow()];
    const nodes = await startSeats({ stores: () => stores });
    mock.misbehave = () => undefined;
    const job = await prepare(nodes[0]!, items, placesOf(items));
    await job.submit();
    await until('a seat has asked the store', () => mock.requests.length > 0);
    await machines.stop();
    mock.misbehave = null;
    const [origin] = await machines.start(seats);
    expect(await job.finish(await gatewayOf(origin!))).toMatch(counted(16));
  });
});
