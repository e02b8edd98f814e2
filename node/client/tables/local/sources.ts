/**
 * Finds the source lines at which transactions have failed. Those are not part of an outcome, so the
 * messages run again on this computer. A source line counts only if the outcome is the same.
 *
 * The failed messages first run alone, on the version before their group. If they depend on earlier messages
 * of that group, the group runs again up to them. All of this is limited, and no error of it is reported.
 */
import { assert } from '../../../../protocol/assert.ts';
import { minBigInt } from '../../../../protocol/big-integers.ts';
import { groupLogCodec } from '../../../../protocol/table/encoding/orders.ts';
import { isDueOrder } from '../../../../protocol/table/encoding/schedule.ts';
import { bytesOfLines, linesOfBytes } from '../../../../protocol/table/row.ts';
import { isApplied } from '../../../../protocol/table/transact/outcomes.ts';
import { abortable } from '../../../base/async.ts';
import { isFailure, type MessageOutcomes, provedOutcomes } from '../read/outcomes.ts';
import { latestHead, provedReceipt, type TableRefusal } from '../read/read.ts';
import { type SearchPacer, type TableSession, withSignal } from '../session.ts';
import type { LocalGroup } from './local-group.ts';
import { searchTimeout } from './search-timeout.ts';

/** The failed messages of one order that get a source line, and as many refused ones. */
const sourceCountMax = 8;
/** A longer group does not run again. */
const logBytesMax = 512 * 1024;
/** A sandbox in the caller's thread cannot be interrupted within an order, so this limits its fuel. */
const orderFuelMax = 2n ** 31n;
/** A search is paid for with time: a fixed part at its start, and a multiple of its duration at its end. */
const pace = { startMs: 5_000, durationFactor: 10, debtMsMax: 120_000 };

/** Skips a search if searches would take more than a tenth of the time. */
export function searchPacer(now: () => number = () => performance.now()): SearchPacer {
  let paidUntilMs = -Infinity;
  return async (search) => {
    const startMs = now();
    if (paidUntilMs - startMs >= pace.debtMsMax) return;
    paidUntilMs = Math.max(paidUntilMs, startMs) + pace.startMs;
    await search().finally(() => {
      paidUntilMs += pace.durationFactor * (now() - startMs);
    });
  };
}

/** Returns the batch with the source lines that were found in time. It never rejects. */
export async function withSources<
  Applied extends MessageOutcomes & { readonly receipt: Uint8Array },
>(session: TableSession, table: Uint8Array, applied: Applied): Promise<Applied> {
  const refusals = applied.refusals ?? [];
  const first = (isWanted: (refusal: TableRefusal) => boolean): readonly number[] =>
    refusals.flatMap((one, at) => (isWanted(one) ? [at] : [])).slice(0, sourceCountMax);
  const failed = first(isFailure);
  const refused = session.explainsRefusals ? first(({ cause }) => cause === 'refused') : [];
  if (failed.length + refused.length === 0) return applied;
  const found = new Map<number, string>();
  const timed = withSignal(session, searchTimeout());
  const request = { table, receipt: applied.receipt, failed, refused };
  await session
    .paceSearch(() => abortable(findSources(timed, request, found), timed.signal))
    .catch(() => undefined);
  return {
    ...applied,
    refusals: refusals.map((one, at) => ({ ...one, source: found.get(at) || null })),
  };
}

type SourceSearch = {
  readonly table: Uint8Array;
  readonly receipt: Uint8Array;
  /** Indexes into the order's refusals. */
  readonly failed: readonly number[];
  readonly refused: readonly number[];
};

/** Adds to `found` as it goes, so that an error or a timeout keeps what is known. */
async function findSources(
  session: TableSession,
  { table, receipt, failed, refused }: SourceSearch,
  found: Map<number, string>,
): Promise<void> {
  // Loaded on demand, because a write that succeeds runs no program on this computer.
  const { groupOfBatches, localRerun, runGroupLocally } = await import('./local-group.ts');
  const { fetchInput } = await import('./reexecute.ts');
  const proved = provedReceipt(session, table, receipt);
  const [given, head] = await Promise.all([
    provedOutcomes(session, table, proved),
    latestHead(session, table),
  ]);
  const { record, order } = proved;
  const { program } = record;
  assert(given !== null && order !== undefined && program !== null, 'transactions have run');
  const lines = linesOfBytes(given.lines);
  const outcomes = linesOfBytes(given.outcomes, given.outcomes.length);
  const lineIndexes = outcomes.flatMap((outcome, at) => (isApplied(outcome) ? [] : [at]));
  const wanted = [...failed, ...refused].map((index) => ({ index, at: lineIndexes[index]! }));
  const take = (
    { noted }: LocalGroup,
    place: number,
    ranAt: number,
    { index, at }: (typeof wanted)[number],
  ): void => {
    const ran = noted.get(place);
    if (ran && ran.outcomes[ranAt] === outcomes[at]) found.set(index, ran.notes[ranAt]!.source);
  };

  // The calls of a due order come from the table's rows, so they cannot run alone.
  if (!isDueOrder(record)) {
    const batches = wanted.map(({ at }) => ({ bytes: bytesOfLines([lines[at]!]), count: 1 }));
    const alone = await runGroupLocally(
      session,
      await groupOfBatches(session, head, { ...record, table, program }, batches),
    );
    for (const [place, one] of wanted.entries()) take(alone, place, 0, one);
  }

  // A refusal is an ordinary outcome, and is not worth running the orders of others.
  const missing = wanted.filter(
    ({ index }) => !found.has(index) && (order.count === 1 || failed.includes(index)),
  );
  if (missing.length === 0 || (order.log?.bytes ?? Infinity) > logBytesMax) return;
  const rerun = await localRerun(session, null);
  const { terms, orders } = groupLogCodec.decode(await fetchInput({ table, record, order }, rerun));
  const own = bytesOfLines(lines.slice(0, Math.max(...missing.map(({ at }) => at)) + 1));
  const limited = orders.slice(0, order.place + 1).map((one, place) => ({
    ...one,
    ...(one.size === 'large' && { fuelMax: minBigInt(one.fuelMax, orderFuelMax) }),
    ...(place === order.place && { lines: own }),
  }));
  const inGroup = await runGroupLocally(session, { terms, orders: limited });
  for (const one of missing) take(inGroup, order.place, one.at, one);
}
