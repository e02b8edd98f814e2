/**
 * A running node: a replica of the chain with its disk, its network, and the lanes of its seat.
 *
 * `startNode` opens the parts (`resources.ts`), restores the stored state, and starts the parts in
 * order; `stop` stops them in reverse.
 *
 * - The *driver* (`driver.ts`) is the only caller of the protocol core. It applies queued inputs to the
 *   replica, writes what must survive a crash, then performs the other effects.
 * - `lanes/` executes the shares of jobs that our seat was drawn for.
 * - `tables/` computes, stores and serves the pages of tables, and `machines/` runs the turns of
 *   machines.
 * - `stats/` records the seat's duties, dissent and clock offsets for the operator.
 * - `seat-router.ts` carries votes and statements to particular seats in a large network.
 * - `history.ts` prunes old blocks, and serves and downloads `snapshots/`.
 * - `job-data.ts` and `forget.ts` delete the data of jobs. `members.ts` admits peers to a closed network.
 * - `halt-watch.ts` notices a halt that cannot end by itself.
 * - `damage.ts` notices damaged data, and fetches damaged blocks again.
 * - `sync.ts` asks peers for blocks, `receipts.ts` assembles receipts, `queries.ts` answers the API.
 *
 * `node-interface.ts` defines the interface `AnwansiNode`. `dev-network.ts` runs a development network of
 * such nodes in one process. A node whose store has failed stops permanently, because it could otherwise
 * forget its votes.
 */

import { mark, unreachable } from '../../../protocol/assert.ts';
import { type Hex, hex, sameBytes } from '../../../protocol/bytes.ts';
import { LogError } from '../../../protocol/consensus/error.ts';
import type { Vote } from '../../../protocol/consensus/message.ts';
import { ProtocolError } from '../../../protocol/errors.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { type ChainState, genesisChain } from '../../../protocol/ledger/chain.ts';
import { hasEpochs, type Seat } from '../../../protocol/ledger/genesis.ts';
import type { JobRecord } from '../../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { jobLifeMsMax } from '../../../protocol/params.ts';
import { jobFault, openJobs } from '../../../protocol/replica/block-content.ts';
import { boot, type Kept } from '../../../protocol/replica/boot.ts';
import type { Effect } from '../../../protocol/replica/effect.ts';
import { knownSeats, seatIndex } from '../../../protocol/replica/epoch.ts';
import { isFencedView } from '../../../protocol/replica/fence.ts';
import { pooledJobCountMax } from '../../../protocol/replica/mempool.ts';
import { isCollectorSize, presenceLifeMs } from '../../../protocol/replica/presence.ts';
import type { Stepped } from '../../../protocol/replica/replica.ts';
import { routeReviewMs } from '../../../protocol/replica/routes.ts';
import type { ReplicaState } from '../../../protocol/replica/state.ts';
import { judgeRules, readGossip } from '../../../protocol/replica/validate-gossip.ts';
import { featuresOf, latestRules, versionAt } from '../../../protocol/versions.ts';
import { awakeMs } from '../../base/awake.ts';
import type { NetworkHandlers, StoreChange } from '../../base/interfaces.ts';
import { answerBlob } from '../network/fetch/blob-fetch.ts';
import { judging } from '../network/gossip/gossip-judge.ts';
import { seatConnections } from '../network/peers/seat-connections.ts';
import { isReportRequest } from '../network/vote-reports.ts';
import { prune, pruneStep } from '../storage/blobs/retention.ts';
import { pruneGroupJobs } from '../storage/chain/history-limit.ts';
import { impliedCertificates } from '../storage/chain/implied-certificates.ts';
import {
  endedChanges,
  jobLogChanges,
  orderedChanges,
  readSubmissionsSince,
  type Submission,
} from '../storage/chain/jobs.ts';
import { hasVote } from '../storage/chain/records.ts';
import { readKept, refuseOtherKey } from '../storage/chain/recovery.ts';
import { tableJobChanges } from '../storage/chain/table-jobs.ts';
import { transactionChanges } from '../storage/chain/transaction-index.ts';
import { StorageError } from '../storage/error.ts';
import { isJournalRequest } from '../tables/journal/requests.ts';
import { isTableRequest } from '../tables/page-store/requests.ts';
import { createKeeper, type Driver, type DriverInput, drive, systemClock } from './driver.ts';
import { keepSecondEnds } from './expiry.ts';
import { answerForget } from './forget.ts';
import {
  type GossipInputs,
  type GossipValidator,
  judgeByChain,
  withoutGuestJobs,
} from './gossip-admission.ts';
import { haltCheckMs, watchHalt } from './halt-watch.ts';
import { installHashes } from './hashes.ts';
import { endedUseChanges } from './job-data.ts';
import { type Duties, startDuties } from './lanes/duties.ts';
import type { AnwansiNode } from './node-interface.ts';
import { servedBlobs } from './outputs.ts';
import { finalStateProof, nodeApi } from './queries.ts';
import {
  laneDeps,
  type NodeDeps,
  type NodeOptions,
  openDeps,
  storeDirectoryOf,
  sweepHost,
  tell,
} from './resources.ts';
import { seatRouter } from './seat-router.ts';
import { installStaged } from './snapshots/install.ts';
import { createSeatClocks, type SeatClocks } from './stats/clocks.ts';
import { dutyChanges } from './stats/duty-history.ts';
import { noteActivity } from './stats/seat-activity.ts';
import { answerSync, askPeers, type RequestEffect } from './sync.ts';

export type { AnwansiNode, NodeEvent } from './node-interface.ts';
export { blobDirectoryOf, type NodeOptions, tableReadableOf } from './resources.ts';

/** Intervals in milliseconds for repeating announcements, requests and votes. */
const intervals = { repeatMs: 1_000, retryMs: 200, standstillMs: 3_000 };
/** Maximum number of pending jobs that are resubmitted to the pool after each final block. */
const resubmitCountMax = 64;
/** Clock skew to tolerate between machines, so that a pending job is not forgotten too early. */
const clockSkewMs = 24 * 3_600_000;

/**
 * A final block uses rules that this software does not support, so it cannot follow the chain further.
 */
class UnknownRulesError extends ProtocolError<{ code: 'NETWORK_RULES_UNKNOWN'; version: number }> {
  constructor(version: number) {
    const message = `this network now has rules ${version}; this software knows 1 to ${latestRules()}`;
    super({ code: 'NETWORK_RULES_UNKNOWN', version }, message);
  }
}

/** Starts a node from its stored state. `stop` closes everything that was opened. */
export async function startNode(options: NodeOptions): Promise<AnwansiNode> {
  await installHashes();
  const deps = await openDeps(options);
  try {
    return await startWith(deps);
  } catch (error) {
    await deps.network.stop();
    await deps.tables.stop();
    await deps.tables.close();
    await deps.store.close();
    await deps.blobs.close();
    throw error;
  }
}

async function startWith(deps: NodeDeps): Promise<AnwansiNode> {
  const { options, rules, store, blobs, network, pins } = deps;
  const genesis = genesisChain(rules);
  const kept = await readStoredState(deps, genesis);
  const fleet = options.fleet?.(deps);
  deps.fleet = fleet;
  const duties = startDuties({
    lane: (duty) => fleet?.lane(duty) ?? laneDeps(deps, duty),
    finished: (key, outcome) => {
      fleet?.finished(key, outcome);
      driver.take({ kind: 'executed', key, outcome });
    },
    failed: (reason) => tell(deps, { kind: 'failed', reason, fatal: false }),
  });
  const asking = new Set<Promise<void>>();
  const track = (work: Promise<void>): void => {
    const tracked = work
      .catch((reason: unknown) => tell(deps, { kind: 'failed', reason, fatal: false }))
      .finally(() => asking.delete(tracked));
    asking.add(tracked);
  };
  const ask: Ask = (question) =>
    track(request(deps, final, question).then((answer) => void driver.take(answer)));
  let final = kept.final ?? genesis;
  const submissions = await restoreStored(deps, final);
  const certified = kept.finalCertificate?.block ?? null;
  if (kept.final !== null && certified !== null && sameBytes(certified, kept.final.hash))
    deps.stored = { chain: kept.final, certificate: kept.finalCertificate! };
  const booted = bootKept(deps, kept);
  let epoch = booted.state.rules.ledger;
  deps.clocks = seatClocks(booted.state);
  const judge = judging(() => judgeRules(driver.state()));
  const implied = impliedCertificates();
  const driver: Driver = drive(booted, {
    store,
    keeper: createKeeper(kept.final, genesis, (before, effect) => [
      ...derive(deps, before, effect),
      ...implied(effect),
    ]),
    clock: systemClock(),
    perform: (effect) => {
      if (effect.kind === 'send') router.send(effect);
      else perform(deps, duties, ask, effect);
      // Once our own certificate is sent, that of another seat need not be relayed.
      if (effect.kind === 'publish' && effect.topic === 'votes') judge.sent(effect.bytes);
      if (effect.kind === 'notice' && effect.notice.kind === 'rules-unknown')
        halt(new UnknownRulesError(effect.notice.version));
      if (effect.kind !== 'finalize') return;
      const { ledger } = driver.state().rules;
      if (ledger.epoch !== epoch.epoch) renumber(deps, epoch.seats, driver.state());
      epoch = ledger;
      const before = final;
      final = effect.chain;
      if (effect.overrun.length === 0)
        deps.stored = { chain: effect.chain, certificate: effect.certificate };
      followFinal(deps, driver, before, effect, track);
    },
  });
  const listener = gossipListener(deps, driver, judge, track);
  const router = seatRouter(network, () => driver.state().rules, listener);
  const reviewConnections = seatConnections(
    (waitMs) => deps.peerSeats(knownSeats(driver.state()), waitMs),
    (key, isOpen) => driver.take({ kind: 'connection', key, isOpen }),
  );
  deps.tables.start(driver, (key) => finalStateProof(deps, driver, key));
  const served = servedBlobs(deps);
  const haltWatch = watchHalt({
    network,
    driver,
    keys: options.restoringKeys ?? options.keys,
    isRestoring: options.restoringKeys != null,
  });
  const halt = (reason: unknown): void => {
    if (deps.failure !== null) return;
    deps.failure = { reason };
    void driver.stop();
    void network.stop();
    tell(deps, { kind: 'failed', reason, fatal: true });
  };
  // A node whose store has failed must stop, because it can no longer persist what it sends.
  driver.failed.catch(halt);
  try {
    await network.start({
      ...listener,
      received: router.received,
      answer: (protocol, body, from) => {
        if (protocol === 'sync')
          return driver.whenWritten((state) =>
            answerSync(state, store, body, network.line?.(from)?.bytesPerMs()),
          );
        if (protocol === 'snapshot') return deps.history.answerSnapshot(body);
        if (protocol === 'forget') return answerForget(deps, body);
        if (protocol === 'attest')
          return seatPeers(deps, driver).then(
            (seats) => deps.attester?.answer(body, seats.get(from) ?? null) ?? new Uint8Array(),
          );
        if (protocol === 'places') return deps.places.answer(body);
        if (isReportRequest(body)) return haltWatch.answer(body);
        if (isTableRequest(body) || isJournalRequest(body)) return deps.tables.answer(body);
        return answerBlob(served, body);
      },
      seatPeers: () => seatPeers(deps, driver),
      reviewPeers: () => track(reviewConnections()),
    });
    // Fail the start if the first writes cannot be persisted, and report that error first.
    resumeSubmissions(deps, driver, submissions);
    await Promise.race([driver.failed, driver.whenWritten(() => undefined)]);
  } catch (error) {
    await driver.stop();
    await duties.stop();
    throw error;
  }
  if (deps.history.catchUp !== null) track(deps.history.catchUp.start(() => final.header));
  deps.damage.start(() => ({ first: deps.history.start(), final: final.header }));
  deps.jobData.start();
  const reviews = setInterval(router.review, routeReviewMs).unref();
  const haltChecks = setInterval(() => track(haltWatch.check(Date.now())), haltCheckMs).unref();
  const node = nodeApi(deps, driver, haltWatch, async () => {
    clearInterval(reviews);
    clearInterval(haltChecks);
    await deps.attester?.stop();
    await deps.history.stop();
    await deps.damage.stop();
    await driver.stop();
    await duties.stop();
    await fleet?.stop();
    await deps.programs.stop();
    await deps.batches.stop();
    await deps.tables.stop();
    await network.stop();
    await deps.tables.close();
    await Promise.all(asking);
    await deps.jobData.stop();
    await pins.settled();
    await store.close();
    await blobs.close();
  });
  deps.attester = options.attest?.start(deps, node);
  return node;
}

/** Asks peers. A request for final blocks means that we are behind, so a snapshot may be faster. */
async function request(
  { network, history }: NodeDeps,
  final: ChainState,
  question: RequestEffect,
): Promise<DriverInput> {
  if (question.request.kind === 'final') await history.catchUp?.beforeReplay(final.header);
  if (history.catchUp?.isFinishing()) return { kind: 'answered', id: question.id, response: null };
  return askPeers(network, question);
}

/** Reads what the store holds, and refuses a store that belongs to another seat. */
async function readStoredState(deps: NodeDeps, genesis: ChainState): Promise<Kept> {
  const { options, rules, store } = deps;
  const { seat, keys } = options;
  const directory = storeDirectoryOf(options.directory);
  // With epochs, a seat's number can change, so the store is checked against its key instead.
  const expected = hasEpochs(rules) ? undefined : seat;
  const noteKey = (key: Uint8Array): void => {
    deps.machines.noteKey(key);
    deps.tables.noteKey(key);
  };
  const installed = await installStaged(store, rules, options.snapshots?.takeDownloaded() ?? null);
  const kept = await readKept(store, directory, expected, noteKey, installed);
  if (hasEpochs(rules))
    await refuseOtherKey(store, directory, keys?.publicKey ?? null, kept.final ?? genesis, rules);
  return kept;
}

/** Brings the parts up to the stored final chain. Returns the submissions that may still be pending. */
async function restoreStored(deps: NodeDeps, final: ChainState): Promise<readonly Submission[]> {
  const { store, blobs, pins } = deps;
  const submissions = await readSubmissionsSince(
    store,
    final.header.timeMs - jobLifeMsMax - clockSkewMs,
  );
  deps.options.onFinal?.(final);
  await pins.restore(store, submissions, final);
  deps.openJobs = openJobs(final);
  await deps.journals.remove((job) => !deps.openJobs.has(job));
  await deps.outputs.prune();
  if (hasMachines(deps, final)) await deps.machines.restore(store, final);
  await deps.jumps.restore(final);
  deps.tables.restore(final);
  await deps.dissent.restore(store, final);
  await deps.adminLog.restore(final.header.height);
  await deps.history.restore(final);
  await blobs.trim();
  await deps.jobData.restore(sweepHost(deps));
  return submissions;
}

/**
 * Lets every part follow a new final chain.
 * @param track - Takes background work that `stop` must wait for.
 */
function followFinal(
  deps: NodeDeps,
  driver: Driver,
  before: ChainState,
  effect: Finalize,
  track: (work: Promise<void>) => void,
): void {
  const { store, pins } = deps;
  const final = effect.chain;
  const { ledger } = driver.state().rules;
  deps.transactions.follow(effect.blocks, final, effect.charges);
  keepSecondEnds(deps.secondEnds, [before, ...(effect.chains ?? [])], performance.now());
  announcePending(deps, driver, final);
  deps.options.onFinal?.(final);
  deps.openJobs = openJobs(final);
  pins.follow(final);
  if (effect.ended.length > 0) {
    const ended = new Set(effect.ended.map(({ id }) => hex(id)));
    track(deps.journals.remove((job) => ended.has(job)));
    const lost = effect.ended.filter(({ record }) => record.state !== 'settled');
    track(deps.outputs.prune(lost.map(({ id }) => hex(id))));
  }
  track(deps.jumps.follow(final));
  deps.tables.follow({ chain: final, rules: ledger });
  if (hasMachines(deps, final)) {
    deps.machines.follow(final);
    deps.programs.fetchMissing();
  }
  if (Math.floor(final.header.height / pruneStep) > Math.floor(before.header.height / pruneStep))
    track(
      prune(store, final).then(() => pruneGroupJobs(store, { ...final.header, map: final.map })),
    );
  track(deps.history.follow(final));
  tell(deps, { kind: 'final', chain: final, ended: effect.ended, events: effect.events });
}

/** The peers that have proved a seat, each with the seat's key. Does not wait for any peer. */
function seatPeers(deps: NodeDeps, driver: Driver): Promise<ReadonlyMap<string, string>> {
  return deps.peerSeats(knownSeats(driver.state()), 0);
}

/** Validates and takes in the messages of peers, whether gossiped or directed. */
function gossipListener(
  deps: NodeDeps,
  driver: Driver,
  judge: GossipValidator,
  track: (work: Promise<void>) => void,
): Pick<NetworkHandlers, 'judge' | 'heard'> {
  const byChain = judgeByChain(
    judge,
    driver.state,
    () => performance.now(),
    gossipInputs(deps, driver),
    awakeMs,
  );
  return {
    judge: withoutGuestJobs(byChain, (peer) => deps.network.isGuest?.(peer) ?? false),
    heard: (...heard) => {
      const vote = hear(deps, driver, ...heard);
      if (vote !== null && vote.seat === driver.state().rules.seat)
        track(noteUnknownVote(deps, driver.state(), vote));
    },
  };
}

function gossipInputs(deps: NodeDeps, driver: Driver): GossipInputs {
  const { batches, network } = deps;
  return {
    lacks: batches.lacks,
    bring: async (signed, peer) => {
      const seats = await seatPeers(deps, driver).catch(() => null);
      return batches.bring(signed, { peer, isSeat: seats?.has(peer) === true });
    },
    arrived: (bytes, from) => {
      driver.take({ kind: 'heard', topic: 'jobs', bytes, from });
      network.publish('jobs', bytes);
    },
  };
}

/** Checked per block, because a rules change can enable machines on an existing network. */
function hasMachines({ rules }: NodeDeps, { header }: ChainState): boolean {
  return featuresOf(versionAt(header, rules.genesis)).machines;
}

/**
 * Boots the replica.
 * @throws StorageError STORE_CORRUPT if the stored data makes it unsafe to sign anything
 */
function bootKept({ options, rules: ledger }: NodeDeps, kept: Kept): Stepped {
  const { seat, keys } = options;
  try {
    return boot({ ledger, seat, keys, ...intervals }, kept, Date.now());
  } catch (cause) {
    if (!(cause instanceof LogError)) throw cause;
    const directory = storeDirectoryOf(options.directory);
    throw new StorageError({ code: 'STORE_CORRUPT', directory }, { cause });
  }
}

type Finalize = Extract<Effect, { kind: 'finalize' }>;
type Ask = (question: Extract<Effect, { kind: 'request' }>) => void;

/** The derived data to store with a new final chain: job and machine indexes, dissent, our duties. */
function derive(
  deps: NodeDeps,
  before: ChainState,
  { blocks, chain, chains = [], ended, charges, events = [] }: Finalize,
): readonly StoreChange[] {
  const { rules, options } = deps;
  const { seat, keys } = options;
  const lists = [
    ...orderedChanges(blocks),
    ...jobLogChanges(blocks),
    ...transactionChanges(blocks, charges),
    ...endedChanges(ended),
    ...endedUseChanges(ended, Date.now()),
    ...events.flatMap((some, index) => deps.adminLog.changes(blocks[index]!.header, some)),
    ...(hasMachines(deps, chain) ? deps.machines.changes(before, chain) : []),
  ];
  const stretch = { before, ended, chain };
  try {
    lists.push(...(options.attest?.changes([before, ...chains]) ?? []));
    lists.push(...chains.flatMap((one, index) => tableJobChanges(one, events[index] ?? [])));
    deps.transitionCosts.follow(events.flat(), ended);
    deps.turns.count(stretch);
    lists.push(...deps.dissent.count(stretch, blocks));
    if (!hasEpochs(rules))
      return seat === null ? lists : [...lists, ...dutyChanges(stretch, rules, seat)];
    const cursor = new StateCursor(chain.map);
    const rows = cursor.sets().flatMap(({ seats }) => {
      const own = seatIndex(cursor.seats(seats)!, keys);
      const isOf = ({ plan }: JobRecord) => plan !== null && sameBytes(plan.seatSetHash, seats);
      return own === null ? [] : dutyChanges(stretch, rules, own, isOf);
    });
    return [...lists, ...rows];
  } catch (reason) {
    // This history is only informational, so a bug in it must not keep a block from becoming final.
    tell(deps, { kind: 'failed', reason, fatal: false });
    return lists;
  }
}

/** Announces jobs that were submitted here before the restart and can still be ordered. */
function resumeSubmissions(
  { pending }: NodeDeps,
  driver: Driver,
  submissions: readonly Submission[],
): void {
  for (const { signed, state } of submissions) {
    if (pending.size >= pooledJobCountMax) return;
    const fault = jobFault(driver.state(), signed, true);
    if (state === 'cancelled' || (fault !== null && fault !== 'JOB_ANCHOR_UNKNOWN')) continue;
    mark('B10');
    pending.set(hex(jobId(signed.job)), signed);
    // The rest follow block by block, so that a restart does not announce the whole backlog at once.
    if (pending.size <= resubmitCountMax) driver.take({ kind: 'submitted', signed });
  }
}

/** Resubmits jobs that a full pool refused, and drops jobs that are ordered or expired. */
function announcePending({ pending }: NodeDeps, driver: Driver, { header, map }: ChainState): void {
  if (pending.size === 0) return;
  const cursor = new StateCursor(map);
  const pooled = driver.state().pool.jobs;
  let again = 0;
  for (const [id, signed] of pending) {
    const { submitter, nonce, includeByMs } = signed.job;
    if (includeByMs <= header.timeMs || cursor.usedNonce(submitter, nonce)) pending.delete(id);
    else if (!pooled.has(id as Hex) && again++ < resubmitCountMax)
      driver.take({ kind: 'submitted', signed });
  }
}

/** Remaps per-seat data to the seat numbers of a new epoch. */
function renumber(deps: NodeDeps, before: readonly Seat[], state: ReplicaState): void {
  const { seats } = state.rules.ledger;
  const heard = new Map<string, number>();
  for (const [seat, at] of deps.lastHeard)
    if (before[seat] !== undefined) heard.set(hex(before[seat].publicKey), at);
  deps.lastHeard = new Map(
    seats.flatMap(({ publicKey }, seat) => {
      const at = heard.get(hex(publicKey));
      return at === undefined ? [] : [[seat, at] as const];
    }),
  );
  // Clock offsets are measured again from the next votes.
  deps.clocks = seatClocks(state);
}

function seatClocks(state: ReplicaState): SeatClocks {
  const { self, seats } = state.rules.engine;
  return createSeatClocks(self, Date.now, isCollectorSize(seats) ? presenceLifeMs(state) : 0);
}

/** Passes a message to the replica. Returns its vote of the current epoch: of a certificate, our own. */
function hear(deps: NodeDeps, driver: Driver, ...heard: Parameters<NetworkHandlers['heard']>) {
  const [topic, bytes, from, sentMs] = heard;
  const message = readGossip(topic, bytes);
  const isVote = message?.topic === 'votes' && message.ballot.kind === 'vote';
  // Seat numbers differ between epochs.
  const isCurrentEpoch = isVote && message.ballot.vote.epoch === driver.state().rules.ledger.epoch;
  const vote = isCurrentEpoch ? message.ballot.vote : null;
  if (vote !== null) {
    deps.lastHeard.set(vote.seat, Date.now());
    if (sentMs !== undefined) deps.clocks.note(vote, sentMs);
  }
  if (message?.topic === 'jobs' && message.item.kind === 'job')
    deps.learnOrigin(jobId(message.item.signed.job), from);
  const certified = message && noteActivity(deps, driver.state(), message, Date.now());
  driver.take({ kind: 'heard', topic, bytes, from });
  return vote ?? certified;
}

/**
 * Records a vote by our seat that this node did not cast, since no lock can detect a copy of the key on
 * another machine. The node keeps running: after a disk loss, any peer could replay such votes
 * indefinitely.
 */
async function noteUnknownVote(deps: NodeDeps, state: ReplicaState, vote: Vote): Promise<void> {
  const { final, rules } = state;
  if (isFencedView(rules.fence, vote.view)) return;
  // Votes up to the final view may have been lost with a disk, and nobody votes in those views now.
  if (vote.view <= final.header.view || (await hasVote(deps.store, vote))) return;
  mark('B17');
  deps.unknownVote = { view: vote.view, atMs: Date.now() };
}

/** Dispatches one effect that the driver does not handle itself. */
function perform(
  { network, options, tables, turns }: NodeDeps,
  duties: Duties,
  ask: Ask,
  effect: Exclude<Effect, { kind: 'send' }>,
): void {
  switch (effect.kind) {
    case 'publish':
      network.publish(effect.topic, effect.bytes);
      return;
    case 'request':
      ask(effect);
      return;
    case 'execute':
      duties.execute(effect.duty);
      return;
    case 'certified':
      tables.noteCertified(effect);
      return;
    case 'parts-certified':
      tables.lane.certificates.note(effect);
      return;
    case 'forget':
      duties.forget(effect.key);
      return;
    case 'notice':
      if (effect.notice.kind === 'result-differs')
        turns.noteDiffering(effect.notice.job, Date.now());
      options.log?.(effect.notice);
      return;
    case 'finalize': // Watchers are notified by the caller, which knows the previous chain.
    case 'log-vote':
    case 'log-certificate':
    case 'log-statement':
    case 'log-proposal':
    case 'store-block':
    case 'store-job':
    case 'wake':
      return; // Done by the driver.
    default:
      unreachable(effect);
  }
}
