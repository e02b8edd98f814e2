// Goal: a machine pays the writers of a cut exactly once and pays for no other list. A client
// identifies a node that lies.
// Method: run four nodes, one of which computes wrong results. Run docs/extras/sensors.md in a shell, and put
// a stub in front of a real API.
import { cpSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import {
  type Client,
  compareNodes,
  createClient,
  openAccount,
} from '../../../node/client/index.ts';
import { cutItems } from '../../../node/extras/collections/cut-input.ts';
import { makeCut } from '../../../node/extras/collections/cuts.ts';
import { duplexPair, latest, openPeer } from '../../../node/extras/collections/index.ts';
import { cutInput } from '../../../node/extras/collections/prove.ts';
import { startApi } from '../../../node/validator/api/server.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import type { CollectionCut } from '../../../protocol/collections/cut.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { stateKeys } from '../../../protocol/ledger/state.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { devGenesis } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust as trust } from '../../../protocol/receipt/trust/trust.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { anwansi, documentOf, packageRoot } from '../../support/cli/anwansi-process.ts';
import { Terminal } from '../../support/manual/terminal.ts';
import { testApi } from '../../support/nodes/api.ts';
import { createMachines, type Machines, primesJob } from '../../support/nodes/in-process.ts';

const polling = { timeout: 120_000 };
const terminal = new Terminal();
const { place } = terminal;
let machines: Machines;
let nodes: Awaited<ReturnType<Machines['start']>>;
let servers: Awaited<ReturnType<typeof startApi>>[];
let clients: Client[];

beforeAll(async () => {
  const dev = devGenesis({
    seats: 4,
    nonce: new Uint8Array(32),
    timeMs: Date.now(),
    version: defaultRules,
  });
  const parameters = { ...dev.parameters, stepMinMs: 50, heartbeatMs: 500, commitWindowMs: 2_000 };
  machines = await createMachines(4, {
    changes: { ...dev, parameters },
    each: (options) => ({ ...options, fault: options.seat === 3 ? 'wrong-result' : null }),
  });
  nodes = await machines.start([0, 1, 2, 3]);
  servers = await Promise.all(
    nodes.slice(0, 2).map((node) => {
      const { executor, scratch } = machines;
      const { app } = testApi({ node, executor, scratch }, { stateProof: node.stateProof });
      return startApi({ app, host: '127.0.0.1', port: 0, allowRemote: false, log: () => {} });
    }),
  );
  clients = servers.map(({ address }) => createClient({ url: address }));
  for (const name of ['sensors', 'sensor-mean'])
    cpSync(join(packageRoot, 'programs/machines', name), join(place.directory, name), {
      recursive: true,
    });
});
afterAll(async () => {
  await Promise.all(servers.map((server) => server.stop()));
  await machines.remove();
  await terminal.close();
});

const built = (name: string) => readFileSync(join(place.directory, name, `${name}.wasm`));

test('the commands on the page pay a sensor', async () => {
  terminal.env.ANWANSI_API = clients[0]!.url;
  expect(await terminal.follow('docs/extras/sensors.md')).toBe(2);
  expect(terminal.find('witness cut').out).toContain('"paid":1}\n');
  expect(terminal.find('account show').out).toMatch(/\b100\b/);
});

test('a cut is paid once; a forged, a repeated and a renumbered list are not', async ({
  onTestFinished,
}) => {
  const node = clients[0]!;
  const peers = [0, 1, 2, 3].map(() => openPeer());
  onTestFinished(async () => void (await Promise.all(peers.map((peer) => peer.close()))));
  const keys = await Promise.all(peers.map((peer) => peer.publicKey()));
  const copies = peers.map((peer) => peer.collection('readings', latest, { order: keys[0]! }));
  const [first, second, idle, stranger] = copies;
  await Promise.all([first!.put('a', 20), first!.put('b', 22), second!.put('c', 27)]);
  // Enough data for several items, including the longest possible line.
  await Promise.all([idle!.put('d', '"'.repeat(16_000)), idle!.put('e', 'warm')]);
  await stranger!.put('f', 1_000);
  for (const peer of peers.slice(1))
    for (const [at, end] of duplexPair().entries()) [peers[0]!, peer][at]!.connect(end);
  await first!.stored(3);
  await expect(cutInput(first!)).rejects.toMatchObject({ code: 'COLLECTION_CUT_MISSING' });
  const [cut] = await makeCut(first!);
  await first!.stored(3);
  const named = await cutInput(first!, { node });
  expect(named.items).toBe(2);
  expect(await cutInput(second!)).toEqual(named);

  const owner = await openAccount({ node });
  await owner.create('pay', built('sensors'), { tokens: 100_000n });
  const program = formatCid(await node.putBlob(built('sensor-mean')));
  const terms = { program, collection: first!.id, pay: 7, budget: 10_000, witnesses: 3 };
  const setup = { ...terms, compute: { $capability: 'compute' } };
  const enrol = (some: readonly string[]) => {
    const accounts = Object.fromEntries(some.map((key) => [key, { $capability: key }]));
    return owner.send('pay', 'enrol', accounts, { capabilities: 'any' });
  };
  await owner.send('pay', 'setup', setup, { capabilities: 'any', keep: ['w0', 'w1', 'w2'] });
  await enrol(keys.slice(0, 3));
  const balances = () =>
    Promise.all(keys.map(async (key) => (await node.account(unhex(key)!)).tokens));
  const waits = { votes: 1, needed: 2 };

  const listOf = async (number: number, entries: CollectionCut['entries']) => {
    const items = cutItems(first!.id, { ...cut!, number, entries });
    const list = await node.putList(await Promise.all(items.map((item) => node.putBlob(item))));
    return { ...named, cut: number, input: formatCid(list), items: items.length };
  };
  const forged = await listOf(
    1,
    cut!.entries.map((entry) => ({ ...entry, author: keys[2]! })),
  );
  expect(await owner.send('w2', 'cut', forged)).toEqual(waits);
  expect(await owner.send('w2', 'cut', forged)).toEqual(waits);
  expect(await owner.send('w0', 'cut', named)).toEqual(waits);
  expect(await balances()).toEqual(['0', '0', '0', '0']);
  const outcome = { cut: 1, input: named.input, mean: 23, count: 3, paid: 2 };
  expect(await owner.send('w1', 'cut', named)).toEqual(outcome);
  expect(await balances()).toEqual(['7', '7', '0', '0']);

  await expect(owner.send('w0', 'cut', named)).rejects.toThrow('cut 1 is paid already');
  await owner.send('w0', 'cut', { ...named, cut: 2 });
  await expect(owner.send('w1', 'cut', { ...named, cut: 2 })).rejects.toMatchObject({
    code: 'COMPUTE_FAILED',
  });
  expect(await balances()).toEqual(['7', '7', '0', '0']);

  await second!.put('c', 30);
  await second!.stored();
  await makeCut(first!);
  const next = await cutInput(first!, { node });
  await owner.send('w0', 'cut', next);
  expect(await owner.send('w1', 'cut', next)).toMatchObject({ cut: 2, mean: 30, paid: 1 });
  expect(await balances()).toEqual(['7', '14', '0', '0']);

  // As the page says, a majority of witnesses is trusted. This list has the maximum number of
  // sensors.
  const more = Array.from({ length: 29 }, (_, at) => `${at + 10}`.repeat(32));
  await enrol(more);
  const all = [...keys.slice(0, 3), ...more];
  const invented = await listOf(
    3,
    all.map((author) => ({ ...cut!.entries[0]!, author, value: '1' })),
  );
  await owner.send('w0', 'cut', invented);
  expect(await owner.send('w2', 'cut', invented)).toMatchObject({ mean: 1, paid: 32 });
});

test('two nodes and the client agree on result and root, and a lying or lagging node is named', async () => {
  const [a, b] = clients as [Client, Client];
  await expect.poll(async () => (await a.status()).final.height, polling).toBeGreaterThan(1);
  const old = await a.stateProof(stateKeys.open());
  const signed = await primesJob(machines, nodes[0]!, 1_000);
  const job = hex(jobId(signed.job));
  await a.submit(signed);
  for (const client of clients)
    await expect.poll(async () => (await client.job(job)).state, polling).toBe('settled');
  const words = ['node', 'compare', '--api', a.url, '--api', b.url, '--job', job, '--json'];
  const ended = await anwansi([...words, '--trust', 'dev'], { place });
  expect(ended.exitCode, ended.err).toBe(0);
  const printed = documentOf(ended).data;
  expect(printed.nodes).toMatchObject([{ verdict: 'agrees' }, { verdict: 'agrees' }]);

  const receipt = await a.receipt(job);
  const stubs: Partial<Client>[] = [
    { result: async () => Uint8Array.of(49) },
    { receipt: async () => receipt.slice(0, -1) },
    { header: async (name) => ({ ...(await a.header(name)), stateRoot: '0'.repeat(64) }) },
    { stateProof: () => Promise.reject(new Error('gone')) },
  ];
  const asked = [...stubs.map((stub) => ({ ...a, ...stub })), b];
  const found = await compareNodes(asked, { trust, job });
  expect(found.nodes.map(({ verdict }) => verdict).join()).toBe(
    'wrong,wrong,wrong,unproved,agrees',
  );
  expect(found.job!.root).toBe(printed.job.root);
  expect(new TextDecoder().decode(found.job!.result!)).toBe('168');
  const late = await compareNodes([{ ...a, stateProof: async () => old }, b], {
    trust,
    lagMs: 1,
  });
  expect(late.nodes.map(({ verdict }) => verdict)).toEqual(['lagging', 'agrees']);
});

test('each node records dissent only for the faulty seat, and keeps it across a restart', async () => {
  const dissent = await clients[0]!.dissent();
  expect(dissent.seats.map(({ dissents }) => dissents > 0)).toEqual([false, false, false, true]);
  expect(dissent.programs).toHaveLength(1);
  await expect.poll(() => clients[1]!.dissent(), polling).toEqual(dissent);
  const { out } = await anwansi(['node', 'status', '--api', clients[0]!.url], { place });
  expect(new TextDecoder().decode(out)).toMatch(/^dissent {3}\d+ of .*\n {10}seat 3: /m);
  await machines.stop();
  const [again] = await machines.start([0]);
  expect(again!.dissent()).toEqual(dissent);
});
