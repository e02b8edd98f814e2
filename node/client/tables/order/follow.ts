/** Follows an order until it ends, or until it is proved that no block included it. */

import { hex, unhex } from '../../../../protocol/bytes.ts';
import { keptOutcomes } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import { orderKeys, orderStore } from '../../../../protocol/ledger/tables/order-store.ts';
import { issueTableProof } from '../../../../protocol/receipt/table/proof.ts';
import type { TableView } from '../../../api-schema/table-views.ts';
import { awakeTimer, poll, wait } from '../../../base/async.ts';
import { ClientError } from '../../../program/error.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { isNotFound } from '../../http/error.ts';
import { retryWhileDown } from '../../http/retry.ts';
import { nodeListOf } from '../../http/transport.ts';
import { checkedAnswer } from '../endpoints.ts';
import { provedAfter } from '../read/later-state.ts';
import { type AuditedOrder, nullIfUnavailable, provedOutcome } from '../read/read.ts';
import { type TableSession, withSignal } from '../session.ts';
import type { BatchTicket, TransitionProgress } from '../write-types.ts';

/** Milliseconds that a node may hold a request for an order's receipt. */
const orderWaitMs = 10_000;
/** Milliseconds in which a node must say whether an order is queued. */
const queuedAnswerMs = 5_000;
/** Polling interval in milliseconds. It starts below the block time and grows while nothing changes. */
const pauseMs = { first: 50, most: 500 } as const;
/** How long to wait for a stalled network, in milliseconds. */
const standstillMsMax = 120_000;
/** Overall timeout in milliseconds: enough for a full queue of slow transitions. */
const followMsMax = 6 * 3_600_000;

/** Returns null if the order was not applied and never will be. @throws TableError TABLE_FATE_UNKNOWN */
export function followOrder(
  session: TableSession,
  ticket: BatchTicket,
  onProgress?: (progress: TransitionProgress) => void,
): Promise<AuditedOrder | null> {
  return followTable(session, ticket, onProgress, async (view, isListed) => {
    const isLate = !isListed && view.timeMs > ticket.latestMs;
    const fate = isLate ? await provedOrderFate(session, ticket) : 'open';
    return fate === 'open' ? ((await awaitOrder(session, ticket)) ?? 'open') : fate;
  });
}

/** Null if the node says that the order is still waiting. */
function askForOrder(
  session: TableSession,
  table: Uint8Array,
  tag: string,
): Promise<AuditedOrder | null> {
  return checkedAnswer(session.ask, async ({ orderResult }) => {
    const { receipt, outcomes } = await orderResult(table, session.account, tag, orderWaitMs);
    if (receipt.length === 0) return null;
    const proved = provedOutcome(session, table, tag, receipt);
    return outcomes === undefined ? proved : { ...proved, unverifiedOutcomes: outcomes };
  });
}

/** Waits a while for the receipt of an order. Null proves nothing. */
export async function awaitOrder(
  session: TableSession,
  { table: address, tag }: BatchTicket,
): Promise<AuditedOrder | null> {
  const { signal } = session;
  const table = unhex(address)!;
  const askedAt = performance.now();
  const proved = await askForOrder(session, table, tag).catch((error: unknown) => {
    // The client's own timeout may be shorter than the wait.
    if (isNotFound(error) || (error instanceof ClientError && error.code === 'CLIENT_TIMEOUT'))
      return null;
    throw error;
  });
  if (proved !== null) return proved;
  // A node with too many waiting requests responds at once.
  await wait(Math.max(0, askedAt + pauseMs.most - performance.now()), signal);
  return null;
}

/** The node's word on whether an order is waiting or running. A node that is too slow to answer counts as yes. */
export async function isOrderQueued(
  session: TableSession,
  table: Uint8Array,
  tag: string,
): Promise<boolean> {
  const stop = new AbortController();
  const timer = awakeTimer(queuedAnswerMs, () => stop.abort());
  const { ask, account } = withSignal(session, stop.signal);
  const answer = ask.order(table, account, tag, 0).finally(timer.clear);
  return answer.then(
    ({ length }) => length === 0,
    () => stop.signal.aborted,
  );
}

/** Returns the outcome of an order that the node knows, once it has ended. Null proves nothing. */
export async function findOrder(
  session: TableSession,
  table: Uint8Array,
  tag: string,
): Promise<AuditedOrder | null> {
  try {
    const proved = await askForOrder(session, table, tag);
    if (proved !== null) return proved;
  } catch (error) {
    // A receipt that fails its checks is reported.
    if (error instanceof TableError) throw error;
    return nullIfUnavailable(error);
  }
  return followOrder(session, { table: hex(table), tag, since: 0, earliestMs: 0, latestMs: 0 });
}

/** Reports the progress that the table's status shows, until `look` finds the end. */
export async function followTable<T>(
  session: TableSession,
  { table: address, tag, network }: BatchTicket,
  onProgress: ((progress: TransitionProgress) => void) | undefined,
  look: (view: TableView, isListed: boolean) => Promise<T | null | 'open'>,
): Promise<T | null> {
  if (network !== undefined && network !== hex(session.network))
    throw new TableError('TABLE_FATE_UNKNOWN', 'the batch was signed for another network');
  const { ask, signal } = session;
  const table = unhex(address)!;
  const writer = hex(session.account);
  const withRetry = <A>(question: () => Promise<A>) =>
    retryWhileDown(question, { ...session.retryPolicy, signal });
  const isOwn = (one: { readonly writer: string; readonly tag: string } | null): boolean =>
    one?.writer === writer && one.tag === tag;
  const all = awakeTimer(followMsMax);
  let still = awakeTimer(standstillMsMax);
  let height = 0;
  let reported = '';
  let changedAt = 0;
  let pause = 0;
  const check = async (): Promise<T | null | undefined> => {
    if (still.isOver() || all.isOver())
      throw new TableError('TABLE_FATE_UNKNOWN', `the batch with the tag ${tag} has no record yet`);
    const view = await withRetry(() => ask.table(table));
    const position = view.queue.findIndex(isOwn);
    let progress: TransitionProgress = { stage: 'sent' };
    if (isOwn(view.run)) progress = view.run!;
    else if (position >= 0) progress = { stage: 'queued', ahead: position + 1 };
    const isListed = progress.stage !== 'sent';
    const isNew = JSON.stringify(progress) !== reported;
    if (isNew && isListed) onProgress?.(progress);
    const end = await withRetry(() => look(view, isListed));
    if (end !== 'open') return end;
    if (isNew && !isListed) onProgress?.(progress);
    reported = JSON.stringify(progress);
    if (isNew) changedAt = performance.now();
    if (performance.now() - changedAt > orderWaitMs) nodeListOf(session.node)?.moveOn();
    if (view.height > height) {
      still.clear();
      still = awakeTimer(standstillMsMax);
      height = view.height;
    }
    pause = isNew ? pauseMs.first : Math.min(1.2 * pause, pauseMs.most);
    return undefined;
  };
  try {
    return await poll(check, { intervalMs: () => pause, signal });
  } finally {
    still.clear();
    all.clear();
  }
}

/** An absent entry may have been removed, unless all removed outcomes are older than the order. */
export async function provedOrderFate(
  session: TableSession,
  { table: address, tag, since, latestMs, earliestMs }: BatchTicket,
): Promise<AuditedOrder | null | 'open'> {
  const table = unhex(address)!;
  const name = { writer: session.account, tag: BigInt(tag) };
  const keys = [orderKeys.order(table, name), orderKeys.kept(table, name.writer)];
  const state = await provedAfter(session, latestMs, keys);
  if (state === 'open') return state;
  const store = orderStore(state.cursor, table);
  const entry = store.order(name).get();
  if (entry?.kind === 'waiting') return 'open';
  if (entry !== null)
    return provedOutcome(session, table, tag, issueTableProof(state.proofs[0]!, { kind: 'order' }));
  const kept = store.kept(name.writer).get();
  // The ticket of an order has `since` 0, even if its store has dropped `earliestMs`.
  const fromMs = earliestMs ?? (since === 0 ? latestMs - keptOutcomes.ms : Infinity);
  if (kept === null || kept.removedMs < fromMs) return null;
  throw new TableError('TABLE_FATE_UNKNOWN', 'the outcomes from that time are no longer kept');
}
