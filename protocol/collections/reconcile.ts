/** Reconciliation: a peer fetches missing entries region by region. Any message may be lost or duplicated. */
import { mark } from '../assert.ts';
import { hex, sameBytes } from '../bytes.ts';
import {
  authorOf,
  type CollectionScope,
  headOf,
  type TakenEntries,
  takeEntries,
  toSealedEntries,
} from './collection.ts';
import {
  answerComparison,
  answerVector,
  comparisonsOf,
  type DifferingRegion,
  firstRequest,
} from './compare.ts';
import { weightOf } from './entry.ts';
import { type PeerMessage, type PeerMessageOf, sentCountMax, sentWeightMax } from './message.ts';
import {
  type RecordDraft,
  type RecordWork,
  type RegionSummary,
  regionNamesMax,
} from './records.ts';
import { entriesOf, type NameAndKey, namesIn, partOf, regionAt } from './regions.ts';
import type { HeldEntry } from './seal.ts';

/**
 * Limit on unanswered requests, in maximum-size entries, because the other peer must buffer the replies.
 */
const openCostMax = 256;
/**
 * Limit on queued prefixes and names. Regions are walked depth first, so an honest peer stays below it.
 */
const waitingSizeMax = 32_768;

function sizeOf(request: PeerMessage): number {
  if (request.kind === 'compare') return request.regions.length;
  return request.kind === 'want' ? request.names.length : 1;
}
const costOf = (request: PeerMessage): number =>
  request.kind === 'want' || (request.kind === 'ask' && !request.hasNone)
    ? sizeOf(request)
    : regionNamesMax;

/** The requests to one peer. Losing them costs only time. */
export class PullQueue {
  /** Whether that peer has sent `compareOffer`. */
  canCompare = false;
  readonly #waiting: PeerMessage[] = [];
  #waitingSize = 0;
  /** The costs of the requests in flight, oldest first. */
  #open: number[] = [];
  #next: PeerMessage | null = null;

  /** Schedules a walk that starts with this request after the current walk. Null cancels it. */
  start(request: PeerMessage | null): PeerMessage[] {
    this.#next = request;
    return this.#due();
  }

  /** Whether the next walk will start if the next reply causes no further requests. */
  get isBeforeNext(): boolean {
    return this.#next !== null && this.#open.length === 1 && this.#waiting.length === 0;
  }

  replied(further: readonly PeerMessage[]): PeerMessage[] {
    this.#open.shift();
    if (this.#waitingSize < waitingSizeMax) for (const one of further.toReversed()) this.#wait(one);
    return this.#due();
  }

  /** Treats the requests in flight as lost. */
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
): RecordWork<PeerMessageOf<'hello'>> {
  const head = yield* headOf(scope);
  return { kind: 'hello', root: head.root.digest, author: hex(authorOf(scope, head)), wantsHello };
}

/** Messages that announce new entries. */
export function* announcements(
  draft: RecordDraft,
  entries: readonly HeldEntry[],
): RecordWork<PeerMessage[]> {
  if (entries.length === 0) return [];
  if (entries.length <= sentCountMax && weightOf(entries) <= sentWeightMax)
    return [{ kind: 'news', sealed: yield* toSealedEntries(draft, entries) }];
  const first = entries.length > sentCountMax ? sentCountMax : entries.length >> 1;
  return [
    ...(yield* announcements(draft, entries.slice(0, first))),
    ...(yield* announcements(draft, entries.slice(first))),
  ];
}

type NameList = { readonly prefix: string; readonly names: readonly string[] };

export type PeerAnswer = Partial<TakenEntries> & {
  /** Messages for the sender (`back`) and for all other peers (`onward`), sent after the commit. */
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
      const back = pull.start(isEqual ? null : yield* opening(scope, pull));
      if (message.wantsHello) back.push(yield* helloOf(scope, false));
      return { back };
    }
    case 'ask':
      return { back: [yield* describe(draft, message.prefix, message.hasNone)] };
    case 'want': {
      const entries = yield* entriesOf(draft, yield* heldOf(draft, message));
      return { back: [{ kind: 'entries', sealed: yield* toSealedEntries(draft, entries) }] };
    }
    case 'vector':
      return { back: [yield* answerVector(scope, message)] };
    case 'compare':
      return { back: [yield* answerComparison(draft, message)] };
    case 'parts': {
      const further = (yield* differing(draft, message.parts)).map(
        ({ prefix, own }): PeerMessage => ({
          kind: 'ask',
          prefix,
          hasNone: own.kind === 'names' && own.names.length === 0,
        }),
      );
      return { back: yield* replied(scope, pull, further) };
    }
    case 'names':
      return { back: yield* replied(scope, pull, yield* wantsOf(draft, [message])) };
    case 'differences':
    case 'entries':
    case 'news': {
      mark('P13');
      const taken = yield* takeEntries(scope, message.sealed);
      const further =
        message.kind === 'differences'
          ? [
              ...(yield* wantsOf(draft, message.lists)),
              ...(yield* comparisonsOf(scope, yield* differing(draft, message.parts))),
            ]
          : [];
      const back = message.kind === 'news' ? [] : yield* replied(scope, pull, further);
      if (taken.refusal !== null) back.push({ kind: 'no', ...taken.refusal });
      return { ...taken, back, onward: yield* announcements(draft, taken.added) };
    }
    case 'no':
    case 'find':
    case 'found':
      return { back: [] };
  }
}

function* opening(scope: CollectionScope, pull: PullQueue): RecordWork<PeerMessage> {
  if (pull.canCompare) return yield* firstRequest(scope);
  return { kind: 'ask', prefix: '', hasNone: (yield* headOf(scope)).root.count === 0 };
}

/** Refreshes the first request of a waiting walk, or the previous walk's entries would be sent again. */
function* replied(
  scope: CollectionScope,
  pull: PullQueue,
  further: readonly PeerMessage[],
): RecordWork<PeerMessage[]> {
  if (further.length === 0 && pull.isBeforeNext) pull.start(yield* opening(scope, pull));
  return pull.replied(further);
}

function* differing(
  draft: RecordDraft,
  parts: readonly RegionSummary[],
): RecordWork<DifferingRegion[]> {
  const regions: DifferingRegion[] = [];
  for (const { prefix, count, digest } of parts) {
    const own = yield* regionAt(draft, prefix);
    const held = partOf(prefix, own);
    if (!sameBytes(held.digest, digest)) regions.push({ prefix, own, surplus: count - held.count });
  }
  return regions;
}

function* wantsOf(draft: RecordDraft, lists: readonly NameList[]): RecordWork<PeerMessage[]> {
  const wants: PeerMessage[] = [];
  for (const list of lists) {
    const held = (yield* heldOf(draft, list)).map(({ name }) => name);
    const names = list.names.filter((name) => !held.includes(name));
    if (names.length > 0) wants.push({ kind: 'want', prefix: list.prefix, names });
  }
  return wants;
}

function* describe(draft: RecordDraft, prefix: string, hasNone: boolean): RecordWork<PeerMessage> {
  mark('P12');
  const region = yield* regionAt(draft, prefix);
  if (region.kind === 'parts' && region.parts.length === 1)
    return yield* describe(draft, region.parts[0]!.prefix, hasNone);
  if (hasNone && partOf(prefix, region).count <= sentCountMax) {
    const entries = yield* entriesOf(draft, yield* namesIn(draft, region));
    if (weightOf(entries) <= sentWeightMax)
      return { kind: 'entries', sealed: yield* toSealedEntries(draft, entries) };
  }
  return region.kind === 'parts'
    ? region
    : { kind: 'names', prefix, names: region.names.map(({ name }) => name) };
}

/** The listed names that this peer holds. */
function* heldOf(draft: RecordDraft, { prefix, names }: NameList): RecordWork<NameAndKey[]> {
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
