/** The real store and keeper of format 2 for a single seat, whose peers and state are a model in memory. */

import { immediate } from '../../../node/base/async.ts';
import type { HolderAsker } from '../../../node/validator/tables/ask-holders.ts';
import { startTrieKeeper } from '../../../node/validator/tables/trie/keeper.ts';
import { trieReader } from '../../../node/validator/tables/trie/reader.ts';
import { answerTrieRequest } from '../../../node/validator/tables/trie/requests.ts';
import { openTrieStore } from '../../../node/validator/tables/trie/store/trie-store.ts';
import { startTrieSurveyor } from '../../../node/validator/tables/trie/survey.ts';
import { hex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import {
  emptySchedule,
  type ScheduleEntry,
  schedulePlace,
} from '../../../protocol/ledger/tables/schedule-store.ts';
import { type TableHead, tableStore } from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import type { InFormat } from '../../../protocol/table/encoding/rounds.ts';
import type { TableWork } from '../../../protocol/table/host.ts';
import { withChanges } from '../../../protocol/table/trie/changes.ts';
import { ChangeWriter, publishVersion, trieSize } from '../../../protocol/table/trie/patch.ts';
import { inPathOrder } from '../../../protocol/table/trie/path.ts';
import { grains, spanQuery, TrieView } from '../../../protocol/table/trie/view.ts';
import { witnessOf } from '../../../protocol/table/trie/witness.ts';
import { featuresOf } from '../../../protocol/versions.ts';
import { TableWorld } from './world.ts';

const world = new TableWorld();
const table = world.create();
export const loneTable = table;
const created = world.head(table);
const keys = world.keys.seat(0);
const rules = { ...world.rules, seats: [keys], seatSet: hash('dev', 'lone seat') };

const scanningRules = { ...rules, features: featuresOf(8) };

export const linesIn = (view: TrieView): readonly string[] =>
  view.pieces(spanQuery(grains.rows)).map(({ line }) => line!);

/** A table's versions and patches, as the rest of a network has them. */
export class TableHistory {
  readonly views = new Map<string, TrieView>();
  readonly blobs = new Map<string, Uint8Array>();
  view: TrieView;
  head: InFormat<TableHead, 2>;
  scan: ScheduleEntry['scan'] = null;
  servesPatches = true;
  servesRows = true;
  witnessBytes = 0;
  patchRequestCount = 0;

  constructor(separator: string | null = null) {
    this.view = new TrieView(separator, null);
    this.head = { ...created, ...trieSize(separator, null), separator, createdMs: 0 };
  }

  #run<T>(work: TableWork<T>): T {
    for (let next = work.next(); ; ) {
      if (next.done) return next.value;
      const blobs = next.value.kind === 'write' ? next.value.blobs : [];
      for (const blob of blobs) this.blobs.set(hex(blobCid(blob)), blob);
      next = work.next(blobs.map((blob) => blobCid(blob)));
    }
  }

  /** Makes the next version. Null deletes a row. */
  change(rows: Iterable<readonly [string, unknown]>): void {
    const { view, head } = this;
    const changes = [...new Map(rows)]
      .map((row) => ({ path: view.pathOf(row[0]), line: JSON.stringify(row) }))
      .sort(inPathOrder);
    const writer = new ChangeWriter();
    this.#run(writer.add(changes));
    const lists = this.#run(writer.finish());
    this.view = new TrieView(view.separator, withChanges(view.top, changes, view.open));
    const previous = head.patch ?? null;
    const size = this.#run(publishVersion(this.view, { base: head.root, previous, lists }));
    this.head = { ...head, ...size, patch: size.patch ?? previous, version: head.version + 1 };
    this.views.set(hex(size.root), this.view);
  }

  /** Makes the state have a scan of the head, which has ended if it has a result. */
  setScan(result: string | null): void {
    const { root, version } = this.head;
    const request = { key: '_scans/a', digest: table };
    const input = { table, root, ...request, createdMs: 0, timeMs: 0, rules: 8 };
    this.scan = { input, version, job: hash('dev', 'scan'), ...this.scan, result };
    // The keeper's state is cached for each head.
    this.head = { ...this.head };
  }

  get map() {
    const cursor = new StateCursor(world.tip.map);
    tableStore(cursor).head(table).set(this.head);
    if (this.scan !== null) schedulePlace(cursor, table).set({ ...emptySchedule, scan: this.scan });
    return cursor.finish();
  }
}

export type KeeperLimits = { readonly retiredBytesMax?: number; readonly segmentBytes?: number };

export async function loneKeeper(directory: string, history: TableHistory, limits: KeeperLimits) {
  const stopped = new AbortController();
  const { signal } = stopped;
  const counts = { damaged: 0, copied: 0 };
  const failures: unknown[] = [];
  const store = await openTrieStore({
    directory,
    retiredBytesMax: 0,
    segmentBytes: 16_384,
    ...limits,
    damaged: () => void counts.damaged++,
  });
  /** Runs before each answer of a peer. */
  const hooks = { answering: async (): Promise<unknown> => undefined };
  const askHolders: HolderAsker = async (fetch) => {
    const witness: Parameters<typeof answerTrieRequest>[0]['witness'] = async (asked) => {
      await hooks.answering();
      const view = history.servesRows ? history.views.get(hex(asked.root)) : undefined;
      const bytes = view ? witnessOf(view, asked.queries) : null;
      history.witnessBytes += bytes?.length ?? 0;
      return bytes;
    };
    const send = (body: Uint8Array) => answerTrieRequest({ witness } as never, body);
    await fetch.ask(send, { peer: 'peer', signal });
  };
  const pages = async (_: unknown, wanted: readonly { readonly cid: Uint8Array }[]) => {
    history.patchRequestCount++;
    await hooks.answering();
    return wanted.map(({ cid }) => (history.servesPatches && history.blobs.get(hex(cid))) || null);
  };
  let known = { head: history.head, map: history.map };
  const final = () => {
    if (known.head !== history.head) known = { head: history.head, map: history.map };
    return { chain: { ...world.tip, map: known.map }, rules: history.scan ? scanningRules : rules };
  };
  const keeper = startTrieKeeper({
    store,
    reader: trieReader({ askHolders, rules: () => rules as never }),
    supply: { pages },
    keys,
    final,
    failed: (reason: unknown) => failures.push(reason),
    copied: () => void counts.copied++,
    replicatedBytesMax: 0,
    signal,
  } as never);
  const read = (of: TableHistory, root = of.head.root) => {
    const state = tableStore(new StateCursor(of.map));
    return { table, root, state, signal, fetchTimeoutMs: 0 };
  };
  return {
    table,
    store,
    keeper,
    counts,
    hooks,
    read,
    scrub: () =>
      startTrieSurveyor({ store, keeper, final, signal } as never).scrub({ table } as never),
    versions: () => keeper.versionsOf(table),
    timeMs: world.tip.header.timeMs,
    flush: (timeMs = world.tip.header.timeMs) => store.flush(table, timeMs),
    /** Follows the head, and waits for relocation and one attempt to copy what is missing. Returns whether it has all. */
    hold: async (): Promise<boolean> => {
      const hasAll = await keeper.hold(table, history.head);
      if (!hasAll) await immediate();
      await keeper.drained();
      if (failures.length > 0) throw failures[0];
      if (hasAll) return true;
      return keeper.hold(table, history.head).finally(() => immediate().then(keeper.drained));
    },
    /** The rows of a version on this disk; null if any is missing. */
    lines: async (root = history.head.root): Promise<readonly string[] | null> => {
      const versions = await keeper.versionsOf(table);
      const version = versions.get(root);
      const view = version && versions.view(version);
      return view?.gaps([spanQuery(grains.rows)]).length === 0 ? linesIn(view) : null;
    },
    close: async (): Promise<void> => {
      stopped.abort();
      await keeper.drained();
      await store.close();
    },
  };
}

export type LoneKeeper = Awaited<ReturnType<typeof loneKeeper>>;
