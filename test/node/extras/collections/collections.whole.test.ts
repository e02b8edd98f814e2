// Goal: real peers replicate over each kind of stream and store, survive kill -9, and report errors with
// a code.
// Method: peers in this process with real keys, LevelDB, sockets on loopback, and one child process.
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { cpSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { noise } from '@libp2p/noise';
import { tcp } from '@libp2p/tcp';
import { yamux } from '@libp2p/yamux';
import { buildSync } from 'esbuild';
import { createLibp2p } from 'libp2p';
import { expect, onTestFinished, test } from 'vitest';
import { WebSocket } from 'ws';
import { caughtUp } from '../../../../node/extras/collections/host.ts';
import {
  duplexPair,
  getBlob,
  latest,
  libp2pStream,
  memoryStore,
  openPeer,
  putBlob,
  repred,
  sum,
  webSocket,
} from '../../../../node/extras/collections/index.ts';
import { folderStore, nodeStreams, servePeer } from '../../../../node/extras/collections/node.ts';
import { makeCut, reactor, readCuts, rules } from '../../../../node/extras/collections/react.ts';
import { cutCodec } from '../../../../protocol/collections/cut.ts';
import { collectionId } from '../../../../protocol/collections/entry.ts';
import { recordKey } from '../../../../protocol/collections/records.ts';
import { emptyRegion, partOf } from '../../../../protocol/collections/regions.ts';
import { keepDraft } from '../../../../protocol/collections/verbs.ts';
import { ship } from '../../../simulation/peer-laws.ts';
import { budgets } from '../../../support/budgets.ts';
import { packageRoot } from '../../../support/cli/anwansi-process.ts';
import {
  converged,
  link,
  meet,
  testFolder,
  testPeer,
} from '../../../support/network/collection-peers.ts';

const codeOf = (work: Promise<unknown>): Promise<unknown> =>
  work.then(
    () => 'none',
    ({ code }) => code,
  );
const never = new AbortController().signal;

test('a pure JavaScript peer and a native peer merge their offline writes', async () => {
  const peers = [openPeer(), testPeer({ store: folderStore(testFolder()) })];
  onTestFinished(peers[0]!.close);
  const [a, b] = peers.map((peer) => peer.collection('counts', sum));
  const heard: unknown[] = [];
  b!.watch((keys) => heard.push(...keys!));
  await Promise.all([a!.add('x', 1), a!.add('x', 2), b!.add('x', 4), a!.put('gone', 1)]);
  await a!.remove('gone');
  expect(await a!.status()).toMatchObject({ copies: 0, entries: 2 });
  link(peers[0]!, peers[1]!);
  await a!.stored(1);
  expect(await b!.get('x')).toEqual({ value: 7, authors: 2, final: false });
  expect([await b!.get('gone'), await b!.fold(), (await a!.status()).copies]).toEqual([
    undefined,
    7,
    1,
  ]);
  expect(heard).toContain('gone');
  expect(await codeOf(a!.stored(2, AbortSignal.timeout(50)))).not.toBe('none');
});

test('the memory and folder stores list the same keys, skipping blobs and across pages', async () => {
  const keys = ['!', '$', 'é', '\uffff', '😀', ...Array.from({ length: 600 }, (_, at) => `k${at}`)];
  const lists = [];
  for (const store of [memoryStore(), folderStore(testFolder())]) {
    const all = testPeer({ store }).collection('keys', latest);
    await putBlob(all, new Uint8Array(100_000));
    await Promise.allSettled(keys.map((key) => all.put(key, 1)));
    const found = [];
    for await (const [key] of all.entries()) found.push(key);
    lists.push(found);
  }
  expect(lists[0]).toHaveLength(keys.length - 1);
  expect(lists[1]).toEqual(lists[0]);
});

test('an invalid write fails with a code and does not affect other writes', async () => {
  const peer = testPeer();
  const { put, grant } = peer.collection('any', latest);
  const writes = [
    put('', 1),
    put('$cut/1', 1),
    put('k', 1n),
    put('k', 'x'.repeat(40_000)),
    grant('me'),
  ];
  const good = codeOf(put('k', 1));
  expect(new Set(await Promise.all(writes.map(codeOf)))).toEqual(
    new Set(['COLLECTION_ENTRY_INVALID']),
  );
  expect(await good).toBe('none');
  expect(() => peer.collection('a b', latest)).toThrow(/letters/);
  expect(await codeOf(peer.join('any', sum))).toBe('COLLECTION_DEFINITION');
  await peer.close();
  expect(await codeOf(put('k', 2))).toBe('COLLECTION_CLOSED');
});

test('a new peer joins by name and can write once granted, and a relay needs no grant', async () => {
  const [owner, relay, guest] = [testPeer(), testPeer(), testPeer()];
  const own = owner.collection('notes', latest, { writers: [await owner.publicKey()] });
  link(owner, relay);
  await relay.join('notes', latest);
  link(relay, guest);
  const joined = await guest.join('notes', latest);
  expect(await codeOf(guest.join('other', latest))).toBe('COLLECTION_UNKNOWN');
  expect(await codeOf(joined.put('k', 1))).toBe('COLLECTION_NOT_WRITER');
  await own.grant(await guest.publicKey());
  await converged(own, joined);
  await joined.put('k', 1);
  await converged(own, joined);
  expect((await own.get('k'))?.value).toBe(1);
});

test('an exchange that cannot finish reports why', async () => {
  const peers = [testPeer(), testPeer({ bytesMax: 1_000 })];
  const [large] = peers.map((peer) => peer.collection('large', latest));
  await large!.put('k', 'x'.repeat(2_000));
  const own = peers[0]!.collection('own', latest);
  link(peers[0]!, peers[1]!);
  expect(await Promise.all([large!, own].map((one) => codeOf(caughtUp(one, never))))).toEqual([
    'COLLECTION_FULL',
    'COLLECTION_UNKNOWN',
  ]);
});

test.each([
  [[0xff, 0xff, 0xff, 0xff], 'CODEC_TOO_LONG'],
  [[0, 0, 0, 1, 0x80], 'CODEC_SHAPE'],
])('the bytes %j close their connection, and the peer keeps working', async (bytes, code) => {
  const warnings: unknown[] = [];
  const peer = testPeer({ warn: (problem) => warnings.push(problem) });
  const [here, there] = duplexPair();
  const { closed } = peer.connect(here);
  await there.writable.getWriter().write(Uint8Array.from(bytes));
  await closed;
  expect(warnings).toMatchObject([{ code }]);
  await peer.collection('still', latest).put('k', 1);
});

test('repred: two servers and a client, by TCP and WebSocket, merge each update once', async () => {
  const [first, second, client] = [0, 1, 2].map(() =>
    repred(
      (word: string) => word.length,
      (state: { total: number }, length) => (state.total += length),
      { total: 0 },
      { peer: testPeer() },
    ),
  );
  const changes: number[] = [];
  client!.onChange((total) => changes.push(total));
  const server = createServer((socket) => first!.peer.connect(nodeStreams(socket)));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  const { port } = server.address() as AddressInfo;
  await first!.update('one');
  for (const one of [second!, client!]) one.peer.connect(nodeStreams(connect(port, '127.0.0.1')));
  const { url, close } = await servePeer(second!.peer, { port: 0 });
  onTestFinished(close);
  client!.peer.connect(webSocket(url));
  await Promise.all([second!.update('three'), client!.update('three')]);
  await converged(first!.updates, second!.updates, client!.updates);
  expect([first, second, client].map((one) => one!.state.total)).toEqual([13, 13, 13]);
  expect(changes).toHaveLength(3);
});

test('a 5 MB blob is replicated over a libp2p stream', async () => {
  const start = () =>
    createLibp2p({
      addresses: { listen: ['/ip4/127.0.0.1/tcp/0'] },
      ...{ transports: [tcp()], connectionEncrypters: [noise()], streamMuxers: [yamux()] },
    });
  const [hosts, peers] = [await Promise.all([start(), start()]), [testPeer(), testPeer()]];
  onTestFinished(async () => void (await Promise.all(hosts.map((host) => host.stop()))));
  const [a, b] = peers.map((peer) => peer.collection('blobs', latest));
  const bytes = Uint8Array.from({ length: 5_000_000 }, (_, at) => at % 65_521);
  const id = await putBlob(a!, bytes);
  expect(await getBlob(b!, id)).toBeNull();
  await hosts[0].handle('/collections', (stream) => void peers[0]!.connect(libp2pStream(stream)));
  const dial = () => hosts[1].dialProtocol(hosts[0].getMultiaddrs(), '/collections');
  peers[1]!.connect(async () => libp2pStream(await dial()));
  await converged(a!, b!);
  expect(Buffer.compare((await getBlob(b!, id))!, bytes)).toBe(0);
  expect(await codeOf(getBlob(b!, id, 1_000_000))).toBe('COLLECTION_ENTRY_INVALID');
});

test('a server accepts local and allowed origins, or requires its token if it has one', async () => {
  const peer = testPeer();
  const open = await servePeer(peer, { port: 0, origins: ['https://good.example'] });
  const locked = await servePeer(peer, { port: 0, token: 'secret' });
  for (const { close } of [open, locked]) onTestFinished(close);
  const admits = (url: string, origin?: string): Promise<boolean> =>
    once(new WebSocket(url, origin === undefined ? {} : { origin }), 'open').then(
      () => true,
      () => false,
    );
  for (const origin of [undefined, 'http://localhost:8000', 'https://good.example'])
    expect(await admits(open.url, origin), origin).toBe(true);
  for (const origin of ['null', 'https://bad.example', 'http://localhost.bad.example'])
    expect(await admits(open.url, origin), origin).toBe(false);
  const queries = ['', '?token=secre', '?token=secret'];
  expect(await Promise.all(queries.map((query) => admits(locked.url + query)))).toEqual([
    false,
    false,
    true,
  ]);
  expect(await codeOf(servePeer(peer, { host: '0.0.0.0', port: 0 }))).toBe('COLLECTION_LISTEN');
  const port = Number(new URL(open.url).port);
  expect(await codeOf(servePeer(peer, { port }))).toBe('COLLECTION_LISTEN');
});

test('without a token, a server rejects proxied requests and other host names', async () => {
  const peer = testPeer();
  const origins = ['https://a.example/', 'B.example:443'];
  const open = await servePeer(peer, { port: 0, origins });
  const locked = await servePeer(peer, { port: 0, token: 'secret' });
  for (const { close } of [open, locked]) onTestFinished(close);
  for (const origin of ['https://a.example', 'https://b.example'])
    await once(new WebSocket(open.url, { origin }), 'open');
  for (const name of ['host', 'forwarded', 'x-forwarded-for', 'x-real-ip', 'via']) {
    const options = { headers: { [name]: 'sync.example' }, origin: 'https://a.example' };
    await expect(once(new WebSocket(open.url, options), 'open'), name).rejects.toThrow('403');
    await once(new WebSocket(`${locked.url}?token=secret`, options), 'open');
  }
  for (const origin of ['null', '*', 'https://'])
    expect(await codeOf(servePeer(peer, { port: 0, origins: [origin] }))).toBe('COLLECTION_LISTEN');
});

test.each(['a+b/c=', 'a&b?c#d', '%41%"x'])(
  'the token %s works both raw and URL-encoded',
  async (token) => {
    const { url, close } = await servePeer(testPeer(), { port: 0, token });
    onTestFinished(close);
    const dial = (given: string) => codeOf(webSocket(`${url}?token=${given}`)(never));
    const tries = [token, `${encodeURIComponent(token)}&x=1`, token.slice(0, -1)];
    expect(await Promise.all(tries.map(dial))).toEqual(['none', 'none', 'COLLECTION_UNREACHABLE']);
  },
);

test('a salt that begins with U+FEFF is rejected, but an existing store with one opens', async () => {
  const store = folderStore(testFolder());
  const peer = testPeer({ store, warn: () => {} });
  const definition = { name: 'c', algebra: 'latest', writers: null, order: null, salt: '\ufeffx' };
  const { put } = peer.collection('c', latest, definition);
  expect(await codeOf(put('k', 1))).toBe('COLLECTION_DEFINITION');
  expect(await peer.definitions()).toEqual([]);
  const head = {
    root: partOf('', emptyRegion),
    bytes: 0,
    clock: 0,
    incarnation: new Uint8Array(8),
  };
  await store.exclusive(async (records) => {
    await records(new Uint8Array(32)).commit(new Map([[recordKey('definition', 'c'), definition]]));
    await records(collectionId(definition)).commit(new Map([[recordKey('head', ''), head]]));
  });
  expect(await peer.definitions()).toEqual([definition]);
  expect(await codeOf(put('k', 1))).toBe('none');
  const other = testPeer();
  link(peer, other);
  expect(await codeOf(other.find('c'))).toBe('COLLECTION_UNKNOWN');
});

test.each([rmSync, (path: string) => writeFileSync(path, 'x')])(
  'a damaged store is left untouched, with a warning that it may be the only copy (%#)',
  async (damage) => {
    const folder = testFolder();
    const first = testPeer({ store: folderStore(folder) });
    await first.collection('c', latest).put('k', 1);
    await first.close();
    damage(join(folder, 'store/CURRENT'));
    const logs = () => readdirSync(join(folder, 'store')).filter((name) => name.endsWith('.log'));
    const before = logs();
    await expect(testPeer({ store: folderStore(folder) }).definitions()).rejects.toMatchObject({
      code: 'COLLECTION_STORE_DAMAGED',
      message: expect.stringContaining('only copy'),
    });
    expect(logs()).toEqual(before);
  },
);

test('a copied folder becomes a new author, so sums stay exact', async () => {
  const [folder, copy] = [testFolder(), join(testFolder(), 'copy')];
  const first = testPeer({ store: folderStore(folder) });
  await first.collection('n', sum).add('k', 1);
  await first.close();
  cpSync(folder, copy, { recursive: true });
  const peers = [folder, copy].map((one) =>
    testPeer({ store: folderStore(one, join(folder, 'keys/author.key')) }),
  );
  const [a, b] = peers.map((peer) => peer.collection('n', sum));
  await Promise.all([a!.add('k', 2), b!.add('k', 4)]);
  await meet(peers, a!, b!);
  expect(await a!.get('k')).toMatchObject({ value: 7, authors: 2 });
});

test('two processes share a folder, and acknowledged writes survive kill -9', async () => {
  const folder = testFolder();
  const script = `
    import { sum } from 'anwansi/replicate';
    import { folderStore, openNodePeer } from 'anwansi/replicate/node';
    const { add } = openNodePeer({ store: folderStore(process.argv[1]) }).collection('n', sum);
    for (let at = 1; at < 100000; at++) await add('k', 1).then(() => console.log(at));`;
  const child = spawn(process.execPath, ['--input-type=module', '-e', script, folder], {
    cwd: packageRoot,
  });
  onTestFinished(() => void child.kill('SIGKILL'));
  let out = '';
  child.stdout.on('data', (chunk) => (out += chunk));
  await once(child.stdout, 'data');
  const here = testPeer({ store: folderStore(folder) }).collection('n', sum);
  await here.add('k', 1_000_000);
  await new Promise((resolve) => here.watch(resolve));
  child.kill('SIGKILL');
  await once(child, 'close');
  const acknowledged = Number(out.trim().split('\n').at(-1));
  const { value, authors } = (await here.get('k'))!;
  expect([0, 1]).toContain(value - 1_000_000 - acknowledged);
  expect(authors).toBe(1);
});

test('a partitioned peer guesses that it ships the unit, but what a cut settles is final', async () => {
  const peers = [testPeer(), testPeer()];
  const order = await peers[0]!.publicKey();
  const [shop, branch] = peers.map((peer) => peer.collection('shop', latest, { order }));
  const [a, b] = [shop!, branch!].map((one) => reactor(one, rules({ ship })));
  const shipped = ({ given }: { given: readonly { body: unknown }[] }) =>
    given.map(({ body }) => body);
  await a!.emit('stock', { id: 1 });
  await meet(peers, shop!, branch!);
  await b!.emit('order', { by: 'early' });
  await a!.emit('order', { by: 'late' });
  expect(shipped(await b!.guess())).toEqual([{ to: 'early', unit: 1 }]);
  expect(await codeOf(makeCut(branch!))).toBe('COLLECTION_NOT_ORDERER');
  expect(await Promise.all([makeCut(shop!), makeCut(shop!)])).toMatchObject([
    { length: 1 },
    { length: 1 },
  ]);
  await a!.emit('stock', { id: 2 });
  await meet(peers, shop!, branch!);
  expect(shipped(await b!.settled())).toEqual([{ to: 'late', unit: 1 }]);
  await makeCut(shop!);
  await meet(peers, shop!, branch!);
  expect(shipped(await b!.settled())).toEqual([
    { to: 'late', unit: 1 },
    { to: 'early', unit: 2 },
  ]);
  // Facts derived by rules are not entries. The entries are four facts, and two cuts with one piece
  // each.
  expect((await branch!.status()).entries).toBe(8);
});

test("a stranger's cut is ignored; a forged entry in a cut or a duplicate cut is an error", async () => {
  const seed = new Uint8Array(32).fill(3);
  const peers = [
    testPeer({ store: memoryStore(seed) }),
    testPeer({ store: memoryStore(seed) }),
    testPeer(),
  ];
  const order = await peers[0]!.publicKey();
  const [a, twin, stranger] = peers.map((peer) => peer.collection('c', latest, { order }));
  const forged = peers[0]!.collection('d', latest, { order });
  const items = [{ stamp: 1, key: 'k', seen: [], value: '1' }];
  const sealed = [{ author: new Uint8Array(40).fill(1), signature: new Uint8Array(64), items }];
  for (const one of [stranger!, forged]) {
    const id = await putBlob(one, cutCodec.encode({ previous: null, sealed }));
    await one.replicator.write(keepDraft('$cut/1', JSON.stringify(id)));
  }
  expect(await readCuts(stranger!)).toEqual([]);
  await expect(readCuts(forged)).rejects.toThrow(/did not sign/);
  for (const [at, one] of [a!, twin!].entries()) await one.put('k', at).then(() => makeCut(one));
  await meet(peers, a!, twin!);
  await expect(readCuts(a!)).rejects.toThrow(/made twice/);
});

test('the browser bundle stays within its size limit, and imports no Node modules', () => {
  const bundle = (entry: string): string =>
    buildSync({
      stdin: { contents: `export * from '${entry}';`, resolveDir: packageRoot },
      ...{ bundle: true, minify: true, format: 'esm', write: false, logLevel: 'silent' },
    }).outputFiles![0]!.text;
  expect(gzipSync(bundle('anwansi/replicate')).length).toBeLessThan(
    budgets.compressedBytes.replicate,
  );
  for (const entry of [
    'react',
    'replicate/gossip',
    'replicate/history',
    'replicate/merge',
    'replicate/owner',
    'replicate/prove',
  ])
    expect(bundle(`anwansi/${entry}`)).not.toMatch(/(?<!getBuiltinModule\?\.\()['"]node:/);
  expect(() => bundle('anwansi/replicate/node')).toThrow(/node:/);
});
