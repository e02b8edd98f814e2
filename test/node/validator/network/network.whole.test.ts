// Goal: the libp2p network follows its page of the specification even when its peers do not.
// Method: real hosts on loopback, against a bare libp2p peer that misbehaves in ways that our nodes
// never do.

import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import type { Connection, Stream } from '@libp2p/interface';
import { lpStream } from '@libp2p/utils';
import { describe, expect, test } from 'vitest';
import { wait } from '../../../../node/base/async.ts';
import type { NetworkHandlers } from '../../../../node/base/interfaces.ts';
import { wrapMessage } from '../../../../node/validator/network/gossip/gossip.ts';
import {
  gossipFrameBytesMax,
  repeatHoldMs,
  repeatMs,
  requestBytesMax,
  responseBytesMax,
} from '../../../../node/validator/network/limits.ts';
import { topics } from '../../../../node/validator/network/names.ts';
import { freePort } from '../../../../node/validator/operator/dev-network.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { sha256 } from '../../../../protocol/crypto/hash.ts';
import { accept, ignore, reject } from '../../../../protocol/errors.ts';
import { gossipBytesMax } from '../../../../protocol/params.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { eventually, listen } from '../interfaces/network.ts';
import { addressOf, bare, logged, names, ours, quiet, soon } from './hosts.ts';

const blobs = 'test/node/blobs-fetch*.test.ts reach every line about blobs';
const search = 'test/node/validator/network/discovery.apart.test.ts';
const blobLines = [26, 27, 28, 29, 30, 31, 32, 33, 34, 36, 37, 46, 47].map((line) => [
  `W${line}`,
  blobs,
]);
const searchLines = [38, 39, 40, 41].map((line) => [`W${line}`, search]);
const judgeLines = [
  ...['W70', 'W71', 'W72'].map((line) => [line, 'test/node/validator/network/relay.apart.test.ts']),
  ...[76, 77, 78, 79].map((line) => [
    `W${line}`,
    'test/node/validator/network/directory.whole.test.ts',
  ]),
  ['W42', 'test/node/validator/network/gossip-certificates.test.ts'],
  ...['W48', 'W49'].map((line) => [line, 'test/node/validator/network/blob-batch.test.ts']),
  ...[56, 57, 58, 59, 60, 61].map((line) => [`W${line}`, 'test/node/object-store/']),
  ...['W73', 'W74', 'W75'].map((line) => [
    line,
    'test/node/validator/tables/page-store/pages.test.ts',
  ]),
  ...[96, 97, 98].map((line) => [`W${line}`, 'test/node/validator/network/name-exchange.test.ts']),
  ['W99', 'test/node/verifier/name-review.test.ts'],
  ...[100, 101, 102, 103, 104, 105].map((line) => [
    `W${line}`,
    'test/node/validator/network/slow-line.whole.test.ts',
  ]),
  ...['W106', 'W107'].map((line) => [line, 'test/node/validator/network/closed.whole.test.ts']),
  ...['W108', 'W109'].map((line) => [line, 'test/node/validator/runtime/members.test.ts']),
  ...[111, 112, 113, 114, 115, 116, 117, 118].map((line) => [
    `W${line}`,
    'test/node/validator/network/peer-budget.apart.test.ts',
  ]),
  ['W119', 'test/node/validator/tables/trie/survey.apart.test.ts'],
  ['W110', 'test/node/validator/runtime/forget.whole.test.ts'],
  ['W95', 'test/node/validator/tables/legacy/page-delta.test.ts'],
  ...['W63', 'W64'].map((line) => [
    line,
    'test/node/validator/network/gossip-direct.whole.test.ts',
  ]),
  ...['W52', 'W53', 'W54', 'W55', 'W62'].map((line) => [
    line,
    'test/node/validator/runtime/gossip-admission.test.ts',
  ]),
];
const repairs = 'test/node/validator/network/gossip-patches.apart.test.ts';
const repairLines = [43, 44, 45].map((line) => [`W${line}`, repairs]);
reachEveryLine(
  'network',
  Object.fromEntries([...blobLines, ...searchLines, ...judgeLines, ...repairLines]),
);

describe('gossip against hostile peers', () => {
  test('a peer that gossips junk is ignored, disconnected and banned', async () => {
    const good = utf8('good');
    const judge: NetworkHandlers['judge'] = (_topic, bytes) =>
      bytes.length === good.length ? accept : reject('TEST_JUNK');
    const [a, b] = [await ours('a'), await ours('b')];
    const [earA, earB] = [listen(a, { judge }), listen(b, { judge })];
    await Promise.all([a.start(earA.handlers), b.start(earB.handlers)]);
    await a.dial(b.addresses()[0]!);
    await eventually('gossip flows', () => a.mesh('votes').includes(b.self));
    const junk = await bare();
    await junk.dial(addressOf(a));
    const self = junk.peerId.toString();
    await eventually('it is a peer', () => a.peers().includes(self));
    const { pubsub } = junk.services;
    await eventually(
      'it knows who listens',
      () => pubsub.getSubscribers(names.topic('votes')).length > 0,
    );
    await pubsub.publish(names.topic('jobs'), new Uint8Array(3));
    for (let i = 0; i < 300; i++)
      await pubsub.publish(names.topic(topics[i % 4]!), wrapMessage(i, utf8(`some junk ${i}`)));
    await pubsub.publish('/somebody/elses/topic', wrapMessage(0, good));
    await eventually('it is hung up on', () => logged(a, 'banned').length > 0);
    await eventually('it is gone', () => !a.peers().includes(self));
    expect(earA.heard).toEqual([]);
    expect(earB.judged, 'nothing of it was passed on').toEqual([]);
    expect(earA.judged.length, 'most was not even judged').toBeLessThan(300);
    expect(a.score(b.self)).toBeGreaterThanOrEqual(0);
    await expect(
      junk.dial(addressOf(a)).then(async (connection) => {
        await connection.newStream(names.protocol('sync'), { signal: soon(1_000) });
      }),
    ).rejects.toThrow();
    const [address] = junk.getMultiaddrs();
    for (const given of [`${address}`, `${address}`.replace(/\/p2p\/.*/, '')]) {
      await a.dial(given);
      const reason =
        'it is temporarily banned, because it sent invalid messages or exceeded its budget';
      expect(a.unreachable().find((one) => one.address === given)).toMatchObject({ reason });
    }
    a.publish('votes', good);
    await eventually('life goes on', () => earB.heard.length > 0);
  });

  test('replaying one payload under many ticks does not flood the network', async () => {
    const [a, b] = [await ours('a'), await ours('b')];
    const [earA, earB] = [listen(a), listen(b)];
    await Promise.all([a.start(earA.handlers), b.start(earB.handlers)]);
    await a.dial(b.addresses()[0]!);
    await eventually('gossip flows', () => a.mesh('jobs').includes(b.self));
    const parrot = await bare();
    await parrot.dial(addressOf(a));
    const { pubsub } = parrot.services;
    await eventually('it is ready', () => pubsub.getSubscribers(names.topic('jobs')).length > 0);
    const begin = performance.now();
    for (let i = 0; i < 400; i++)
      await pubsub.publish(names.topic('jobs'), wrapMessage(i * repeatMs, utf8('a valid job')));
    await pubsub.publish(names.topic('jobs'), wrapMessage(7_900, utf8('the last one')));
    const last = () => earB.heard.find(({ bytes }) => bytes.length === 'the last one'.length);
    await eventually('all have come', () => last() !== undefined);
    expect(last()!.sentMs, 'the second of its publisher, not of whoever passed it on').toBe(7_000);
    const holds = 2 + (performance.now() - begin) / repeatHoldMs;
    expect(earA.judged.length).toBeLessThanOrEqual(holds + 1);
    expect(earB.judged.length).toBeLessThanOrEqual(holds + 1);
  });

  test("an oversized frame ends the sender's gossip, and the watchdog then disconnects it", async () => {
    const a = await ours('a');
    const ear = listen(a);
    await a.start(ear.handlers);
    const loud = await bare();
    const connection = await loud.dial(addressOf(a));
    const self = loud.peerId.toString();
    await eventually('it is a peer', () => a.mesh('votes').includes(self));
    const before = process.memoryUsage().arrayBuffers;
    const stream = await connection.newStream('/meshsub/1.2.0');
    stream.send(lengthPrefix(gossipFrameBytesMax + 1));
    const filler = new Uint8Array(64 * 1024);
    for (let sent = 0; sent < 64 && stream.status === 'open'; sent++) {
      if (!stream.send(filler)) await wait(5);
    }
    await eventually('its gossip is dead', () => !a.mesh('votes').includes(self));
    expect(process.memoryUsage().arrayBuffers - before).toBeLessThan(64 * 1024 * 1024);
    await eventually('the watchdog sees it', () => logged(a, 'zombie').length > 0);
    await eventually('it is hung up on', () => !a.peers().includes(self));
    expect(ear.heard).toEqual([]);
  });

  test('an exception in the judge is logged as an error, and the sender is not penalized', async () => {
    const [a, b] = [await ours('a'), await ours('b')];
    await a.start({
      ...quiet,
      judge: (_topic, bytes) => {
        if (bytes.length === 5) return ignore('TEST_EARLY');
        throw new Error('a bug');
      },
    });
    await b.start(quiet);
    await a.dial(b.addresses()[0]!);
    await eventually('gossip flows', () => b.mesh('votes').includes(a.self));
    b.publish('votes', utf8('early'));
    b.publish('votes', utf8('fine'));
    b.publish('votes', new Uint8Array(gossipBytesMax + 1));
    await eventually('it is told', () => logged(a, 'error').length > 0);
    expect(logged(a, 'error')[0]).toMatchObject({ error: { code: 'NETWORK_JUDGE_FAILED' } });
    expect(logged(a, 'judged')).toMatchObject([{ verdict: 'ignore', code: 'TEST_EARLY' }]);
    expect(logged(b, 'error')[0]).toMatchObject({
      error: { detail: { code: 'NETWORK_MESSAGE_TOO_LARGE', bytes: gossipBytesMax + 1 } },
    });
    expect(a.score(b.self)).toBeGreaterThanOrEqual(0);
  });
});

describe('requests against hostile peers', () => {
  test('half-open streams, oversized requests and floods affect only their sender', async () => {
    const [a, b] = [await ours('a'), await ours('b')];
    await Promise.all([a.start(quiet), b.start(quiet)]);
    await a.dial(b.addresses()[0]!);
    const rude = await bare();
    const connection = await rude.dial(addressOf(a));
    await eventually('it is a peer', () => a.peers().includes(rude.peerId.toString()));
    const name = names.protocol('sync');
    const open = () => connection.newStream(name, { maxOutboundStreams: 1_000, signal: soon() });
    const halfOpen = await Promise.all(Array.from({ length: 30 }, () => open().catch(() => null)));
    for (const stream of halfOpen) stream?.send(lengthPrefix(1_000));
    const large = await open();
    large.send(lengthPrefix(requestBytesMax + 1));
    await eventually('who asks too much is cut off', () => large.status !== 'open');
    const flood = await open();
    for (let sent = 0; sent < 40 && flood.status === 'open'; sent++) {
      flood.send(new Uint8Array(64 * 1024).fill(255));
      await wait(1);
    }
    await eventually('who floods is cut off', () => flood.status !== 'open');
    const many = await Promise.all(Array.from({ length: 60 }, () => open().catch(() => null)));
    await eventually(
      'no more streams than allowed stay open',
      () => openStreams(connection, name) <= 33,
    );
    expect(many.length).toBe(60);
    const begin = performance.now();
    for (let i = 0; i < 50; i++)
      expect(await b.request(a.self, 'sync', utf8(`${i}`), soon())).toEqual(utf8(`${i}`));
    expect(performance.now() - begin, 'others are served').toBeLessThan(15_000);
  });

  test('a request can lower its response limit, and the responder learns when the response is sent', async () => {
    const a = await ours('a');
    const b = await ours('b');
    let sentCount = 0;
    const answer: NetworkHandlers['answer'] = async (_protocol, body, _from, sent) => {
      void sent!.then(() => sentCount++);
      return body;
    };
    await Promise.all([a.start(quiet), b.start({ ...quiet, answer })]);
    await a.dial(b.addresses()[0]!);
    const echo = (bytes: number, bytesMax?: number) =>
      a.request(b.self, 'blob', new Uint8Array(bytes), soon(), bytesMax);
    expect(await echo(1_000, 1_000)).toHaveLength(1_000);
    expect(await echo(2_000), 'the limit does not stay on the stream').toHaveLength(2_000);
    await eventually('both answers are sent', () => sentCount === 2);
    await expect(echo(1_001, 1_000)).rejects.toMatchObject({
      detail: { code: 'NETWORK_TOO_LARGE', what: 'response', bytesMax: 1_000 },
    });
  });

  test('a stream is reset if bytes arrive on it between two requests', async () => {
    const a = await ours('a');
    await a.start(quiet);
    const streams: Stream[] = [];
    const rude = await bare((stream) => {
      streams.push(stream);
      void lpStream(stream)
        .read()
        .then(() => stream.send(Uint8Array.of(2, 0, 7)));
    });
    await rude.dial(addressOf(a));
    const self = rude.peerId.toString();
    await eventually('it is a peer', () => a.peers().includes(self));
    expect(await a.request(self, 'sync', utf8('?'), soon())).toEqual(Uint8Array.of(7));
    streams[0]!.send(new Uint8Array(1_000));
    await eventually('the stream is reset', () => streams[0]!.status === 'reset');
  });

  test('an oversized, empty or broken response fails with a specific error code', async () => {
    const a = await ours('a');
    await a.start(quiet);
    const acts: ((stream: Stream) => void)[] = [
      (stream) => stream.send(lengthPrefix(responseBytesMax + 2)),
      (stream) => stream.send(lengthPrefix(0)),
      (stream) => stream.send(Uint8Array.of(3, 1, 0x1b, 0x41)),
      (stream) => stream.abort(new Error('rude')),
      (stream) => void stream.close(),
      () => undefined,
    ];
    let act = 0;
    const rude = await bare((stream) => {
      const mine = acts[act]!;
      void lpStream(stream)
        .read()
        .then(
          () => mine(stream),
          () => undefined,
        );
    });
    await rude.dial(addressOf(a));
    const self = rude.peerId.toString();
    await eventually('it is a peer', () => a.peers().includes(self));
    const seen: unknown[] = [];
    for (act = 0; act < acts.length; act++) {
      const signal = soon(act === 5 ? 200 : 10_000);
      seen.push(await a.request(self, 'sync', utf8('?'), signal).catch((error) => error.detail));
    }
    expect(seen).toMatchObject([
      { code: 'NETWORK_TOO_LARGE', what: 'response' },
      { code: 'NETWORK_REFUSED', reason: 'no reason given' },
      { code: 'NETWORK_REFUSED', reason: '?A' },
      { code: 'NETWORK_CLOSED' },
      { code: 'NETWORK_CLOSED' },
      { code: 'NETWORK_TIMEOUT' },
    ]);
  });

  test('requests beyond the queue limit are rejected, and the others are answered', async () => {
    const [a, b] = [await ours('a'), await ours('b')];
    let most = 0;
    let now = 0;
    const answer: NetworkHandlers['answer'] = async (_protocol, body) => {
      most = Math.max(most, ++now);
      await wait(2);
      now -= 1;
      return body;
    };
    await Promise.all([a.start(quiet), b.start({ ...quiet, answer })]);
    await a.dial(b.addresses()[0]!);
    const all = await Promise.allSettled(
      Array.from({ length: 300 }, (_, i) =>
        a.request(b.self, 'sync', Uint8Array.of(i % 256), soon()),
      ),
    );
    const refused = all.flatMap((one) => (one.status === 'rejected' ? [one.reason.code] : []));
    expect(new Set(refused)).toEqual(new Set(['NETWORK_BUSY']));
    expect(refused.length).toBe(300 - 16 - 256);
    await expect(
      a.request(b.self, 'sync', new Uint8Array(requestBytesMax + 1), soon()),
    ).rejects.toMatchObject({ code: 'NETWORK_TOO_LARGE' });
    expect(most, 'one peer has few answers in the making').toBe(8);
  });
});

describe('finding peers', () => {
  const freeAddress = async () => `/ip4/127.0.0.1/tcp/${await freePort()}`;

  test('reports why a peer is unreachable, and connects once it starts', async () => {
    const free = await freeAddress();
    const late = await ours('late', { listen: [free] });
    const a = await ours('a', { peers: [`${free}/p2p/${late.self}`] });
    await a.start(quiet);
    await eventually(
      'the reason is there',
      () => a.unreachable()[0]?.reason.includes('refused') === true,
    );
    expect(a.unreachable()).toEqual([
      {
        address: `${free}/p2p/${late.self}`,
        reason: 'nothing is listening there (connection refused)',
      },
    ]);
    await late.start(quiet);
    await eventually('it is found', () => a.peers().includes(late.self));
    expect(a.unreachable()).toEqual([]);
    const clash = await ours('clash', { listen: [free] });
    await expect(clash.start(quiet)).rejects.toMatchObject({
      detail: { code: 'NETWORK_LISTEN', addresses: [free] },
    });
  });

  test('rejects a peer with the wrong id, a peer of another network, and invalid addresses', async () => {
    const [a, b] = [await ours('a'), await ours('b')];
    const foreign = await ours('foreign', { network: sha256(utf8('another network')) });
    await Promise.all([a.start(quiet), b.start(quiet), foreign.start(quiet)]);
    await a.dial(foreign.addresses()[0]!);
    const wrong = b.addresses()[0]!.replace(b.self, foreign.self);
    await a.dial(wrong);
    await eventually('both reasons are there', () => {
      const reasons = a.unreachable().map(({ reason }) => reason);
      return (
        reasons.some((reason) => reason.startsWith('it belongs to another network')) &&
        reasons.includes('a different peer is at that address')
      );
    });
    await eventually('it is gone', () => foreign.peers().length === 0);
    expect(a.peers()).toEqual([]);
    await expect(a.dial('somewhere')).rejects.toMatchObject({ code: 'NETWORK_ADDRESS' });
    await expect(a.dial('/ip4/127.0.0.1/udp/1')).rejects.toMatchObject({
      code: 'NETWORK_ADDRESS',
    });
    await expect(ours('x', { peers: ['/ip4/1'] })).rejects.toMatchObject({
      code: 'NETWORK_ADDRESS',
    });
    await a.dial(a.addresses()[0]!);
    expect(a.unreachable().map(({ address }) => address)).not.toContain(a.addresses()[0]);
  });

  test('seven hosts that all know each other form one mesh', async () => {
    const seeds = Array.from({ length: 7 }, (_, i) => `host ${i}`);
    const peers = await Promise.all(
      seeds.map(async (seed) => `${await freeAddress()}/p2p/${(await ours(seed)).self}`),
    );
    const hosts = await Promise.all(
      seeds.map((seed, i) => ours(seed, { peers, listen: [peers[i]!.replace(/\/p2p\/.*$/, '')] })),
    );
    const ears = hosts.map((one) => listen(one));
    await Promise.all(ears.map(({ network, handlers }) => network.start(handlers)));
    await eventually('all are peers', () => hosts.every((one) => one.peers().length === 6));
    await eventually('and gossip', () => hosts.every((one) => one.mesh('votes').length >= 3));
    hosts[0]!.publish('votes', utf8('to all'));
    await eventually('all hear', () => ears.slice(1).every(({ heard }) => heard.length > 0));
    expect(hosts.flatMap((one) => one.unreachable())).toEqual([]);
  });
});

test('stopping leaves no timer or socket that would keep the process alive', async () => {
  // Use a separate process, because the hosts of other tests still have timers in this one.
  const script = `
    import { createLibp2pNetwork } from ${JSON.stringify(moduleOf('network.ts'))};
    const make = (seed) => createLibp2pNetwork({
      network: new Uint8Array(32), privateKeySeed: new Uint8Array(32).fill(seed),
    });
    const quiet = { judge: () => ({ verdict: 'accept' }), heard() {}, answer: async (_, b) => b };
    const [a, b] = [await make(1), await make(2)];
    await Promise.all([a.start(quiet), b.start(quiet)]);
    await a.dial(b.addresses()[0]);
    await a.dial('/ip4/127.0.0.1/tcp/1');
    await a.request(b.self, 'sync', new Uint8Array(9), AbortSignal.timeout(60_000));
    const held = () => process.getActiveResourcesInfo().filter((w) => /Timeout|TCP/.test(w)).length;
    const running = held();
    await Promise.all([a.stop(), b.stop()]);
    await new Promise((resolve) => setTimeout(resolve, 50));
    console.log(JSON.stringify({ running, stopped: held() }));
  `;
  const arguments_ = ['--input-type=module', '--eval', script];
  const { stdout } = await promisify(execFile)(process.execPath, arguments_);
  const { running, stopped } = JSON.parse(stdout) as { running: number; stopped: number };
  expect(running).toBeGreaterThan(4);
  expect(stopped).toBe(0);
});

function moduleOf(file: string): string {
  return new URL(`../../../../node/validator/network/${file}`, import.meta.url).href;
}

function openStreams({ streams }: Connection, name: string): number {
  return streams.filter(({ protocol, status }) => protocol === name && status === 'open').length;
}

/** An unsigned varint. */
function lengthPrefix(length: number): Uint8Array {
  const bytes: number[] = [];
  for (let rest = length; ; rest = Math.floor(rest / 128)) {
    bytes.push(rest < 128 ? rest : (rest % 128) + 128);
    if (rest < 128) return Uint8Array.from(bytes);
  }
}
