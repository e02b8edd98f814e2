/**
 * Asks the holders of a table in format 2 which buckets they have.
 *
 * A seat that has voted for a version may have its only honest copy, so it keeps the patch until K + 1
 * holders of every bucket have that version. A node gives up a bucket only once all its holders have it.
 */
import { mark } from '../../../../protocol/assert.ts';
import { type Hex, hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import { StateCursor } from '../../../../protocol/ledger/state.ts';
import type { TableHead } from '../../../../protocol/ledger/tables/store.ts';
import { seatIndex } from '../../../../protocol/replica/epoch.ts';
import { formatOf } from '../../../../protocol/table/encoding/format.ts';
import { sum } from '../../../../protocol/table/messages.ts';
import { bucketIndexOf } from '../../../../protocol/table/trie/path.ts';
import { poll, wait } from '../../../base/async.ts';
import { LostChunk } from '../../../sandbox/trie/chunks.ts';
import {
  type AskSeat,
  type FinalView,
  type FormatKeeping,
  headIn,
  runningScanOf,
  type ShareDeps,
  stateOf,
} from '../keeping.ts';
import { scheduleTables } from '../schedule.ts';
import type { TrieKeeper } from './keeper.ts';
import { holdersOfIndex } from './reader.ts';
import { encodeClaimRequest, readClaim } from './requests.ts';
import type { TrieStore } from './store/trie-store.ts';
import { bucketsQuery } from './store/versions.ts';

/** Milliseconds from a change until its survey, and for which a seat that is behind is asked again. */
const surveyDelayMs = 3_000;
const lagMs = 2_000;
/** A scrub pauses after this many bytes, and reads about 2 MiB per second. */
const scrubPace = { bytes: 128 * 1024, bytesPerMs: 2_048 };
const compactionPauseMs = 500;

export type SurveyDeps = ShareDeps & {
  readonly store: TrieStore;
  readonly keeper: TrieKeeper;
  readonly ask: AskSeat;
  readonly signal: AbortSignal;
};

/** A scrub also compacts the buckets. If nobody has the outline of the head, all rows count as lost. */
export type TrieSurveyor = Pick<FormatKeeping, 'holdings' | 'count' | 'lost' | 'scrub'> & {
  /** Call this when a table of format 2 has changed. */
  readonly look: (table: Uint8Array) => void;
  readonly drained: () => Promise<unknown>;
};

/** For each seat, whether it has each bucket of a version or a later one; null if it does not answer. */
type SeatClaims = readonly (readonly boolean[] | null)[];

function claimsFor(
  { signal }: SurveyDeps,
  ask: AskSeat,
  { rules }: FinalView,
  table: Uint8Array,
  { version }: TableHead,
): Promise<SeatClaims> {
  const claimOf = async (key: Hex) => {
    const untilMs = performance.now() + lagMs;
    const check = async () => {
      const answer = await ask(key, encodeClaimRequest(table));
      if (answer === null) return null;
      const claim = readClaim(answer);
      if (claim !== null && claim.version >= version) return claim.buckets;
      return performance.now() < untilMs ? undefined : [];
    };
    return poll(check, { intervalMs: lagMs / 8, signal });
  };
  return Promise.all(rules.seats.map(({ publicKey }) => claimOf(hex(publicKey))));
}

/** The seats that hold each bucket of the head, and those of them that have it. */
async function survey(deps: SurveyDeps, table: Uint8Array, ask: AskSeat) {
  const { keeper, final } = deps;
  const view = final();
  const head = headIn(view, table);
  const claims = await claimsFor(deps, ask, view, table, head);
  const buckets = holdersOfIndex({ ...head, table }, view.rules).map((holders, bucket) => ({
    holders,
    having: holders.filter((seat) => claims[seat]?.[bucket] === true),
  }));
  const versions = await keeper.versionsOf(table);
  const stubs = versions.get(head.root)?.buckets;
  const share = keeper.share(table);
  const leaving = [...buckets.keys()].filter(
    (bucket) => versions.copies[bucket] !== null && !share.includes(bucket),
  );
  const filled = buckets.filter((_, bucket) => stubs?.[bucket] !== null);
  return { view, claims, buckets, filled, leaving, versions };
}

/** Whether a scan has begun under earlier seats. New holders copy only the head, so they lack its version. */
function hasEarlierScan(view: FinalView, table: Uint8Array): boolean {
  const scan = runningScanOf(view, table);
  const plan = scan && new StateCursor(view.chain.map).job(scan.job)?.plan;
  return plan != null && !sameBytes(plan.seatSetHash, view.rules.seatSet);
}

/** Returns whether this node then keeps nothing but its share. @see spec/protocol/storage.md B42 */
async function release(deps: SurveyDeps, table: Uint8Array): Promise<boolean> {
  const { store, pageStore, keys, final } = deps;
  if (formatOf(headIn(final(), table)) !== 2) return true;
  await store.flush(table, final().chain.header.timeMs);
  const { view, buckets, leaving, versions } = await survey(deps, table, deps.ask);
  const { chain, rules } = view;
  const head = headIn(final(), table);
  // If the seats have changed meanwhile, the answers may have come from former holders.
  if (formatOf(head) !== 2 || !sameBytes(rules.seatSet, final().rules.seatSet)) return false;
  mark('B42');
  const mayHandOver = !hasEarlierScan(final(), table);
  const handedOver = leaving.filter(
    (at) => mayHandOver && buckets[at]!.having.length === buckets[at]!.holders.length,
  );
  if (handedOver.length > 0) versions.release(versions.get(head.root), handedOver);
  const isSafe = buckets.every(({ holders, having }) => 2 * having.length > holders.length);
  if (isSafe) {
    const { timeMs } = chain.header;
    const runMs = stateOf(view).run(table).get()?.timeMs ?? timeMs + 1;
    const nothing = { own: new Set<Hex>(), all: new Set<Hex>() };
    await pageStore.settle(table, { versions: nothing, runMs, timeMs, epoch: rules.epoch });
  }
  const isDone = isSafe && leaving.every((bucket) => versions.copies[bucket] === null);
  if (isDone && seatIndex(rules.seats, keys) === null) await store.drop(table);
  return isDone;
}

async function lostRows(deps: SurveyDeps, table: Uint8Array, ask: AskSeat): Promise<number> {
  const { keeper, final, signal } = deps;
  const view = final();
  const head = headIn(view, table);
  const claims = await claimsFor(deps, ask, view, table, head);
  // A holder can copy a bucket from any seat, and most seats keep all of a small table.
  const isLost = (bucket: number): boolean => !claims.some((claim) => claim?.[bucket]);
  const state = stateOf(view);
  const read = { table, root: head.root, state, signal, fetchTimeoutMs: lagMs };
  const outline = await keeper.open(read, [bucketsQuery]);
  if (outline === null) return head.rows;
  return sum(outline.pieces(bucketsQuery), ({ prefix, rows }) =>
    isLost(bucketIndexOf(prefix)) ? rows : 0,
  );
}

async function scrub(
  { store, keeper, final, signal }: SurveyDeps,
  table: Uint8Array,
): Promise<void> {
  const versions = await keeper.versionsOf(table);
  versions.segments.reopen();
  for (const bucket of versions.copies.keys()) {
    const stub = versions.copies[bucket];
    if (!stub) continue;
    let bytes = 0;
    try {
      for (const length of versions.chunks.verify(stub)) {
        bytes += length;
        if (bytes < scrubPace.bytes) continue;
        await wait(bytes / scrubPace.bytesPerMs, signal);
        bytes = 0;
      }
    } catch (error) {
      if (!(error instanceof LostChunk)) throw error;
      // This does nothing if the copy has only become too old meanwhile.
      versions.distrust(stub);
    }
    await wait(bytes / scrubPace.bytesPerMs, signal);
  }
  // New versions relocate old chunks, so this is only for a table that does not change.
  const { version } = headIn(final(), table);
  while (headIn(final(), table).version === version && (await keeper.compact(table)))
    await wait(compactionPauseMs, signal);
  // Only a restart reads the record of a version, so its loss would go unnoticed until then.
  const latest = versions.get(headIn(final(), table).root);
  if (latest !== null) versions.put(latest.root, latest.buckets);
  await store.flush(table, final().chain.header.timeMs);
}

export function startTrieSurveyor(deps: SurveyDeps): TrieSurveyor {
  const { store, final, signal } = deps;
  const timers = new Map<Hex, NodeJS.Timeout>();
  signal.addEventListener('abort', () => timers.forEach(clearTimeout));
  const work = scheduleTables(deps, (name) => release(deps, unhex(name)!));
  return {
    look: (table) => {
      const name = hex(table);
      if (timers.has(name) || signal.aborted) return;
      const start = (): void => {
        timers.delete(name);
        work.add(name);
      };
      timers.set(name, setTimeout(start, surveyDelayMs));
    },
    holdings: async ({ table, ask }) => {
      const { claims, filled } = await survey(deps, table, ask);
      return claims.map((claim, seat) => ({
        seat,
        due: filled.filter(({ holders }) => holders.includes(seat)).length,
        held: claim && filled.filter(({ having }) => having.includes(seat)).length,
      }));
    },
    count: async ({ table, ask }, census) => {
      await store.flush(table, final().chain.header.timeMs);
      const { filled, leaving } = await survey(deps, table, ask);
      census.underreplicated += filled.filter(
        (one) => one.having.length < one.holders.length,
      ).length;
      census.unavailable += filled.filter(({ having }) => having.length === 0).length;
      census.handingOver += leaving.length;
    },
    lost: ({ table, ask }) => lostRows(deps, table, ask),
    scrub: ({ table }) => scrub(deps, table),
    drained: work.drained,
  };
}
