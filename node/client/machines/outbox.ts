/** Signs the updates of an account. Messages that are sent at the same time share a transaction. */
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { emptyUpdate, messageCodec, type Update } from '../../../protocol/machine/value.ts';
import { actionCountMax, ledgerValueBytesMax } from '../../../protocol/params.ts';
import { immediate } from '../../base/async.ts';
import { MachineError } from '../../program/machine.ts';
import {
  outcomeText,
  type TransactionOptions,
  type TransactionRequest,
  transactOn,
} from '../accounts/transaction.ts';

/** Maximum number of answers that one transaction deletes. */
const sweptCountMax = 64;
/** One action is reserved for deleting the answers that were read. */
const joinedCountMax = actionCountMax - 1;
/** Leaves room for these deletions, and for the fields of a transaction. */
const joinedBytesMax = ledgerValueBytesMax - 4_096;
/** Upper bound on an update's encoding overhead, for the update itself and for each key that it uses. */
const partBytesMax = 96;
/** Most answers arrive within this many milliseconds, which makes polling the transaction unnecessary. */
const defaultAnswerMs = 1_000;

/** It is proved that the update has not taken effect and never will, so it may be signed again. */
export class UpdateGoneError extends MachineError {}

export type NeedsProof = TransactionOptions['needsProof'];

/** These functions resolve when the update is final, and reject as the functions of an account do. */
export type AccountOutbox = {
  /** Sends the update in its own transaction. */
  readonly update: (update: Update) => Promise<void>;
  /** @param answer - Resolves with the answer to the update's message, which shows that it is final. */
  readonly send: (
    update: Update,
    answer: Promise<unknown>,
    needsProof?: NeedsProof,
  ) => Promise<void>;
  /** Keys of answers that were read. Each transaction deletes some. */
  readonly read: string[];
};

type Outgoing = {
  readonly update: Update;
  readonly answer: Promise<unknown>;
  readonly needsProof: NeedsProof;
  readonly resolve: (sent: Promise<void>) => void;
};

export function openOutbox(
  request: Omit<TransactionRequest, 'actions'> & { readonly signal: AbortSignal },
  genesis: Genesis,
): AccountOutbox {
  const { node, signal } = request;
  const read: string[] = [];
  const status = sharing(() => node.status({ signal }));
  const order = async (
    updates: readonly Update[],
    answer?: Promise<unknown>,
    needsProof?: NeedsProof,
  ): Promise<void> => {
    const swept = read.splice(0, sweptCountMax);
    const writes = swept.map((key) => ({ key, value: null }));
    const actions = [{ ...emptyUpdate, writes }, ...updates].map(
      (one) => ({ kind: 'update', ...one }) as const,
    );
    // Unlike the hook `until`, a signal also ends a submission or the wait for a proof.
    const answered = new AbortController();
    answer?.then(
      () => answered.abort(null),
      () => undefined, // The sender of the message handles this error.
    );
    try {
      const outcome = await transactOn(
        { ...request, actions, signal: AbortSignal.any([signal, answered.signal]) },
        { genesis, status: await status(''), needsProof, firstPauseMs: answer && defaultAnswerMs },
      );
      if (outcome.state === 'gone')
        throw new UpdateGoneError(outcome.reason!, outcomeText(outcome));
      if (outcome.state === 'unknown')
        throw new MachineError('TRANSACTION_FATE_UNKNOWN', outcomeText(outcome));
    } catch (error) {
      if (answered.signal.aborted) return;
      read.push(...swept);
      throw error;
    }
  };
  const sendTogether = (group: readonly Outgoing[]): void => {
    const sent = order(
      group.map(({ update }) => update),
      Promise.any(group.map(({ answer }) => answer)),
      group.length === 1 ? group[0]!.needsProof : () => true,
    );
    for (const { update, answer, needsProof, resolve } of group)
      resolve(
        sent.catch((error: unknown) => {
          if (group.length === 1 || !(error instanceof UpdateGoneError)) throw error;
          return order([update], answer, needsProof);
        }),
      );
  };
  const waiting: Outgoing[] = [];
  const sendWaiting = (): void =>
    packed(waiting.splice(0), joinedCountMax, joinedBytesMax, bytesOf).forEach(sendTogether);
  return {
    read,
    update: (update) => order([update]),
    send: (update, answer, needsProof) =>
      // An update that moves a capability may conflict with another one and hold up its whole group, so
      // it is sent alone.
      update.writes.length > 0
        ? order([update], answer, needsProof)
        : new Promise((resolve) => {
            if (waiting.push({ update, answer, needsProof, resolve }) === 1)
              void immediate().then(sendWaiting);
          }),
  };
}

/** An upper bound on the bytes that an update adds to a transaction. */
function bytesOf({ update: { sends, uses } }: Outgoing): number {
  const messageBytes = sends.reduce((sum, message) => sum + messageCodec.encode(message).length, 0);
  return partBytesMax * (1 + uses.length) + messageBytes;
}

/** Divides items, in order, into groups within both limits. An item that is too large stays alone. */
export function packed<T>(
  items: readonly T[],
  countMax: number,
  sizeMax: number,
  sizeOf: (item: T) => number,
): readonly (readonly T[])[] {
  const groups: T[][] = [];
  let size = 0;
  for (const item of items) {
    const own = sizeOf(item);
    const last = groups.at(-1);
    const fits = last !== undefined && last.length < countMax && size + own <= sizeMax;
    if (fits) last.push(item);
    else groups.push([item]);
    size = fits ? size + own : own;
  }
  return groups;
}

/**
 * Merges identical queries made in one turn of the event loop. The query is sent after that turn, so
 * that no caller gets a stale response.
 */
export function sharing<T>(ask: (key: string) => Promise<T>): (key: string) => Promise<T> {
  const open = new Map<string, Promise<T>>();
  return (key) => {
    const answer =
      open.get(key) ??
      immediate().then(() => {
        open.delete(key);
        return ask(key);
      });
    open.set(key, answer);
    return answer;
  };
}
