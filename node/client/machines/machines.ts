/**
 * An account that creates machines, sends them messages, and gives and revokes capabilities.
 *
 * A *machine* is a program with state on the ledger. It handles its messages in *turns*, which run as
 * jobs. A *capability* is the right to send it messages, or to administer it.
 *
 * - Sending: `outbox.ts` signs updates, so that concurrent messages share a transaction, and
 *   `answers.ts` waits for the answers in the account's inbox.
 * - Read-only calls need no turn: `ask.ts` runs the machine's step locally on proved entries
 *   (`answer-step.ts`), and `reading.ts` finds out whether a message is read-only.
 * - `listen.ts` is the loop of an adapter, which answers messages on behalf of the outside world.
 * - `invitation.ts` and `sealed-context.ts` hand out capabilities; `empty-machine.ts` deletes a machine.
 */

import { hex, sameBytes, unhex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { portableKeys, seedBytes } from '../../../protocol/crypto/signature.ts';
import type { SeatKeys } from '../../../protocol/crypto/suite.ts';
import { machinePrice } from '../../../protocol/ledger/contract-calls.ts';
import { networkId } from '../../../protocol/ledger/genesis.ts';
import { machineKeys } from '../../../protocol/ledger/machines/store.ts';
import { recent } from '../../../protocol/lru.ts';
import {
  builtInAt,
  capabilityName,
  narrowed,
  publicCapability,
  publicContext,
} from '../../../protocol/machine/capability.ts';
import { turnBatchCountMax } from '../../../protocol/machine/turn.ts';
import { isReserved, reserveOf } from '../../../protocol/machine/update.ts';
import {
  type Capability,
  emptyUpdate,
  heldIn,
  jsonValue,
  type OwnedEntry,
  ownedEntryCodec,
  plainMessage,
  type Update,
  updateShape,
} from '../../../protocol/machine/value.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { featuresOf } from '../../../protocol/versions.ts';
import { abortable, awakeTimer, type Semaphore, semaphore } from '../../async.ts';
import { defaultBudgetFactor } from '../../defaults.ts';
import { threadExecutor } from '../../executor/thread.ts';
import {
  type Adapter,
  dataOf,
  draftUpdate,
  endpointOf,
  MachineError,
  machineOf,
  noticeOf,
  publicAddress,
  type ReadEntry,
  replyTo,
  unpacking,
} from '../../program/machine.ts';
import { checkRecipient, IdentifierError } from '../accounts/identifiers.ts';
import type { TransactionRequest } from '../accounts/transaction.ts';
import { rulesOf } from '../jobs/gateway.ts';
import { freshNonce } from '../jobs/prepare.ts';
import type { RunOptions } from '../jobs/run.ts';
import { openAnswers, type ReceivedEntry } from './answers.ts';
import { type AskedAnswer, type AskParts, askMachine } from './ask.ts';
import { emptyMachine } from './empty-machine.ts';
import { formatInvitation, giftOf, invitationTo, parseInvitation } from './invitation.ts';
import { type ListenOptions, listenTo, nextMessage } from './listen.ts';
import { isRefusal, openOutbox, sharing } from './outbox.ts';
import { openReader } from './reading.ts';
import { contextSealer } from './sealed-context.ts';

const invitationPrices = 64n;
/** Longer than a turn that takes twelve waves. */
const answerMsMax = 240_000;
/** Maximum unanswered messages to one machine: three full turns, which leaves inbox room for others. */
const unansweredCountMax = 3 * turnBatchCountMax;
/** The same limit from rules 4 on, where one sender gets up to 768 inbox slots. */
const sharedUnansweredMax = 512;
/** After this many milliseconds a message frees its slot, because a machine may answer much later. */
const unansweredMsMax = 10_000;
/** Maximum number of names whose capabilities are cached. */
const rememberedCountMax = 4_096;
/** Maximum number of programs cached for `ask`. Each has at most 4 MiB. */
const programCountMax = 8;
/** Error codes for an update that uses a name whose entry has changed. */
const staleCodes: readonly string[] = ['UPDATE_ENTRY_MISSING', 'CAPABILITY_NOT_HELD'];
/** How often one name can be revoked from one account. */
const revocationCountMax = 10_000;

export type SendOptions = Pick<RunOptions, 'trust' | 'executor'> & {
  /** Tokens to transfer to the receiver. */
  readonly tokens?: bigint | undefined;
  /** The maximum cost of the message and everything that it triggers. The rest is refunded. */
  readonly budget?: bigint | undefined;
  /** Capabilities that the value may hand over. Default: none, since the JSON may be untrusted. */
  readonly capabilities?: readonly string[] | 'any' | undefined;
  /** Names for the capabilities in the answer. Any further capabilities get numbered names. */
  readonly keep?: readonly string[] | undefined;
  /**
   * Allows a read-only message to be answered without a turn, as `ask` does, using `trust` and
   * `executor`. The state then reflects every answer that this account has received, but may lack writes
   * by others.
   */
  readonly mayAsk?: boolean | undefined;
  /** Called with an answer that needed no turn, including its height and proof. */
  readonly asked?: ((answer: AskedAnswer) => void) | undefined;
};

export type AskOptions = Pick<SendOptions, 'trust' | 'executor' | 'capabilities'>;

export type GiveOptions = {
  readonly methods?: readonly string[] | undefined;
  readonly forMs?: number | undefined;
  /** The receiver is an invitation's temporary account, which needs tokens to forward the capability. */
  readonly isInvitation?: boolean;
};

/**
 * Capabilities are referred to by name. Each name is an entry of the account, written in JSON as
 * `{"$capability": NAME}`. The node's responses are not verified. Functions reject with {@link
 * MachineError}, or as `transact` does.
 */
export type MachineAccount = {
  readonly address: Uint8Array;
  readonly entry: ReadEntry;
  /** The address of the machine that a name stands for. */
  readonly locate: (name: string) => Promise<Uint8Array>;
  /**
   * Creates a machine and saves its capabilities as NAME and NAME.admin. Returns its address in
   * hexadecimal. If an identical earlier call created a machine but missed the answer, that machine is
   * reused.
   */
  readonly create: (
    name: string,
    program: Uint8Array,
    options?: { readonly lossExponent?: number; readonly tokens?: bigint | undefined },
  ) => Promise<string>;
  readonly upgrade: (name: string, program: Uint8Array) => Promise<void>;
  /**
   * Permanently deletes a machine, using NAME.admin. Its tokens and deposits go to this account. Returns
   * the names of the non-copyable capabilities that it held. If interrupted, call it again.
   */
  readonly delete: (name: string) => Promise<readonly string[]>;
  /**
   * Sends a message, and returns the answer once it is final. Messages that are sent at the same time
   * share transactions; each succeeds or fails by itself, and they arrive in any order.
   */
  readonly send: (
    name: string,
    method: string,
    value?: unknown,
    options?: SendOptions,
  ) => Promise<unknown>;
  /** Runs a step locally, on state with audited proofs. It changes nothing and costs nothing. */
  readonly ask: (
    name: string,
    method: string,
    value?: unknown,
    options?: AskOptions,
  ) => Promise<AskedAnswer>;
  /** Saves a capability to this account under a name, unless the name already holds it. */
  readonly endpoint: (name: string) => Promise<void>;
  /** Saves a capability to an endpoint under a name, with JSON that only the adapter can read. */
  readonly seal: (endpoint: string, context: unknown, name: string) => Promise<void>;
  /** Handles and answers an endpoint's messages in order, including any that arrived earlier. */
  readonly listen: (name: string, adapter: Adapter, options?: ListenOptions) => Promise<void>;
  /** Sends another account a revocable copy, or the capability itself if it cannot be copied. */
  readonly give: (name: string, to: Uint8Array, options?: GiveOptions) => Promise<void>;
  /**
   * Returns a secret string that gives the capability to the first account that redeems it. `before`
   * receives the string before anything is sent. Without it, a crash loses a non-copyable capability.
   */
  readonly invite: (
    name: string,
    options?: Omit<GiveOptions, 'isInvitation'> & { readonly before?: (text: string) => void },
  ) => Promise<string>;
  /** Revokes all copies of a capability that were given to an account, and all copies of those. */
  readonly revoke: (name: string, from: Uint8Array) => Promise<void>;
  /** Saves the capabilities of a received or returned entry, and returns their names. */
  readonly accept: (key: string, names?: readonly string[]) => Promise<readonly string[]>;
  /** Redeems an invitation (its string or its keys) once, and saves the capability under a name. */
  readonly redeem: (
    invitation: string | NonNullable<TransactionRequest['keys']>,
    name: string,
  ) => Promise<void>;
  /** Signs any update, and waits until it is final. */
  readonly update: (update: Update) => Promise<void>;
  /** Deletes answers that were read, to reclaim their deposits. Every later transaction does this too. */
  readonly sweep: () => Promise<void>;
};

/** @throws MachineError MACHINES_UNSUPPORTED */
export async function openAccount(
  request: Omit<TransactionRequest, 'actions'> & {
    /** Sealed contexts need `keyedHash`. */
    readonly keys?: Partial<SeatKeys> | undefined;
  },
): Promise<MachineAccount> {
  const { node, signal = new AbortController().signal, patience } = request;
  const [genesis, status] = await Promise.all([node.genesis({ signal }), node.status({ signal })]);
  const rules = rulesOf(status, genesis);
  if (!featuresOf(rules).machines)
    throw new MachineError('MACHINES_UNSUPPORTED', `the network has rules of version ${rules}`);
  const { publicKey: address, keyedHash } = request.keys ?? devAccount(0);
  const price = machinePrice({ genesis });
  const inbox = { node, address, patience: { ...patience, signal } };
  const outbox = openOutbox({ ...request, signal }, genesis);
  const { read } = outbox;
  const awaitAnswer = openAnswers(inbox);
  const remembered = recent<OwnedEntry | null>(rememberedCountMax);
  const unanswered = new Map<string, Semaphore>();
  const reader = openReader(node, signal);
  const programs = recent<Uint8Array>(programCountMax);
  const ownExecutor = threadExecutor();

  const entry: ReadEntry = sharing(async (key) => {
    const { value } = await node.state(machineKeys.entry(address, key), { signal });
    const found = value === null ? null : ownedEntryCodec.decode(unhex(value)!);
    remembered.set(key, isCheckedByLedger(found, address) ? found : null);
    return found;
  });
  const lookup = { node, signal, own: address };
  const checked = recent<true>(rememberedCountMax);
  const checkAddress = sharing(async (to: string): Promise<void> => {
    if (checked.get(to)) return;
    await checkRecipient(unhex(to)!, 'account-or-machine', lookup).catch((error: unknown) => {
      // The ledger answers with MACHINE_DELETED, and returns what the message carried.
      if (!(error instanceof IdentifierError && error.detail.kind === 'deleted-machine'))
        throw error;
    });
    checked.set(to, true);
  });
  const update = async (requested: Update): Promise<void> => {
    checkLimits(requested);
    await outbox.update(requested);
  };
  const checkFree = async (
    names: readonly string[],
    freed: readonly string[] = [],
  ): Promise<void> => {
    for (const [at, name] of names.entries()) {
      if (!/^[\w.-]{1,72}$/.test(name) || publicAddress(name) !== null)
        throw new MachineError(
          'MACHINE_NAME',
          `${name} cannot be a name: use letters, digits, . and -, and no built-in machine`,
        );
      if (names.indexOf(name) < at || (!freed.includes(name) && (await entry(name)) !== null))
        throw new MachineError('MACHINE_NAME', `the name ${name} is taken`);
    }
  };
  const accept: MachineAccount['accept'] = async (key, requested = []) => {
    const found = isReserved(key) ? await entry(key) : null;
    if (found === null) throw new MachineError('MACHINE_NAME', `nothing was received as ${key}`);
    const names = heldIn(found).map((_, at) => requested[at] ?? `kept-${key.split('/')[1]}.${at}`);
    await checkFree(names);
    await update(unpacking(key, found, names));
    return names;
  };
  const receive = (from: Uint8Array): Promise<ReceivedEntry> =>
    inAnswerTime(async (over) => {
      for (;;) {
        over.throwIfAborted();
        const found = await nextMessage(inbox, { from: hex(from) });
        if (found !== null) return found;
      }
    });
  /** Waits until another message would not overflow a machine's inbox. Returns a release function. */
  const takeSlot = async (target: Uint8Array): Promise<() => void> => {
    if (builtInAt(target) !== null) return () => undefined;
    const name = hex(target);
    const slots =
      unanswered.get(name) ??
      semaphore(featuresOf(rules).sharedLanes ? sharedUnansweredMax : unansweredCountMax);
    unanswered.set(name, slots);
    let give: (() => void) | null = await slots.take(signal);
    return () => {
      give?.();
      give = null;
      if (slots.count() === 0 && unanswered.get(name) === slots) unanswered.delete(name);
    };
  };
  /** Sends an update with one message that expects a reply, and returns the answer. */
  const exchange = async (sending: Update): Promise<ReceivedEntry> => {
    checkLimits(sending);
    const { to, reply } = sending.sends[0]!;
    const free = await takeSlot(to.to);
    try {
      const { answer, forget } = await awaitAnswer(reply!.context);
      let timer: ReturnType<typeof setTimeout> | undefined;
      try {
        await outbox.send(sending, answer);
        timer = setTimeout(free, unansweredMsMax);
        return await inAnswerTime((over) => abortable(answer, over));
      } finally {
        clearTimeout(timer);
        forget();
      }
    } finally {
      free();
    }
  };
  /** Saves the capabilities of an answer and returns its content. */
  const open = async (key: string, answer: OwnedEntry, keep: readonly string[]) => {
    reader.saw(key);
    const names = heldIn(answer).length > 0 ? await accept(key, keep) : [];
    if (names.length === 0) read.push(key);
    return answer.envelope?.method === 'failed'
      ? { notice: noticeOf(answer.value) }
      : { data: dataOf(answer.value, names) };
  };
  /** @param label - Prefix of the reply's context, so that the answer can be found later. */
  const call = async (
    label: string,
    ...[
      name,
      method,
      data,
      { tokens = 0n, budget = defaultBudgetFactor * price, keep = [], capabilities = [] } = {},
    ]: Parameters<MachineAccount['send']>
  ): Promise<unknown> => {
    const target = publicAddress(name);
    if (target !== null && builtInAt(target) === null) await checkAddress(name);
    const drafted = async (from: ReadEntry): Promise<Update> => {
      const draft = draftUpdate(from);
      const reply = replyTo(address, `${label}${freshNonce()}`);
      const message = plainMessage(
        await draft.take(name),
        method,
        await draft.value(data, capabilities),
      );
      const sending = draft.sending([{ ...message, tokens, budget, reply }]);
      await checkFree(
        keep,
        sending.writes.map(({ key }) => key),
      );
      return sending;
    };
    // Use the cache only if no other name is involved: the ledger could find the capability under that
    // name.
    const known = (capabilities.length === 0 && remembered.get(name)) || null;
    const received = await exchange(
      await drafted(known === null ? entry : async () => known),
    ).catch(async (error: unknown) => {
      if (known === null || !isRefusal(error) || !staleCodes.includes(error.code)) throw error;
      return exchange(await drafted(entry));
    });
    const { notice, data: answer } = await open(...received, keep);
    if (notice === undefined) return answer;
    const { code, detail, returned, blame } = notice;
    const back = returned === null ? '' : `; its capabilities are back in ${returned}`;
    throw new MachineError(
      code,
      `${method} to ${name} failed${detail && `: ${detail}`}${back}`,
      blame,
    );
  };
  const askParts = async ({ trust, executor = ownExecutor }: AskOptions): Promise<AskParts> => ({
    executor,
    signal,
    programs,
    trust: trust ?? parseTrust(await node.trust({ signal })),
  });
  /** Builds a message as `ask` runs it, and reports whether sending it would consume a capability. */
  const question = async (name: string, method: string, data: unknown, options: AskOptions) => {
    const draft = draftUpdate(entry);
    const to = await draft.take(name);
    const plain = plainMessage(to, method, await draft.value(data, options.capabilities ?? []));
    const sending = draft.sending([plain]);
    checkLimits(sending);
    const message = { ...plain, reply: replyTo(address, `${freshNonce()}`) };
    return { message, moves: sending.writes.length > 0 };
  };
  const send: MachineAccount['send'] = async (name, method, data, options = {}) => {
    if (options.mayAsk && !options.tokens && !options.keep?.length) {
      const { message, moves } = await question(name, method, data, options);
      const found = moves ? null : await reader.attempt(message, () => askParts(options));
      if (found !== null) {
        options.asked?.(found);
        return found.answer;
      }
    }
    return call('', name, method, data, options);
  };
  const create: MachineAccount['create'] = async (
    name,
    program,
    { lossExponent, tokens = defaultBudgetFactor * price } = {},
  ) => {
    const creation = { program: await upload(program), lossExponent };
    const label = `create ${hex(hash('link', name, creation.program, `${lossExponent}`)).slice(0, 16)} `;
    const keep = [name, `${name}.admin`];
    // A built-in machine's answer has the caller as its sender.
    const from = hex(address);
    const earlier = (await node.inbox(address, { from, limit: 1_000, signal })).data.find(
      ({ envelope }) => envelope?.method === 'answer' && envelope.context.startsWith(label),
    );
    const made = earlier
      ? (await open(earlier.key, ownedEntryCodec.decode(unhex(earlier.bytes)!), keep)).data
      : await call(label, 'create', 'create', creation, { tokens, keep });
    return (made as { readonly address: string }).address;
  };
  /** The key of the entry that holds the tag of a capability given to an account. */
  const givenKey = (name: string, to: Uint8Array): string => `given/${hex(hash('link', to, name))}`;
  /** The tag is deterministic, so that copies that are given concurrently share it. */
  const liveTag = async (key: string): Promise<string> => {
    for (let revocations = 0; revocations < revocationCountMax; revocations++) {
      const tag = `${key.slice(-32)}.${revocations}`;
      if ((await node.state(machineKeys.revoked(address, tag), { signal })).value === null)
        return tag;
    }
    throw new MachineError(
      'MACHINE_NAME',
      `this name was revoked from that account ${revocationCountMax} times`,
    );
  };
  const sealerOf = (name: string) =>
    keyedHash === undefined ? null : contextSealer(keyedHash, networkId(genesis), name);
  const keepOwn = async (name: string, made: Capability): Promise<void> => {
    await checkFree([name], [name]);
    if (heldIn(await entry(name)).some((one) => capabilityName(one) === capabilityName(made)))
      return;
    await checkFree([name]);
    await update({
      ...emptyUpdate,
      writes: [{ key: name, value: jsonValue({ $capability: 0 }, [made]) }],
    });
  };
  const endpoint = (name: string): Promise<void> => keepOwn(name, endpointOf(address, name));
  const give = async (
    name: string,
    to: Uint8Array,
    { methods, forMs, isInvitation }: GiveOptions = {},
    before?: (given: Capability) => void,
  ): Promise<void> => {
    const draft = draftUpdate(entry);
    const held = await draft.take(name);
    if (!isInvitation) await checkRecipient(to, 'account-or-machine', lookup);
    const isCopy = held.use === 'many';
    if (!isCopy && (methods ?? forMs) !== undefined)
      throw new MachineError('MESSAGE_INVALID', `${name} has no copies, and cannot be narrowed`);
    const key = givenKey(name, to);
    const tag = await liveTag(key);
    const expiresMs =
      forMs === undefined ? null : (await node.status({ signal })).final.timeMs + forMs;
    const given = isCopy
      ? narrowed(held, address, { tag, methods: methods ?? null, expiresMs })
      : held;
    const message = plainMessage(publicCapability(to), 'give', jsonValue(name, [given]));
    checkLimits(draft.sending([message]));
    const tokens = isInvitation ? invitationPrices * price : 0n;
    const sending = draft.sending([
      { ...message, tokens, budget: 2n * reserveOf([message], price) },
    ]);
    before?.(given);
    await update(
      isCopy ? { ...sending, writes: [{ key, value: { text: tag, capabilities: [] } }] } : sending,
    );
  };
  const upload = async (program: Uint8Array): Promise<string> =>
    formatCid(await node.putBlob(program, { signal }));

  return {
    address,
    entry,
    send,
    create,
    accept,
    update,
    endpoint,
    give,
    listen: async (name, adapter, options) => {
      await endpoint(name);
      const plain = endpointOf(address, name).context;
      const sealer = sealerOf(name);
      const opened = async (context: string) =>
        context === plain ? {} : (sealer?.open(context) ?? null);
      await listenTo({ ...inbox, price, entry, update }, opened, adapter, options);
    },
    seal: async (target, context, name) => {
      const plain = endpointOf(address, target);
      const sealer = sealerOf(target);
      if (sealer === null) throw new TypeError('to seal a context, the keys need keyedHash');
      if (capabilityName(await draftUpdate(entry).take(target)) !== capabilityName(plain))
        throw new MachineError('MACHINE_NAME', `${target} is no endpoint of yours`);
      await keepOwn(name, { ...plain, context: await sealer.seal(context) });
    },
    delete: async (name) => {
      const admin = `${name}.admin`;
      const machine = machineOf(await draftUpdate(entry).take(admin));
      const kept = await emptyMachine({ node, signal }, machine, (keys) =>
        send(admin, 'delete', { keys }),
      );
      await update({ ...emptyUpdate, writes: [name, admin].map((key) => ({ key, value: null })) });
      return kept;
    },
    ask: async (name, method, data, options = {}) => {
      const { message } = await question(name, method, data, options);
      return (await askMachine(node, message, await askParts(options))).asked;
    },
    locate: async (name) => machineOf(await draftUpdate(entry).take(name)),
    upgrade: async (name, program) => {
      await send(`${name.replace(/\.admin$/, '')}.admin`, 'upgrade', {
        program: await upload(program),
      });
    },
    invite: async (name, { before, ...limits } = {}) => {
      const seed = crypto.getRandomValues(new Uint8Array(seedBytes));
      let text = '';
      await give(name, portableKeys(seed).publicKey, { ...limits, isInvitation: true }, (given) => {
        text = formatInvitation(invitationTo(given, seed));
        before?.(text);
      });
      return text;
    },
    redeem: async (secret, name) => {
      const invitation = typeof secret === 'string' ? parseInvitation(secret) : undefined;
      const keys = typeof secret === 'string' ? portableKeys(invitation!.seed) : secret;
      await checkFree([name]);
      // Without an invitation string, take the oldest message. That is the right one unless a stranger
      // saw the transaction and front-ran it.
      const first = await giftOf({ node, signal }, keys.publicKey, invitation);
      if (invitation !== undefined && first?.capabilities[0]?.revoked)
        throw new MachineError('CAPABILITY_REVOKED', 'the invitation was revoked');
      if (first === null)
        throw new MachineError('MACHINE_NAME', 'the invitation was used, or is of another network');
      const { key, bytes } = first;
      const { value } = ownedEntryCodec.decode(unhex(bytes)!);
      const message = plainMessage(publicCapability(address), 'give', value);
      const sends = [{ ...message, budget: 2n * reserveOf([message], price) }];
      const guest = await openAccount({ ...request, keys });
      await guest.update({ ...emptyUpdate, uses: [key], writes: [{ key, value: null }], sends });
      const [received] = await receive(keys.publicKey);
      await accept(received, [name]);
    },
    revoke: async (name, from) => {
      const key = givenKey(name, from);
      const given = await entry(key);
      if (given === null)
        throw new MachineError('MACHINE_NAME', `you have given no copy of ${name} to ${hex(from)}`);
      await update({ ...emptyUpdate, writes: [{ key, value: null }], revokes: [given.value.text] });
    },
    sweep: async () => {
      while (read.length > 0) await update(emptyUpdate);
    },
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
async function inAnswerTime<T>(receive: (over: AbortSignal) => Promise<T>): Promise<T> {
  const over = new AbortController();
  const timer = awakeTimer(answerMsMax, () =>
    over.abort(
      new MachineError('MACHINE_NO_ANSWER', 'the message was sent, and has no answer yet'),
    ),
  );
  return receive(over.signal).finally(timer.clear);
}

function checkLimits(update: Update): void {
  try {
    updateShape.write(update);
  } catch {
    throw new MachineError(
      'MESSAGE_INVALID',
      'expected at most 16 KiB and 32 capabilities in a value, 32 bytes in a method, and 16 methods and 8 links in a capability',
    );
  }
}
