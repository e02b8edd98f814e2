/** One message of a writer as its caller sees it: the checks before it is queued, its deadline and its outcome. */

import { bytesOfLines } from '../../../../protocol/table/row.ts';
import { wait } from '../../../base/async.ts';
import { checkedLine, type TableMessage } from '../../../verifier/tables/batch.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { checkCall } from '../options.ts';
import { checkDeadline, type WriteDeadline, watchDeadline } from '../order/deadline.ts';
import { writeError } from '../order/outcome.ts';
import { isFailure, type MessageOutcomes } from '../read/outcomes.ts';
import type { WriteOutcome, WriterSendOptions } from '../write-types.ts';
import { hintByte } from './hints.ts';
import type { TimedMessage } from './overload.ts';

/** How often, and after how many milliseconds, missing refusals and replies are requested again. */
const outcomeRetries = { count: 10, ms: 1_000 };

export type QueuedMessage = TimedMessage & {
  readonly line: Uint8Array;
  /** The byte that the order carries for it, or 0. */
  readonly hint: number;
  readonly hasDeadline: boolean;
  readonly resolve: (outcome: WriteOutcome) => void;
  readonly reject: (error: unknown) => void;
  /** Ends the caller's wait. The message is then never sent again. */
  readonly abandon: (reason: unknown) => void;
  isAbandoned: boolean;
  /** Set as soon as it is known. The message may then still wait for its source line. */
  outcome: WriteOutcome | null;
  /** Set while the message is in an order, which it may then take effect in. */
  leaveOrder: (() => void) | null;
};

/** An order that was applied. `messages` counts those of all its rounds. */
export type AppliedPack = MessageOutcomes &
  Readonly<Record<'version' | 'messages' | 'refused', number>> & { readonly receipt: Uint8Array };

export type OutcomeDeps = {
  /** Fetches the refusals and replies of an order again. */
  readonly outcomesOf: (applied: AppliedPack) => Promise<MessageOutcomes>;
  /** Adds source lines to the refusals of transactions that have failed. It never rejects. */
  readonly withSources: (applied: AppliedPack) => Promise<AppliedPack>;
  /** Makes the error for a message that was abandoned. */
  readonly explain: (reason: unknown) => Promise<unknown>;
  readonly signal: AbortSignal;
  /** For each message that has none of its own. */
  readonly deadline?: WriteDeadline;
};

export function queuedMessage(
  { deadline, explain }: OutcomeDeps,
  given: Pick<TableMessage, 'key' | 'message'>,
  options: WriterSendOptions | undefined,
  queuedMs: number,
): { readonly message: QueuedMessage; readonly ended: Promise<WriteOutcome> } {
  checkCall('a line of a batch', given);
  checkCall('writer.send', options);
  const { timeoutMs = deadline?.timeoutMs, signal = deadline?.signal, hint } = options ?? {};
  checkDeadline({ timeoutMs });
  let resolve!: QueuedMessage['resolve'];
  let reject!: QueuedMessage['reject'];
  const promise = new Promise<WriteOutcome>((...ends) => ([resolve, reject] = ends));
  const message: QueuedMessage = {
    line: bytesOfLines([checkedLine(given?.key, given?.message, 1)]),
    hint: hintByte(hint),
    hasDeadline: (timeoutMs ?? signal) !== undefined,
    queuedMs,
    timeoutMs: timeoutMs ?? Infinity,
    resolve,
    reject: (error) => message.isAbandoned || reject(error),
    abandon: (reason) => {
      if (message.outcome !== null) return resolve(message.outcome);
      const isInOrder = message.leaveOrder !== null;
      message.isAbandoned = true;
      message.leaveOrder?.();
      void explain(reason).then((error) => reject(writeError(error, isInOrder)));
    },
    isAbandoned: false,
    outcome: null,
    leaveOrder: null,
  };
  if (!message.hasDeadline) return { message, ended: promise };
  return { message, ended: promise.finally(watchDeadline({ timeoutMs, signal }, message.abandon)) };
}

/** Gives each message of an order that was applied its outcome. It never rejects. */
export async function report(
  deps: OutcomeDeps,
  messages: readonly QueuedMessage[],
  applied: AppliedPack,
): Promise<void> {
  const { version, receipt } = applied;
  let outcomes: MessageOutcomes = applied;
  try {
    for (let tries = 0; outcomes.refusals === null && tries < outcomeRetries.count; tries++)
      outcomes = await wait(outcomeRetries.ms, deps.signal).then(() => deps.outcomesOf(applied));
    if (outcomes.refusals === null)
      throw new TableError(
        'TABLE_FATE_UNKNOWN',
        `version ${version} refused ${applied.refused} of the order's ${messages.length} messages, but their outcomes could not be fetched`,
      );
  } catch (error) {
    for (const message of messages) message.reject(writeError(error, true));
    return;
  }
  const refusals = new Map(outcomes.refusals.map((one) => [one.line, one]));
  const replies = new Map(outcomes.replies?.map((one) => [one.line, one]));
  for (const [at, message] of messages.entries()) {
    const line = at + 1;
    const refusal = refusals.get(line);
    const { reply = null, request } = replies.get(line) ?? {};
    message.outcome = {
      version,
      line,
      reply,
      refusal: refusal?.reason ?? null,
      cause: refusal ? (refusal.cause ?? 'refused') : null,
      ...(request && { request }),
      source: null,
      receipt,
    };
    if (!refusal || !isFailure(refusal)) message.resolve(message.outcome);
  }
  if (!outcomes.refusals.some(isFailure)) return;
  const explained = await deps.withSources({ ...applied, ...outcomes });
  for (const { line, source = null } of explained.refusals!.filter(isFailure)) {
    const { resolve, outcome } = messages[line! - 1]!;
    resolve({ ...outcome!, source });
  }
}
