/** Follows a bulk batch or an order until it ends, or until it is proved that no block included it. */

import { hex, sameBytes, unhex } from '../../../../protocol/bytes.ts';
import { StateCursor, stateKeys } from '../../../../protocol/ledger/state.ts';
import { keptOutcomes } from '../../../../protocol/ledger/tables/order-outcomes.ts';
import { orderKeys, orderStore } from '../../../../protocol/ledger/tables/order-store.ts';
import {
  type TransitionRequest,
  tableKeys,
  tableStore,
  transitionCountMax,
} from '../../../../protocol/ledger/tables/store.ts';
import { emptyMap, mapUpdate } from '../../../../protocol/merkle/map.ts';
import { auditStateProof, type ProvedEntry } from '../../../../protocol/receipt/state/audit.ts';
import { isInChain } from '../../../../protocol/receipt/state/expiry-proof.ts';
import { issueTableProof } from '../../../../protocol/receipt/table/proof.ts';
import type { TableView } from '../../../api-schema/table-views.ts';
import { awakeTimer, poll, wait } from '../../../base/async.ts';
import { ClientError } from '../../../program/error.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { isNotFound } from '../../http/error.ts';
import { retryWhileDown } from '../../http/retry.ts';
import { nodeListOf } from '../../http/transport.ts';
import { checkedAnswer } from '../endpoints.ts';
import {
  type AuditedOrder,
  nullIfUnavailable,
  type ProvedRecord,
  provedOutcome,
  provedRecord,
  wrongAnswer,
} from '../read/read.ts';
import { fromAnyNode } from '../recency.ts';
import { type ReadSession, type TableSession, withSignal } from '../session.ts';

/** Everything needed to find out what happened to a batch. It is plain JSON. */
export type BatchTicket = {
  /** The network that the batch was signed for; missing in tickets of release 0.3. */
  readonly network?: string | undefined;
  readonly table: string;
  readonly tag: string;
  /** The lowest number that the batch's record can have. */
  readonly since: number;
  /** Chain time after which the batch's transaction can no longer be ordered. */
  readonly latestMs: number;
  /** Set only for an order: the chain time before which its transaction could not be ordered. */
  readonly earliestMs?: number | undefined;
  /** A hash of the batch, its table and its writer. Like the next two, it is missing before release 0.6. */
  readonly batch?: string | undefined;
  readonly terms?: Partial<TicketTerms> | undefined;
  /** Set with an id: when its first call began, by that computer's clock. */
  readonly firstSentMs?: number | undefined;
  /** Set if the order is a piece: the number of messages before it, which were applied, and in it. */
  readonly piece?: { readonly from: number; readonly count: number } | undefined;
};

/** The options that make a request differ from another with an equal batch. Null means not given. */
export type TicketTerms = Readonly<
  Record<
    'id' | 'expected' | 'program' | 'entry' | 'fuel' | 'rounds' | 'budget' | 'inPieces',
    string | null
  >
>;

export type TransitionProgress =
  | { readonly stage: 'sent' }
  | { readonly stage: 'queued'; readonly ahead: number }
  | NonNullable<TableView['run']>;

/** How far a batch in pieces has come. Both fields are line numbers. */
export type PiecesDone = {
  /** The last line that is proved to be applied, or null if there is none. */
  readonly appliedThrough: number | null;
  /** The last line of the piece whose outcome is open, or null if there is none. */
  readonly openThrough: number | null;
};

/** A progress update while a batch is applied to a table. */
export type ApplyProgress =
  | TransitionProgress
  | ({ readonly stage: 'piece' } & PiecesDone)
  | { readonly stage: 'resuming'; readonly tag: string }
  | {
      readonly stage: 'sending';
      readonly tag: string;
      readonly fuel: bigint;
      readonly budget: bigint;
    };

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

/** Returns null if the batch was not applied and never will be. @throws TableError TABLE_FATE_UNKNOWN */
export async function followBatch(
  session: TableSession,
  ticket: BatchTicket,
  onProgress?: (progress: TransitionProgress) => void,
): Promise<ProvedRecord | null> {
  const { tag, since, network, piece } = ticket;
  // The outcome of one piece must never pass for that of its batch.
  if (piece !== undefined)
    throw new TableError(
      'TABLE_FATE_UNKNOWN',
      `the batch was sent in pieces, and at least its first ${piece.from} messages were applied; apply it in pieces again to finish it`,
    );
  if (network !== undefined && network !== hex(session.network))
    throw new TableError('TABLE_FATE_UNKNOWN', 'the batch was signed for another network');
  if (ticket.earliestMs !== undefined) return followOrder(session, ticket, onProgress);
  const table = unhex(ticket.table)!;
  const filter = { since: `${since}`, writer: hex(session.account), tag };
  return followTable(session, ticket, onProgress, async (view, isListed) => {
    if (isListed) return 'open';
    const [found] = (await session.ask.transitions(table, { limit: 1 }, filter)).data;
    if (found === undefined)
      return view.timeMs > ticket.latestMs ? provedBatchFate(session, ticket) : 'open';
    const proved = await provedRecord(session, table, found.number);
    if (sameBytes(proved.record.writer, session.account) && `${proved.record.tag}` === tag)
      return proved;
    throw wrongAnswer('the receipt of another batch');
  });
}

/** {@link followBatch} for the ticket of an order. */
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
async function followTable<T>(
  session: TableSession,
  { table: address, tag }: BatchTicket,
  onProgress: ((progress: TransitionProgress) => void) | undefined,
  look: (view: TableView, isListed: boolean) => Promise<T | null | 'open'>,
): Promise<T | null> {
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

type LaterState = {
  readonly cursor: StateCursor;
  readonly proofs: readonly Uint8Array[];
  /** The rules of the latest block among the proofs. */
  readonly rules: number;
};

/**
 * A node that hid a batch would make the writer apply it twice, so its absence must be proved. The
 * proofs are fetched in the order in which a batch moves, so that it cannot slip between two of them.
 */
export function provedAfter(
  session: ReadSession,
  latestMs: number,
  keys: readonly Uint8Array[],
): Promise<LaterState | 'open'> {
  return fromAnyNode(session, (one) => provedInOrder(one, latestMs, keys));
}

async function provedInOrder(
  { node, trust, suite, signal, network }: ReadSession,
  latestMs: number,
  keys: readonly Uint8Array[],
): Promise<LaterState | 'open'> {
  const entries: ProvedEntry[] = [];
  const proofs: Uint8Array[] = [];
  let reached = { epoch: 0, height: 0 };
  let rules = 0;
  for (const key of [stateKeys.epoch(), ...keys]) {
    const bytes = await node.stateProof(key, { signal });
    const { proved, proof, code } = auditStateProof(bytes, trust, { suite, nowMs: Date.now() });
    if (proved === null) throw new TableError(code!, 'a proof for the table is invalid');
    if (!sameBytes(proved.key, key)) throw wrongAnswer('a proof of another entry');
    if (!sameBytes(proved.network, network)) throw wrongAnswer('a proof of another network');
    // The first proof shows that the chain has passed the deadline, and no later one may be older.
    if (entries.length === 0 && (proved.timeMs <= latestMs || !isInChain(proved.value)))
      return 'open';
    if (proof!.final.epoch < reached.epoch || proved.height < reached.height) return 'open';
    reached = proof!.final;
    rules = proof!.version;
    entries.push(proved);
    proofs.push(bytes);
  }
  return { cursor: new StateCursor(mapUpdate(emptyMap, entries)), proofs: proofs.slice(1), rules };
}

/** An absent entry may have been removed, unless all removed outcomes are older than the order. */
async function provedOrderFate(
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

async function provedBatchFate(
  session: TableSession,
  ticket: BatchTicket,
): Promise<ProvedRecord | null | 'open'> {
  const { account } = session;
  const { tag, since, latestMs } = ticket;
  const table = unhex(ticket.table)!;
  // A store of tickets that was written for an earlier release may have dropped `earliestMs`.
  const order = await provedOrderFate(session, ticket);
  if (order !== null) return order;
  const keys = [tableKeys.queue(table), tableKeys.run(table), tableKeys.head(table)];
  const state = await provedAfter(session, latestMs, keys);
  if (state === 'open') return state;
  const store = tableStore(state.cursor);
  const isOwn = (one: Pick<TransitionRequest, 'writer' | 'tag'> | null): boolean =>
    one !== null && `${one.tag}` === tag && sameBytes(one.writer, account);
  if ([...(store.queue(table).get() ?? []), store.run(table).get()].some(isOwn)) return 'open';
  const end = store.head(table).get()?.transitions ?? 0;
  if (end - since > transitionCountMax)
    throw new TableError('TABLE_FATE_UNKNOWN', 'the records from that time are no longer kept');
  for (let number = since; number < end; number++) {
    const proved = await provedRecord(session, table, number);
    if (isOwn(proved.record)) return proved;
  }
  return null;
}
