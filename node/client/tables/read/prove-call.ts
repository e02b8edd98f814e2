/**
 * Finds a past call by its id or its position, and proves it.
 *
 * The evidence is in a *store*: a node's journal, or a mirror. A store is believed about where an id occurs, and
 * about nothing else. A transaction gets an outcome proof, and any other write gets its receipt.
 */
import { hex } from '../../../../protocol/bytes.ts';
import { parseJson } from '../../../../protocol/json.ts';
import { isGroup } from '../../../../protocol/ledger/tables/order-store.ts';
import type { TransitionRecord } from '../../../../protocol/ledger/tables/store.ts';
import type { TaggedProof } from '../../../../protocol/receipt/table/audit.ts';
import { issueTableProof } from '../../../../protocol/receipt/table/proof.ts';
import {
  type GroupLog,
  groupLogCodec,
  outcomesRootOf,
} from '../../../../protocol/table/encoding/orders.ts';
import type { OrderOutcomes } from '../../../../protocol/table/transact/outcomes.ts';
import { callIdLengthMax } from '../../../api-schema/order-proofs.ts';
import { counted, cutText } from '../../../base/text.ts';
import { quoted, TableError, wrongAnswer } from '../../../verifier/tables/error.ts';
import { type FeedSource, isGap, nodeSource } from '../../feed/source.ts';
import { positionAt } from '../../feed/start.ts';
import { messagesOf } from '../../feed/watch.ts';
import type { TableSession } from '../session.ts';
import { auditedOutcome, type OutcomeProof } from './outcome-proof.ts';
import { audited } from './read.ts';

/** `order` and `line` count from 1. You can leave out either if there is only one. */
export type CallPosition = {
  readonly version: number;
  readonly order?: number | undefined;
  readonly line?: number | undefined;
};
/** A call, by its id or by its position. */
export type WantedCall = { readonly id: string } | CallPosition;

/** A past call, as `proof` shows it to `anwansi verify`. */
export type CallProof = {
  readonly version: number;
  /** The position of its order in that version, from 1. */
  readonly order: number;
  readonly writer: string;
  readonly timeMs: number;
  /** The code of its order's failure, if that had no effect. */
  readonly failure: string | null;
  /** How many of the messages that the file covers had no effect. */
  readonly refused: number;
  /** Null if the file is the receipt of a whole write: a bulk batch, an edit, an order of steps or a failed order. */
  readonly outcome: Omit<OutcomeProof, 'version' | 'proof'> | null;
  readonly proof: Uint8Array;
};

/** A transaction of a successful order. `reply` is JSON, or null if the call was refused. */
export type FoundCall = Readonly<Record<keyof CallPosition, number>> & {
  readonly writer: string;
  readonly reply: string | null;
};

export type CallStore = {
  /** Throws unless the proof is valid, and is about the store's table. */
  readonly audit: (proof: Uint8Array) => TaggedProof;
  /** The error for valid evidence of something else. */
  readonly wrong: (what: string) => TableError;
  /** Oldest first. `limits` ends a sentence that says that a call was not found. */
  readonly withId: (id: string) => Promise<{ calls: readonly FoundCall[]; limits: string }>;
  /** The state proof of the record that made a version; null if no write made it. */
  readonly record: (version: number) => Promise<Uint8Array | null>;
  /** The state proofs of a group's orders, by place. */
  readonly orders: (group: TransitionRecord) => Promise<readonly Uint8Array[]>;
  readonly outcomes: (group: TransitionRecord, place: number) => Promise<OrderOutcomes>;
};

/** A writer can use one id in any number of calls. */
const positionsLengthMax = 400;

const unknownCall = (why: string): TableError => new TableError('TABLE_CALL_UNKNOWN', why);
export const unprovable = (why: string): TableError => new TableError('TABLE_CALL_UNPROVABLE', why);
const unclear = (why: string): TableError => new TableError('TABLE_CALL_UNCLEAR', why);

/** The field `id` of a transaction's canonical message, unless it is too long for an index. */
export function idOfCall(json: string): string | null {
  const { id } = json.includes('"id":"') ? Object(parseJson(json)) : { id: null };
  return typeof id === 'string' && id.length <= callIdLengthMax ? id : null;
}

/** The call that took effect, or else the last refusal. */
async function callWithId(store: CallStore, id: string): Promise<FoundCall> {
  const { calls, limits } = await store.withId(id);
  const runs = calls.filter(({ reply }) => Object(parseJson(reply ?? 'null')).repeated !== true);
  const applied = runs.filter(({ reply }) => reply !== null);
  if (applied.length > 1 || new Set(runs.map(({ writer }) => writer)).size > 1) {
    const positions = runs.map((one) => `${one.order}.${one.line} of version ${one.version}`);
    const list = cutText(positions.join(', '), positionsLengthMax);
    throw unclear(`different calls have the id ${quoted(id)}, at ${list}`);
  }
  // A repeat shows that the id has taken effect, so a refusal would mislead.
  if (applied.length === 0 && runs.length < calls.length)
    throw unknownCall(`only a repeat of the call with the id ${quoted(id)} was found${limits}`);
  const found = applied[0] ?? runs.at(-1);
  if (found === undefined)
    throw unknownCall(`no call with the id ${quoted(id)} was found${limits}`);
  return found;
}

/** @param owner - What has `count` of them, such as "version 7". */
function chosen(given: number | undefined, count: number, noun: string, owner: string): number {
  const has = `${owner} has ${counted(count, noun)}`;
  if (given === undefined && count > 1) throw unclear(`${has}, so give a position ORDER.LINE`);
  if ((given ?? 1) > count) throw unknownCall(`${has}, and no ${noun} ${given}`);
  return given ?? 1;
}

function receiptIn(
  store: CallStore,
  state: Uint8Array,
  kind: 'transition' | 'order',
  version: number,
) {
  const proof = issueTableProof(state, { kind });
  const proved = store.audit(proof);
  if (proved.kind !== 'transition' || proved.record.version + 1 !== version)
    throw store.wrong('the proof of another version');
  return { ...proved, proof };
}

async function proveAt(store: CallStore, wanted: CallPosition): Promise<CallProof> {
  const { version } = wanted;
  const state = await store.record(version);
  if (state === null) throw unknownCall(`no write made version ${version}`);
  const made = receiptIn(store, state, 'transition', version);
  const group = made.record;
  if (group.outcome.kind !== 'done') throw store.wrong('the proof of a failed transition');
  const states = isGroup(group) ? await store.orders(group) : null;
  const order = chosen(wanted.order, states?.length ?? 1, 'order', `version ${version}`);
  const own = states === null ? made : receiptIn(store, states[order - 1]!, 'order', version);
  const { record, order: entry } = own;
  const isInPlace = entry?.place === order - 1 && entry.count === states?.length;
  if (states !== null && !(isInPlace && record.number === group.number))
    throw store.wrong('the proof of another order');
  const { timeMs, refused, messages } = record;
  const failure = record.outcome.kind === 'failed' ? record.outcome.failure.code : null;
  const known = { version, order, writer: hex(record.writer), timeMs, failure };
  if (outcomesRootOf(entry) === null) return { ...known, refused, outcome: null, proof: own.proof };
  const line = chosen(wanted.line, messages, 'call', `order ${order} of version ${version}`);
  const outcomes = await store.outcomes(group, order - 1);
  const proved = auditedOutcome(store.audit, states![order - 1]!, outcomes, line);
  const { proof, version: _, ...outcome } = proved;
  const isRefused = outcome.cause !== null || (outcome.request?.status ?? 'done') !== 'done';
  return { ...known, refused: Number(isRefused), outcome, proof };
}

/** @throws TableError TABLE_CALL_UNKNOWN, TABLE_CALL_UNCLEAR, TABLE_CALL_UNPROVABLE */
export async function proveStoredCall(store: CallStore, wanted: WantedCall): Promise<CallProof> {
  const { id, version, order, line }: Partial<CallPosition & { id: string }> = wanted ?? {};
  const isCount = (one: unknown): boolean => Number.isSafeInteger(one) && (one as number) > 0;
  if (id === undefined && [version, order ?? 1, line ?? 1].every(isCount))
    return proveAt(store, { version: version!, order, line });
  if (typeof id !== 'string' || (version ?? order ?? line) !== undefined)
    throw new TableError(
      'USAGE',
      'expected an id, or else a version and a position, counted from 1',
    );
  const proved = await proveAt(store, await callWithId(store, id));
  if (Object(proved.outcome?.message).id !== id) throw store.wrong('a call with another id');
  return proved;
}

const lacking = (what: string): never => {
  throw unprovable(`the node no longer has ${what}`);
};

async function logOf(source: FeedSource, group: TransitionRecord): Promise<GroupLog> {
  const input = await source.input(group);
  return groupLogCodec.decode(input ?? lacking(`the calls of version ${group.version + 1}`));
}

async function recordOf(source: FeedSource, number: number) {
  return (await source.record(number)) ?? lacking(`the record of transition ${number}`);
}

async function* callsIn(source: FeedSource, number: number, id: string): AsyncGenerator<FoundCall> {
  const { record } = await recordOf(source, number);
  if (!isGroup(record) || record.outcome.kind !== 'done') return;
  const log = await logOf(source, record);
  for (const [place, outcomes] of (log.outcomes ?? []).entries()) {
    if (outcomes.length === 0) continue;
    const { writer, lines } = log.orders[place]!;
    const found = { version: record.version + 1, order: place + 1, writer: hex(writer) };
    const messages = messagesOf({ lines, outcomes, each: null, refusals: [] });
    for (const { line, message, reply } of messages)
      if (idOfCall(message) === id) yield { ...found, line, reply };
  }
}

/** Proves a call from a node's journal. Only an archive can find an id. */
export function proveCall(
  session: TableSession,
  table: Uint8Array,
  wanted: WantedCall,
): Promise<CallProof> {
  const source = nodeSource(session, table);
  const store: CallStore = {
    audit: (proof) => audited(session, table, proof),
    wrong: wrongAnswer,
    withId: async (id) => {
      const { candidates, incomplete } = await session.ask.callsWithId(table, id);
      const calls: FoundCall[] = [];
      for (const number of [...new Set(candidates)].sort((a, b) => a - b))
        for await (const call of callsIn(source, number, id)) calls.push(call);
      const gaps = `, which lacks all or part of up to ${counted(incomplete, 'transition')}`;
      return { calls, limits: ` in the archive${incomplete > 0 ? gaps : ''}` };
    },
    record: async (version) => {
      const { next } = await positionAt(source, version).catch((error: unknown) =>
        isGap(error) ? lacking(`the record of version ${version}`) : Promise.reject(error),
      );
      const last = next > 0 ? await recordOf(source, next - 1) : null;
      const isMaker = last?.record.version === version - 1 && last.record.outcome.kind === 'done';
      return isMaker ? last.proof : null;
    },
    orders: async (group) =>
      (await source.orders(group)) ??
      lacking(`the proofs of the orders of version ${group.version + 1}`),
    outcomes: async (group, place) => {
      const { orders, outcomes } = await logOf(source, group);
      return { lines: orders[place]!.lines, outcomes: outcomes![place]! };
    },
  };
  return proveStoredCall(store, wanted);
}
