/** A hostile peer: its identities, its connections, and what it answers when a validator asks. */
import { createCipheriv, hash } from 'node:crypto';
import { zstdCompressSync } from 'node:zlib';
import { RPC } from '@chainsafe/libp2p-gossipsub/message';
import { generateKeyPairFromSeed, publicKeyToProtobuf } from '@libp2p/crypto/keys';
import type { PrivateKey } from '@libp2p/interface';
import { multiaddr } from '@multiformats/multiaddr';
import type { Topic } from '../../../../node/base/interfaces.ts';
import { responseBytesMax, tickBytes } from '../../../../node/validator/network/limits.ts';
import {
  type NetworkNames,
  networkNames,
  streamProtocols,
  topics,
} from '../../../../node/validator/network/names.ts';
import { type Chance, chance } from '../../../simulation/random.ts';
import {
  type Channel,
  framed,
  gossipProtocol,
  identifyProtocol,
  type Link,
  type MuxedChannel,
  multiplex,
  openSocket,
  type RawSocket,
  secure,
  varint,
} from './link.ts';

export const hostilePeerCount = 16;
/** On a closed network, a hostile guest takes the next of its ids after a ban. */
export const guestIdCount = 15;
const recordedCountMax = 8_192;

export type AttackPlan = {
  readonly seed: number;
  /** The network's id, and the content id of a blob that the validators have, in hexadecimal. */
  readonly network: string;
  readonly blob: string;
  readonly isClosed: boolean;
  /** The validators' ports on loopback. */
  readonly ports: readonly number[];
  readonly durationMs: number;
  /** Only the attacks whose names match are run. */
  readonly only: string;
};

export const identitySeed = (seed: number, peer: number, count: number): Uint8Array =>
  hash('sha256', `hostile ${seed} ${peer} ${count}`, 'buffer');

/** What the peers of one process have in common. */
export type Gang = AttackPlan & {
  /** The port of a server in this process that accepts sockets and never completes a handshake. */
  readonly trapPort: number;
  /** Valid gossip, from the oldest to the newest. */
  readonly recorded: Map<string, { readonly topic: string; readonly payload: Uint8Array }>;
  readonly count: (what: string) => void;
};

export type JoinOptions = {
  /** Uses a new identity, if the network lets it in. */
  readonly isNew?: boolean;
  /** Replaces the answer to identify. */
  readonly onIdentify?: (stream: MuxedChannel) => void;
  /** Never gives credit on the streams that the validator opens. */
  readonly isDeaf?: boolean;
};

export type Joined = Link & { readonly gossip: MuxedChannel };

export type HostilePeer = {
  readonly gang: Gang;
  readonly names: NetworkNames;
  readonly random: Chance;
  readonly pick: <T>(values: readonly T[]) => T;
  readonly bytes: (count: number) => Buffer;
  /** The index of the validator under attack. */
  target: number;
  readonly socket: () => Promise<RawSocket>;
  readonly outsiderKey: () => Promise<PrivateKey>;
  /** A new connection, which the validator has asked to identify itself. */
  readonly connect: (options?: JoinOptions) => Promise<Link>;
  /** A connection that has subscribed to all topics. It is reused while it is open. */
  readonly join: (options?: JoinOptions) => Promise<Joined>;
  /** A valid identify message, with more fields at its end. */
  readonly identity: (more?: readonly Uint8Array[]) => Buffer;
  /** Closes all sockets. */
  readonly leave: () => void;
};

/** A length-delimited protobuf field. */
export const field = (number: number, value: Uint8Array | string): Buffer =>
  Buffer.concat([varint(8 * number + 2), framed(Buffer.from(value))]);

export function gossipFrame(parts: Partial<RPC>): Buffer {
  return framed(RPC.encode({ subscriptions: [], messages: [], ...parts }));
}

export function controlFrame(parts: Partial<RPC.ControlMessage>): Buffer {
  const none = { ihave: [], iwant: [], graft: [], prune: [], idontwant: [] };
  return gossipFrame({ control: { ...none, ...parts } });
}

export const topicWords: readonly string[] = [...topics, 'served', 'direct'];
export const topicName = (names: NetworkNames, word: string): string => names.topic(word as Topic);

export function hostilePeer(gang: Gang, index: number): HostilePeer {
  const network = Buffer.from(gang.network, 'hex');
  const names = networkNames(network);
  const random = chance(gang.seed, `hostile ${index}`);
  const keystream = createCipheriv(
    'aes-256-ctr',
    identitySeed(gang.seed, index, -1),
    Buffer.alloc(16),
  );
  // Half of the peers share the address of the honest nodes.
  const address = index % 4 < 2 ? '127.0.0.1' : `127.0.1.${index}`;
  const sockets = new Set<Channel>();
  const identityCounts = gang.ports.map(() => 0);
  let key: PrivateKey;
  let joined: Joined | null = null;

  const socket = async (): Promise<RawSocket> => {
    const one = await openSocket(gang.ports[peer.target]!, address);
    sockets.add(one);
    one.socket.once('close', () => sockets.delete(one));
    return one;
  };

  const connect = async (options: JoinOptions = {}): Promise<Link> => {
    const { target } = peer;
    if (options.isNew) identityCounts[target]! += 1;
    const count = identityCounts[target]! % (gang.isClosed ? guestIdCount : Infinity);
    const own = await generateKeyPairFromSeed('Ed25519', identitySeed(gang.seed, index, count));
    key = own;
    const plain = await socket();
    try {
      const secured = await secure(plain, { key: own, closed: gang.isClosed ? network : null });
      const { promise, resolve, reject } = Promise.withResolvers<void>();
      const timer = setTimeout(() => reject(new Error('no identify')), 6_000);
      plain.socket.once('close', () => reject(new Error('closed')));
      const link = multiplex(secured, (protocol, stream) => {
        stream.grantsCredit = !options.isDeaf;
        if (protocol === identifyProtocol) {
          key = own;
          (options.onIdentify ?? identify)(stream);
          resolve();
        } else if (protocol.startsWith('/meshsub/')) stream.onFrame = record;
        else stream.onFrame = () => answer(stream);
      });
      await promise.finally(() => clearTimeout(timer));
      gang.count('(connections)');
      return link;
    } catch (error) {
      // The identity may be banned.
      identityCounts[target]! += 1;
      plain.close();
      throw error;
    }
  };

  const identity: HostilePeer['identity'] = (more = []) => {
    const protocols = [
      gossipProtocol,
      identifyProtocol,
      names.discovery,
      `/${names.ping}/ping/1.0.0`,
      ...streamProtocols.flatMap((word) => [names.protocol(word), `${names.protocol(word)}/zstd`]),
    ];
    return Buffer.concat([
      field(1, publicKeyToProtobuf(key.publicKey)),
      field(2, multiaddr(`/ip4/127.0.0.1/tcp/${gang.trapPort}`).bytes),
      ...protocols.map((protocol) => field(3, protocol)),
      ...more,
    ]);
  };
  const identify = (stream: MuxedChannel): void => {
    void stream.write(framed(identity()));
    stream.end();
  };

  const record = (frame: Buffer): void => {
    for (const { topic, data } of RPC.decode(frame).messages) {
      if (data === undefined || names.topicOf(topic) === null) continue;
      const payload = Buffer.from(data.subarray(tickBytes));
      gang.recorded.set(payload.toString('latin1'), { topic, payload });
      if (gang.recorded.size > recordedCountMax)
        gang.recorded.delete(gang.recorded.keys().next().value!);
    }
  };

  const answer = (stream: MuxedChannel): void => {
    const kind = peer.pick(answerKinds);
    gang.count(`answer: ${kind}`);
    void stream.write(answers[kind](peer));
  };

  const peer: HostilePeer = {
    gang,
    names,
    random,
    pick: (values) => values[random.below(values.length)]!,
    bytes: (count) => keystream.update(Buffer.alloc(count)),
    target: 0,
    socket,
    outsiderKey: () => generateKeyPairFromSeed('Ed25519', peer.bytes(32)),
    connect,
    identity,
    join: async (options) => {
      if (joined?.isOpen() && joined.gossip.isOpen()) return joined;
      const link = joined?.isOpen() ? joined : await connect(options);
      const gossip = await link.open(gossipProtocol);
      const all = topicWords.map((word) => topicName(names, word));
      await gossip.write(
        gossipFrame({ subscriptions: all.map((topic) => ({ topic, subscribe: true })) }),
      );
      await gossip.write(controlFrame({ graft: all.map((topicID) => ({ topicID })) }));
      joined = { ...link, gossip };
      return joined;
    },
    leave: () => {
      joined = null;
      for (const one of sockets) one.close();
    },
  };
  return peer;
}

const bomb = framed(Buffer.concat([Buffer.of(2), zstdCompressSync(Buffer.alloc(64 << 20))]));
const unfinished = Buffer.concat([varint(responseBytesMax), Buffer.alloc(1 << 20)]);

/** The answers to a validator's requests and searches. */
const answers = {
  silent: () => Buffer.alloc(0),
  oversized: () => Buffer.concat([varint(2 ** 27), Buffer.alloc(100_000)]),
  unfinished: () => unfinished,
  repeated: () => Buffer.alloc(1_000, framed(Buffer.of(0))),
  random: ({ bytes, random }) => framed(Buffer.concat([Buffer.of(0), bytes(random.below(200))])),
  compressed: () => bomb,
} satisfies Record<string, (peer: HostilePeer) => Uint8Array>;

export const answerKinds = Object.keys(answers) as (keyof typeof answers)[];
