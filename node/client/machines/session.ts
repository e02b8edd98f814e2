/** The state that all methods of an open account share: its keys, its outbox and its entries. */
import { sameBytes, unhex } from '../../../protocol/bytes.ts';
import { machinePrice } from '../../../protocol/ledger/contract-calls.ts';
import { machineKeys } from '../../../protocol/ledger/machines/store.ts';
import { recent } from '../../../protocol/lru.ts';
import { publicContext } from '../../../protocol/machine/capability.ts';
import { isReserved } from '../../../protocol/machine/update.ts';
import {
  heldIn,
  type OwnedEntry,
  ownedEntryCodec,
  type Update,
  updateShape,
} from '../../../protocol/machine/value.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { awakeTimer, sharedSignal } from '../../base/async.ts';
import { MachineError, publicAddress, unpacking } from '../../program/machine.ts';
import { retryPolicyOf, type TransactionRequest } from '../accounts/transaction.ts';
import type { MachineAccount } from './machine-account.ts';
import { openOutbox, sharing } from './outbox.ts';

/** Longer than a turn that takes twelve waves. */
const answerMsMax = 240_000;
/** Maximum number of names whose capabilities are cached. */
export const rememberedCountMax = 4_096;

/** Sealed contexts need `keys` with `keyedHash`. */
export type AccountRequest = Omit<TransactionRequest, 'actions'>;

export type AccountSession = Awaited<ReturnType<typeof openSession>>;

export async function openSession(request: AccountRequest) {
  const { node } = request;
  const signal = sharedSignal(request.signal);
  const genesis = await node.genesis({ signal });
  const { publicKey: address, keyedHash } = request.keys ?? devAccount(0);
  const price = machinePrice({ genesis });
  const inbox = { node, address, retryPolicy: { ...retryPolicyOf(request), signal } };
  const outbox = openOutbox({ ...request, signal }, genesis);
  const remembered = recent<OwnedEntry | null>(rememberedCountMax);

  const entry: MachineAccount['entry'] = sharing(async (key) => {
    const { value, blockTimeMs, staleWarning } = await node.state(machineKeys.entry(address, key), {
      signal,
    });
    const found = value === null ? null : ownedEntryCodec.decode(unhex(value)!);
    remembered.set(key, isCheckedByLedger(found, address) ? found : null);
    return found && { ...found, blockTimeMs, staleWarning };
  });
  const lookup = { node, signal, own: address };
  const update = async (requested: Update): Promise<void> => {
    checkLimits(requested);
    await outbox.update(requested).finally(() => {
      // A message to an outdated name would have to expire before it could be signed again.
      for (const { key } of requested.writes) remembered.set(key, null);
    });
  };
  const checkFree = async (
    names: readonly string[],
    freed: readonly string[] = [],
  ): Promise<void> => {
    for (const [at, name] of names.entries()) {
      if (!/^[\w.-]{1,72}$/.test(name) || publicAddress(name) !== null)
        throw new MachineError(
          'MACHINE_NAME',
          `${name} is not a valid name: use letters, digits, . and -, and avoid the names of built-in machines`,
        );
      if (names.indexOf(name) < at || (!freed.includes(name) && (await entry(name)) !== null))
        throw new MachineError('MACHINE_NAME', `the name ${name} is taken`);
    }
  };
  const accept: MachineAccount['accept'] = async (key, requested = []) => {
    const found = isReserved(key) ? await entry(key) : null;
    if (found === null)
      throw new MachineError('MACHINE_NAME', `there is no received message with the key ${key}`);
    const names = heldIn(found).map((_, at) => requested[at] ?? `kept-${key.split('/')[1]}.${at}`);
    await checkFree(names);
    await update(unpacking(key, found, names));
    return names;
  };
  return {
    node,
    signal,
    genesis,
    address,
    keyedHash,
    price,
    inbox,
    outbox,
    remembered,
    lookup,
    entry,
    update,
    checkFree,
    accept,
  };
}

/**
 * Whether the entry can be cached: if the name later refers to anything else, the ledger refuses a
 * message that uses the old capability. That does not hold for public capabilities and the account's
 * own, which the ledger always accepts, or for a narrowed copy, which it accepts if a wider one is held.
 */
function isCheckedByLedger(entry: OwnedEntry | null, account: Uint8Array): boolean {
  const [one, another] = heldIn(entry);
  if (one?.use !== 'many' || another !== undefined || one.context === publicContext) return false;
  const isNarrow = one.methods !== null || one.expiresMs !== null;
  return !isNarrow && !sameBytes(one.links.at(-1)!.maker, account);
}

/** Runs `receive` with a signal that fires with MACHINE_NO_ANSWER after the timeout. */
export async function inAnswerTime<T>(receive: (over: AbortSignal) => Promise<T>): Promise<T> {
  const over = new AbortController();
  const timer = awakeTimer(answerMsMax, () =>
    over.abort(
      new MachineError('MACHINE_NO_ANSWER', 'the message was sent, but has no answer yet'),
    ),
  );
  return receive(over.signal).finally(timer.clear);
}

export function checkLimits(update: Update): void {
  try {
    updateShape.write(update);
  } catch {
    throw new MachineError(
      'MESSAGE_INVALID',
      'expected at most 16 KiB and 32 capabilities in a value, 32 bytes in a method, and 16 methods and 8 links in a capability',
    );
  }
}
