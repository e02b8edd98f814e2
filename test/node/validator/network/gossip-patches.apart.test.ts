// Goal: gossip reaches a peer that requests a lot, and is not blocked by silent peers. Our patches
// filter what the library would forward, and remember what it would forget about a peer.
// Method: real hosts on loopback, and the library's own scores. Each test uses the unpatched library as
// a control.
import { type GossipSub, gossipsub } from '@chainsafe/libp2p-gossipsub';
import type { PeerId } from '@libp2p/interface';
import { afterEach, expect, test, vi } from 'vitest';
import { gossipOptions, wrapMessage } from '../../../../node/validator/network/gossip/gossip.ts';
import { gossipFrameBytesMax } from '../../../../node/validator/network/limits.ts';
import { screenGossip } from '../../../../node/validator/network/patches/gossip-incoming.ts';
import type {
  GossipInternals,
  RawMessage,
} from '../../../../node/validator/network/patches/gossip-internals.ts';
import { repairGossip } from '../../../../node/validator/network/patches/gossip-repairs.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { eventually, listen } from '../interfaces/network.ts';
import { addressOf, bare, names, ours } from './hosts.ts';

const topic = names.topic('jobs');

/** Further library internals that these tests use. */
type Inside = GossipInternals & {
  readonly mcache: {
    put: (id: { msgId: Uint8Array; msgIdStr: string }, message: RawMessage, valid: boolean) => void;
  };
  readonly msgIdToStrFn: (id: Uint8Array) => string;
  readonly handleReceivedRpc: (from: PeerId, frame: unknown) => Promise<void>;
  readonly score: {
    readonly deliverMessage: (peer: string, id: string, topic: string) => void;
    readonly rejectInvalidMessage: (peer: string, topic: string) => void;
  };
};

const insideOf = (pubsub: GossipSub): Inside => pubsub as unknown as Inside;
const repair = (inside: Inside): void => repairGossip(inside);
const leave = (): void => undefined;

afterEach(() => vi.useRealTimers());

test('a peer that requests more than one frame of messages gets them all and stays in the mesh', async () => {
  const count = Math.ceil(gossipFrameBytesMax / 60_000) + 1;
  const ask = async (prepare: (inside: Inside) => void) => {
    const asker = await ours('asker');
    const { heard, handlers } = listen(asker);
    await asker.start(handlers);
    const giver = await bare();
    const inside = insideOf(giver.services.pubsub);
    prepare(inside);
    const { remotePeer } = await giver.dial(addressOf(asker));
    const gossips = (): boolean => asker.mesh('jobs').includes(giver.peerId.toString());
    await eventually('they gossip', () => gossips() && inside.streamsOutbound.size > 0);
    const ids = Array.from({ length: count }, (_, i) => {
      const id = Uint8Array.of(i);
      const data = wrapMessage(0, new Uint8Array(60_000).fill(i));
      inside.mcache.put({ msgId: id, msgIdStr: inside.msgIdToStrFn(id) }, { topic, data }, true);
      return id;
    });
    const control = { iwant: [{ messageIDs: ids }] };
    await inside.handleReceivedRpc(remotePeer, { subscriptions: [], messages: [], control });
    return { heard, gossips };
  };
  const { heard, gossips } = await ask(repair);
  await eventually('all have come', () => heard.length === count);
  expect(gossips()).toBe(true);
  const twin = await ask(leave);
  await eventually('the gossip has ended', () => !twin.gossips());
  expect(twin.heard).toEqual([]);
});

test('a message is cached without its frame, and rejected if it has an author', async () => {
  const pass = async (fields: Partial<RawMessage>) => {
    const [sender, relay, hearer] = [await bare(), await bare(), await bare()];
    const [from, inside, to] = [sender, relay, hearer].map((host) =>
      insideOf(host.services.pubsub),
    ) as [Inside, Inside, Inside];
    screenGossip(inside, {
      spend: () => true,
      directTopic: 'direct',
      takeDirectFrame: leave,
      isExcessReplay: () => false,
    });
    const kept: RawMessage[] = [];
    const put = inside.mcache.put.bind(inside.mcache);
    inside.mcache.put = (id, message, valid) => {
      kept.push(message);
      put(id, message, valid);
    };
    const rejected = vi.spyOn(inside.score, 'rejectInvalidMessage');
    const heard: RawMessage[] = [];
    to.handleReceivedMessage = async (_, message) => void heard.push(message);
    await hearer.dial(relay.getMultiaddrs());
    await sender.dial(relay.getMultiaddrs());
    const relayId = relay.peerId.toString();
    const isReady = (): boolean =>
      from.streamsOutbound.has(relayId) &&
      inside.getMeshPeers(topic).includes(hearer.peerId.toString());
    await eventually('all gossip', isReady);
    const data = wrapMessage(0, utf8('one'));
    const messages = [
      { topic, data, ...fields },
      { topic: 'unknown', data: new Uint8Array(1_900_000) },
    ];
    from.sendRpc(relayId, { subscriptions: [], messages });
    await eventually('it has arrived', () => heard.length + rejected.mock.calls.length > 0);
    return { data, heard, kept, rejectedCount: rejected.mock.calls.length };
  };
  const { data, heard, kept, rejectedCount } = await pass({});
  expect(Buffer.compare(heard[0]!.data!, data)).toBe(0);
  expect([kept[0]!.data!.buffer.byteLength, rejectedCount]).toEqual([data.length, 0]);
  expect(await pass({ from: Uint8Array.of(1) })).toMatchObject({ heard: [], rejectedCount: 1 });
});

test('incoming gossip is checked in order, and a failed check ends it', async () => {
  const from = { toString: () => 'peer' } as PeerId;
  const stepsOf = async (name: string, { budget = 9, isReplay = false, sender = 'peer' } = {}) => {
    const steps: string[] = [];
    const inside = {
      streamsInbound: new Map([[sender, {}]]),
      pipePeerReadStream: leave,
      handleReceivedRpc: async (peer: PeerId, { messages }: { messages: RawMessage[] }) =>
        inside.handleReceivedMessage(peer, messages[0]!),
      handleReceivedMessage: async () => void steps.push('library'),
    } as unknown as GossipInternals;
    screenGossip(inside, {
      spend: () => steps.push('budget') <= budget,
      directTopic: 'direct',
      takeDirectFrame: () => void steps.push('direct'),
      isExcessReplay: () => steps.push('replay') > 0 && isReplay,
    });
    await inside.handleReceivedRpc(from, { subscriptions: [], messages: [{ topic: name }] });
    return steps.join(' ');
  };
  expect(await stepsOf(topic)).toBe('budget budget replay library');
  expect(await stepsOf(topic, { isReplay: true })).toBe('budget budget replay');
  expect(await stepsOf('direct', { isReplay: true })).toBe('budget budget direct');
  expect(await stepsOf('direct', { budget: 1 })).toBe('budget budget');
  expect(await stepsOf(topic, { budget: 0 })).toBe('budget');
  expect(await stepsOf(topic, { sender: 'another' })).toBe('');
});

test('a peer whose stream never opens does not block other peers', async () => {
  const meet = async (prepare: (inside: Inside) => void) => {
    const [host, mute, other] = [await bare(), await bare(), await bare()];
    const inside = insideOf(host.services.pubsub);
    const open = inside.createOutboundStream.bind(inside);
    let waiting = false;
    inside.createOutboundStream = async (peer, connection) => {
      if (!peer.equals(mute.peerId)) return open(peer, connection);
      waiting = true;
      return new Promise(() => undefined);
    };
    prepare(inside);
    await host.dial(mute.getMultiaddrs());
    await eventually('the mute one is waited for', () => waiting);
    await host.dial(other.getMultiaddrs());
    const subscribed = (): boolean =>
      host.services.pubsub.getSubscribers(topic).some((peer) => peer.equals(other.peerId));
    await eventually('the other one has said what it listens to', subscribed);
    return (): boolean => inside.streamsOutbound.has(other.peerId.toString());
  };
  await eventually('the other one is told things', await meet(repair));
  expect((await meet(leave))()).toBe(false);
});

test('a bad score recovers with time, not by reconnecting', () => {
  vi.useFakeTimers({ toFake: ['Date'] });
  const scoreAfter = (prepare: (inside: Inside) => void, awayMs: number): number => {
    const logger = {
      forComponent: () => Object.assign(() => undefined, { error: () => undefined }),
    };
    const inside = insideOf(gossipsub(gossipOptions(names))({ logger } as never) as GossipSub);
    prepare(inside);
    const { score } = inside;
    score.addPeer('x');
    score.deliverMessage('x', 'a good one', topic);
    expect(inside.getScore('x')).toBeGreaterThan(0);
    for (let i = 0; i < 6; i++) score.rejectInvalidMessage('x', topic);
    score.removePeer('x');
    vi.setSystemTime(Date.now() + awayMs);
    score.addPeer('x');
    return inside.getScore('x');
  };
  expect(scoreAfter(repair, 2_000)).toBeCloseTo(-20 * (6 * 0.99 ** 2) ** 2);
  expect(scoreAfter(repair, 60_000)).toBeCloseTo(-20 * (6 * 0.99 ** 60) ** 2);
  expect(scoreAfter(leave, 2_000)).toBe(0);
});
