/**
 * Reads the calls of a definition from the inputs of transitions.
 *
 * A receipt names its transition's input by a hash, and the input of a group includes the outcomes. Calls are
 * therefore verified without running anything.
 */
import {
  type TransitionView,
  transitionSchema,
  transitionView,
} from '../../../node/api-schema/table-views.ts';
import type { SentMessage } from '../../../node/client/feed/one-version.ts';
import { isUnavailable } from '../../../node/client/feed/source.ts';
import { messagesOf } from '../../../node/client/feed/watch.ts';
import type { TableEndpoints } from '../../../node/client/tables/endpoints.ts';
import { type CallProof, proveCall } from '../../../node/client/tables/read/prove-call.ts';
import { audited, type ProvedRecord, provedRecord } from '../../../node/client/tables/read/read.ts';
import type { TableSession } from '../../../node/client/tables/session.ts';
import { explainProof } from '../../../node/verifier/explain/explain.ts';
import { TableError, wrongAnswer } from '../../../node/verifier/tables/error.ts';
import { hex, unhex } from '../../../protocol/bytes.ts';
import { nullIfError } from '../../../protocol/errors.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import type { ProofTrace } from '../../../protocol/receipt/trace.ts';
import { groupLogCodec, logBytesMax } from '../../../protocol/table/encoding/orders.ts';
import { operationOf } from '../values.ts';

export type ListedTransition = { readonly table: string; readonly transition: TransitionView };

/** `order` and `line` are its place in the transition. `message` and `reply` are JSON. */
export type TableCall = ListedTransition &
  Pick<SentMessage, 'order' | 'line' | 'writer' | 'failure' | 'refusal' | 'cause' | 'request'> & {
    readonly kind: 'transaction' | 'bulk' | 'import' | 'edit' | 'unread';
    /** Null if the input names none. */
    readonly operation: string | null;
    readonly message: string | null;
    readonly reply: string | null;
    /** The lines of an import. */
    readonly lineCount?: number;
    /** Set if the outcome of an import is unknown, because a record has only the totals of its group. */
    readonly sharesGroup?: boolean;
  };

/** The input of a transition that has a batch, or null if it was not read. */
type ReadTransition = ListedTransition & { readonly input: Uint8Array | null };

/** One list downloads no more than the largest log of a group. */
const inputBytesMax = logBytesMax.withOutcomes;
const compressionBytesMax = 4_096;

/** The lines of an import are one call. Lines of several operations have no common name. */
function importOf(lines: Uint8Array): Pick<TableCall, 'kind' | 'operation' | 'lineCount'> {
  const all = [...messagesOf({ lines, each: null, refusals: [], outcomes: null })];
  const [operation = null, ...others] = new Set(all.map(({ message }) => operationOf(message)));
  return { kind: 'import', operation: others.length > 0 ? null : operation, lineCount: all.length };
}

/** In the order in which they ran. */
export function callsOf({ input, ...listed }: ReadTransition): readonly TableCall[] {
  const { group, edit, conversion, batch, each, writer, failure } = listed.transition;
  const whole = {
    ...listed,
    order: 0,
    line: 0,
    writer,
    operation: null,
    message: each,
    reply: null,
    failure: failure?.code ?? null,
    refusal: null,
    cause: null,
  };
  if (conversion) return [];
  if (edit) return [{ ...whole, kind: 'edit' }];
  if (batch === null && !group)
    return [{ ...whole, kind: 'bulk', operation: each && operationOf(each) }];
  if (input === null) return [{ ...whole, kind: 'unread' }];
  if (!group) return [{ ...whole, ...importOf(input) }];
  const log = groupLogCodec.decode(input);
  // The log can list further orders, which the group has left in the queue.
  return log.orders.slice(0, log.outcomes?.length).flatMap((one, order): readonly TableCall[] => {
    const sent = { ...whole, order, writer: hex(one.writer) };
    if (one.entry === 'step')
      return [{ ...sent, ...importOf(one.lines), sharesGroup: log.orders.length > 1 }];
    const outcomes = log.outcomes?.[order]?.length ? log.outcomes[order] : null;
    const failed = outcomes === null ? (whole.failure ?? 'its whole order') : whole.failure;
    return [...messagesOf({ lines: one.lines, each: null, refusals: [], outcomes })].map(
      ({ key, ...call }) => ({
        ...sent,
        ...call,
        kind: 'transaction',
        operation: key,
        failure: failed,
      }),
    );
  });
}

async function inputOf(
  ask: Pick<TableEndpoints, 'batch'>,
  { table, transition: { number, batch, edit } }: ListedTransition,
  bytesMax: number,
): Promise<Uint8Array | null> {
  if (batch === null || edit || batch.bytes > bytesMax) return null;
  // Compression can make a short input longer.
  return ask
    .batch(unhex(table)!, number, batch.bytes + compressionBytesMax)
    .catch((error: unknown) => (isUnavailable(error) ? null : Promise.reject(error)));
}

/** `hasMore` is set if the transitions have further calls. */
export type CallList = { readonly calls: readonly TableCall[]; readonly hasMore: boolean };

/**
 * The last calls of some transitions, the latest first. Nothing is verified until `verifyCalls` has accepted `read`.
 * @param transitions - The latest first.
 */
export async function reportedCalls(
  ask: Pick<TableEndpoints, 'batch'>,
  transitions: readonly ListedTransition[],
  limit: number,
): Promise<{ readonly list: CallList; readonly read: readonly ReadTransition[] }> {
  const read: ReadTransition[] = [];
  let calls: readonly TableCall[] = [];
  let bytesLeft = inputBytesMax;
  for (const listed of transitions) {
    if (calls.length >= limit) break;
    const input = await inputOf(ask, listed, bytesLeft);
    bytesLeft -= input?.length ?? 0;
    read.push({ ...listed, input });
    calls = calls.concat(callsOf(read.at(-1)!).toReversed());
  }
  return { list: { calls: calls.slice(0, limit), hasMore: calls.length > limit }, read };
}

function checkInput({ transition, input }: ReadTransition): void {
  if (input !== null && formatCid(blobCid(input)) !== transition.batch!.cid)
    throw wrongAnswer(`calls that do not match the receipt of transition ${transition.number}`);
}

/** @throws TableError TABLE_ANSWER_WRONG, or the code of an invalid receipt */
export async function verifyCalls(
  session: TableSession,
  read: readonly ReadTransition[],
): Promise<void> {
  // The schema puts the fields into one order.
  const textOf = (view: TransitionView): string => JSON.stringify(transitionSchema.parse(view));
  for (const one of read) {
    const { record } = await provedRecord(session, unhex(one.table)!, one.transition.number);
    if (textOf(transitionView(record)) !== textOf(one.transition))
      throw wrongAnswer(`a report of transition ${record.number} that contradicts its receipt`);
    checkInput(one);
  }
}

/** A transition's receipt, and its input if that is available and small enough. */
export async function provedTransition(
  session: TableSession,
  table: Uint8Array,
  number: number,
): Promise<ProvedRecord & { readonly read: ReadTransition }> {
  const proved = await provedRecord(session, table, number);
  const listed = { table: hex(table), transition: transitionView(proved.record) };
  const read = { ...listed, input: await inputOf(session.ask, listed, inputBytesMax) };
  checkInput(read);
  return { ...proved, read };
}

export type CallName = Pick<TableCall, 'table' | 'order' | 'line'> & { readonly number: number };

/** Null if the receipt of its transition is the only proof that the node has. */
async function proofInGroup(session: TableSession, call: TableCall): Promise<CallProof | null> {
  const { group, after } = call.transition;
  if (!group || after === null) return null;
  const wanted = { version: after.version, order: call.order + 1, line: call.line || undefined };
  // A log can list orders that its group has left in the queue.
  return proveCall(session, unhex(call.table)!, wanted).catch(
    nullIfError(TableError, 'TABLE_CALL_UNPROVABLE', 'TABLE_CALL_UNKNOWN'),
  );
}

/** `proof` is that of the call's outcome if there is one, and otherwise a receipt. */
export type ShownCall = {
  readonly call: TableCall;
  readonly proved?: {
    readonly proof: Uint8Array;
    readonly isOwnProof: boolean;
    readonly explanation: ReturnType<typeof explainProof>;
  };
};

/** @param report - Gets the call before the proof of its outcome is fetched. */
export async function provedCall(
  session: TableSession,
  { table, number, order, line }: CallName,
  report: (shown: ShownCall) => void,
): Promise<ShownCall> {
  const { receipt, read } = await provedTransition(session, unhex(table)!, number);
  const call = callsOf(read).find((one) => one.order === order && one.line === line);
  if (call === undefined)
    throw new TableError('TABLE_NO_OUTCOME', 'there is no such call, or the node no longer has it');
  report({ call });
  const { proof = receipt, outcome = null } = (await proofInGroup(session, call)) ?? {};
  const trace: ProofTrace = [];
  audited({ ...session, trace }, unhex(table)!, proof);
  return {
    call,
    proved: { proof, isOwnProof: outcome !== null, explanation: explainProof(trace, []) },
  };
}
