/** The queries of a running node: jobs, blocks, receipts and proofs. */

import { mark } from '../../../protocol/assert.ts';
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { ignore, reject, type Verdict } from '../../../protocol/errors.ts';
import { admitJob } from '../../../protocol/job/admit.ts';
import { jobId, type SignedJob } from '../../../protocol/job/job.ts';
import { recordCodec } from '../../../protocol/ledger/job-record.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import type { StateMap } from '../../../protocol/merkle/map.ts';
import { ReceiptError } from '../../../protocol/receipt/error.ts';
import { jobFault } from '../../../protocol/replica/block-content.ts';
import { knownSeats } from '../../../protocol/replica/epoch.ts';
import { pooledJobCountMax } from '../../../protocol/replica/mempool.ts';
import { withTimeout } from '../../base/async.ts';
import { selectStore } from '../../object-store/allowed.ts';
import { StoreError } from '../../object-store/error.ts';
import { firstUse } from '../storage/blobs/blob-uses.ts';
import {
  jobNameChange,
  placesChange,
  readEnded,
  readJobs,
  readSignedJob,
  readSubmission,
  submissionChanges,
} from '../storage/chain/jobs.ts';
import { readBlock, readCertificate, readHeight } from '../storage/chain/records.ts';
import { listTableJobs, readTableJob } from '../storage/chain/table-jobs.ts';
import { completeId, readTransaction } from '../storage/chain/transaction-index.ts';
import type { Driver } from './driver.ts';
import { expiryProofOf } from './expiry.ts';
import { forgetEverywhere } from './forget.ts';
import type { HaltWatch } from './halt-watch.ts';
import { noteJob } from './job-data.ts';
import { jobLabels } from './job-label.ts';
import type { AnwansiNode } from './node-interface.ts';
import { nodeOutputs } from './outputs.ts';
import { makeLaneProof, makeReceipt, stateProofOf } from './receipts.ts';
import { fetch, type NodeDeps, suite } from './resources.ts';
import { createLagMeter } from './stats/chain-lag.ts';
import { dutyPageMax, readDuties } from './stats/duty-history.ts';
import { dutySummary } from './stats/duty-summary.ts';
import { transactionAnswers } from './transactions.ts';
import { uplinkMeter } from './uplink.ts';

/** Maximum number of jobs waiting here to be ordered. Each is checked after every final block. */
const pendingCountMax = pooledJobCountMax;
/** How many of them may lack their escrow, so that accounts without tokens cannot crowd out others. */
const unfundedCountMax = 512;
/** Number of recent jobs that a duty summary covers. */
const summedJobCount = 256;
/** Milliseconds for which the fetch of a part of a receipt may stall. */
const receiptStalledMsMax = 60_000;
/** Milliseconds that a peer may take to prove that it is a seat. */
const introductionMs = 1_000;
/** Milliseconds to wait for the disk to catch up with the replica before using what is stored. */
const storeMsMax = 5_000;

/** Creates the public interface of a running node. */
export function nodeApi(
  deps: NodeDeps,
  driver: Driver,
  halt: HaltWatch,
  stop: () => Promise<void>,
): AnwansiNode {
  const { blobs, store, listeners, options } = deps;
  const { genesis } = options;
  const stopped = new AbortController();
  const seatNow = (): number | null => driver.state().rules.seat;
  const meter = createLagMeter(driver.state().final.header.timeMs, genesis.parameters.heartbeatMs);
  listeners.add((event) => {
    if (event.kind !== 'final') return;
    const { header, map } = event.chain;
    meter.note(header.timeMs, () => new StateCursor(map).open().length > 0);
  });
  /** A client can learn of a final block from the replica before it is on disk. */
  const onceStored = async <T>(read: () => Promise<T | null>): Promise<T | null> => {
    const found = await read();
    if (found !== null) return found;
    await storedChain(deps, driver);
    return read();
  };
  return {
    get rules() {
      return driver.state().rules.ledger;
    },
    get attester() {
      return deps.attester;
    },
    blobs,
    get seat() {
      return seatNow();
    },
    startedAt: Date.now(),
    failure: () => deps.failure,
    state: driver.state,
    history: deps.history,
    isRestoring: options.restoringKeys != null,
    halt,
    damage: () => ({ ...deps.damage.counts(), pages: deps.tables.queries.health().damaged }),
    ...jobAnswers(deps, driver),
    storeRefusal: (urls, submitter) => {
      const selected = urls.map((url) => selectStore(options.stores ?? [], url, submitter));
      return selected.find((one) => one instanceof StoreError)?.message ?? null;
    },
    noteUse: deps.jobData.note,
    forget: (request) =>
      forgetEverywhere(
        deps,
        request,
        driver.state().rules.ledger.seats,
        knownSeats(driver.state()),
      ),
    isForgotten: async (job) => (await firstUse(store, 'forgotten', job)) !== null,
    storeFailures: deps.places.failures,
    storeTrouble: deps.places.lastTrouble,
    dissent: (program) => deps.dissent.view(driver.state().rules.ledger.seats, program),
    turns: () => deps.turns.view(driver.state().rules.ledger.seats),
    machines: deps.machines,
    adminChanges: deps.adminLog.read,
    transitionCost: deps.transitionCosts.of,
    tables: deps.tables.queries,
    outputs: nodeOutputs(deps, (waitMs) => deps.peerSeats(knownSeats(driver.state()), waitMs)),
    ...transactionAnswers(deps.transactions, driver, deps.batches.lacks),
    fetchInputs: (signed) => deps.batches.bring(signed, null),
    label: jobLabels(store, blobs),
    block: async (height) => {
      const block = await onceStored(() => readBlock(store, height));
      return block === null ? null : { block, certificate: await readCertificate(store, height) };
    },
    heightOf: (hash) => onceStored(() => readHeight(store, hash)),
    indexedTransaction: (id) => readTransaction(store, id),
    completeId: (...request) => completeId(store, ...request),
    fetch: (cid, bytesMax, signal, stalledMsMax) =>
      fetch(deps, cid, bytesMax, AbortSignal.any([signal, stopped.signal]), { stalledMsMax }),
    uplink: uplinkMeter(deps.network, () =>
      deps.peerSeats(knownSeats(driver.state()), introductionMs),
    ),
    seatsHeardSince: (ms) => {
      const seat = seatNow();
      const seats = new Set(seat === null ? [] : [seat]);
      for (const [heard, at] of deps.lastHeard) if (at >= ms) seats.add(heard);
      return seats;
    },
    chainLag: meter.lag,
    clocksAhead: () => deps.clocks.ahead(),
    unknownVote: () => deps.unknownVote,
    receipt: async (job) => {
      const stored = await certifiedChain(deps, driver);
      const { signal } = stopped;
      const bring = (cid: Uint8Array, bytesMax: number): Promise<void> =>
        fetch(deps, cid, bytesMax, signal, { stalledMsMax: receiptStalledMsMax });
      return makeReceipt(job, { genesis, store, blobs, ...stored, fetch: bring });
    },
    laneProof: async (job) =>
      makeLaneProof(job, { genesis, store, ...(await certifiedChain(deps, driver)) }),
    tableJob: (id) => readTableJob(store, id),
    tableJobs: (table, span) => listTableJobs(store, table, span),
    stateProof: async (key) => (await finalStateProof(deps, driver, key)).proof,
    expiryProof: async (signed) =>
      deps.stored === null
        ? 'not-reached'
        : expiryProofOf(signed, deps.secondEnds, { genesis, store, ...deps.stored }),
    duties: (cursor, limit) => readDuties(store, cursor, limit),
    dutySummary: async () => {
      const { ids } = await readJobs(store, null, summedJobCount);
      const { data } = await readDuties(store, null, dutyPageMax);
      const seat = seatNow();
      const { final, rules } = driver.state();
      const cursor = new StateCursor(final.map);
      // Under a different seat set, our seat had a different number, or none.
      const hasCurrentSeats = (id: Uint8Array): boolean => {
        const plan = cursor.job(id)?.plan ?? null;
        return plan !== null && sameBytes(plan.seatSetHash, rules.ledger.seatSet);
      };
      const summary = dutySummary(final, ids.filter(hasCurrentSeats), data, seat ?? 0);
      return seat === null
        ? { ...summary, seat, text: 'An observer has no seat and is never drawn.' }
        : summary;
    },
    readyFor: (version) => void driver.take({ kind: 'ready', version }),
    watch: (listener) => {
      listeners.add(listener);
      return () => listeners.delete(listener);
    },
    stop: () => {
      stopped.abort();
      return stop();
    },
  };
}

/** A state proof, and the state that it is from. */
export async function finalStateProof(
  deps: NodeDeps,
  driver: Driver,
  key: Uint8Array,
): Promise<{ proof: Uint8Array; map: StateMap }> {
  const stored = await storedChain(deps, driver);
  const { chain, certificate } = stored ?? { chain: driver.state().final, certificate: null };
  const { store, rules } = deps;
  const proof = await stateProofOf(key, { genesis: rules.genesis, store, chain, certificate });
  return { proof, map: chain.map };
}

/**
 * The final chain, once all of it is on disk. The replica can briefly be ahead, and proofs are read from
 * the disk.
 */
async function storedChain(deps: NodeDeps, driver: Driver): Promise<NodeDeps['stored']> {
  const { height } = driver.state().final.header;
  const isStored = (): boolean => (deps.stored?.chain.header.height ?? 0) >= height;
  if (isStored()) return deps.stored;
  const { promise, resolve } = Promise.withResolvers<void>();
  const look = (): void => {
    if (isStored()) resolve();
  };
  deps.listeners.add(look);
  await withTimeout(promise, storeMsMax, () => {});
  deps.listeners.delete(look);
  return deps.stored;
}

async function certifiedChain(
  deps: NodeDeps,
  driver: Driver,
): Promise<NonNullable<NodeDeps['stored']>> {
  const stored = await storedChain(deps, driver);
  if (stored === null)
    throw new ReceiptError({ code: 'RECEIPT_PIECE_MISSING', piece: 'a final block' });
  return stored;
}

type JobAnswers = Pick<
  AnwansiNode,
  'submit' | 'cancel' | 'submission' | 'signedJob' | 'endedRecord' | 'jobs'
>;

function jobAnswers(
  { network: peers, jobData, store, pending, pins }: NodeDeps,
  driver: Driver,
): JobAnswers {
  const isOrdered = (id: Uint8Array): boolean =>
    new StateCursor(driver.state().final.map).job(id) !== null;
  /** Jobs that are being written to the store. They count toward the limit on pending jobs. */
  const saving = new Set<string>();
  const unfunded = new Set<string>();
  const hasJobs = (submitter: Uint8Array): boolean => {
    for (const { job } of pending.values()) if (sameBytes(job.submitter, submitter)) return true;
    const cursor = new StateCursor(driver.state().final.map);
    return cursor.open().some((id) => sameBytes(cursor.job(id)!.submitter, submitter));
  };
  const refusal = (signed: SignedJob, id: string): Verdict | null => {
    const code = jobFault(driver.state(), signed, false);
    if (code === 'JOB_ESCROW') {
      // This job can only still be paid for by a refund from another of the submitter's jobs.
      if (!hasJobs(signed.job.submitter)) return reject(code);
      if (unfunded.size >= unfundedCountMax)
        for (const one of unfunded) if (!pending.has(one) && !saving.has(one)) unfunded.delete(one);
      if (unfunded.size >= unfundedCountMax) return ignore(code);
      unfunded.add(id);
    } else if (code !== null) {
      // The anchor may be a block that this node has not seen yet. All other faults are permanent.
      return code === 'JOB_ANCHOR_UNKNOWN' ? ignore(code) : reject(code);
    }
    return pending.size + saving.size >= pendingCountMax ? ignore('POOL_FULL') : null;
  };
  return {
    submit: async (signed, jobName = null, places = null) => {
      const { network, seats, version } = driver.state().rules.ledger;
      const verdict = admitJob(signed, { network, seats: seats.length, suite, version });
      if (verdict.verdict !== 'accept') return verdict;
      if (peers.isGuest?.(peers.self)) return reject('JOB_FROM_GUEST');
      const id = jobId(signed.job);
      const name = hex(id);
      const known = await readSubmission(store, id);
      const isNew = known?.state !== 'pending';
      if (isNew) {
        const refused = isOrdered(id) ? null : refusal(signed, name);
        if (refused !== null) return refused;
        mark('B5');
        const at = known?.at ?? Date.now();
        const changes = [
          ...submissionChanges({ signed, state: 'pending', at }),
          ...(jobName === null ? [] : [jobNameChange(id, jobName)]),
          ...(places === null ? [] : [placesChange(id, places)]),
        ];
        saving.add(name);
        try {
          await pins.hold(signed.job, places);
          await noteJob(jobData, id, signed.job, places);
          await store.batch(changes, { durable: true });
        } finally {
          saving.delete(name);
        }
      }
      if (!isOrdered(id) && (isNew || refusal(signed, name) === null)) {
        pending.set(name, signed);
        driver.take({ kind: 'submitted', signed });
      }
      return verdict;
    },
    cancel: async (id) => {
      if (isOrdered(id) || (await readEnded(store, id)) !== null) return 'ordered';
      const known = await readSubmission(store, id);
      if (known === null) return 'unknown';
      await store.batch(submissionChanges({ ...known, state: 'cancelled' }), { durable: true });
      pending.delete(hex(id));
      driver.take({ kind: 'withdrawn', job: id });
      return 'cancelled';
    },
    submission: (id) => readSubmission(store, id),
    signedJob: (id) => readSignedJob(store, id),
    endedRecord: async (id) => {
      const end = await readEnded(store, id);
      return end === null ? null : recordCodec.decode(end.record);
    },
    jobs: (cursor, limit) => readJobs(store, cursor, limit),
  };
}
