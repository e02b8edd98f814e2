/** Tries a message on proved state, so that one which only reads needs no turn. */
import { hex, unhex } from '../../protocol/brand.ts';
import { machineKeys, nextSerialOf } from '../../protocol/ledger/machines/store.ts';
import { recent } from '../../protocol/lru.ts';
import type { Message } from '../../protocol/machine/value.ts';
import { ApiError, ClientError } from '../program/error.ts';
import { MachineError, serialOf } from '../program/machine.ts';
import { type AskedAnswer, type AskParts, askMachine } from './ask.ts';
import type { Client } from './http.ts';
import { sharing } from './outbox.ts';

/** Methods whose history is kept. */
const methodCountMax = 4_096;
/** Useless tries in a row that are taken for chance, as of a lookup that sometimes creates. */
const missCountFree = 2;
/** Messages that go untried between two tries: a method that has stopped writing is found again. */
const skipCountMax = 32;
/** Codes that tell of the message or its machine. All others tell of a proof, which must not go unsaid. */
const stepCodes = /^(STEP|UPDATE|CAPABILITY|MESSAGE|MACHINE|TURN|API_MACHINE)_/;

export type TryHistory = {
  /** Whether the next message of a kind is worth a try. */
  readonly takeTry: (kind: string) => boolean;
  readonly record: (kind: string, wasRead: boolean) => void;
};

/** After three useless tries in a row, each further one doubles the messages that are not tried. */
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
  /** Notes an entry that the account has received: no later answer is from a state without it. */
  readonly saw: (key: string) => void;
  /** The answer to a message, or null if it needs a turn. @throws MachineError for a bad proof */
  readonly attempt: (
    message: Message,
    parts: () => Promise<AskParts>,
  ) => Promise<AskedAnswer | null>;
};

export function openReader(node: Client, signal: AbortSignal): MachineReader {
  const history = tryHistory();
  const counters = sharing(() => node.state(machineKeys.counters(), { signal }));
  const seen = { serial: 0, height: 0 };
  const attempt: MachineReader['attempt'] = async (message, parts) => {
    const kind = JSON.stringify([hex(message.to.to), message.to.context, message.method]);
    if (!history.takeTry(kind)) return null;
    const before = { ...seen };
    // A node can be behind what it has told: after a restart, or if its address leads to several.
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
    attempt: (message, parts) =>
      attempt(message, parts).catch((error: unknown) => {
        // Such as a node that lacks the program, or is away: sending waits for that one.
        if (error instanceof ApiError || error instanceof ClientError) return null;
        throw error;
      }),
  };
}
