/** Follows a batch until it has a record, or until there is proof that it was never ordered. */
import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { StateCursor, stateKeys } from '../../../protocol/ledger/state.ts';
import {
  type TransitionRequest,
  tableKeys,
  tableStore,
  transitionCountMax,
} from '../../../protocol/ledger/tables/store.ts';
import { emptyMap, mapUpdate } from '../../../protocol/merkle/map.ts';
import { auditStateProof, type ProvedEntry } from '../../../protocol/receipt/state/audit.ts';
import { isInChain } from '../../../protocol/receipt/state/expiry-proof.ts';
import type { TableView } from '../../api-schema/table-views.ts';
import { awakeTimer, poll } from '../../base/async.ts';
import { retryWhileDown } from '../http/retry.ts';
import { TableError } from './error.ts';
import { type ProvedRecord, provedRecord, wrongAnswer } from './read.ts';
import type { TableSession } from './session.ts';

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
};

export type TransitionProgress =
  | { readonly stage: 'sent' }
  | { readonly stage: 'queued'; readonly ahead: number }
  | NonNullable<TableView['run']>;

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
  onProgress: (progress: TransitionProgress) => void = () => undefined,
): Promise<ProvedRecord | null> {
  const { ask, signal } = session;
  const { tag, since, network } = ticket;
  if (network !== undefined && network !== hex(session.network))
    throw new TableError('TABLE_FATE_UNKNOWN', 'the batch was signed for another network');
  const table = unhex(ticket.table)!;
  const writer = hex(session.account);
  const withRetry = <T>(question: () => Promise<T>) =>
    retryWhileDown(question, { ...session.retryPolicy, signal });
  const isOwn = (one: { readonly writer: string; readonly tag: string } | null): boolean =>
    one?.writer === writer && one.tag === tag;
  const all = awakeTimer(followMsMax);
  let still = awakeTimer(standstillMsMax);
  let height = 0;
  let reported = '';
  let pause = 0;
  const check = async (): Promise<ProvedRecord | null | undefined> => {
    if (still.isOver() || all.isOver())
      throw new TableError('TABLE_FATE_UNKNOWN', `the batch with the tag ${tag} has no record yet`);
    const view = await withRetry(() => ask.table(table));
    const position = view.queue.findIndex(isOwn);
    let progress: TransitionProgress = { stage: 'sent' };
    if (isOwn(view.run)) progress = view.run!;
    else if (position >= 0) progress = { stage: 'queued', ahead: position + 1 };
    else {
      const filter = { since: `${since}`, writer, tag };
      const [found] = (await withRetry(() => ask.transitions(table, { limit: 1 }, filter))).data;
      if (found !== undefined) {
        const proved = await withRetry(() => provedRecord(session, table, found.number));
        if (isOwn({ writer: hex(proved.record.writer), tag: `${proved.record.tag}` }))
          return proved;
        throw wrongAnswer('the receipt of another batch');
      }
      if (view.timeMs > ticket.latestMs) {
        const fate = await withRetry(() => provedBatchFate(session, ticket));
        if (fate !== 'open') return fate;
      }
    }
    const isNew = JSON.stringify(progress) !== reported;
    if (isNew) onProgress(progress);
    reported = JSON.stringify(progress);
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

/**
 * A node that hid a batch would make the writer apply it twice, so its absence must be proved. The
 * proofs are fetched in the order in which a batch moves, so that it cannot slip between two of them.
 */
async function provedBatchFate(
  session: TableSession,
  { table: address, tag, since, latestMs }: BatchTicket,
): Promise<ProvedRecord | null | 'open'> {
  const { node, trust, signal, account, network } = session;
  const table = unhex(address)!;
  const entries: ProvedEntry[] = [];
  let reached = { epoch: 0, height: 0 };
  const keys = [tableKeys.queue(table), tableKeys.run(table), tableKeys.head(table)];
  for (const key of [stateKeys.epoch(), ...keys]) {
    const bytes = await node.stateProof(key, { signal });
    const { proved, proof, code } = auditStateProof(bytes, trust, { nowMs: Date.now() });
    if (proved === null) throw new TableError(code!, 'a proof for the table is invalid');
    if (!sameBytes(proved.key, key)) throw wrongAnswer('a proof of another entry');
    if (!sameBytes(proved.network, network)) throw wrongAnswer('a proof of another network');
    // The first proof shows that the chain has passed the deadline, and no later one may be older.
    if (entries.length === 0 && (proved.timeMs <= latestMs || !isInChain(proved.value)))
      return 'open';
    if (proof!.final.epoch < reached.epoch || proved.height < reached.height) return 'open';
    reached = proof!.final;
    entries.push(proved);
  }
  const store = tableStore(new StateCursor(mapUpdate(emptyMap, entries)));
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
