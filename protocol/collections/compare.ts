/** Finds a peer's missing entries in few round trips, by version vector or by many regions at once. */
import { mark } from '../assert.ts';
import { hex } from '../bytes.ts';
import { hash } from '../crypto/hash.ts';
import {
  type CollectionHead,
  type CollectionScope,
  headOf,
  toSealedEntries,
} from './collection.ts';
import { weightOf } from './entry.ts';
import {
  comparedCountMax,
  type PeerMessage,
  type PeerMessageOf,
  sentCountMax,
  sentWeightMax,
} from './message.ts';
import {
  type RecordDraft,
  type RecordWork,
  type RegionSummary,
  regionNamesMax,
} from './records.ts';
import { entriesOf, namesIn, type Region, regionAt } from './regions.ts';
import type { HeldEntry } from './seal.ts';

/**
 * At these counts a reply stops descending, so that the rest of the answer still fits in the message.
 */
const replyCountMax = { parts: 1_024, lists: 128 };

/** A region in which the other peer's content differs, and how many more names that peer has there. */
export type DifferingRegion = {
  readonly prefix: string;
  readonly own: Region;
  readonly surplus: number;
};

/**
 * A small collection fits in one message, so reading all of it for a vector costs no more than an `ask`.
 */
const isSmall = ({ root, bytes }: CollectionHead): boolean =>
  root.count <= sentCountMax && bytes <= sentWeightMax;

/**
 * Fingerprints can be short, because a new salt for each request stops writers from crafting collisions.
 */
const fingerprint = (salt: Uint8Array, of: Uint8Array | string): string =>
  hex(hash('region', 2, salt, of).subarray(0, 8));

/**
 * A vector confuses authors that share an incarnation, but comparing the roots detects the difference.
 */
const incarnationOf = ({ author }: HeldEntry): string => author.slice(64);

function* allEntries(draft: RecordDraft): RecordWork<HeldEntry[]> {
  return yield* entriesOf(draft, yield* namesIn(draft, yield* regionAt(draft, '')));
}

/** The first request to a peer whose root differs. */
export function* firstRequest(scope: CollectionScope): RecordWork<PeerMessage> {
  mark('P30');
  const { draft } = scope;
  const head = yield* headOf(scope);
  if (head.root.count === 0 || !isSmall(head)) {
    const own = yield* regionAt(draft, '');
    return (yield* comparisonsOf(scope, [{ prefix: '', own, surplus: 0 }]))[0]!;
  }
  const stamps = new Map<string, number>();
  for (const entry of yield* allEntries(draft))
    stamps.set(incarnationOf(entry), Math.max(stamps.get(incarnationOf(entry)) ?? 0, entry.stamp));
  return {
    kind: 'vector',
    latest: [...stamps].map(([incarnation, stamp]) => ({ incarnation, stamp })),
  };
}

/**
 * Replies with the newer entries and the root, because a vector does not reveal a lost entry or a fork.
 */
export function* answerVector(
  scope: CollectionScope,
  { latest }: PeerMessageOf<'vector'>,
): RecordWork<PeerMessage> {
  mark('P31');
  const head = yield* headOf(scope);
  const stamps = new Map(latest.map(({ incarnation, stamp }) => [incarnation, stamp]));
  const newer = (isSmall(head) ? yield* allEntries(scope.draft) : []).filter(
    (entry) => entry.stamp > (stamps.get(incarnationOf(entry)) ?? -1),
  );
  const sealed = yield* toSealedEntries(scope.draft, newer);
  return { kind: 'differences', sealed, parts: [head.root], lists: [] };
}

/**
 * Builds requests for the regions, each with as many regions as one reply is likely to have room for.
 */
export function* comparisonsOf(
  { draft, nonce }: CollectionScope,
  differing: readonly DifferingRegion[],
): RecordWork<PeerMessage[]> {
  const requests: PeerMessage[] = [];
  let regions: PeerMessageOf<'compare'>['regions'][number][] = [];
  let salt: Uint8Array = new Uint8Array();
  let capacity: number = 0;
  for (let { prefix, own, surplus } of differing) {
    const expected = Math.max(surplus, sentCountMax / comparedCountMax);
    if (expected > capacity) {
      [regions, salt, capacity] = [[], nonce(), sentCountMax];
      requests.push({ kind: 'compare', salt, regions });
    }
    capacity -= expected;
    while (own.kind === 'parts' && own.parts.length === 1)
      own = yield* regionAt(draft, own.parts[0]!.prefix);
    const held =
      own.kind === 'names'
        ? own.names.map(({ name }) => name)
        : own.parts.map(({ digest }) => digest);
    const known = held.map((one) => fingerprint(salt, one));
    regions.push({ prefix, isList: own.kind === 'names', known });
  }
  return requests;
}

/** Answers a comparison. The request descends one level of the trie, and the reply descends another. */
export function* answerComparison(
  draft: RecordDraft,
  { salt, regions }: PeerMessageOf<'compare'>,
): RecordWork<PeerMessage> {
  mark('P32');
  const entries: HeldEntry[] = [];
  const parts: RegionSummary[] = [];
  const lists: { prefix: string; names: string[] }[] = [];
  let capacity = { count: sentCountMax, weight: sentWeightMax };
  for (const { prefix: asked, isList, known } of regions) {
    const isNew = (one: Uint8Array | string): boolean =>
      known.length === 0 || !known.includes(fingerprint(salt, one));
    const describe = function* (prefix: string, isFirst: boolean): RecordWork<void> {
      const region = yield* regionAt(draft, prefix);
      if (region.kind === 'parts') {
        for (const part of region.parts.filter(({ digest }) => isNew(digest))) {
          const hasRoom = parts.length < replyCountMax.parts && lists.length < replyCountMax.lists;
          // For a few names, the part is smaller than the list, and reaches the entries in as many round
          // trips.
          const isWorth = isList
            ? part.count <= capacity.count
            : isFirst && part.count > regionNamesMax;
          if (region.parts.length === 1) yield* describe(part.prefix, isFirst);
          else if (hasRoom && isWorth) yield* describe(part.prefix, false);
          else parts.push(part);
        }
        return;
      }
      const names = region.names.filter(({ name }) => isNew(name));
      if (names.length === 0) return;
      if (isList && names.length <= capacity.count) {
        const lacking = yield* entriesOf(draft, names);
        capacity = {
          count: capacity.count - lacking.length,
          weight: capacity.weight - weightOf(lacking),
        };
        if (capacity.weight >= 0) return void entries.push(...lacking);
        capacity.count = 0;
      }
      lists.push({ prefix, names: names.map(({ name }) => name) });
    };
    yield* describe(asked, true);
  }
  return { kind: 'differences', sealed: yield* toSealedEntries(draft, entries), parts, lists };
}
