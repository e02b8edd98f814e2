/** Tries a message on proved state first, so that a read-only message needs no turn. */
import { hex, unhex } from '../../../protocol/bytes.ts';
import { nextSerialOf, taskKeys } from '../../../protocol/ledger/tasks/store.ts';
import { recent } from '../../../protocol/lru.ts';
import type { Message } from '../../../protocol/machine/value.ts';
import { MachineError, serialOf } from '../../program/machine.ts';
import { nullIfFailed } from '../http/error.ts';
import type { Client } from '../http/http.ts';
import { type AskDeps, type AskedAnswer, askMachine } from './ask.ts';
import { sharing } from './outbox.ts';

/** Maximum number of methods whose history is kept. */
const methodCountMax = 4_096;
/** Consecutive misses that are put down to chance, as for a lookup that sometimes creates an entry. */
const missCountFree = 2;
/** Maximum messages skipped between attempts, so that a method that stops writing is noticed. */
const skipCountMax = 32;
/** Error codes about the message or its machine. All others concern a proof and must be reported. */
const stepCodes = /^(STEP|UPDATE|CAPABILITY|MESSAGE|MACHINE|TURN|API_MACHINE)_/;

export type TryHistory = {
  /** Whether the next message of this kind should be tried locally. */
  readonly takeTry: (kind: string) => boolean;
  readonly record: (kind: string, wasRead: boolean) => void;
};

/** After three consecutive misses, each further miss doubles the number of messages that are skipped. */
export function tryHistory(): TryHistory {
  const kinds = recent<{ readonly misses: number; skips: number }>(methodCountMax);
  return {
    takeTry: (kind) => {
      const known = kinds.get(kind);
      return known === undefined || known.skips-- <= 0;
    },
    record: (kind, wasRead) => {
      const misses = wasRead ? 0 : (kinds.get(kind)?.misses ?? 0) + 1;
      const skips = misses > missCountFree ? 2 ** (misses - missCountFree - 1) : 0;
      kinds.set(kind, { misses, skips: Math.min(skips, skipCountMax) });
    },
  };
}

export type MachineReader = {
  /** Records an entry that the account has received. Later answers come from a state that includes it. */
  readonly saw: (key: string) => void;
  /** The answer to a message, or null if it needs a turn. @throws MachineError for a bad proof */
  readonly attempt: (
    message: Message,
    parts: () => Promise<AskDeps>,
  ) => Promise<AskedAnswer | null>;
};

export function openReader(node: Client, signal: AbortSignal): MachineReader {
  const history = tryHistory();
  const counters = sharing(() => node.state(taskKeys.counters(), { signal }));
  const seen = { serial: 0, height: 0 };
  const attempt: MachineReader['attempt'] = async (message, parts) => {
    const kind = JSON.stringify([hex(message.to.to), message.to.context, message.method]);
    if (!history.takeTry(kind)) return null;
    const before = { ...seen };
    // A node can lag behind its earlier responses: after a restart, or if one URL serves several nodes.
    const { height, value } = await counters('');
    if (value === null || nextSerialOf(unhex(value)!) <= before.serial) return null;
    const given = await parts();
    const found = await askMachine(node, message, given).catch((error: unknown) => {
      if (error instanceof MachineError && stepCodes.test(error.code)) return null;
      throw error;
    });
    history.record(kind, found?.isRead === true);
    if (!found?.isRead || found.leastHeight < Math.max(height, before.height)) return null;
    seen.height = Math.max(seen.height, found.asked.height);
    return found.asked;
  };
  return {
    saw: (key) => {
      seen.serial = Math.max(seen.serial, serialOf(key));
    },
    // For example, the node lacks the program or is down. Fall back to sending, which waits for the node.
    attempt: (message, parts) => attempt(message, parts).catch(nullIfFailed(undefined)),
  };
}
