/** An in-process network with the same guarantees as the real one, and with faults on demand. */
import { abortable, wait } from '../../../node/base/async.ts';
import type { Network, NetworkHandlers, Topic } from '../../../node/base/interfaces.ts';
import { NetworkError } from '../../../node/validator/network/error.ts';
import { requestBytesMax, responseBytesMax } from '../../../node/validator/network/limits.ts';
import { assert } from '../../../protocol/assert.ts';
import { gossipBytesMax } from '../../../protocol/params.ts';

/** The number of seen messages that a member remembers. The oldest are forgotten first. */
const seenCountMax = 65_536;

/** The faults of the in-memory network. The functions are called at each step, so faults can change. */
export type MemoryFaults = {
  /** Whether two members are connected. Must be symmetric. Default: all members are connected. */
  readonly linked?: (a: string, b: string) => boolean;
  /** The delay from one member to another, in milliseconds. */
  readonly delayMs?: (from: string, to: string) => number;
  /** Whether a gossip message is lost in transit. */
  readonly loses?: (from: string, to: string, topic: Topic) => boolean;
  /** Called for each message that was not accepted or not sent. */
  readonly log?: (event: MemoryEvent) => void;
};

export type MemoryEvent = {
  readonly kind: 'ignored' | 'rejected' | 'too-large';
  readonly member: string;
  readonly from: string;
  readonly topic: Topic;
  readonly code: string;
};

export type MemoryNetworks = {
  /** Creates a stopped member. The name is its peer id, and must be unique. */
  readonly create: (name: string) => Network;
};

type Member = {
  readonly name: string;
  /** Null while the member is stopped. */
  handlers: NetworkHandlers | null;
  /** The sequence numbers of the messages that the member has seen. */
  seen: Set<number>;
  /** Aborted when the member stops. */
  stopping: AbortController;
};

type World = Required<MemoryFaults> & {
  readonly members: Map<string, Member>;
  messageCount: number;
};

/** Returns a factory for networks that are connected to each other. */
export function createMemoryNetworks(faults: MemoryFaults = {}): MemoryNetworks {
  const world: World = {
    linked: () => true,
    delayMs: () => 0,
    loses: () => false,
    log: () => undefined,
    ...faults,
    members: new Map(),
    messageCount: 0,
  };
  return { create: (name) => createMember(world, name) };
}

function createMember(world: World, name: string): Network {
  assert(!world.members.has(name), 'a member has a name of its own');
  const member: Member = {
    name,
    handlers: null,
    seen: new Set(),
    stopping: new AbortController(),
  };
  world.members.set(name, member);
  return {
    self: name,
    start: async (handlers) => {
      assert(member.handlers === null, 'a network is started once until it is stopped');
      member.handlers = handlers;
      member.stopping = new AbortController();
    },
    stop: async () => {
      member.handlers = null;
      member.seen = new Set();
      member.stopping.abort();
    },
    publish: (topic, bytes) => publish(world, member, topic, bytes),
    peers: () => peersOf(world, member).map((peer) => peer.name),
    request: (peer, protocol, body, signal, bytesMax = responseBytesMax) =>
      request(world, member, peer, (handlers) => handlers.answer(protocol, body.slice(), name), {
        doing: protocol,
        bytes: body.length,
        answerBytesMax: bytesMax,
        signal,
      }),
  };
}

function connected(world: World, a: Member, b: Member): boolean {
  return a !== b && a.handlers !== null && b.handlers !== null && world.linked(a.name, b.name);
}

function peersOf(world: World, member: Member): Member[] {
  return [...world.members.values()].filter((other) => connected(world, member, other));
}

function publish(world: World, member: Member, topic: Topic, bytes: Uint8Array): void {
  if (member.handlers === null) return;
  if (bytes.length === 0 || bytes.length > gossipBytesMax) {
    const code = 'NETWORK_MESSAGE_TOO_LARGE';
    world.log({ kind: 'too-large', member: member.name, from: member.name, topic, code });
    return;
  }
  world.messageCount += 1;
  see(member, world.messageCount);
  pass(world, member, topic, bytes.slice(), world.messageCount);
}

/** Forwards a message to all peers that have not seen it. */
function pass(world: World, from: Member, topic: Topic, bytes: Uint8Array, message: number): void {
  for (const to of peersOf(world, from)) {
    if (to.seen.has(message) || world.loses(from.name, to.name, topic)) continue;
    const delay = world.delayMs(from.name, to.name);
    setTimeout(() => arrive(world, from, to, topic, bytes, message), delay);
  }
}

function arrive(
  world: World,
  from: Member,
  to: Member,
  topic: Topic,
  bytes: Uint8Array,
  message: number,
): void {
  if (to.handlers === null || !world.linked(from.name, to.name) || to.seen.has(message)) return;
  see(to, message);
  // Each receiver gets its own copy, so that its writes cannot affect other receivers.
  const verdict = to.handlers.judge(topic, bytes.slice(), from.name);
  if (verdict.verdict === 'accept') {
    pass(world, to, topic, bytes, message);
    to.handlers.heard(topic, bytes.slice(), from.name);
    return;
  }
  const kind = verdict.verdict === 'reject' ? 'rejected' : 'ignored';
  world.log({ kind, member: to.name, from: from.name, topic, code: verdict.code });
}

function see(member: Member, message: number): void {
  member.seen.add(message);
  for (const oldest of member.seen) {
    if (member.seen.size <= seenCountMax) break;
    member.seen.delete(oldest);
  }
}

async function request(
  world: World,
  member: Member,
  peer: string,
  answer: (handlers: NetworkHandlers) => Promise<Uint8Array>,
  {
    doing,
    bytes,
    answerBytesMax,
    signal,
  }: { doing: string; bytes: number; answerBytesMax: number; signal: AbortSignal },
): Promise<Uint8Array> {
  if (member.handlers === null) throw new NetworkError({ code: 'NETWORK_STOPPED' });
  if (bytes > requestBytesMax) {
    const bytesMax = requestBytesMax;
    throw new NetworkError({ code: 'NETWORK_TOO_LARGE', peer, what: 'request', bytesMax });
  }
  const late = new NetworkError({ code: 'NETWORK_TIMEOUT', peer, doing });
  if (signal.aborted) throw late;
  const other = world.members.get(peer);
  if (other === undefined || !connected(world, member, other))
    throw new NetworkError({ code: 'NETWORK_PEER_UNKNOWN', peer });
  const exchange = async (): Promise<Uint8Array> => {
    await wait(world.delayMs(member.name, peer));
    if (other.handlers === null || !world.linked(member.name, peer)) throw broken(peer);
    const response = await answer(other.handlers).catch((cause) => refused(peer, reasonOf(cause)));
    if (response.length > responseBytesMax) refused(peer, 'the answer is too long to send');
    if (response.length > answerBytesMax)
      throw new NetworkError({
        code: 'NETWORK_TOO_LARGE',
        peer,
        what: 'response',
        bytesMax: answerBytesMax,
      });
    await wait(world.delayMs(peer, member.name));
    if (!connected(world, member, other)) throw broken(peer);
    return response.slice();
  };
  const inTime = abortable(exchange(), signal, () => late);
  const asked = abortable(inTime, member.stopping.signal, () => {
    return new NetworkError({ code: 'NETWORK_STOPPED' });
  });
  return abortable(asked, other.stopping.signal, () => broken(peer));
}

function reasonOf(cause: unknown): string {
  const { code } = cause as { code?: unknown };
  return typeof code === 'string' ? code : 'it cannot be answered';
}

function refused(peer: string, reason: string): never {
  throw new NetworkError({ code: 'NETWORK_REFUSED', peer, reason });
}

function broken(peer: string): NetworkError {
  return new NetworkError({ code: 'NETWORK_CLOSED', peer, reason: 'the connection was lost' });
}
