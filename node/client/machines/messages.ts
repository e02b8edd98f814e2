/** Sends an account's messages to machines and returns their answers; creates and deletes machines. */

import { hex, unhex } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { recent } from '../../../protocol/lru.ts';
import { builtInAt } from '../../../protocol/machine/capability.ts';
import {
  emptyUpdate,
  heldIn,
  type OwnedEntry,
  ownedEntryCodec,
  plainMessage,
  type Update,
} from '../../../protocol/machine/value.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { freshNonce } from '../../api-schema/nonce.ts';
import { abortable, type Semaphore, semaphore } from '../../base/async.ts';
import { defaultBudgetFactor } from '../../base/defaults.ts';
import {
  dataOf,
  draftUpdate,
  MachineError,
  machineOf,
  noticeOf,
  publicAddress,
  type ReadEntry,
  replyTo,
} from '../../program/machine.ts';
import { threadExecutor } from '../../sandbox/executor/thread.ts';
import { checkRecipient, IdentifierError } from '../accounts/identifiers.ts';
import { trustOf } from '../trust-option.ts';
import { openAnswers, type ReceivedEntry } from './answers.ts';
import { type AskDeps, askMachine } from './ask.ts';
import { emptyMachine } from './empty-machine.ts';
import type { AskOptions, MachineAccount } from './machine-account.ts';
import { type NeedsProof, sharing, UpdateGoneError } from './outbox.ts';
import { openReader } from './reading.ts';
import { type AccountSession, checkLimits, inAnswerTime, rememberedCountMax } from './session.ts';

/** Maximum unanswered messages to one machine, where one sender gets up to 768 inbox slots. */
const unansweredCountMax = 512;
/** After this many milliseconds a message frees its slot, because a machine may answer much later. */
const unansweredMsMax = 10_000;
/** Maximum number of programs cached for `ask`. Each has at most 4 MiB. */
const programCountMax = 8;
/** Error codes for an update that uses a name whose entry has changed. */
const staleCodes: readonly string[] = ['UPDATE_ENTRY_MISSING', 'CAPABILITY_NOT_HELD'];

type MachineMethods = Pick<
  MachineAccount,
  'send' | 'ask' | 'create' | 'locate' | 'upgrade' | 'delete'
>;

export function machineMethods(session: AccountSession): MachineMethods {
  const { node, signal, address, price, entry, update } = session;
  const reader = openReader(node, signal);
  const programs = recent<Uint8Array>(programCountMax);
  const ownExecutor = threadExecutor();
  const { call, open } = openCalls(session, reader.saw);

  const upload = async (program: Uint8Array): Promise<string> =>
    formatCid(await node.putBlob(program, { signal }));
  const askParts = async ({ trust, executor = ownExecutor }: AskOptions): Promise<AskDeps> => ({
    executor,
    signal,
    programs,
    trust: trustOf(trust) ?? parseTrust(await node.trust({ signal })),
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
  return {
    send,
    create,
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
  };
}

/** Messages that take a turn of the machine. `saw` is called with the key of each answer. */
function openCalls(session: AccountSession, saw: (key: string) => void) {
  const { address, price, outbox, remembered, lookup, entry, checkFree, accept } = session;
  const exchange = openExchange(session);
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
  /** Saves the capabilities of an answer and returns its content. */
  const open = async (key: string, answer: OwnedEntry, keep: readonly string[]) => {
    saw(key);
    const names = heldIn(answer).length > 0 ? await accept(key, keep) : [];
    if (names.length === 0) outbox.read.push(key);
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
    const isStale = (code: string): boolean => known !== null && staleCodes.includes(code);
    const received = await exchange(
      await drafted(known === null ? entry : async () => known),
      isStale,
    ).catch(async (error: unknown) => {
      remembered.set(name, null);
      if (!(error instanceof UpdateGoneError && isStale(error.code))) throw error;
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
  return { call, open };
}

/** Returns a function that sends an update with one message, and waits for the answer. */
function openExchange({ signal, inbox, outbox }: AccountSession) {
  const awaitAnswer = openAnswers(inbox);
  const unanswered = new Map<string, Semaphore>();
  /** Waits until another message would not overflow a machine's inbox. Returns a release function. */
  const takeSlot = async (target: Uint8Array): Promise<() => void> => {
    if (builtInAt(target) !== null) return () => undefined;
    const name = hex(target);
    const slots = unanswered.get(name) ?? semaphore(unansweredCountMax);
    unanswered.set(name, slots);
    let give: (() => void) | null = await slots.take(signal);
    return () => {
      give?.();
      give = null;
      if (slots.count() === 0 && unanswered.get(name) === slots) unanswered.delete(name);
    };
  };
  return async (sending: Update, needsProof?: NeedsProof): Promise<ReceivedEntry> => {
    checkLimits(sending);
    const { to, reply } = sending.sends[0]!;
    const free = await takeSlot(to.to);
    try {
      const { answer, forget } = await awaitAnswer(reply!.context);
      let timer: ReturnType<typeof setTimeout> | undefined;
      try {
        await outbox.send(sending, answer, needsProof);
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
}
