/** One collection on one simulated host: the real replication code, on records in memory. */

import { hex } from '../../../protocol/bytes.ts';
import { type Algebra, guessOf, packValue } from '../../../protocol/collections/algebras.ts';
import {
  type CollectionScope,
  type EntryDraft,
  headOf,
  writeEntries,
} from '../../../protocol/collections/collection.ts';
import { collectionId, isPermanent } from '../../../protocol/collections/entry.ts';
import { CollectionError } from '../../../protocol/collections/error.ts';
import { type PeerMessage, peerFrameCodec } from '../../../protocol/collections/message.ts';
import {
  announcements,
  answerPeer,
  helloOf,
  PullQueue,
} from '../../../protocol/collections/reconcile.ts';
import { RecordDraft, type RecordWork } from '../../../protocol/collections/records.ts';
import { addDraft, putDraft } from '../../../protocol/collections/verbs.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { nativeKeys, nativeSuite, rememberingSuite } from '../../base/crypto.ts';
import { demand } from './error.ts';

/** Like a collection of `anwansi/replicate`, but synchronous. */
export type SimulatedCollection<I = unknown, V = I> = {
  put(key: string, written: I): void;
  add(key: string, written: I): void;
  remove(key: string): void;
  get(key: string): V | undefined;
  /** Equal on hosts that hold the same entries. */
  root(): string;
};

type ReplicaDeps = {
  readonly host: string;
  readonly nowMs: () => number;
  readonly log: (line: string) => void;
  readonly transmit: (to: string, what: string, arrive: () => void) => void;
};

/** Cached, because the runs of a search produce mostly the same signatures. */
const { verify } = rememberingSuite(nativeSuite);
/** The time on the peers' clocks when a simulation starts. */
const firstMs = 1_800_000_000_000;

/** Runs work on records in memory, and stores its changes. */
export function transactOn<T>(
  records: Map<string, unknown>,
  scope: Omit<CollectionScope, 'draft'>,
  work: (scope: CollectionScope) => RecordWork<T>,
): T {
  const draft = new RecordDraft();
  const running = work({ ...scope, draft });
  let step = running.next();
  while (!step.done) step = running.next(step.value.map((key) => records.get(key) ?? null));
  for (const [key, record] of draft.changes)
    if (record === null) records.delete(key);
    else records.set(key, record);
  return step.value;
}

export class SimulatedReplica {
  /** Pending pulls, which are lost in a crash. */
  readonly pulls = new Map<SimulatedReplica, PullQueue>();
  readonly #records = new Map<string, unknown>();
  readonly #deps: ReplicaDeps;
  readonly #all: readonly SimulatedReplica[];
  readonly #scope: Omit<CollectionScope, 'draft' | 'nowMs'>;

  /** @param all - The replicas of the same collection. This replica adds itself to the list. */
  constructor(name: string, algebra: string, all: SimulatedReplica[], deps: ReplicaDeps) {
    const definition = { name, algebra, writers: null, order: null, salt: '' };
    let nonces = 0;
    this.#deps = deps;
    this.#all = all;
    this.#scope = {
      id: collectionId(definition),
      definition,
      verify,
      location: '',
      bytesMax: 2 ** 28,
      signer: nativeKeys(hash('dev', 'simulated peer', deps.host)),
      nonce: () => hash('dev', deps.host, ++nonces).subarray(0, 8),
    };
    all.push(this);
  }

  collection<I, V>(algebra: Algebra<I, V>): SimulatedCollection<I, V> {
    return {
      put: (key, written) => this.#write(putDraft(key, packValue(algebra, algebra.map(written)))),
      add: (key, written) => this.#write(addDraft(algebra, key, written)),
      remove: (key) => this.#write(putDraft(key, null)),
      get: (key) =>
        guessOf(algebra, this.#transact(({ draft }) => draft.get('place', key)) ?? [])?.value,
      root: () => hex(this.#transact(headOf).root.digest),
    };
  }

  /** Sends a hello to the next replica in rotation, and treats pending requests to it as lost. */
  greet(round: number): void {
    const others = this.#all.filter((other) => other !== this);
    const to = others[(round + this.#all.indexOf(this)) % others.length];
    if (to === undefined) return;
    this.#send(to, this.#pull(to).timedOut());
    this.#send(to, [this.#transact((scope) => helloOf(scope, true))]);
  }

  #transact<T>(work: (scope: CollectionScope) => RecordWork<T>): T {
    return transactOn(this.#records, { ...this.#scope, nowMs: firstMs + this.#deps.nowMs() }, work);
  }

  #pull(from: SimulatedReplica): PullQueue {
    const pull = this.pulls.get(from) ?? new PullQueue();
    pull.canCompare = true;
    this.pulls.set(from, pull);
    return pull;
  }

  #write(entryDraft: EntryDraft): void {
    const { key } = entryDraft;
    demand(
      typeof key === 'string' && !isPermanent(key),
      'a key must be a string that does not begin with $',
    );
    const { added, refusals } = this.#transact((scope) => writeEntries(scope, [entryDraft]));
    if (refusals[0]) throw new CollectionError(refusals[0].code, refusals[0].reason);
    for (const { value } of added) this.#deps.log(`writes ${key} = ${value}`);
    this.#spread(this.#transact(({ draft }) => announcements(draft, added)));
  }

  #spread(news: readonly PeerMessage[], from?: SimulatedReplica): void {
    for (const to of this.#all) if (to !== this && to !== from) this.#send(to, news);
  }

  #send(to: SimulatedReplica, messages: readonly PeerMessage[]): void {
    const { id: collection, definition } = this.#scope;
    for (const message of messages) {
      const frame = peerFrameCodec.encode({ version: 1, collection, message });
      this.#deps.transmit(to.#deps.host, `${message.kind} of ${definition.name}`, () =>
        to.#hear(this, peerFrameCodec.decode(frame).message),
      );
    }
  }

  #hear(from: SimulatedReplica, message: PeerMessage): void {
    const answer = this.#transact((scope) => answerPeer(scope, this.#pull(from), message));
    for (const { key, value } of answer.added ?? [])
      this.#deps.log(`learns ${key} = ${value} from ${from.#deps.host}`);
    this.#send(from, answer.back);
    this.#spread(answer.onward ?? [], from);
  }
}
