/**
 * The two background loops that keep tables replicated.
 *
 * The *scrub* reads all held data. The store removes what is damaged, and the holder fetches it again.
 * The *census* counts the copies of every table.
 */
import { randomInt } from 'node:crypto';
import { mark } from '../../../protocol/assert.ts';
import type { Hex } from '../../../protocol/bytes.ts';
import { seatIndex } from '../../../protocol/replica/epoch.ts';
import { formatOf } from '../../../protocol/table/encoding/format.ts';
import { wait } from '../../base/async.ts';
import type { ListedTable, TableIndex } from './catalog.ts';
import type { AskSeat, Keepings, PageCensus, ShareDeps } from './keeping.ts';

/** The pause between two censuses. */
const censusIntervalMs = 300_000;
/** The pause after each table, which bounds the request rate when there are many small tables. */
const tablePauseMs = 20;

export type MaintenanceDeps = Pick<ShareDeps, 'keys' | 'final' | 'failed'> & {
  readonly keepings: Keepings;
  readonly index: Pick<TableIndex, 'list' | 'store'>;
  readonly ask: AskSeat;
  readonly signal: AbortSignal;
};

/** `rows` is an upper bound: all rows of a page or a bucket count, or of the table if its outline is lost. */
export type LostTable = Pick<ListedTable, 'address' | 'name'> & { readonly rows: number };

export type PageMaintenance = {
  /** The last complete census, and the wall-clock time at which the last scrub ended (or 0). */
  readonly report: () => PageCensus & { readonly scrubbedMs: number };
  /** Asks the seats now, and returns the tables with rows that none of them has. */
  readonly lost: (signal: AbortSignal) => Promise<readonly LostTable[]>;
  /** Resolves once the signal has stopped both loops. */
  readonly stopped: Promise<unknown>;
};

const emptyCensus = (): PageCensus => ({ underreplicated: 0, unavailable: 0, handingOver: 0 });

export function startMaintenance(deps: MaintenanceDeps, scrubIntervalMs: number): PageMaintenance {
  const { signal } = deps;
  const censusMs = Math.min(censusIntervalMs, scrubIntervalMs);
  let census = emptyCensus();
  let scrubbedMs = 0;
  const repeat = async (intervalMs: number, pass: () => Promise<void>): Promise<void> => {
    for (let pauseMs = censusMs; !signal.aborted; pauseMs = intervalMs)
      await wait(pauseMs, signal)
        .then(pass)
        .catch((reason: unknown) => signal.aborted || deps.failed(reason));
  };
  const stopped = Promise.all([
    repeat(scrubIntervalMs, async () => {
      if (await forEachTable(deps, (table) => scrubTable(deps, table))) scrubbedMs = Date.now();
    }),
    repeat(censusMs, async () => {
      census = await takeCensus(deps);
    }),
  ]);
  return {
    report: () => ({ ...census, scrubbedMs }),
    lost: (asked) => lostTables({ ...deps, signal: AbortSignal.any([signal, asked]) }),
    stopped,
  };
}

/** Starts at a random element, so that a node that restarts often still reaches all of them. */
export function rotated<T>(all: readonly T[]): readonly T[] {
  const first = randomInt(all.length + 1);
  return all.slice(first).concat(all.slice(0, first));
}

/** Visits the tables that this node is responsible for. Returns whether every visit succeeded. */
async function forEachTable(
  { index, keepings, keys, final, failed, signal }: MaintenanceDeps,
  visit: (table: Uint8Array) => Promise<void>,
): Promise<boolean> {
  let isComplete = true;
  for (const { address } of rotated(index.list())) {
    const isSeat = seatIndex(final().rules.seats, keys) !== null;
    if (!isSeat && !Object.values(keepings).some(({ has }) => has(address))) continue;
    await visit(address).catch((reason: unknown) => {
      signal.throwIfAborted();
      isComplete = false;
      failed(reason);
    });
    await wait(tablePauseMs, signal);
  }
  return isComplete;
}

/** @see spec/protocol/storage.md B30 */
export async function scrubTable(
  { keepings, index, signal }: MaintenanceDeps,
  table: Uint8Array,
): Promise<void> {
  mark('B30');
  const head = index.store().head(table).existing();
  await keepings[formatOf(head)].scrub({ table, head, signal });
}

/** @see spec/protocol/storage.md B31 */
export async function takeCensus(deps: MaintenanceDeps): Promise<PageCensus> {
  mark('B31');
  const census = emptyCensus();
  const ask = withoutSilentSeats(deps.ask);
  await forEachTable(deps, async (table) => {
    const head = deps.index.store().head(table).existing();
    await deps.keepings[formatOf(head)].count({ table, head, ask, signal: deps.signal }, census);
  });
  return census;
}

async function lostTables(deps: MaintenanceDeps): Promise<readonly LostTable[]> {
  const { keepings, index, signal } = deps;
  const ask = withoutSilentSeats(deps.ask);
  const lost: LostTable[] = [];
  for (const { address, name } of index.list()) {
    const head = index.store().head(address).existing();
    const surveyed = { table: address, head, ask, signal };
    const rows = head.rows === 0 ? 0 : await keepings[formatOf(head)].lost(surveyed);
    if (rows > 0) lost.push({ address, name, rows });
    await wait(tablePauseMs, signal);
  }
  return lost;
}

/** A seat that hangs costs one timeout, instead of one for each table. */
function withoutSilentSeats(ask: AskSeat): AskSeat {
  const silent = new Set<Hex>();
  return async (key, body) => {
    const answer = silent.has(key) ? null : await ask(key, body);
    if (answer === null) silent.add(key);
    return answer;
  };
}
