/** Starts a replica from the data that it stored before a restart. */

import { mark } from '../assert.ts';
import { hex } from '../bytes.ts';
import { start as startEngine, step as stepEngine } from '../consensus/engine.ts';
import { checkLog } from '../consensus/error.ts';
import type { Certificate, Vote } from '../consensus/message.ts';
import type { SeatKeys } from '../crypto/suite.ts';
import { jobId, type SignedJob } from '../job/job.ts';
import { type SignedStatement, statementMessage } from '../job/statement.ts';
import { type ChainState, genesisChain, type LedgerRules } from '../ledger/chain.ts';
import { proposalMessage } from '../ledger/header.ts';
import { follow, keepCertificate } from './consensus-effects.ts';
import { dutyKey, followDuties, openLanes, startDuties } from './duty.ts';
import { engineRules, otherSeats, rulesAfter } from './epoch.ts';
import type { Fence } from './fence.ts';
import { emptyPool, insertStatement } from './mempool.ts';
import { forgetOwnStatements } from './own-statements.ts';
import { readinessAt } from './readiness.ts';
import { type Stepped, settle } from './replica.ts';
import { emptyAgenda, type ReplicaState } from './state.ts';
import { blockId, blockRef, takeBlock } from './tree.ts';
import { emptyVotings } from './voting/state.ts';
import { startVotings } from './voting/voting.ts';
import type { SealedBlock } from './wire.ts';

/** The settings that a host passes to a replica at startup. */
export type ReplicaSetup = {
  readonly ledger: LedgerRules;
  readonly seat: number | null;
  readonly keys: SeatKeys | null;
  readonly repeatMs: number;
  readonly retryMs: number;
  readonly standstillMs: number;
};

/** The data that a host has persisted. It is empty at the first start. */
export type Kept = {
  readonly final: ChainState | null;
  readonly finalCertificate: Certificate | null;
  /** All of our votes for views above that of the final block. */
  readonly votes: readonly Vote[];
  /** Our statements about jobs that are open at the final block; extra ones are harmless. */
  readonly statements: readonly SignedStatement[];
  /** Certificates for the view of the final block and later views. */
  readonly certificates: readonly Certificate[];
  /** Our proposals, and the blocks that we voted for, above the final block. */
  readonly blocks: readonly SealedBlock[];
  /** Jobs that are open at the final block or may be open at `blocks`; extra ones are harmless. */
  readonly jobs: readonly SignedJob[];
  /** Beacons of final blocks, by height, at least those of `openDrawHeights(final)`. */
  readonly beacons: ReadonlyMap<number, Uint8Array>;
  /** Set if the seat has resumed after a halt, without the votes that it had cast before. */
  readonly fence?: Fence;
};

/** The persisted data of a replica that starts for the first time. */
export const nothingKept: Kept = {
  final: null,
  finalCertificate: null,
  votes: [],
  statements: [],
  certificates: [],
  blocks: [],
  jobs: [],
  beacons: new Map(),
};

/**
 * Boots a replica. Messages signed before the restart are sent again unchanged, and nothing that
 * conflicts with them is ever signed.
 * @throws LogError if this seat cannot have written the stored data
 * @see spec/protocol/replica.md R66 to R68
 */
export function boot(setup: ReplicaSetup, kept: Kept, now: number): Stepped {
  const final = kept.final ?? genesisChain(setup.ledger);
  const ledger = rulesAfter(final, setup.ledger);
  const fence = kept.fence ?? null;
  const engine = engineRules(ledger, { ...setup, fence });
  // Data from an epoch that has ended is obsolete.
  const isOfNow = ({ epoch }: { readonly epoch: number }): boolean => epoch === ledger.epoch;
  // The engine needs the parent's view only to validate links above the root.
  const finalRef = blockRef(final.header, hex(final.hash), 0);
  const { finalCertificate: last } = kept;
  const finalCertificate = last !== null && isOfNow(last) ? last : null;
  const votes = kept.votes.filter(isOfNow);
  const certificates = kept.certificates.filter(isOfNow);
  const started = startEngine(engine, {
    now,
    root: finalRef,
    finalCertificate,
    signed: votes,
    certificates,
    blocks: [],
  });
  mark('R66');
  const state: ReplicaState = {
    rules: { ...setup, fence, ledger, engine, seat: engine.self },
    otherSeats: otherSeats(final, ledger),
    readiness: readinessAt(final, ledger, null),
    switchOffers: { count: 0, pausedCount: 0 },
    readyFor: null,
    unknownRules: null,
    closing: finalCertificate === null ? last : null,
    begun: [],
    now,
    engine: started.state,
    final,
    finalRef,
    finalArrivedMs: now,
    finalIntervalMs: 0,
    finalItemCount: 0,
    finalCertificate,
    tree: new Map(),
    unsettled: new Map(),
    working: new Set(),
    orphans: new Map(),
    waiting: new Map(),
    unsure: new Map(),
    certificates: new Map(),
    wanted: new Map(),
    agenda: emptyAgenda(),
    fleeting: new Set(),
    wantedFromView: finalRef.view,
    asked: new Map(),
    reachedView: 0,
    certified: null,
    stretch: null,
    recalled: [],
    leadership: null,
    jumpProposedMs: null,
    proposed: new Map(),
    pool: emptyPool(),
    jobs: new Map(kept.jobs.map((signed) => [hex(jobId(signed.job)), signed])),
    duties: new Map(),
    votings: emptyVotings(),
    disconnected: new Map(),
    said: new Map(),
    repeatAt: now,
    repeats: new WeakMap(),
    paceMs: 0,
    viewSaidAt: now,
    busy: false,
    voted: { since: null, seats: new Map() },
    presence: {
      seats: new Map(),
      startedMs: now,
      sent: { view: started.state.view, ms: now },
      pauseMs: 0,
    },
    sentVotes: new Map(),
    heldCertificates: new Map(),
    sentStatements: new Map(),
    nextId: 1,
    source: null,
    effects: [],
  };
  for (const certificate of [finalCertificate, ...certificates])
    if (certificate !== null) keepCertificate(state, certificate);
  restoreStatements(state, kept.statements);
  restoreBlocks(
    state,
    kept.blocks.filter(({ header }) => isOfNow(header)),
  );
  for (const effect of started.effects) follow(state, effect);
  for (const { ref } of state.tree.values()) {
    const input = { kind: 'announced', now, block: ref } as const;
    const stepped = stepEngine(state.engine, input, engine);
    state.engine = stepped.state;
    for (const effect of stepped.effects) follow(state, effect);
  }
  startDuties(state, final, kept.beacons);
  startVotings(state, final, openLanes(final));
  followDuties(state);
  settle(state);
  const { effects } = state;
  state.effects = [];
  return { state, effects };
}

/** @throws LogError for a statement that is not signed with our key */
function restoreStatements(state: ReplicaState, statements: readonly SignedStatement[]): void {
  for (const signed of statements) {
    mark('R67');
    const { kind, drawId, job, lane } = signed.statement;
    const { ledger, keys } = state.rules;
    const message = statementMessage(signed.statement, ledger.network);
    // Verify by key, because the statement's seat index may belong to another epoch.
    const isOurs = keys !== null && ledger.suite.verify(keys.publicKey, message, signed.signature);
    checkLog(isOurs, `a ${kind} of lane ${lane} is not signed with our key`);
    state.said.set(`${kind}/${dutyKey(drawId, job, lane)}`, signed);
  }
  forgetOwnStatements(state);
  for (const signed of state.said.values()) insertStatement(state.pool, signed);
}

/**
 * Restores the stored blocks, parents first. Each is applied and validated again.
 * @throws LogError if one of our proposals is not signed with our key: peers would blame us for it
 */
function restoreBlocks(state: ReplicaState, blocks: readonly SealedBlock[]): void {
  for (const block of [...blocks].sort((a, b) => a.header.view - b.header.view)) {
    const { header } = block;
    mark('R68');
    if (header.proposer === state.rules.seat) {
      const isOurs = isSigned(state, header.proposer, proposalMessage(header), block.signature);
      checkLog(isOurs, `the proposal of view ${header.view} is not signed with our key`);
      state.proposed.set(header.view, blockId(header));
    }
    takeBlock(state, { ...block, rests: [], from: null, sure: true });
  }
}

function isSigned(
  { rules: { ledger } }: ReplicaState,
  seat: number,
  message: Uint8Array,
  signature: Uint8Array,
): boolean {
  const holder = ledger.seats[seat];
  return holder !== undefined && ledger.suite.verify(holder.publicKey, message, signature);
}
