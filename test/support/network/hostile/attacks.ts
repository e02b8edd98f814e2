/**
 * The attacks of hostile peers.
 *
 * Each *shape* of a frame is sent on each *layer*. The other attacks follow the rules of a protocol,
 * but ask for too much. An attack is called again and again until its time is over.
 */
import { multiaddr } from '@multiformats/multiaddr';
import { wait } from '../../../../node/base/async.ts';
import type { StreamProtocol } from '../../../../node/base/interfaces.ts';
import { blobRequestCodec } from '../../../../node/validator/network/fetch/blob-codec.ts';
import { messageId } from '../../../../node/validator/network/gossip/gossip.ts';
import {
  controlCountMax,
  gossipFrameBytesMax,
  heldBytesMax,
  requestBytesMax,
  tickBytes,
} from '../../../../node/validator/network/limits.ts';
import { streamProtocols } from '../../../../node/validator/network/names.ts';
import { seatRequest } from '../../../../node/validator/tables/page-store/requests.ts';
import type { Cid } from '../../../../protocol/merkle/blob.ts';
import { directCodec } from '../../../../protocol/replica/routes.ts';
import { syncRequestCodec } from '../../../../protocol/replica/wire.ts';
import { snapshotRequestCodec } from '../../../../protocol/snapshot/wire.ts';
import { laneMessageKinds, laneMessages } from './lane-messages.ts';
import {
  type Channel,
  encrypterName,
  flag,
  framed,
  frameType,
  gossipProtocol,
  identifyProtocol,
  line,
  type MuxedChannel,
  multistream,
  secure,
  varint,
  yamuxHeader,
} from './link.ts';
import {
  controlFrame,
  field,
  gossipFrame,
  type HostilePeer,
  topicName,
  topicWords,
} from './peer.ts';

export type Turn = {
  readonly isOver: () => boolean;
  /** Writes to a channel, and counts the attack as sent. */
  readonly send: (channel: Channel, bytes: Uint8Array, pieceBytes?: number) => Promise<void>;
};

export type Attack = {
  readonly name: string;
  /** Lasting attacks have peers of their own. The others take turns. */
  readonly group: 'replay' | 'crowd' | 'excess' | 'turns';
  readonly durationMs: number;
  readonly run: (peer: HostilePeer, turn: Turn) => Promise<void>;
};

const times = <T>(count: number, make: (at: number) => T): T[] =>
  Array.from({ length: count }, (_, at) => make(at));
const filler = Buffer.alloc(256 * 1024, 1);

async function flood(turn: Turn, channel: Channel, next: () => Uint8Array, pieceBytes?: number) {
  while (channel.isOpen() && !turn.isOver()) await turn.send(channel, next(), pieceBytes);
}

// Every shape of a frame on every layer.

type Layer = {
  readonly open: (peer: HostilePeer) => Promise<Channel>;
  /** What announces a frame of this length. */
  readonly prefix: (length: number) => Uint8Array;
  /** The longest frame that the layer allows. */
  readonly bytesMax: number;
  /** A frame with its prefix, which is valid as far as the layer's framing goes. */
  readonly sample: (peer: HostilePeer) => Uint8Array;
};

const noisePrefix = (length: number): Buffer =>
  Buffer.of(Math.min(length >>> 8, 255), length & 255);
const noiseFraming = {
  prefix: noisePrefix,
  bytesMax: 65_535,
  sample: ({ bytes }: HostilePeer) => Buffer.concat([noisePrefix(32), bytes(32)]),
};
const negotiation = { prefix: varint, bytesMax: 1_024 };
const ping = yamuxHeader(frameType.ping, flag.syn, 0, 7);

async function after<C extends Channel>(opening: Promise<C>, ...first: Uint8Array[]): Promise<C> {
  const channel = await opening;
  await channel.write(Buffer.concat(first));
  return channel;
}

function onStream(
  protocol: (peer: HostilePeer) => string,
  bytesMax: number,
  sample: Layer['sample'],
): Layer {
  const open = async (peer: HostilePeer) => (await peer.join()).open(protocol(peer));
  return { open, prefix: varint, bytesMax, sample };
}

const pingProtocol = ({ names }: HostilePeer): string => `/${names.ping}/ping/1.0.0`;
/** Kademlia's `FIND_NODE`. */
const findNode = ({ bytes }: HostilePeer): Buffer =>
  framed(Buffer.concat([Buffer.of(8, 4), field(2, bytes(32))]));

/** Requests that cost the validator much, where a stranger can make one. */
function request(word: StreamProtocol, peer: HostilePeer): Uint8Array {
  const { random, bytes, pick, gang } = peer;
  const height = 1 + random.below(200);
  if (word === 'sync') return syncRequestCodec.encode({ kind: 'final', from: height });
  if (word === 'snapshot')
    return snapshotRequestCodec.encode(
      random.percent(50)
        ? { kind: 'history', height }
        : { kind: 'manifest', height, block: null, offset: 0 },
    );
  if (word !== 'blob') return bytes(32);
  const cid = new Uint8Array(Buffer.from(gang.blob, 'hex')) as Cid;
  const block = blobRequestCodec.encode({ kind: 'block', cid, index: random.below(4) });
  const inventedPeers = () => `\x01${times(256, () => bytes(26).toString('hex')).join(' ')}`;
  return pick([() => block, () => block, () => seatRequest, () => Buffer.from(inventedPeers())])();
}

const requestProtocols = streamProtocols.flatMap((word) =>
  ['', '/zstd'].map((suffix) => ({
    word,
    name: word + suffix,
    protocol: ({ names }: HostilePeer) => names.protocol(word) + suffix,
  })),
);

const layers: Readonly<Record<string, Layer>> = {
  socket: { ...negotiation, open: (peer) => peer.socket(), sample: () => multistream },
  multistream: {
    ...negotiation,
    open: (peer) => after(peer.socket(), multistream),
    sample: ({ pick }) => line(pick(['ls', '/unknown'])),
  },
  'Noise handshake': {
    ...noiseFraming,
    open: (peer) => after(peer.socket(), multistream, line(encrypterName(peer.gang.isClosed))),
  },
  // An outsider meets the gate here on a closed network, and Yamux on an open one.
  'after Noise': {
    prefix: varint,
    bytesMax: 512,
    open: async (peer) => {
      const closed = peer.gang.isClosed ? Buffer.from(peer.gang.network, 'hex') : null;
      return secure(await peer.socket(), {
        key: await peer.outsiderKey(),
        closed,
        skipsGate: true,
      });
    },
    sample: ({ bytes }) => framed(bytes(100)),
  },
  Noise: { ...noiseFraming, open: async (peer) => (await peer.connect()).plain },
  Yamux: {
    open: (peer) => peer.connect(),
    prefix: (length) => yamuxHeader(frameType.data, flag.syn, 1, length),
    bytesMax: 256 * 1024,
    sample: () => ping,
  },
  'stream negotiation': {
    ...negotiation,
    open: async (peer) => after((await peer.join()).open(null), multistream),
    sample: ({ pick }) => line(pick(['ls', '/unknown'])),
  },
  'identify answer': {
    prefix: varint,
    bytesMax: 8_192,
    open: async (peer) => {
      const { promise, resolve } = Promise.withResolvers<MuxedChannel>();
      await peer.connect({ onIdentify: resolve });
      return promise;
    },
    sample: ({ bytes }) => framed(field(3, `/${bytes(20).toString('hex')}`)),
  },
  identify: onStream(
    () => identifyProtocol,
    8_192,
    () => framed(field(3, '/unknown')),
  ),
  gossip: onStream(
    () => gossipProtocol,
    gossipFrameBytesMax,
    () => gossipFrame({}),
  ),
  ping: onStream(pingProtocol, 1024 * 1024, ({ bytes }) => bytes(32)),
  Kademlia: onStream(({ names }) => names.discovery, 60_000, findNode),
  ...Object.fromEntries(
    requestProtocols.map(({ word, name, protocol }) => [
      name,
      onStream(protocol, requestBytesMax, (peer) => framed(request(word, peer))),
    ]),
  ),
};

type Shape = (layer: Layer, peer: HostilePeer, turn: Turn) => Promise<void>;

const shapes: Readonly<Record<string, Shape>> = {
  oversized: async ({ open, prefix, bytesMax }, peer, turn) => {
    const channel = await open(peer);
    await turn.send(channel, prefix(peer.pick([bytesMax + 1, 2 ** 27, 2 ** 32 - 1])));
    await flood(turn, channel, () => filler);
  },
  // The channel stays open, so each call adds one.
  unfinished: async ({ open, prefix, bytesMax }, peer, turn) =>
    turn.send(await open(peer), Buffer.concat([prefix(bytesMax), Buffer.alloc(bytesMax - 1)])),
  repeated: async ({ open, sample }, peer, turn) => {
    const frame = sample(peer);
    const copies = Buffer.alloc(frame.length * Math.ceil(20_000 / frame.length), frame);
    await flood(turn, await open(peer), () => copies);
  },
  random: async ({ open, prefix, sample }, peer, turn) => {
    const { bytes, random, pick } = peer;
    const next = (): Uint8Array => {
      const body = bytes(1 + random.below(pick([8, 300, 60_000])));
      const damaged = Buffer.from(sample(peer));
      damaged[random.below(damaged.length)] = random.below(256);
      return pick([body, Buffer.concat([prefix(body.length), body]), damaged]);
    };
    await flood(turn, await open(peer), next);
  },
  'in one-byte pieces': async ({ open, prefix, bytesMax, sample }, peer, turn) => {
    // The pieces of such a frame fit into the budget, so it is completed and decoded.
    const length = Math.min(bytesMax, 100_000);
    const channel = await open(peer);
    if (peer.random.percent(25)) await turn.send(channel, sample(peer), 1);
    await turn.send(channel, prefix(length), 1);
    for (let left = length - 1; left > 0 && channel.isOpen() && !turn.isOver(); left -= 1_000)
      await turn.send(channel, filler.subarray(0, Math.min(left, 1_000)), 1);
    // With the start of another frame behind it, a reader cannot just drop its whole buffer.
    await turn.send(channel, filler.subarray(0, 2));
    await wait(500);
  },
};

// Gossip that is well-formed.

const withTick = ({ bytes }: HostilePeer, payload: Uint8Array): Buffer =>
  Buffer.concat([bytes(tickBytes), payload]);
const anyTopic = ({ names, pick }: HostilePeer): string => topicName(names, pick(topicWords));
const ids = ({ bytes, pick }: HostilePeer, count: number): Buffer[] =>
  pick([() => times(count, () => bytes(32)), () => [bytes(20_000)]])();

/** Some of the recorded messages. Only recent ones are of the current epoch. */
function recorded({ gang, pick }: HostilePeer, count: number) {
  const recent = [...gang.recorded.values()].slice(-pick([64, 1_024, 8_192]));
  return recent.length === 0 ? [] : times(count, () => pick(recent));
}

const entries = <T>(make: () => T): T[] => times(controlCountMax, make);

const gossipFrames: Readonly<Record<string, (peer: HostilePeer) => Uint8Array>> = {
  ...Object.fromEntries(
    [...topicWords, 'unknown'].flatMap((word) =>
      Object.entries({ tiny: [5_000, 12], large: [16, 65_536] }).map(([size, [count, length]]) => [
        `${size} messages on ${word}`,
        ({ names, bytes }: HostilePeer) => {
          const topic = topicName(names, word);
          return gossipFrame({ messages: times(count!, () => ({ topic, data: bytes(length!) })) });
        },
      ]),
    ),
  ),
  subscriptions: (peer) =>
    gossipFrame({
      subscriptions: entries(() => ({ topic: anyTopic(peer), subscribe: peer.random.percent(50) })),
    }),
  IHAVE: (peer) =>
    controlFrame({
      ihave: entries(() => ({ topicID: anyTopic(peer), messageIDs: ids(peer, 70) })),
    }),
  IWANT: (peer) => controlFrame({ iwant: entries(() => ({ messageIDs: ids(peer, 70) })) }),
  'IWANT for known messages': (peer) => {
    const tick = Buffer.alloc(tickBytes);
    tick.writeBigUInt64BE(BigInt(Math.floor(Date.now() / 1_000) - peer.random.below(3)));
    const messageIDs = [...peer.gang.recorded.values()]
      .slice(-500)
      .map(({ topic, payload }) => messageId(topic, Buffer.concat([tick, payload])));
    return controlFrame({ iwant: [{ messageIDs }] });
  },
  IDONTWANT: (peer) => controlFrame({ idontwant: entries(() => ({ messageIDs: ids(peer, 8) })) }),
  GRAFT: (peer) => controlFrame({ graft: entries(() => ({ topicID: anyTopic(peer) })) }),
  PRUNE: (peer) =>
    controlFrame({
      prune: entries(() => ({
        topicID: peer.pick([anyTopic(peer), peer.bytes(500).toString('hex')]),
        backoff: 2 ** 31,
        peers: times(16, () => ({ peerID: peer.bytes(38), signedPeerRecord: peer.bytes(100) })),
      })),
    }),
  'too many control entries': (peer) =>
    controlFrame({ prune: times(5_000, () => ({ topicID: anyTopic(peer), peers: [] })) }),
  'empty messages': () => framed(Buffer.alloc(gossipFrameBytesMax, field(2, ''))),
  'unknown fields': () => framed(Buffer.alloc(gossipFrameBytesMax, field(9, ''))),
  'damaged copies of valid messages': (peer) => {
    const messages = recorded(peer, 100).map(({ topic, payload }) => {
      const data = withTick(peer, payload);
      data[tickBytes + peer.random.below(payload.length)]! ^= 1 + peer.random.below(255);
      return { topic, data };
    });
    return gossipFrame({ messages });
  },
  ...Object.fromEntries(
    laneMessageKinds.flatMap((kind) =>
      [true, false].map((isSigned) => [
        `lane ${kind} ${isSigned ? 'of a faulty seat' : 'with forged signatures'}`,
        (peer: HostilePeer) => {
          const topic = topicName(peer.names, 'statements');
          const payloads = laneMessages(peer, kind, isSigned);
          return gossipFrame({
            messages: payloads.map((payload) => ({ topic, data: withTick(peer, payload) })),
          });
        },
      ]),
    ),
  ),
  'direct routes': ({ names, bytes }) => {
    const messages = times(100, () => ({
      topic: topicName(names, 'direct'),
      data: directCodec.encode({
        kind: 'routes',
        seatSet: new Uint8Array(bytes(32)),
        proof: new Uint8Array(bytes(96)),
        distances: new Uint8Array(bytes(4)),
      }),
    }));
    return gossipFrame({ messages });
  },
  'direct votes': (peer) => {
    const messages = recorded(peer, 100).map(({ payload }) => ({
      topic: topicName(peer.names, 'direct'),
      data: directCodec.encode({
        kind: 'message',
        topic: 'votes',
        to: [0, 1, 2, 3],
        hops: 1,
        bytes: new Uint8Array(payload),
      }),
    }));
    return gossipFrame({ messages });
  },
};

const replay: Attack['run'] = async (peer, turn) => {
  const { gossip } = await peer.join();
  const messages = recorded(peer, 200).map(({ topic, payload }) => ({
    topic,
    data: withTick(peer, payload),
  }));
  if (messages.length > 0) await turn.send(gossip, gossipFrame({ messages }));
  // The rate stays within the budget, because a ban would only interrupt the attack.
  await wait(50);
};

// Valid requests, and peers that never read.

/** Sends requests on many streams at once, each as soon as the last one has been answered. */
function asking(protocol: (peer: HostilePeer) => string, frame: Layer['sample']): Attack['run'] {
  return async (peer, turn) => {
    const link = await peer.join();
    const ask = async (): Promise<void> => {
      const stream = await link.open(protocol(peer));
      do await turn.send(stream, frame(peer));
      while ((await stream.read()) !== null && !turn.isOver());
      stream.close();
    };
    await Promise.allSettled(times(16, ask));
  };
}

/** Asks for large answers, and then either withholds credit, or grants it and leaves the socket unread. */
function hoarding(word: StreamProtocol, readsSocket: boolean): Attack['run'] {
  return async (peer, turn) => {
    const link = await peer.join({ isDeaf: true });
    const streams = await Promise.all(times(30, () => link.open(peer.names.protocol(word))));
    if (!readsSocket) link.plain.socket.pause();
    for (const stream of streams) stream.grantsCredit = false;
    while (link.isOpen() && !turn.isOver()) {
      for (const stream of streams) await turn.send(stream, framed(request(word, peer)));
      await wait(500);
    }
  };
}

const neverReading: Readonly<Record<string, Attack['run']>> = {
  'Yamux pings': async (peer, turn) => {
    const link = await peer.join();
    link.plain.socket.pause();
    await flood(turn, link, () => Buffer.alloc(5_000 * ping.length, ping));
  },
  ping: async (peer, turn) => {
    const stream = await (await peer.join()).open(pingProtocol(peer));
    stream.grantsCredit = false;
    await flood(turn, stream, () => filler);
  },
  gossip: async (peer, turn) => {
    const { gossip } = await peer.join({ isDeaf: true });
    await turn.send(gossip, gossipFrames['IWANT for known messages']!(peer));
    await wait(200);
  },
  'blobs without credit': hoarding('blob', true),
  'blocks without credit': hoarding('sync', true),
  blobs: hoarding('blob', false),
  blocks: hoarding('sync', false),
};

const others: Readonly<Record<string, Attack['run']>> = {
  ...Object.fromEntries(
    requestProtocols.map(({ word, name, protocol }) => [
      `${name}: many requests`,
      asking(protocol, (peer) => framed(request(word, peer))),
    ]),
  ),
  'Kademlia: many requests': asking(({ names }) => names.discovery, findNode),
  'identify answer: many addresses and protocols': async (peer, turn) => {
    const { promise, resolve } = Promise.withResolvers<MuxedChannel>();
    await peer.connect({ onIdentify: resolve });
    const stream = await promise;
    // Nodes have no transport for UDP, so they never dial these.
    const address = () => multiaddr(`/ip4/127.0.0.1/udp/${1 + peer.random.below(65_535)}`).bytes;
    const more = () => [
      ...times(500, () => field(2, address())),
      ...times(50, () => field(3, `/${peer.bytes(8).toString('hex')}`)),
    ];
    await turn.send(stream, Buffer.concat(times(10, () => framed(peer.identity(more())))));
    stream.end();
    await wait(100);
  },
  'Yamux: many streams': async (peer, turn) => {
    const link = await peer.join();
    const flags = peer.pick([flag.syn, flag.syn | flag.reset, flag.syn | flag.fin]);
    const open = () => yamuxHeader(frameType.window, flags, link.newStreamId(), 0);
    await flood(turn, link, () => Buffer.concat(times(1_000, open)));
  },
  'Yamux: random headers': async (peer, turn) => {
    const { below } = peer.random;
    const header = (): Buffer => {
      const type = peer.random.percent(1) ? below(5) : below(2);
      const length = type === frameType.data ? 0 : peer.pick([0, 1, 2 ** 32 - 1]);
      return yamuxHeader(type, below(16), 1 + below(16), length);
    };
    await flood(turn, await peer.join(), header);
  },
  'Yamux: one frame with many gossip frames': async (peer, turn) => {
    const { gossip } = await peer.join();
    // Pieces that arrive in quick succession make the window grow.
    await gossip.write(Buffer.alloc(64), 1);
    const frames = peer.pick([
      () => Buffer.alloc(4 << 20),
      () => Buffer.concat(times(16, () => gossipFrames['tiny messages on served']!(peer))),
    ])();
    await turn.send(gossip, frames, frames.length);
  },
  'Yamux: empty frames': async (peer, turn) => {
    const frame = yamuxHeader(peer.random.below(2), 0, 1, 0);
    await flood(turn, await peer.join(), () => Buffer.alloc(5_000 * frame.length, frame));
  },
};

const crowds: Readonly<Record<string, Attack['run']>> = {
  'silent sockets': async (peer, turn) => {
    for (const socket of await Promise.all(times(10, peer.socket)))
      await turn.send(socket, Buffer.alloc(0));
    await wait(100);
  },
  'connections of one peer': async (peer, turn) => {
    await Promise.allSettled(times(8, async () => turn.send(await peer.connect(), ping)));
  },
  'connections of many peers': async (peer, turn) => {
    const connect = async () => turn.send(await peer.connect({ isNew: true }), ping);
    await Promise.allSettled(times(8, connect));
  },
  'handshakes of outsiders': async (peer, turn) => {
    const socket = await peer.socket();
    const closed = peer.gang.isClosed ? Buffer.from(peer.gang.network, 'hex') : null;
    await turn.send(socket, Buffer.alloc(0));
    await secure(socket, { key: await peer.outsiderKey(), closed }).finally(socket.close);
  },
};

/** Strangers share their time, so these need long to reach a limit. */
const excesses: Readonly<Record<string, Attack['run']>> = {
  'too many bytes': async (peer, turn) => {
    const link = await peer.connect();
    await turn.send(link, yamuxHeader(frameType.data, flag.syn, 1, 2 ** 32 - 1));
    await flood(turn, link, () => filler);
  },
  // The connection stays open, so each call adds one.
  'many peers just within their bytes': async (peer, turn) => {
    const link = await peer.connect({ isNew: true });
    await turn.send(link, yamuxHeader(frameType.data, flag.syn, 1, 2 ** 32 - 1));
    for (let bytes = 0; bytes < 0.8 * heldBytesMax && !turn.isOver(); bytes += filler.length)
      await turn.send(link, filler);
  },
  'too many messages': async (peer, turn) => {
    const frame = controlFrame({ iwant: entries(() => ({ messageIDs: [] })) });
    await flood(turn, (await peer.join()).gossip, () => Buffer.alloc(100 * frame.length, frame));
  },
  'too many streams': async (peer, turn) => {
    const link = await peer.connect();
    const open = () => yamuxHeader(frameType.window, flag.syn | flag.reset, link.newStreamId(), 0);
    await flood(turn, link, () => Buffer.concat(times(1_000, open)));
  },
};

function grouped(
  group: Attack['group'],
  durationMs: number,
  runs: readonly (readonly [string, Attack['run']])[],
): Attack[] {
  return runs.map(([name, run]) => ({ name, group, durationMs, run }));
}

export const attacks: readonly Attack[] = [
  ...grouped('replay', 20_000, [['replay', replay]]),
  ...grouped('excess', 25_000, Object.entries(excesses)),
  ...grouped('crowd', 8_000, Object.entries(crowds)),
  ...grouped(
    'turns',
    8_000,
    Object.entries(neverReading).map(([name, run]) => [`never reading: ${name}`, run]),
  ),
  ...grouped('turns', 1_500, [
    ...Object.entries(others),
    ...Object.entries(layers).flatMap(([name, layer]) =>
      Object.entries(shapes).map(
        ([shape, run]) =>
          [`${name}: ${shape}`, (peer: HostilePeer, turn: Turn) => run(layer, peer, turn)] as const,
      ),
    ),
    ...Object.entries(gossipFrames).map(([name, make]) => {
      const run: Attack['run'] = async (peer, turn) =>
        flood(turn, (await peer.join()).gossip, () => make(peer));
      return [`gossip: ${name}`, run] as const;
    }),
  ]),
];
