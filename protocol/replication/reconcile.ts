/** Reconciliation: a peer fetches what it lacks, region by region. Any message may be lost or doubled. */
import { mark } from '../assert.ts';
import { hex, sameBytes } from '../brand.ts';
import {
  authorOf,
  type CollectionScope,
  headOf,
  sealedOf,
  type TakenEntries,
  takeEntries,
} from './collection.ts';
import { weightOf } from './entry.ts';
import { type PeerMessage, sentCountMax, sentWeightMax } from './message.ts';
import { type RecordDraft, type RecordWork, regionNamesMax } from './records.ts';
import { type NameAndKey, namesIn, partOf, regionAt } from './regions.ts';
import type { HeldEntry } from './seal.ts';

/** Of the requests without a reply, in entries of the longest kind: the other peer has to buffer their replies. */
const openCostMax = 256;
/** Prefixes and names. Regions are walked depth first, so an honest peer causes fewer. */
const waitingSizeMax = 32_768;

const sizeOf = (request: PeerMessage): number =>
  request.kind === 'want' ? request.names.length : 1;
const costOf = (request: PeerMessage): number =>
  request.kind === 'ask' && request.hasNone ? regionNamesMax : sizeOf(request);

/** The requests to one peer. Losing them costs only time. */
export class PullQueue {
  readonly #waiting: PeerMessage[] = [];
  #waitingSize = 0;
  /** The costs of those that were sent, oldest first. */
  #open: number[] = [];
  #next: PeerMessage | null = null;

  /** Starts a walk with this request, after the current walk; null calls that off. */
  start(request: PeerMessage | null): PeerMessage[] {
    this.#next = request;
    return this.#due();
  }

  replied(further: readonly PeerMessage[]): PeerMessage[] {
    this.#open.shift();
    if (this.#waitingSize < waitingSizeMax) for (const one of further.toReversed()) this.#wait(one);
    return this.#due();
  }

  /** Takes the open requests as lost. */
  timedOut(): PeerMessage[] {
    this.#open = [];
    return this.#due();
  }

  #wait(request: PeerMessage): void {
    this.#waiting.push(request);
    this.#waitingSize += sizeOf(request);
  }

  #due(): PeerMessage[] {
    if (this.#next !== null && this.#open.length + this.#waiting.length === 0) {
      this.#wait(this.#next);
      this.#next = null;
    }
    const due: PeerMessage[] = [];
    let cost = this.#open.reduce((sum, one) => sum + one, 0);
    while (cost < openCostMax && this.#waiting.length > 0) {
      const request = this.#waiting.pop()!;
      this.#waitingSize -= sizeOf(request);
      this.#open.push(costOf(request));
      cost += costOf(request);
      due.push(request);
    }
    return due;
  }
}

export function* helloOf(
  scope: CollectionScope,
  wantsHello: boolean,
): RecordWork<Extract<PeerMessage, { kind: 'hello' }>> {
  const head = yield* headOf(scope);
  return { kind: 'hello', root: head.root.digest, author: hex(authorOf(scope, head)), wantsHello };
}

/** Messages that tell of new entries. */
export function* newsOf(
  draft: RecordDraft,
  entries: readonly HeldEntry[],
): RecordWork<PeerMessage[]> {
  if (entries.length === 0) return [];
  if (entries.length <= sentCountMax && weightOf(entries) <= sentWeightMax)
    return [{ kind: 'news', sealed: yield* sealedOf(draft, entries) }];
  const first = entries.length > sentCountMax ? sentCountMax : entries.length >> 1;
  return [
    ...(yield* newsOf(draft, entries.slice(0, first))),
    ...(yield* newsOf(draft, entries.slice(first))),
  ];
}

export type PeerAnswer = Partial<TakenEntries> & {
  /** For the sender, and for all other peers, once the transaction is stored. */
  readonly back: readonly PeerMessage[];
  readonly onward?: readonly PeerMessage[];
};

export function* answerPeer(
  scope: CollectionScope,
  pull: PullQueue,
  message: PeerMessage,
): RecordWork<PeerAnswer> {
  const { draft } = scope;
  switch (message.kind) {
    case 'hello': {
      mark('P11');
      const { root } = yield* headOf(scope);
      const isEqual = sameBytes(root.digest, message.root);
      const back = pull.start(
        isEqual ? null : { kind: 'ask', prefix: '', hasNone: root.count === 0 },
      );
      if (message.wantsHello) back.push(yield* helloOf(scope, false));
      return { back };
    }
    case 'ask':
      return { back: [yield* describe(draft, message.prefix, message.hasNone)] };
    case 'want': {
      const entries = yield* entriesOf(draft, yield* heldOf(draft, message));
      return { back: [{ kind: 'entries', sealed: yield* sealedOf(draft, entries) }] };
    }
    case 'parts': {
      const further: PeerMessage[] = [];
      for (const { prefix, digest } of message.parts) {
        const own = partOf(prefix, yield* regionAt(draft, prefix));
        if (!sameBytes(own.digest, digest))
          further.push({ kind: 'ask', prefix, hasNone: own.count === 0 });
      }
      return { back: pull.replied(further) };
    }
    case 'names': {
      const held = (yield* heldOf(draft, message)).map(({ name }) => name);
      const names = message.names.filter((name) => !held.includes(name));
      return {
        back: pull.replied(names.length === 0 ? [] : [{ ...message, kind: 'want', names }]),
      };
    }
    case 'entries':
    case 'news': {
      mark('P13');
      const taken = yield* takeEntries(scope, message.sealed);
      const back = message.kind === 'entries' ? pull.replied([]) : [];
      if (taken.refusal !== null) back.push({ kind: 'no', ...taken.refusal });
      return { ...taken, back, onward: yield* newsOf(draft, taken.added) };
    }
    case 'no':
    case 'find':
    case 'found':
      return { back: [] };
  }
}

function* describe(draft: RecordDraft, prefix: string, hasNone: boolean): RecordWork<PeerMessage> {
  mark('P12');
  const region = yield* regionAt(draft, prefix);
  if (region.kind === 'parts' && region.parts.length === 1)
    return yield* describe(draft, region.parts[0]!.prefix, hasNone);
  if (hasNone && partOf(prefix, region).count <= sentCountMax) {
    const entries = yield* entriesOf(draft, yield* namesIn(draft, region));
    if (weightOf(entries) <= sentWeightMax)
      return { kind: 'entries', sealed: yield* sealedOf(draft, entries) };
  }
  return region.kind === 'parts'
    ? region
    : { kind: 'names', prefix, names: region.names.map(({ name }) => name) };
}

/** Those of some names with a prefix that are here. */
function* heldOf(
  draft: RecordDraft,
  { prefix, names }: { readonly prefix: string; readonly names: readonly string[] },
): RecordWork<NameAndKey[]> {
  const region = yield* regionAt(draft, prefix);
  if (region.kind === 'names') return region.names.filter(({ name }) => names.includes(name));
  const held: NameAndKey[] = [];
  for (const part of region.parts) {
    const below = names.filter((name) => name.startsWith(part.prefix));
    if (below.length > 0)
      held.push(...(yield* heldOf(draft, { prefix: part.prefix, names: below })));
  }
  return held;
}

function* entriesOf(draft: RecordDraft, names: readonly NameAndKey[]): RecordWork<HeldEntry[]> {
  const wanted = new Set(names.map(({ name }) => name));
  const places = yield* draft.all('place', [...new Set(names.map(({ key }) => key))]);
  return places.flatMap((place) => place!.filter(({ name }) => wanted.has(name)));
}
