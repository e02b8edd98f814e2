// Goal: a stranger that exceeds its budget is banned, a seat never is, and honest use stays within it.
// Method: hostile peers on loopback. The clock stands still, so no budget refills, however slow the
// computer is. Each attack has a twin that stays connected.
import { once } from 'node:events';
import { connect } from 'node:net';
import { lpStream } from '@libp2p/utils';
import { afterEach, beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { unwrapMessage, wrapMessage } from '../../../../node/validator/network/gossip/gossip.ts';
import {
  answerCountMax,
  answerCountPerPeerMax,
  connectionCostInStreams,
  handshakeCountMax,
  heldBytesMax,
  peerConnectionCountMax,
  peerRates,
  repeatMs,
  replayRate,
  strangersHeldBytesMax,
} from '../../../../node/validator/network/limits.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { ignore } from '../../../../protocol/errors.ts';
import { linesElsewhere } from '../../../support/spec/line-shares.ts';
import { reachEveryLine } from '../../../support/spec/lines.ts';
import { until } from '../../../support/until.ts';
import { attacker, control, layersOf, mebibyte, victim, yamuxHeader } from './budget-rig.ts';
import { names } from './hosts.ts';

reachEveryLine(
  'network',
  linesElsewhere('network', [
    [111, 115],
    [117, 118],
  ]),
);

beforeEach(() => void vi.useFakeTimers({ toFake: ['performance'] }));
afterEach(() => void vi.useRealTimers());

const banFor = (peer: string, limit: string) => [
  { kind: 'over-budget', peer, address: '127.0.0.1', limit, isBanned: true },
];
const unfinished = (bytes: number) =>
  Buffer.concat([yamuxHeader(0, 0, 2 ** 31 - 1, 2 ** 32 - 1), Buffer.alloc(bytes)]);

describe('held bytes', () => {
  test('a stranger is banned for an endless frame, but not before it exceeds the limit', async () => {
    const node = await victim();
    const peer = await attacker(node);
    peer.secured.send(unfinished(heldBytesMax - mebibyte));
    await until('it is held', () => node.budgets.usage().heldBytes >= heldBytesMax - mebibyte);
    expect(node.excesses()).toEqual([]);
    peer.secured.send(Buffer.alloc(2 * mebibyte));
    await until('it is gone', () => !peer.isConnected());
    expect(node.excesses()).toEqual(banFor(peer.id, 'bytes'));
    expect(node.budgets.usage()).toMatchObject({ heldBytes: 0, exceeded: { bytes: 1 } });
    await until('it has noticed', () => peer.connection.status !== 'open');
    const again = peer.host.dial(node.address).then((one) => one.newStream(names.protocol('sync')));
    await expect(again).rejects.toThrow();
  });

  test('a seat that does not read is disconnected, and can connect again at once', async () => {
    const node = await victim();
    const peer = await attacker(node);
    peer.proveSeat();
    peer.socket.pause();
    layersOf(node.host.getConnections()[0]!).secured.send(unfinished(2 * heldBytesMax));
    peer.proveSeat();
    expect(node.excesses()).toMatchObject([{ limit: 'bytes', isBanned: false }]);
    peer.connection.abort(new Error('it has noticed'));
    await (await peer.host.dial(node.address)).newStream(names.protocol('sync'));
  });

  test('strangers that together hold too much lose their largest connection, without a ban', async () => {
    const node = await victim();
    const peers = [];
    for (const share of [0.22, 0.24, 0.2, 0.2, 0.2]) {
      expect(node.excesses()).toEqual([]);
      const peer = await attacker(node);
      peers.push(peer);
      // Our own unsent bytes count too, and are cheaper to pile up.
      const { socket } = layersOf(node.host.getConnections(peer.host.peerId)[0]!);
      vi.spyOn(socket, 'writableLength', 'get').mockReturnValue(share * strangersHeldBytesMax);
      node.budgets.review(new Map());
    }
    expect(node.excesses()).toMatchObject([{ peer: peers[1]!.id, isBanned: false }]);
  });
});

describe('messages', () => {
  /** Frames that use up all but `left` messages of a budget, with ids that cost little to send. */
  function burn(peer: Awaited<ReturnType<typeof attacker>>, left: number): void {
    const list = { messageIDs: new Array(16 * 249).fill(new Uint8Array()) };
    for (let count = 0; count < peerRates.messages.burst - left; count += 5_000)
      peer.sendFrame(control({ iwant: new Array(20).fill(list) }));
  }
  const gossip = (topic: string, count: number, first = 0) => ({
    messages: Array.from({ length: count }, (_, at) => ({
      topic: names.topic(topic as never),
      data: wrapMessage(0, utf8(`${first + at}`)),
    })),
  });

  test('ignored gossip gets a stranger banned, and the rest of its frame is dropped', async () => {
    let judged = 0;
    const node = await victim({ judge: () => ignore(`TEST_${judged++}`) });
    const peer = await attacker(node);
    burn(peer, 5_000);
    peer.sendFrame(gossip('votes', 4_000));
    await until('all are judged', () => judged === 4_000);
    expect(node.excesses()).toEqual([]);
    peer.sendFrame(gossip('votes', 4_000, 4_000));
    await until('it is gone', () => !peer.isConnected());
    expect(node.excesses()).toEqual(banFor(peer.id, 'messages'));
    expect(judged).toBeLessThanOrEqual(5_000);
  });

  test('as much valid gossip does not, even if the stranger only repeats it', async () => {
    let heard = 0;
    const node = await victim({ heard: () => void heard++ });
    const first = await attacker(node);
    const second = await attacker(node);
    burn(second, 5_000);
    for (const start of [0, 4_000]) {
      first.sendFrame(gossip('votes', 4_000, start));
      await until('all are heard', () => heard === start + 4_000);
      second.sendFrame(gossip('votes', 4_000, start));
    }
    second.sendFrame(gossip('votes', 1, 8_000));
    await until('the last is heard', () => heard === 8_001);
    expect(node.excesses()).toEqual([]);
  });

  test('strangers can replay only so many accepted messages, which hides no copy of a seat', async () => {
    const heard: string[] = [];
    const node = await victim({ heard: (_topic, _bytes, from) => void heard.push(from) });
    const stranger = await attacker(node);
    const seat = await attacker(node);
    seat.proveSeat();
    const count = replayRate.burst + 100;
    const { messages } = gossip('votes', count);
    const replays = messages.map((one) => ({
      ...one,
      data: wrapMessage(repeatMs, unwrapMessage(one.data)!),
    }));
    stranger.sendFrame({ messages });
    await until('all are heard', () => heard.length === count);
    vi.advanceTimersByTime(repeatMs);
    // The last message is new, so it shows that the replays before it have been handled.
    stranger.sendFrame({ messages: [...replays, ...gossip('jobs', 1).messages] });
    await until('the allowance is used', () => heard.length > count + replayRate.burst);
    seat.sendFrame({ messages: replays });
    await until('the rest is heard', () => heard.length === 2 * count + 1);
    expect(heard.filter((from) => from === seat.id)).toHaveLength(100);
  });

  test('a seat that exceeds its rate is paused, and loses no message', async () => {
    let judged = 0;
    const node = await victim({ judge: () => ignore(`TEST_${judged++}`) });
    const peer = await attacker(node);
    peer.proveSeat();
    // Its share can pay for 5,000 further messages.
    burn(peer, -10_000);
    const { socket } = layersOf(node.host.getConnections()[0]!);
    await until('it is paused', () => {
      peer.sendFrame({ subscriptions: [{ topic: 'none' }] });
      return socket.isPaused();
    });
    peer.sendFrame(gossip('votes', 10));
    expect(judged).toBe(0);
    vi.advanceTimersByTime(60_000);
    await until('all are judged', () => judged === 10);
    expect(node.excesses()).toEqual([]);
  });
});

test.each([false, true])(
  'slow answers on sync use up the time of strangers sooner after a ban (%s)',
  async (hasBan) => {
    const node = await victim({
      answer: async (_protocol, body) => {
        await immediate();
        vi.advanceTimersByTime(50);
        return body;
      },
    });
    const peer = await attacker(node);
    const { socket } = layersOf(node.host.getConnections()[0]!);
    if (hasBan) node.bans.add('somebody else');
    const frames = lpStream(await peer.connection.newStream(names.protocol('sync')));
    let answers = 0;
    const askAll = async (): Promise<void> => {
      for (; answers < 100; answers++) {
        await frames.write(utf8('a'));
        await frames.read();
      }
    };
    askAll().catch(() => {});
    await until('it is paused', () => socket.isPaused());
    // Each answer costs 50 ms, or 200 ms after a ban, and 20 ms come back meanwhile.
    expect(Math.abs(answers - (hasBan ? 6 : 33))).toBeLessThanOrEqual(1);
  },
);

describe('streams and connections', () => {
  test('a stranger is banned for opening too many streams', async () => {
    const node = await victim();
    const peer = await attacker(node);
    // Flag 8 resets each stream, so that the muxer has room for the next.
    const openAndReset = (first: number, count: number) =>
      Buffer.concat(
        Array.from({ length: count }, (_, at) => yamuxHeader(1, 1 | 8, 2 * (first + at) + 1, 0)),
      );
    const allowed = peerRates.streams.burst - connectionCostInStreams - 100;
    peer.secured.send(openAndReset(1_000, allowed));
    await peer.connection.newStream(names.protocol('sync'));
    expect(node.excesses()).toEqual([]);
    peer.secured.send(openAndReset(100_000, 100));
    await until('it is gone', () => !peer.isConnected());
    expect(node.excesses()).toEqual(banFor(peer.id, 'streams'));
  });

  test('a peer keeps only its newest connections', async () => {
    const node = await victim();
    const peer = await attacker(node);
    const more = [];
    for (let count = 0; count < peerConnectionCountMax; count++) {
      expect(node.excesses()).toEqual([]);
      more.push(await peer.host.dial(node.address, { force: true }));
      await more.at(-1)!.newStream(names.protocol('sync'));
    }
    await until('the oldest is closed', () => peer.connection.status !== 'open');
    expect(node.host.getConnections()).toHaveLength(peerConnectionCountMax);
    expect(node.excesses()).toMatchObject([{ limit: 'connections', isBanned: false }]);
  });

  test('silent sockets do not keep out a peer at the same address', async () => {
    const node = await victim();
    const port = Number(node.address.getComponents()[1]!.value);
    const sockets = Array.from({ length: handshakeCountMax + 1 }, () =>
      connect(port, '127.0.0.1').on('error', () => {}),
    );
    onTestFinished(() => sockets.forEach((socket) => void socket.destroy()));
    await Promise.all(sockets.map((socket) => once(socket, 'connect').catch(() => {})));
    await until('the slots are full', () => node.excesses().length > 0);
    expect((await attacker(node)).isConnected()).toBe(true);
    expect(node.excesses()[0]).toMatchObject({ peer: null, isBanned: false });
  });

  test('strangers that take all answer slots keep a stranger waiting, but not a seat', async () => {
    const asked: string[] = [];
    const never = Promise.withResolvers<Uint8Array>();
    onTestFinished(() => never.resolve(new Uint8Array()));
    const node = await victim({
      answer: (_protocol, body, from) => {
        asked.push(from);
        return body.length === 0 ? never.promise : Promise.resolve(body);
      },
    });
    const ask = async (peer: Awaited<ReturnType<typeof attacker>>, body: Uint8Array) => {
      const frames = lpStream(await peer.connection.newStream(names.protocol('blob')));
      await frames.write(body);
      return frames;
    };
    for (let held = 0; held < answerCountMax; held += answerCountPerPeerMax) {
      const peer = await attacker(node);
      for (let at = 0; at < answerCountPerPeerMax; at++) await ask(peer, new Uint8Array());
    }
    await until('all slots are taken', () => asked.length === answerCountMax);
    const stranger = await attacker(node);
    const seat = await attacker(node);
    seat.proveSeat();
    await ask(stranger, utf8('a'));
    await (await ask(seat, utf8('b'))).read();
    expect(asked.slice(answerCountMax)).toEqual([seat.id]);
  });
});
