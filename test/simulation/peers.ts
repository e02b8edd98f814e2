/** Peers of one collection in virtual time, on a network that loses, duplicates and reorders messages. */
import { transactOn } from '../../node/extras/simulate/replica.ts';
import { concatBytes, hex, sameBytes } from '../../protocol/bytes.ts';
import * as collection from '../../protocol/collections/collection.ts';
import * as cut from '../../protocol/collections/cut.ts';
import { collectionId, type Definition } from '../../protocol/collections/entry.ts';
import { type PeerMessage, peerFrameCodec } from '../../protocol/collections/message.ts';
import * as reconcile from '../../protocol/collections/reconcile.ts';
import type { RecordWork } from '../../protocol/collections/records.ts';
import * as rules from '../../protocol/collections/rules.ts';
import type { HeldEntry } from '../../protocol/collections/seal.ts';
import { sha256, uint64 } from '../../protocol/crypto/hash.ts';
import { type Cut, loadTwin } from './mutant.ts';
import { type Chance, chance } from './random.ts';

export const realCore = { ...collection, ...reconcile, ...cut, ...rules };
export type PeerCore = typeof realCore;

export function coreWithout(one: Cut): Promise<PeerCore> {
  const files = ['collection', 'reconcile', 'cut', 'rules'].map((name) => `collections/${name}.ts`);
  return loadTwin([{ ...one, file: `collections/${one.file}` }], files, ['collections']);
}

/** A fake signature that only binds the key and the message. Real signatures are tested elsewhere. */
const signatureOf = (key: Uint8Array, message: Uint8Array): Uint8Array =>
  concatBytes(sha256(concatBytes(key, message)), new Uint8Array(32));

let nonces = 0;

export class SimulatedPeer {
  records = new Map<string, unknown>();
  location = 'first';
  /** If false, the peer supports only `ask` and `want`, like the first release of collections. */
  canCompare = true;
  skewMs = 0;
  bytesMax = 2 ** 30;
  readonly pulls = new Map<SimulatedPeer, reconcile.PullQueue>();
  readonly refusals: string[] = [];
  key: Uint8Array;
  readonly #world: PeerWorld;

  constructor(world: PeerWorld, index: number) {
    this.#world = world;
    this.key = sha256(uint64(index));
  }

  transact<T>(work: (scope: collection.CollectionScope) => RecordWork<T>): T {
    const { id, definition, nowMs } = this.#world;
    const scope: Omit<collection.CollectionScope, 'draft'> = {
      ...{ id, definition, location: this.location, bytesMax: this.bytesMax },
      signer: { publicKey: this.key, sign: (message) => signatureOf(this.key, message) },
      verify: (key, message, signature) => sameBytes(signatureOf(key, message), signature),
      nonce: () => uint64(++nonces),
      nowMs: nowMs + this.skewMs,
    };
    return transactOn(this.records, scope, work);
  }

  get root(): string {
    return hex(this.transact(this.#world.core.headOf).root.digest);
  }

  at(key: string): readonly HeldEntry[] {
    return (this.records.get(`p${key}`) ?? []) as HeldEntry[];
  }

  get entries(): HeldEntry[] {
    return [...this.records.keys()].flatMap((key) => (key[0] === 'p' ? this.at(key.slice(1)) : []));
  }

  pull(from: SimulatedPeer): reconcile.PullQueue {
    if (!this.pulls.has(from)) this.pulls.set(from, new this.#world.core.PullQueue());
    const pull = this.pulls.get(from)!;
    pull.canCompare = this.canCompare && from.canCompare;
    return pull;
  }
}

type Flight = { atMs: number; from: SimulatedPeer; to: SimulatedPeer; frame: Uint8Array };

export type ExchangeCost = {
  readonly hops: number;
  readonly bytes: number;
  readonly messages: readonly PeerMessage[];
};

export type PeerWeather = { readonly loss: number; readonly doubles: number };

export class PeerWorld {
  readonly core: PeerCore;
  readonly definition: Definition;
  readonly id: Uint8Array;
  readonly peers: readonly SimulatedPeer[];
  readonly chance: Chance;
  /** The percentages of messages that are lost and duplicated. */
  weather: PeerWeather = { loss: 0, doubles: 0 };
  /** Peers reach one another if they share a group. */
  groups: readonly (readonly number[])[];
  nowMs = 1_800_000_000_000;
  readonly sent = { messages: 0, bytes: 0 };
  #flights: Flight[] = [];

  constructor(count: number, seed = 0, core = realCore, terms: Partial<Definition> = {}) {
    nonces = 0;
    this.core = core;
    this.definition = { name: 'w', algebra: 'a', writers: null, order: null, salt: '', ...terms };
    this.id = collectionId(this.definition);
    this.peers = Array.from({ length: count }, (_, index) => new SimulatedPeer(this, index));
    this.groups = [[...this.peers.keys()]];
    this.chance = chance(seed, 'peers');
  }

  neighbours(peer: SimulatedPeer): SimulatedPeer[] {
    const own = this.peers.indexOf(peer);
    const shared = this.groups.filter((group) => group.includes(own));
    return this.peers.filter((_, at) => at !== own && shared.some((group) => group.includes(at)));
  }

  send(from: SimulatedPeer, to: SimulatedPeer, message: PeerMessage): void {
    const { percent, below } = this.chance;
    const copies = percent(this.weather.loss) ? 0 : percent(this.weather.doubles) ? 2 : 1;
    this.sent.messages += 1;
    if (copies === 0) return;
    const frame = peerFrameCodec.encode({ version: 1, collection: this.id, message });
    this.sent.bytes += frame.length;
    for (let copy = 0; copy < copies; copy++)
      this.#flights.push({
        atMs: this.nowMs + 1 + below(percent(5) ? 2_000 : 100),
        from,
        to,
        frame,
      });
  }

  write(peer: SimulatedPeer, drafts: readonly collection.EntryDraft[]): collection.WrittenEntries {
    const written = peer.transact((scope) => this.core.writeEntries(scope, drafts));
    for (const news of peer.transact(({ draft }) => this.core.announcements(draft, written.added)))
      for (const to of this.neighbours(peer)) this.send(peer, to, news);
    return written;
  }

  hear(to: SimulatedPeer, from: SimulatedPeer, message: PeerMessage): void {
    const answer = to.transact((scope) => this.core.answerPeer(scope, to.pull(from), message));
    if (message.kind === 'no') to.refusals.push(`${message.code} ${message.reason}`);
    for (const back of answer.back) this.send(to, from, back);
    for (const news of answer.onward ?? [])
      for (const next of this.neighbours(to)) if (next !== from) this.send(to, next, news);
  }

  greet(from: SimulatedPeer, to: SimulatedPeer): void {
    for (const request of from.pull(to).timedOut()) this.send(from, to, request);
    this.send(
      from,
      to,
      from.transact((scope) => this.core.helloOf(scope, false)),
    );
  }

  /** Delivers the messages that are due within `ms`. No peer sends a hello. */
  run(ms: number): void {
    const untilMs = this.nowMs + ms;
    while (this.#flights.length > 0) {
      const flights = this.#flights;
      let next = 0;
      for (let at = 1; at < flights.length; at++)
        if (flights[at]!.atMs < flights[next]!.atMs) next = at;
      const { atMs, from, to, frame } = flights[next]!;
      if (atMs > untilMs) break;
      flights.splice(next, 1);
      this.nowMs = atMs;
      if (this.neighbours(from).includes(to))
        this.hear(to, from, peerFrameCodec.decode(frame).message);
    }
    this.nowMs = untilMs;
  }

  /**
   * Both peers send a hello, as they do when they connect. In each hop, all messages in flight arrive.
   */
  exchange(a: SimulatedPeer, b: SimulatedPeer): ExchangeCost {
    const { send } = this;
    const flights: [SimulatedPeer, SimulatedPeer, PeerMessage][] = [];
    const cost = { hops: 0, bytes: 0, messages: [] as PeerMessage[] };
    this.send = (...flight) => void flights.push(flight);
    this.greet(a, b);
    this.greet(b, a);
    for (; flights.length > 0 && cost.hops < 1_000; cost.hops++)
      for (const [from, to, message] of flights.splice(0)) {
        const frame = peerFrameCodec.encode({ version: 1, collection: this.id, message });
        cost.bytes += 4 + frame.length;
        cost.messages.push(message);
        this.hear(to, from, message);
      }
    this.send = send;
    return cost;
  }

  /** Each peer sends a hello to a random neighbor, and one second passes. */
  round(): void {
    for (const peer of this.peers) {
      const near = this.neighbours(peer);
      if (near.length > 0) this.greet(peer, near[this.chance.below(near.length)]!);
    }
    this.run(1_000);
  }

  /** The number of rounds until the peers have the same root, or null if they do not after 300 rounds. */
  converge(peers: readonly SimulatedPeer[] = this.peers): number | null {
    for (let rounds = 0; rounds < 300; rounds++, this.round())
      if (new Set(peers.map(({ root }) => root)).size === 1) return rounds;
    return null;
  }
}
