/** A stub node for testing views: it has a real replica's state, but nothing runs. */

import { createMachineIndex } from '../../../node/validator/runtime/machines/catalog.ts';
import type {
  AnwansiNode,
  NodeFailure,
  UnknownVote,
} from '../../../node/validator/runtime/node-interface.ts';
import type { ChainLag } from '../../../node/validator/runtime/stats/chain-lag.ts';
import { createTurnCounter } from '../../../node/validator/runtime/stats/lane-turns.ts';
import type { Submission } from '../../../node/validator/storage/chain/jobs.ts';
import { hex } from '../../../protocol/bytes.ts';
import { jobId } from '../../../protocol/job/job.ts';
import type { ChainState, LedgerRules } from '../../../protocol/ledger/chain.ts';
import { boot, nothingKept } from '../../../protocol/replica/boot.ts';
import type { ReplicaState } from '../../../protocol/replica/state.ts';

/** The state that the stub node presents. */
export type NodeSetup = {
  readonly rules: LedgerRules;
  readonly chain: ChainState;
  /** The seats that the node has heard from, for any time span. Default: all. */
  readonly heard?: readonly number[];
  /** How far the clocks of seats are ahead, in milliseconds. Default: none are ahead. */
  readonly clocks?: readonly (readonly [seat: number, aheadMs: number])[];
  readonly lag?: ChainLag | null;
  readonly unknownVote?: UnknownVote;
  readonly seat?: number | null;
  readonly startedAt?: number;
  readonly isRestoring?: boolean;
  /** The restored seats that keep the network halted. */
  readonly blockingSeats?: readonly number[];
  readonly submissions?: readonly Submission[];
  /** The reason why the node cannot continue. */
  readonly failure?: NodeFailure;
  /** Modifies the replica's state before it is used. */
  readonly change?: (state: ReplicaState) => void;
};

/** The state of an observer whose last final block is the block of `chain`. */
function stateAt({ rules, chain, change }: NodeSetup): ReplicaState {
  const paces = { repeatMs: 1_000, retryMs: 200, standstillMs: 3_000 };
  const { state } = boot(
    { ledger: rules, seat: null, keys: null, ...paces },
    nothingKept,
    chain.header.timeMs,
  );
  const { view } = chain.header;
  state.final = chain;
  state.finalRef = { ...state.finalRef, id: hex(chain.hash), view, height: chain.header.height };
  state.engine = { ...state.engine, view: view + 1 };
  change?.(state);
  return state;
}

const notForViews = (): never => {
  throw new Error('a view does not ask for this');
};

export function viewNode(options: NodeSetup): AnwansiNode {
  const { rules, seat = null, submissions = [] } = options;
  const state = stateAt(options);
  const all = rules.genesis.seats.map((_, index) => index);
  return {
    rules,
    history: { start: () => 1, catchUp: null, answerSnapshot: async () => new Uint8Array(0) },
    isRestoring: options.isRestoring ?? false,
    halt: { reports: async () => [], blockingSeats: () => options.blockingSeats ?? null },
    uplink: async () => null,
    damage: () => ({ repaired: 0, unrepaired: 0, blobs: 0, pages: 0, folders: [] }),
    blobs: {} as AnwansiNode['blobs'],
    outputs: { value: async () => null, stored: async () => null },
    seat,
    readyFor: notForViews,
    failure: () => options.failure ?? null,
    machines: createMachineIndex(() => undefined),
    indexedTransaction: async () => null,
    completeId: async () => [],
    tables: {
      ownParts: () => null,
      readPage: async () => null,
      openTrie: async () => null,
      witness: async () => null,
      eviction: () => null,
      journal: {
        next: () => undefined,
        receipt: async () => null,
        receiptBefore: async () => null,
        input: async () => null,
        program: async () => null,
        isArchive: false,
        holes: () => [],
        callsWithId: async () => [],
      },
      orderProofs: async () => null,
      lost: async () => [],
      offer: async () => 'lost',
      offerWitness: async () => 'lost',
      health: () => ({
        underreplicated: 0,
        unavailable: 0,
        handingOver: 0,
        scrubbedMs: 0,
        damaged: 0,
      }),
      ...{ list: () => [], read: async () => null, holdings: async () => null },
      addresses: () => [],
      bytes: () => ({ held: 0, all: 0 }),
    },
    startedAt: options.startedAt ?? rules.genesis.timeMs,
    state: () => state,
    submission: async (id) =>
      submissions.find(({ signed }) => hex(jobId(signed.job)) === hex(id)) ?? null,
    label: async () => null,
    seatsHeardSince: () => new Set(options.heard ?? all),
    clocksAhead: () => new Map(options.clocks),
    chainLag: () => options.lag ?? null,
    unknownVote: () => options.unknownVote ?? null,
    storeTrouble: () => null,
    storeRefusal: notForViews,
    storeFailures: notForViews,
    submit: notForViews,
    submitTransaction: notForViews,
    fetchInputs: notForViews,
    transaction: notForViews,
    cancel: notForViews,
    signedJob: notForViews,
    endedRecord: async () => null,
    jobs: notForViews,
    block: notForViews,
    heightOf: notForViews,
    fetch: notForViews,
    receipt: notForViews,
    stateProof: notForViews,
    expiryProof: notForViews,
    duties: notForViews,
    dutySummary: notForViews,
    dissent: notForViews,
    turns: () => createTurnCounter(rules, null).view(rules.seats),
    adminChanges: notForViews,
    transitionCost: notForViews,
    tableJob: notForViews,
    tableJobs: notForViews,
    laneProof: notForViews,
    watch: notForViews,
    stop: notForViews,
    noteUse: async () => {},
    forget: notForViews,
    isForgotten: async () => false,
  };
}
