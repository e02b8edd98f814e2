/** Gives a write its own deadline, and explains a write that has timed out. */
import { awaitedQuorum, spanText } from '../../../base/text.ts';
import { TableError } from '../../../verifier/tables/error.ts';
import { missingSeats } from '../../http/catch-up.ts';
import type { Client } from '../../http/http.ts';

/** When to stop waiting for a write. The error's `mayBeApplied` says whether it was sent by then. */
export type WriteDeadline = {
  /** After this many milliseconds, the write fails with TABLE_WRITE_TIMEOUT. Default: minutes. */
  readonly timeoutMs?: number | undefined;
  /** Stops this write only. */
  readonly signal?: AbortSignal | undefined;
};

/** The longest delay that a timer supports, in milliseconds: 24 days. */
export const timeoutMsMax = 2 ** 31 - 1;
/** Milliseconds that the explanation of a timeout may add to it. */
const statusMsMax = 1_000;

/** The reason with which the signal of a deadline is aborted. */
export class DeadlinePassed extends Error {
  readonly timeoutMs: number;

  constructor(timeoutMs: number) {
    super('the deadline of the write has passed');
    this.timeoutMs = timeoutMs;
  }
}

/** @throws TableError TABLE_MALFORMED */
export function checkDeadline({ timeoutMs }: WriteDeadline): void {
  const isValid = typeof timeoutMs === 'number' && timeoutMs > 0 && timeoutMs <= timeoutMsMax;
  if (timeoutMs !== undefined && !isValid)
    throw new TableError('TABLE_MALFORMED', `timeoutMs must be from 1 to ${timeoutMsMax}`);
}

/**
 * Calls `stop` with a reason when the deadline passes or the caller aborts, even if that has already happened.
 * @returns A function that ends the watch.
 */
export function watchDeadline(
  { timeoutMs, signal }: WriteDeadline,
  stop: (reason: unknown) => void,
): () => void {
  const abort = (): void => stop(signal?.reason);
  const timer =
    timeoutMs === undefined
      ? undefined
      : setTimeout(() => stop(new DeadlinePassed(timeoutMs)), timeoutMs);
  if (signal?.aborted) abort();
  else signal?.addEventListener('abort', abort, { once: true });
  return () => {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
  };
}

/** Turns a passed deadline into its error, and adds a missing quorum to any error of a long wait. */
export async function explainTimeout(node: Client, error: unknown): Promise<unknown> {
  const isLate = error instanceof DeadlinePassed;
  const hasGivenUp = error instanceof TableError && error.code.endsWith('_FATE_UNKNOWN');
  const isRefused = error instanceof TableError && 'overloaded' in error;
  if (!isLate && !hasGivenUp && !isRefused) return error;
  const status = await sharedStatus(node);
  const lacksQuorum = status !== null && status.heard.length < status.quorum;
  const quorumText = lacksQuorum
    ? `; the network is waiting for ${awaitedQuorum(status.heard.length, status.quorum, missingSeats(status))}`
    : '';
  // The writer sees only that orders take long, which an outage causes too, so this error is not `overloaded`.
  if (!isLate)
    return lacksQuorum
      ? new TableError(error.code, error.message + quorumText, error.detail)
      : error;
  const nodeText =
    status === null
      ? '; the node does not respond'
      : `; the last final block is ${spanText(Math.max(0, Date.now() - status.final.timeMs))} old`;
  return new TableError(
    'TABLE_WRITE_TIMEOUT',
    `the write has no outcome after ${error.timeoutMs} ms${quorumText || nodeText}`,
  );
}

const statusReads = new WeakMap<Client, ReturnType<typeof sharedStatus>>();

/** Thousands of a writer's messages can time out together, so they share one request. */
function sharedStatus(node: Client): Promise<Awaited<ReturnType<Client['status']>> | null> {
  const read =
    statusReads.get(node) ??
    node
      .status({ signal: AbortSignal.timeout(statusMsMax) })
      .catch(() => null)
      .finally(() => statusReads.delete(node));
  statusReads.set(node, read);
  return read;
}
