/**
 * The replica: a whole node as one state machine, without clock, network or disk.
 *
 * `step(state, input)` returns the next state and the effects that the host has to perform, in
 * order. Inputs are listed in `input.ts`, effects in `effect.ts`.
 *
 * - Gossip is validated in `validate-gossip.ts`. Jobs and statements wait in the *pool* (`mempool.ts`).
 * - Blocks above the last final one form a *tree* (`tree.ts`). What is missing is requested from
 *   peers (`block-requests.ts`, `sync.ts`).
 * - The consensus engine (`../consensus/engine.ts`) decides which block is final. `consensus-effects.ts`
 *   performs its effects, `propose.ts` proposes blocks, `finality.ts` moves the final chain.
 * - A *duty* is a lane that our seat was drawn for (`duty.ts`). The host executes it (`executions.ts`);
 *   the replica signs the statements and repeats them until a final block has ordered them.
 * - The lanes of tables have votes and certificates instead, which stay outside the pool (`voting/`).
 * - In a large network whose seats all support it (`presence.ts`), votes go to *collectors*
 *   (`collectors.ts`) and statements to the seats that need them (`statement-routing.ts`), along the
 *   routes of `routes.ts`. Gossip is the fallback for both.
 *
 * The rules are in spec/protocol/replica.md and spec/protocol/collectors.md.
 */

import { type SignedTransaction, signedTransactionCodec } from '../account/transaction.ts';
import { assert, mark, unreachable } from '../assert.ts';
import { type Hex, hex, sameBytes } from '../bytes.ts';
import { follows, parentOf } from '../consensus/chain.ts';
import { step as stepEngine } from '../consensus/engine.ts';
import type { EngineInput } from '../consensus/state.ts';
import { type SignedJob, signedJobCodec } from '../job/job.ts';
import { type SignedStatement, statementMessage } from '../job/statement.ts';
import type { ItemOf } from '../ledger/block.ts';
import type { Seat } from '../ledger/genesis.ts';
import type { Proposal } from '../ledger/header.ts';
import { StateCursor } from '../ledger/state.ts';
import { isDueAgain, notePublished } from './back-off.ts';
import { isOrderable, isOrdered, jobFault } from './block-content.ts';
import { paceOf } from './block-pace.ts';
import { answered, askDue, nextAskAt, rescheduleAll, wantCertificates } from './block-requests.ts';
import { noteLateVote, relayOverdueCertificates } from './certificate-relay.ts';
import { gossipOverdueVotes } from './collectors.ts';
import { noteConnection, noteRunning } from './connections.ts';
import { follow, isOwnVote, publishBallot } from './consensus-effects.ts';
import { followDuties } from './duty.ts';
import type { Effect } from './effect.ts';
import { checkCommitter, checkProposer } from './evidence.ts';
import { unfinishedExecutions } from './executions.ts';
import { finalizeReady, learn } from './finality.ts';
import type { Input } from './input.ts';
import { isLeaderAbsent, isOutage, noteVoter, workDueAt } from './leader-timeout.ts';
import { insertJob, insertStatement, rebroadcastInTurn, removeJob } from './mempool.ts';
import { publishStatement, repeatStatements } from './own-statements.ts';
import { announcePresence, isCollectorSize, receivePresence } from './presence.ts';
import { announce, isBusy, proposalDueAt, proposeDue } from './propose.ts';
import { followTerm, receiveReady, signalReady } from './readiness.ts';
import type { ReplicaState, Wanted } from './state.ts';
import { gossipOverdueStatements } from './statement-routing.ts';
import { readAnswer } from './sync.ts';
import { insertTransaction, isWaiting, poolRefusals, tryTransaction } from './transaction-pool.ts';
import {
  applyReady,
  blockId,
  chainAt,
  dropBlock,
  isNear,
  nextHeldAt,
  type ReceivedHeader,
  takeBlock,
  wantReached,
} from './tree.ts';
import { readGossip } from './validate-gossip.ts';
import {
  followAll,
  noteLaneOutcome,
  receiveLaneMessage,
  shiftVotings,
  tickVotings,
} from './voting/voting.ts';
import type { Ballot, SyncResponse } from './wire.ts';

/** The result of a step. The state that was passed in must not be used again. */
export type Stepped = { readonly state: ReplicaState; readonly effects: readonly Effect[] };

/**
 * Steps the replica by one input. Every input is handled in every state.
 * @see spec/protocol/replica.md
 */
export function step(state: ReplicaState, input: Input): Stepped {
  state.effects = [];
  if (input.now < state.now) rebase(state, input.now);
  state.now = input.now;
  take(state, input);
  state.source = null;
  settle(state);
  const { effects } = state;
  state.effects = [];
  return { state, effects };
}

/**
 * Adjusts the timers after the clock was set back. Otherwise they would all be delayed by the amount
 * that the clock moved.
 */
function rebase(state: ReplicaState, now: number): void {
  mark('R58');
  shiftVotings(state, now - state.now);
  const { repeatMs } = state.rules;
  state.repeatAt = Math.min(state.repeatAt, now + repeatMs);
  state.viewSaidAt = Math.min(state.viewSaidAt, now);
  state.repeats = new WeakMap();
  state.readiness.sayAt = now;
  rescheduleAll(state, now);
}

function take(state: ReplicaState, input: Input): void {
  switch (input.kind) {
    case 'tick':
      return;
    case 'loaded':
      state.paceMs = paceOf(state, input.blockMs);
      return;
    case 'heard':
      state.source = input.from;
      receiveGossip(state, input);
      return;
    case 'answered': {
      const wanted = answered(state, input.id);
      if (wanted !== null && input.response !== null) takeAnswer(state, wanted, input.response);
      return;
    }
    case 'submitted':
      takeJob(state, input.signed);
      return;
    case 'submitted-transaction':
      takeTransaction(state, input.signed);
      return;
    case 'ready':
      state.readyFor = input.version;
      followTerm(state);
      state.readiness.sayAt = 0;
      return;
    case 'connection':
      noteConnection(state, input);
      followAll(state);
      return;
    case 'withdrawn':
      mark('R69');
      removeJob(state.pool, hex(input.job));
      return;
    case 'executed': {
      noteLaneOutcome(state, input.key, input.outcome);
      const execution = unfinishedExecutions(state).find(({ duty }) => duty.key === input.key);
      if (execution === undefined) return;
      mark('R54');
      execution.outcome = input.outcome;
      followDuties(state, execution.duty);
      return;
    }
    default:
      unreachable(input);
  }
}

function takeJob(state: ReplicaState, signed: SignedJob): void {
  const code = jobFault(state, signed, true);
  const inserted = code === null ? insertJob(state.pool, signed, true) : 'full';
  if (inserted !== 'full') {
    mark('R35');
    publishJob(state, signed);
    return;
  }
  const notice = { kind: 'job-refused', code: code ?? 'POOL_FULL' } as const;
  state.effects.push({ kind: 'notice', notice });
}

/** Publishes a job. Returns its length in bytes. */
function publishJob(state: ReplicaState, signed: SignedJob): number {
  const bytes = signedJobCodec.encode(signed);
  notePublished(state, signed);
  state.effects.push({ kind: 'publish', topic: 'jobs', bytes });
  return bytes.length;
}

function takeTransaction(state: ReplicaState, signed: SignedTransaction): void {
  const { final, pool, rules } = state;
  const trial = tryTransaction(final, signed, rules.ledger);
  const outcome =
    trial.code === null ? insertTransaction(pool.transactions, signed, true, trial) : null;
  const code = outcome === null || outcome === 'kept' ? trial.code : poolRefusals[outcome];
  mark('Q15');
  if (code === null) publishTransaction(state, signed);
  else state.effects.push({ kind: 'notice', notice: { kind: 'transaction-refused', code } });
}

/** Publishes a transaction on the `jobs` topic. Returns its length in bytes. */
function publishTransaction(state: ReplicaState, signed: SignedTransaction): number {
  const bytes = signedTransactionCodec.encode(signed);
  notePublished(state, signed, bytes.length);
  state.effects.push({ kind: 'publish', topic: 'jobs', bytes });
  return bytes.length;
}

function receiveGossip(
  state: ReplicaState,
  { topic, bytes }: Extract<Input, { kind: 'heard' }>,
): void {
  const message = readGossip(topic, bytes);
  if (message === null) return;
  switch (message.topic) {
    case 'jobs':
      receiveItem(state, message.item);
      return;
    case 'statements':
      receiveStatement(state, message.signed);
      return;
    case 'votes':
      receiveBallot(state, message.ballot);
      return;
    case 'proposals':
      receiveProposal(state, message.proposal, message.items);
      return;
    case 'presence':
      receivePresence(state, message.presence);
      return;
    case 'rules':
      receiveReady(state, message.ready);
      return;
  }
}

function receiveItem(state: ReplicaState, item: ItemOf<'job'> | ItemOf<'transaction'>): void {
  const { final, pool, rules } = state;
  if (item.kind === 'job') {
    if (jobFault(state, item.signed, false) === null) insertJob(pool, item.signed, false);
    else mark('R36');
    return;
  }
  if (isWaiting(pool.transactions, item.signed)) return;
  const trial = tryTransaction(final, item.signed, rules.ledger);
  if (trial.code === null) insertTransaction(pool.transactions, item.signed, false, trial);
  else mark('Q16');
}

function receiveStatement(state: ReplicaState, signed: SignedStatement): void {
  const cursor = new StateCursor(state.final.map);
  const { statement, signature } = signed;
  if (statement.kind === 'vote' || statement.kind === 'certify')
    receiveLaneMessage(state, { statement, signature }, () => isOfItsSeat(state, cursor, signed));
  else if (isOrdered(cursor, signed)) mark('R38');
  else if (!isOfItsSeat(state, cursor, signed)) mark('G47');
  else if (insertStatement(state.pool, signed) === 'new') {
    mark('R37');
    checkCommitter(state, signed);
    // Our own next statement may have been waiting only for this one.
    followDuties(state, signed.statement);
  }
}

/**
 * Whether the statement was signed by the seat in the job's own seat set. Gossip validation accepts the
 * signature of any seat with that index, even one from an earlier epoch.
 * @see spec/protocol/epochs.md G47
 */
function isOfItsSeat(
  { rules: { ledger }, otherSeats }: ReplicaState,
  cursor: StateCursor,
  { statement, signature }: SignedStatement,
): boolean {
  const { seat } = statement;
  const plan = cursor.job(statement.job)?.plan ?? null;
  const drawn = plan === null ? null : cursor.seats(plan.seatSetHash);
  // A draw above the final block uses the seats of the current epoch.
  const key = (drawn ?? ledger.seats)[seat]?.publicKey;
  if (key === undefined) return false;
  const isSame = (seats: readonly Seat[]): boolean =>
    seats[seat] === undefined || sameBytes(seats[seat].publicKey, key);
  if ([ledger.seats, ...otherSeats].every(isSame)) return true;
  return ledger.suite.verify(key, statementMessage(statement, ledger.network), signature);
}

function receiveBallot(state: ReplicaState, ballot: Ballot): void {
  const { now } = state;
  if (ballot.kind === 'vote') {
    noteVoter(state, ballot.vote.seat);
    noteRunning(state, ballot.vote);
    noteLateVote(state, ballot.vote);
    runEngine(state, { kind: 'vote', now, vote: ballot.vote });
  } else runEngine(state, { kind: 'certificate', now, certificate: ballot.certificate });
}

/** @see spec/protocol/replica.md R23 */
function receiveProposal(
  state: ReplicaState,
  proposal: Proposal,
  items: readonly Uint8Array[] | null,
): void {
  const { header, rests } = proposal;
  const { view } = header;
  checkProposer(state, proposal);
  arrive(state, [{ ...proposal, items, from: state.source, sure: false }]);
  const id = blockId(header);
  const entry = state.tree.get(id);
  const kept = entry !== undefined || state.orphans.has(id);
  if (!kept || !isNear(state, view)) return;
  if (entry !== undefined && follows(state.engine, entry.ref)) return;
  const missing = rests.filter((rest) => !state.certificates.has(hex(rest)));
  if (missing.length === 0) return;
  mark('R23');
  wantCertificates(state, missing, { about: id, view, from: state.source });
}

function arrive(state: ReplicaState, arrivals: readonly ReceivedHeader[]): void {
  for (const arrival of arrivals)
    for (const entry of takeBlock(state, arrival))
      runEngine(state, { kind: 'announced', now: state.now, block: entry.ref });
}

function takeAnswer(state: ReplicaState, wanted: Wanted, response: SyncResponse): void {
  const { arrivals, certificates } = readAnswer(state, wanted, response);
  arrive(state, arrivals);
  for (const certificate of certificates)
    runEngine(state, { kind: 'certificate', now: state.now, certificate });
}

/** Steps the consensus engine, and performs its effects. */
function runEngine(state: ReplicaState, input: EngineInput): void {
  const { enteredAt } = state.engine;
  const { state: next, effects } = stepEngine(state.engine, input, state.rules.engine);
  state.engine = next;
  if (isOutage(state, state.engine.enteredAt - enteredAt))
    [state.repeatAt, state.repeats] = [state.now, new WeakMap()];
  const gossiped = input.kind === 'certificate' && state.source !== null ? input.certificate : null;
  for (const effect of effects) follow(state, effect, gossiped);
}

/** Gives the engine back the blocks that it had dropped and that a certificate references. */
function recall(state: ReplicaState): void {
  const { now } = state;
  for (const id of state.recalled.splice(0)) {
    const entry = state.tree.get(id);
    const block = id === state.finalRef.id ? state.finalRef : entry?.ref;
    if (block === undefined || state.engine.blocks.get(id)?.validated) continue;
    mark('R21');
    runEngine(state, { kind: 'announced', now, block });
    if (entry === undefined || entry.validated) runEngine(state, { kind: 'validated', now, id });
  }
}

/** The progress that one input can cause is bounded by the number of blocks that we hold. */
const settleRoundMax = 65_536;

/** Repeats all follow-up work until nothing changes. */
export function settle(state: ReplicaState): void {
  runEngine(state, { kind: 'tick', now: state.now });
  let workAt: number | null = null;
  for (let round = 0, progress = true; progress; round++) {
    assert(round < settleRoundMax, 'an input is dealt with at some time');
    recall(state);
    tickVotings(state);
    const valid = applyReady(state);
    // Store a valid block's jobs and start its duties before anything is signed about the block.
    for (const entry of valid) learn(state, entry);
    for (const entry of valid)
      runEngine(state, { kind: 'validated', now: state.now, id: entry.ref.id });
    const advanced = finalizeReady(state);
    for (const effect of state.begun.splice(0)) follow(state, effect);
    workAt = updatePace(state);
    const proposed = propose(state);
    progress = valid.length > 0 || advanced || proposed || state.recalled.length > 0;
  }
  wantReached(state);
  const fallbacks = [
    state.votings.wakeAt,
    gossipOverdueVotes(state),
    relayOverdueCertificates(state, (certificate) =>
      publishBallot(state, { kind: 'certificate', certificate }),
    ),
    gossipOverdueStatements(state, (signed) => publishStatement(state, signed)),
  ];
  if (state.now >= state.repeatAt) repeatAll(state);
  repeatView(state);
  signalReady(state);
  announcePresence(state);
  askDue(state);
  state.effects.push({ kind: 'wake', at: nextWakeAt(state, workAt, fallbacks) });
}

function propose(state: ReplicaState): boolean {
  const own = proposeDue(state);
  if (own === null) return false;
  learn(state, own);
  const { id, view } = own.ref;
  runEngine(state, { kind: 'proposed', now: state.now, block: own.ref });
  // Announce only once our vote is logged: that vote keeps us from proposing twice after a restart.
  if (isOwnVote(state, view, id)) announce(state, own);
  else {
    mark('R59');
    dropBlock(state, id);
  }
  return true;
}

/**
 * Tells consensus how long to wait for the leader. Returns the time from which the leader has work, if
 * any.
 */
function updatePace(state: ReplicaState): number | null {
  const { now, engine } = state;
  state.busy = isBusy(state);
  const dueAt = workDueAt(state);
  const busy = dueAt !== null && dueAt <= now;
  if (dueAt !== null && !busy && dueAt !== engine.deferredUntil)
    runEngine(state, { kind: 'deferred', now, until: dueAt });
  if (busy !== (engine.busySince !== null)) {
    mark('R55');
    runEngine(state, { kind: 'busy', now, busy });
  }
  if (state.engine.absentView !== state.engine.view && isLeaderAbsent(state))
    runEngine(state, { kind: 'absent', now, isDown: !isCollectorSize(state.rules.engine.seats) });
  return dueAt;
}

/**
 * Rebroadcasts what the chain has not ordered, because gossip loses messages silently.
 * @see spec/protocol/replica.md R56, R71
 */
function repeatAll(state: ReplicaState): void {
  mark('R56');
  state.repeatAt = state.now + state.rules.repeatMs;
  if (state.closing !== null) {
    mark('G43');
    publishBallot(state, { kind: 'certificate', certificate: state.closing });
  }
  // Skip items in the chain that the next block builds on. If that chain loses, they are resent later.
  const tip = chainAt(state, parentOf(state.engine)?.id ?? state.finalRef.id) ?? state.final;
  const cursor = new StateCursor(tip.map);
  repeatStatements(state, cursor);
  const { jobs, own, transactions } = state.pool;
  const resendJob = (id: Hex): number | null => {
    const { signed } = jobs.get(id)!;
    const isDue = isDueAgain(state, signed) && isOrderable(tip, signed.job);
    return isDue ? publishJob(state, signed) : null;
  };
  rebroadcastInTurn(own, resendJob, toEndOf(own));
  const resendTransaction = (id: Hex): number | null => {
    const signed = transactions.waiting.get(id)!;
    const { account, nonce } = signed.transaction;
    const isDue = isDueAgain(state, signed) && !cursor.usedNonce(account, nonce);
    return isDue ? publishTransaction(state, signed) : null;
  };
  rebroadcastInTurn(transactions.own, resendTransaction, toEndOf(transactions.own));
}

function toEndOf<K>(keys: Set<K>): (key: K) => void {
  return (key) => {
    keys.delete(key);
    keys.add(key);
  };
}

/**
 * When to resend our messages for the current view. The interval keeps growing, so that we do not
 * further slow down a busy network. Null if we have no votes in this view or the previous one.
 */
function repeatViewAt({ engine, rules, viewSaidAt }: ReplicaState): number | null {
  const { view, own, enteredAt } = engine;
  if (!own.has(view) && !own.has(view - 1)) return null;
  const least = Math.floor(rules.engine.viewTimeoutMs / 4);
  return Math.max(enteredAt, viewSaidAt) + Math.max(least, viewSaidAt - enteredAt, 1);
}

/**
 * Resends our messages for a view that is taking long, and the certificate that let us enter it.
 * @see spec/protocol/replica.md R57
 */
function repeatView(state: ReplicaState): void {
  const at = repeatViewAt(state);
  if (at === null || at > state.now) return;
  mark('R57');
  state.viewSaidAt = state.now;
  const { view, entry, finalCertificate, own } = state.engine;
  const isFinal = (finalCertificate?.view ?? 0) >= (entry?.view ?? 0);
  const certificate = isFinal ? finalCertificate : entry;
  if (certificate !== null) publishBallot(state, { kind: 'certificate', certificate });
  for (const one of [view - 1, view]) {
    const votes = Object.values(own.get(one) ?? {});
    for (const vote of votes) if (vote !== null) publishBallot(state, { kind: 'vote', vote });
  }
  const proposal = state.tree.get(state.proposed.get(view) ?? ('' as Hex));
  if (proposal !== undefined && isOwnVote(state, view, proposal.ref.id)) announce(state, proposal);
}

function nextWakeAt(
  state: ReplicaState,
  workAt: number | null,
  fallbacks: readonly (number | null)[],
): number {
  const times = [
    ...fallbacks,
    state.engine.wakeAt,
    workAt !== null && workAt > state.now ? workAt : null,
    proposalDueAt(state),
    nextHeldAt(state),
    nextAskAt(state),
    state.repeatAt,
    repeatViewAt(state),
  ];
  let at = state.now + 60_000;
  for (const time of times) if (time !== null && time < at) at = time;
  return Math.max(at, state.now + 1);
}
