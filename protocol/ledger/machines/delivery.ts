/** Applies updates, and delivers their batches or returns them to their senders. */
import { mark } from '../../assert.ts';
import { minBigInt, total } from '../../big-integers.ts';
import { hex } from '../../bytes.ts';
import type { BuiltInName } from '../../crypto/built-in-addresses.ts';
import { builtInAt } from '../../machine/capability.ts';
import { Unexpected } from '../../machine/json.ts';
import { accountFor, depositOf, type Received, reserveOf } from '../../machine/update.ts';
import {
  type Batch,
  type Capability,
  jsonValue,
  type OwnedEntry,
  plainMessage,
  type Update,
} from '../../machine/value.ts';
import { type Cid, formatCid } from '../../merkle/cid.ts';
import { enqueue } from '../tasks/queue.ts';
import { accessFailure, failureOf, isRevoked } from './access.ts';
import { builtIns, Declined } from './built-in.ts';
import { addWaiting, hasPlaceFor, inTurnOrder, waitingCount } from './inbox.ts';
import {
  type BatchFailure,
  changeMachine,
  holdBatch,
  type MachineLedger,
  ownerAt,
  revoke,
  takeBatch,
  type WaitingBatch,
  waitingCountMax,
} from './store.ts';

/**
 * Applies the update of an account or a machine. Returns null, or the code of a refusal, which leaves
 * the state as it was.
 * @see spec/protocol/machine.md U14
 */
export function applyUpdate(
  ledger: MachineLedger,
  address: Uint8Array,
  update: Update,
  received: Received = { messages: [], payer: address, budget: 0n },
): string | null {
  const accounted = accountFor(ownerAt(ledger, address), received, update);
  if (typeof accounted === 'string') return accounted;
  mark('U14');
  ledger.cursor.setTokens(address, accounted.tokens);
  ledger.credit(received.payer, accounted.refund);
  for (const [key, entry] of accounted.entries) ledger.entry(address, key).set(entry);
  for (const tag of update.revokes) revoke(ledger, address, tag);
  for (const batch of accounted.batches) deliver(ledger, batch);
  return null;
}

/** @param evicts - False for a failure notice; otherwise each eviction could cause another. */
export function deliver(ledger: MachineLedger, batch: Batch, evicts = true): void {
  const target = batch.messages[0]!.to.to;
  const builtIn = builtInAt(target);
  const failure = accessFailure(ledger, batch);
  if (failure !== null) giveBack(ledger, batch, failure);
  else if (builtIn !== null) toBuiltIn(ledger, builtIn, batch);
  else if (ledger.machine(target).get() === null) toAccount(ledger, target, batch);
  else if (ledger.rules.features.sharedLanes) toInbox(ledger, target, batch);
  else toLegacyInbox(ledger, target, batch, evicts);
}

/**
 * The budget of each message: its reserve plus an equal share of the rest. The payer gets the
 * remainder.
 */
function splitBudget(
  { price, credit }: MachineLedger,
  { messages, budget, payer }: Batch,
): readonly bigint[] {
  // A batch sent by the ledger has a single message, whose budget may be less than its reserve.
  if (messages.length === 1) return [budget];
  const reserves = messages.map((message) => reserveOf([message], price));
  const free = budget - total(reserves);
  const count = BigInt(messages.length);
  credit(payer, free % count);
  return reserves.map((reserve) => reserve + free / count);
}

/** Adds an entry under a reserved key, and takes its deposit from a budget. */
function file(
  ledger: MachineLedger,
  owner: Uint8Array,
  folder: 'inbox' | 'returned',
  entry: Omit<OwnedEntry, 'deposit'>,
  budget: bigint,
): { readonly key: string; readonly left: bigint } {
  const key = `${folder}/${ledger.count('next')}`;
  const deposit = minBigInt(depositOf(entry.value, ledger.price), budget);
  ledger.entry(owner, key).set({ ...entry, deposit });
  return { key, left: budget - deposit };
}

/** @see spec/protocol/machine.md U16 */
function toAccount(
  ledger: MachineLedger,
  account: Uint8Array,
  { from, payer, budget, messages }: Batch,
): void {
  mark('U16');
  let left = budget;
  for (const { to, method, value, tokens, reply } of messages) {
    const envelope = { from, method, context: to.context, tokens, reply };
    ({ left } = file(ledger, account, 'inbox', { value, envelope }, left));
    ledger.credit(account, tokens);
  }
  ledger.credit(payer, left);
}

/** A machine with waiting batches has a turn, or is in the queue. @see spec/protocol/machine.md U17 */
function toLegacyInbox(
  ledger: MachineLedger,
  address: Uint8Array,
  batch: Batch,
  evicts: boolean,
): void {
  mark('U17');
  const { inbox: before, turn } = ledger.machine(address).get()!;
  if (before.length === 0 && turn === null) enqueue(ledger, address);
  const inbox = [...before, { batch: holdBatch(ledger, batch), ...placeOf(batch) }];
  const task = turn && ledger.task(turn).get();
  const running = task?.kind === 'turn' ? task.batches : [];
  const last =
    inbox.length > waitingCountMax
      ? (evicts ? inTurnOrder(inbox) : inbox).findLast(
          (waiting) => !running.includes(waiting.batch),
        )
      : undefined;
  changeMachine(ledger, address, { inbox: inbox.filter((waiting) => waiting !== last) });
  if (last !== undefined)
    giveBack(ledger, takeBatch(ledger, last.batch), failureOf('MACHINE_INBOX_FULL'));
}

function placeOf({ from, messages, upgrade }: Batch): Omit<WaitingBatch, 'batch'> {
  const priority = Math.min(...messages.map(({ to }) => to.priority));
  return { from, priority, isUpgrade: upgrade !== null };
}

function toInbox(ledger: MachineLedger, address: Uint8Array, batch: Batch): void {
  const place = placeOf(batch);
  if (!hasPlaceFor(ledger, address, place)) {
    giveBack(ledger, batch, failureOf('MACHINE_INBOX_FULL'));
    return;
  }
  const machine = ledger.machine(address).get()!;
  if (waitingCount(machine) === 0 && machine.turn === null) enqueue(ledger, address);
  addWaiting(ledger, address, { batch: holdBatch(ledger, batch), ...place });
}

function toBuiltIn(ledger: MachineLedger, name: BuiltInName, batch: Batch): void {
  const { messages, ...common } = batch;
  const answers: Batch[] = [];
  let at = 0;
  let detail = '';
  const code = ledger.cursor.attempt(() => {
    const budgets = splitBudget(ledger, batch);
    try {
      for (; at < messages.length; at++)
        answers.push(
          ...builtIns[name](ledger, { ...common, message: messages[at]!, budget: budgets[at]! }),
        );
      return null;
    } catch (error) {
      if (error instanceof Declined) return error.code;
      if (!(error instanceof Unexpected)) throw error;
      detail = error.detail;
      return 'MESSAGE_INVALID';
    }
  });
  if (code !== null) giveBack(ledger, batch, failureOf(code, detail, at));
  else for (const answer of answers) deliver(ledger, answer);
}

/**
 * Returns the contents of a failed batch to its sender. A reply capability receives only the reason,
 * because it may point to someone else.
 * @see spec/protocol/machine.md U23
 */
export function giveBack(
  ledger: MachineLedger,
  batch: Batch,
  { code, detail, at }: BatchFailure,
): void {
  mark('U23');
  const { from, payer, messages } = batch;
  const isAccount = ledger.machine(from).get() === null;
  for (const [place, budget] of splitBudget(ledger, batch).entries()) {
    const { to, method, value, tokens, reply } = messages[place]!;
    ledger.credit(from, tokens);
    const unused = to.use === 'linear' || (to.use === 'once' && !isRevoked(ledger, to)) ? to : null;
    const envelope = { from: to.to, method, context: code, tokens, reply: unused };
    const isKept =
      unused !== null || value.capabilities.length > 0 || (isAccount && reply === null);
    const { key, left } = isKept
      ? file(ledger, from, 'returned', { value, envelope }, budget)
      : { key: null, left: budget };
    if (reply === null) ledger.credit(payer, left);
    else {
      const blame = ledger.rules.features.sharedLanes ? blameOf(ledger, batch, to) : {};
      const notice = plainMessage(
        reply,
        'failed',
        jsonValue({ code, detail, at, returned: key, ...blame }),
      );
      deliver(ledger, { from, payer, budget: left, messages: [notice], upgrade: null }, false);
    }
  }
}

/**
 * Identifies the program at which a message failed, and who passed on the capability that it used.
 * @see spec/protocol/machine.md F38
 */
function blameOf(ledger: MachineLedger, { upgrade }: Batch, { to, links }: Capability) {
  mark('F38');
  const program = upgrade ?? ledger.machine(to).get()?.program;
  return {
    program: program === undefined ? null : formatCid(program as Cid),
    links: links.map(({ maker, tag }) => ({ maker: hex(maker), tag })),
  };
}
