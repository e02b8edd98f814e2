/**
 * Holds the requests of watchers until something that they have read changes.
 *
 * A request has the digests of its spans, so the node keeps nothing between requests, and needs no earlier
 * version. One loop for each watched table compares the spans with the latest version. Its work does not depend
 * on how many rows were written, and it skips the versions that pass while it rests.
 */
import { sameBytes } from '../../../protocol/bytes.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { heldMsMax } from '../../api-schema/routes/declaration.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import type { WatchNotice } from '../../api-schema/routes/tables.ts';
import {
  isUnchanged,
  queryOfSpan,
  type WatchRequest,
  watchRequestCodec,
} from '../../api-schema/watched-spans.ts';
import { isSliceOver, nextSlice, wait, withTimeout } from '../../base/async.ts';
import { placesByCaller } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { json, type Route, route } from './route.ts';
import { tableAt } from './table-pages.ts';
import { provided } from './table-trie.ts';

/** Each watcher has one of the server's 4,096 connections, and each span costs a lookup in every comparison. */
export const watchLimits = { watchers: 512, spans: 32_768 };
/** Maximum concurrent uploads of requests. Each buffers its body. */
const uploadCountMax = 128;
/** The spans that share a view of the trie, which keeps all that it has opened in memory. */
const viewSpanCountMax = 1_024;
/** After a comparison, the loop rests this many times as long, so that writers keep most of the thread. */
const rest = { factor: 19, msMax: 2_000 };

type HeldWatcher = WatchRequest & {
  readonly notice: PromiseWithResolvers<WatchNotice>;
  /** The last version in which its spans were compared. */
  compared: number;
};
type WatchedTable = { readonly watchers: Set<HeldWatcher>; readonly wake: () => void };

/** Answers the watchers for which the latest version differs. Returns the milliseconds of its lookups. */
async function compare(
  node: ApiDeps['node'],
  address: string,
  watchers: readonly HeldWatcher[],
  signal: AbortSignal,
): Promise<number> {
  const { table, head } = tableAt(node, address);
  const { version, root } = head;
  const program = head.isDeleted || formatOf(head) !== 2 ? null : head.program;
  const due: { readonly watcher: HeldWatcher; readonly spans: number[] }[] = [];
  // This node may be behind the one that a client has read from.
  for (const watcher of watchers.filter((one) => one.version <= version)) {
    if (program === null || !sameBytes(program, watcher.program))
      watcher.notice.resolve({ program: true, spans: [] });
    else if (watcher.compared < version) due.push({ watcher, spans: [] });
  }
  const lookups = due.flatMap(({ watcher, spans: changed }) =>
    watcher.spans.map((span, at) => ({ span, at, changed })),
  );
  if (lookups.length === 0) return 0;
  const open = (some: typeof lookups) => {
    const asked = { table, root, queries: some.map(({ span }) => queryOfSpan(span)) };
    return provided(asked, node.tables.openTrie(asked, signal));
  };
  // This waits until the node has applied the version, which is not work for watchers.
  await open([]);
  const startMs = performance.now();
  for (let first = 0; first < lookups.length; first += viewSpanCountMax) {
    const some = lookups.slice(first, first + viewSpanCountMax);
    const view = await open(some);
    for (const { span, at, changed } of some) {
      if (isSliceOver()) await nextSlice();
      if (!isUnchanged(view, span)) changed.push(at);
    }
  }
  for (const { watcher, spans } of due) {
    watcher.compared = version;
    if (spans.length > 0) watcher.notice.resolve({ program: false, spans });
  }
  return performance.now() - startMs;
}

/** Starts the loop of a table. It ends when it finds no watchers, and then calls `ended`. */
function watchTable(node: ApiDeps['node'], address: string, ended: () => void): WatchedTable {
  const watchers = new Set<HeldWatcher>();
  let woken = Promise.withResolvers<void>();
  const wake = (): void => woken.resolve();
  const unwatch = node.watch(({ kind }) => kind === 'final' && wake());
  const run = async (): Promise<void> => {
    for (await woken.promise; watchers.size > 0; await woken.promise) {
      woken = Promise.withResolvers();
      const held = [...watchers];
      try {
        const ms = await compare(node, address, held, AbortSignal.timeout(heldMsMax));
        if (ms > 0) await wait(Math.min(rest.factor * ms, rest.msMax));
      } catch (error) {
        for (const { notice } of held) notice.reject(error);
      }
    }
    unwatch();
    ended();
  };
  void run();
  return { watchers, wake };
}

export function watchRoute({ node }: ApiDeps): Route {
  const tables = new Map<string, WatchedTable>();
  const uploads = placesByCaller(uploadCountMax, 'uploads of watchers');
  const taken = { watchers: 0, spans: 0 };
  return route(routes.tableWatch, async ({ params: { address }, body, request }) => {
    tableAt(node, address);
    const asked = watchRequestCodec.decode(await uploads(request)(body));
    const refuse = (what: string): never => {
      throw new ApiServerError({ code: 'API_WATCH_LIMIT', what, retrySeconds: 10 });
    };
    if (taken.watchers >= watchLimits.watchers) refuse(`${watchLimits.watchers} watching clients`);
    if (taken.spans + asked.spans.length > watchLimits.spans)
      refuse(`${watchLimits.spans} watched rows and ranges`);
    const table = tables.get(address) ?? watchTable(node, address, () => tables.delete(address));
    tables.set(address, table);
    const watcher: HeldWatcher = { ...asked, notice: Promise.withResolvers(), compared: -1 };
    const unchanged = (): WatchNotice => ({ program: false, spans: [] });
    taken.watchers++;
    taken.spans += asked.spans.length;
    table.watchers.add(watcher);
    table.wake();
    request.signal.addEventListener('abort', () => watcher.notice.resolve(unchanged()));
    try {
      return json(await withTimeout(watcher.notice.promise, heldMsMax, unchanged));
    } finally {
      taken.watchers--;
      taken.spans -= asked.spans.length;
      table.watchers.delete(watcher);
      table.wake();
    }
  });
}
