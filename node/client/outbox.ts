/** Signs the updates of an account. Messages that are sent at the same time share a transaction. */
import type { Genesis } from '../../protocol/ledger/genesis.ts';
import { emptyUpdate, messageCodec, type Update } from '../../protocol/machine/value.ts';
import { actionCountMax, ledgerValueBytesMax } from '../../protocol/params.ts';
import { immediate } from '../async.ts';
import { ApiError } from '../program/error.ts';
import { MachineError } from '../program/machine.ts';
import { type TransactionRequest, transactOn } from './transaction.ts';

/** Answers that one transaction deletes. */
const sweptCountMax = 64;
/** One action deletes the answers that were read. */
const joinedCountMax = actionCountMax - 1;
/** Leaves room for these deletions, and for the fields of a transaction. */
const joinedBytesMax = ledgerValueBytesMax - 4_096;
/** More than an update needs around its messages, and around a key that it uses. */
const partBytesMax = 96;
/** Milliseconds within which most answers come: then nobody need ask about their transaction. */
const defaultAnswerMs = 1_000;

/** Its functions return when the update is final, and reject as those of an account do. */
export type AccountOutbox = {
  /** In a transaction of its own. */
  readonly update: (update: Update) => Promise<void>;
  /** @param answer - Resolves with the answer to its message, which shows that it is final. */
  readonly send: (update: Update, answer: Promise<unknown>) => Promise<void>;
  /** Keys of answers that were read. Each transaction deletes some. */
  readonly read: string[];
};

type Outgoing = {
  readonly update: Update;
  readonly answer: Promise<unknown>;
  readonly resolve: (sent: Promise<void>) => void;
};

export function openOutbox(
  request: Omit<TransactionRequest, 'actions'> & { readonly signal: AbortSignal },
  genesis: Genesis,
): AccountOutbox {
  const { node, signal } = request;
  const read: string[] = [];
  const status = sharing(() => node.status({ signal }));
  const order = async (updates: readonly Update[], answer?: Promise<unknown>): Promise<void> => {
    const swept = read.splice(0, sweptCountMax);
    const writes = swept.map((key) => ({ key, value: null }));
    const actions = [{ ...emptyUpdate, writes }, ...updates].map(
      (one) => ({ kind: 'update', ...one }) as const,
    );
    const answered = new AbortController();
    answer?.then(
      () => answered.abort(null),
      () => undefined, // Its sender hears of that.
    );
    try {
      const { id, state, reason } = await transactOn(
        { genesis, status: await status(''), ...(answer && { firstPauseMs: defaultAnswerMs }) },
        { ...request, actions, signal: AbortSignal.any([signal, answered.signal]) },
      );
      if (state !== 'ordered')
        throw new MachineError(
          reason ?? 'TRANSACTION_FATE_UNKNOWN',
          `transaction ${id} is ${state}`,
        );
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
    );
    for (const { update, answer, resolve } of group)
      resolve(
        sent.catch((error: unknown) => {
          if (group.length === 1 || !isRefusal(error)) throw error;
          return order([update], answer);
        }),
      );
  };
  const waiting: Outgoing[] = [];
  return {
    read,
    update: (update) => order([update]),
    send: (update, answer) =>
      // One that moves a capability may lose it to another, and would then hold up its whole group.
      update.writes.length > 0
        ? order([update], answer)
        : new Promise((resolve) => {
            if (waiting.push({ update, answer, resolve }) === 1)
              void immediate().then(() => groupsOf(waiting.splice(0)).forEach(sendTogether));
          }),
  };
}

/** As few groups as fit into transactions, in the same order. */
function groupsOf(waiting: readonly Outgoing[]): readonly (readonly Outgoing[])[] {
  const groups: Outgoing[][] = [];
  let bytes = 0;
  for (const one of waiting) {
    const { sends, uses } = one.update;
    const own = sends.reduce(
      (sum, message) => sum + messageCodec.encode(message).length,
      partBytesMax * (1 + uses.length),
    );
    const last = groups.at(-1);
    const fits =
      last !== undefined && last.length < joinedCountMax && bytes + own <= joinedBytesMax;
    if (fits) last.push(one);
    else groups.push([one]);
    bytes = fits ? bytes + own : own;
  }
  return groups;
}

/** Whether the error of an update shows that it has changed nothing, and never will. */
export function isRefusal(error: unknown): error is ApiError | MachineError {
  if (error instanceof ApiError) return error.detail.status === 422;
  const inDoubt = ['TRANSACTION_FATE_UNKNOWN', 'TRANSACTION_REPLAYED'];
  return error instanceof MachineError && !inDoubt.includes(error.code);
}

/** Asks equal questions of one turn of the event loop once, after it, so that no answer is stale. */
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
