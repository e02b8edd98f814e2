/** What a replica remembers about certificate lanes. None of it is stored. */
import { hex } from '../../bytes.ts';
import type { LaneCertificate, LaneClaim, LaneVote, SignedOf } from '../../job/statement.ts';
import type { ComputedResult } from '../../lane/certified/assemble.ts';
import type { CertifiedDraw, CertifiedRules } from '../../lane/certified/lane.ts';
import type { ChainState } from '../../ledger/chain.ts';
import type { Seat } from '../../ledger/genesis.ts';
import { type Recent, recent } from '../../lru.ts';
import { seatCountMax } from '../../params.ts';
import type { Duty } from '../effect.ts';
import { type EarlyMessages, emptyEarlyMessages } from './early.ts';

/** One certificate lane of a valid block. */
export type Voting = {
  /** The key of its duty, which names the draw. */
  readonly key: string;
  readonly table: Uint8Array;
  /** A scan runs beside the table's other jobs, and makes no version. */
  readonly isScan: boolean;
  readonly rules: CertifiedRules;
  readonly draw: CertifiedDraw;
  readonly seats: readonly Seat[];
  /** The height of the block in which we found it. The final block of that height shows whether its fork won. */
  readonly height: number;
  /** The view of that block. */
  readonly view: number;
  /** The hash of the block that ordered and drew the task, whose state does not have the lane yet. */
  readonly earlyBlock: Uint8Array | null;
  readonly votes: Map<number, Pick<LaneVote, 'answer'> & { readonly signature: Uint8Array }>;
  /** The seats that have signed an invalid certificate. We check no more of theirs. */
  readonly refused: Set<number>;
  certificate: SignedOf<LaneCertificate> | null;
  /** Null if we have no seat in the lane. */
  readonly own: OwnRole | null;
};

/** What our seat does in a lane. */
export type OwnRole = {
  readonly duty: Duty;
  /** Our index in the lane's order. */
  readonly place: number;
  readonly lifeMs: number;
  execution: 'unstarted' | 'running' | 'ended';
  result: ComputedResult | null;
  /** The seats that run in addition to those that would be enough. */
  extra: number;
  /** The wait before `extra` grows; null until a seat that should run has voted. */
  waitMs: number | null;
  /** Whether all seats that should run have voted, which has restarted the wait. */
  hasAllVotes: boolean;
  /** The pause after our next message. */
  pauseMs: number;
  /** Times on our clock. */
  readonly at: {
    drawn: number;
    extend: number;
    /** When to run again after an abstention. */
    restart: number | null;
    /** When we may send a certificate that others should have sent; null while we have too few votes. */
    certify: number | null;
    /** When to repeat our vote, or to pass on the certificate. */
    send: number | null;
  };
};

/** An execution whose lane has ended without it. `claim` is the certified one. */
export type Straggler = { readonly duty: Duty; readonly claim: LaneClaim | null; untilMs: number };

export type Votings = {
  readonly lanes: Map<string, Voting>;
  readonly early: EarlyMessages;
  /** By a seat's key: how much recent certificates count against it. */
  readonly strikes: Recent<number>;
  /** By table. */
  readonly stragglers: Map<string, Straggler>;
  /** How long the last few blocks took from their arrival until they were final. */
  finalityMs: readonly number[];
  /** No timer of a lane runs out before this. */
  wakeAt: number | null;
  /** Whether our certificates end a task on a chain. Cleared whenever a lane changes that answer. */
  ending: { readonly chain: ChainState; readonly endsTask: boolean } | null;
};

export function emptyVotings(): Votings {
  return {
    lanes: new Map(),
    early: emptyEarlyMessages(),
    strikes: recent(2 * seatCountMax),
    stragglers: new Map(),
    finalityMs: [],
    wakeAt: null,
    ending: null,
  };
}

/** A seat has at most one straggler under each such name. */
export function stragglerName({ table, isScan }: Voting): string {
  return `${hex(table)}${isScan ? '/scan' : ''}`;
}
