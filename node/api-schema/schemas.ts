/**
 * The schemas of the HTTP API, shared by routes, clients and the OpenAPI document.
 *
 * Server (`../api/`) and client (`../client/`) both import this folder, and neither imports the other,
 * so that a web page carries no part of a node.
 *
 * - A *schema* is a zod type. A route declares its answers by schemas; the client checks each answer.
 * - A *view* is the type of such an answer. Amounts are decimal texts, since JSON has no 64-bit numbers.
 * - `blob-set.ts` is the body in which many small blobs are uploaded; `duty-view.ts` has a seat's duties.
 *
 * Released fields stay: add new ones beside them.
 */
import { z } from '@hono/zod-openapi';
import { jobStates } from '../../protocol/ledger/jobs/record.ts';
import { type DutySummaryView, type DutyView, dutyStates } from './duty-view.ts';

/** Milliseconds without a new final header after which a missing quorum is called by name. */
export const stallMs = 20_000;

/** Media type of canonical bytes: jobs, genesis, receipts, state proofs. */
export const cborType = 'application/vnd.ipld.dag-cbor';
/** Media type of blobs and results. */
export const bytesType = 'application/octet-stream';

const hexText = z.string().regex(/^([0-9a-f]{2})*$/);
const digestText = z.string().regex(/^[0-9a-f]{64}$/);
/** Amounts and other 64-bit numbers, as decimal text. */
const bigText = z.string().regex(/^\d{1,20}$/);
const timeText = z.iso.datetime();
/** A content id: `b` and base32. */
const cidText = z.string().regex(/^b[a-z2-7]{58}$/);

/** A stable code with its meaning. */
const reasonSchema = z.object({ code: z.string(), meaning: z.string(), remedy: z.string() });

/** An error, RFC 9457. */
export const problemSchema = z
  .object({
    type: z.string(),
    title: z.string(),
    status: z.number().int(),
    code: z.string(),
    detail: z.string(),
    remedy: z.string(),
    retryable: z.boolean(),
  })
  .openapi('Problem');
export type Problem = z.infer<typeof problemSchema>;

/** A finding of a health check: its cause, its consequences, and what to do. */
export const findingSchema = z
  .object({
    name: z.string(),
    state: z.enum(['ok', 'warning', 'failed']),
    cause: z.string(),
    consequence: z.string(),
    remedy: z.string(),
  })
  .openapi('Finding');
export type Finding = z.infer<typeof findingSchema>;

export const headSchema = z
  .object({ height: z.number().int(), hash: digestText, time: timeText, timeMs: z.number().int() })
  .openapi('Head');

const clockSchema = z.object({
  /** Milliseconds ahead of most clocks, negative if behind; 0 if no difference is known. */
  aheadMs: z.number().int(),
  /** Seats whose clocks differ, and how much they are ahead of this one. */
  apart: z.array(z.object({ seat: z.number().int(), aheadMs: z.number().int() })),
  /** What is wrong with the clocks, in words; null if nothing is. */
  text: z.string().nullable(),
});

export const statusSchema = z
  .object({
    protocol: z.literal('anwansi/1'),
    software: z.string(),
    network: digestText,
    /** Version of the rules of the last final block. Older nodes lack it: theirs is the genesis's. */
    rules: z.number().int().optional(),
    /** The least price of a transaction now; from rules 4 on, of each part of its weight. */
    transactionPrice: bigText.optional(),
    /** The price per part that gets a transaction ahead of those that wait; missing in older nodes. */
    entryPrice: bigText.optional(),
    seats: z.number().int(),
    /** The seat of this node; null for an observer. */
    seat: z.number().int().nullable(),
    /** The last final block. */
    final: headSchema,
    view: z.number().int(),
    sync: z.enum(['synced', 'syncing', 'stalled']),
    /** Why it is not synced; null when it is. */
    reason: reasonSchema.nullable(),
    peers: z.number().int(),
    /** The node's addresses for peers, as multiaddrs; empty if it does not listen. */
    addresses: z.array(z.string()),
    /** Number of seats with recent votes, including the node's own, and the size of a quorum. */
    heard: z.array(z.number().int()),
    quorum: z.number().int(),
    /** How this node's clock compares with those of the seats; missing in older nodes. */
    clock: clockSchema.optional(),
    /** Warnings that do not stop the node; missing in older nodes. */
    warnings: z.array(reasonSchema).optional(),
    openJobs: z.number().int(),
    /** About how long the work that waits will take; 0 on a quiet network, missing in older nodes. */
    backlogMs: z.number().int().optional(),
    startedAt: timeText,
    /** True if this client may only read, because it gave no token. */
    readOnly: z.boolean().optional(),
  })
  .openapi('Status');
export type Status = z.infer<typeof statusSchema>;

/** An epoch from which on something is so, and about when it begins; null while nobody can tell. */
const turnSchema = z
  .object({ epoch: z.number().int().nullable(), time: timeText.nullable() })
  .nullable();

/** A seat that votes in this epoch, or that is to vote in a later one. */
export const epochSeatSchema = z
  .object({
    /** Its number in this epoch; null if it has none yet. */
    seat: z.number().int().nullable(),
    key: digestText,
    /** The account that may speak for it; null if it has other keys from the next epoch on. */
    owner: digestText.nullable(),
    /** Tokens that it loses if it signs what excludes each other. */
    bond: bigText,
    /** When it begins to vote, or does so again after it left; null if that is not to come. */
    joins: turnSchema,
    /** When it stops voting; null if it stays. */
    leaves: turnSchema,
  })
  .openapi('EpochSeat');
export type EpochSeat = z.infer<typeof epochSeatSchema>;

/** Who is ready to begin the next epoch with other rules, as far as this node has heard. */
const readinessSchema = z.object({
  /** The version of the last final block, and the highest that the node's software knows. */
  version: z.number().int(),
  latest: z.number().int(),
  /** The epoch that could begin with them, its number of seats, and how many must be ready. */
  epoch: z.number().int(),
  seats: z.number().int(),
  needed: z.number().int(),
  /** The version that the operator of this node is ready for. */
  own: z.number().int().nullable(),
  /** The keys of the seats that are ready, by version; that with most of them first. */
  ready: z.array(z.object({ version: z.number().int(), keys: z.array(digestText) })),
});
export type ReadinessView = z.infer<typeof readinessSchema>;

export const epochSchema = z
  .object({
    number: z.number().int(),
    /** About when it ends; null if the seats of this network never change. */
    ends: timeText.nullable(),
    lengthMs: z.number().int(),
    /** Tokens that whoever joins has to stake at least. */
    leastBond: bigText,
    /** One seat more than consensus bears, and what the cheapest so many have at stake together. */
    stake: z.object({ seats: z.number().int(), tokens: bigText }),
    seats: z.array(epochSeatSchema),
    /** Only where newcomers must be admitted: by how many seats, and by how many each key is. */
    admissions: z
      .object({
        needed: z.number().int(),
        keys: z.array(z.object({ key: digestText, seats: z.number().int() })),
      })
      .optional(),
    /** The key with which this node signs; null for one that only observes. */
    own: digestText.nullable(),
    /** Missing where there are no epochs, and in older nodes. */
    rules: readinessSchema.optional(),
    /** Height of the final block that this view is based on. */
    at: z.number().int(),
  })
  .openapi('Epoch');
export type EpochView = z.infer<typeof epochSchema>;

export const healthSchema = z
  .object({ state: z.enum(['ready', 'syncing', 'unready']), findings: z.array(findingSchema) })
  .openapi('Health');
export type Health = z.infer<typeof healthSchema>;

export const peerSchema = z
  .object({
    id: z.string(),
    addresses: z.array(z.string()),
    connected: z.boolean(),
    /** Why it is not connected; null when it is. */
    reason: z.string().nullable(),
    score: z.number(),
  })
  .openapi('Peer');
export type Peer = z.infer<typeof peerSchema>;

/** How many peers have confirmed an address record. */
export const publishedAddressSchema = z.object({ peers: z.number().int() });
/** The signed record, in hexadecimal. */
export const foundAddressSchema = z.object({ record: z.string().nullable() });

/** The leading claim of a lane: a value, or that an item failed. */
const leadingSchema = z.discriminatedUnion('claim', [
  z.object({ claim: z.literal('value'), cid: cidText }),
  z.object({ claim: z.literal('failed'), cid: z.null() }),
]);

const laneSchema = z.object({
  lane: z.number().int(),
  phase: z.enum(['committing', 'revealing', 'opening', 'drawing', 'closed']),
  accepted: z.boolean(),
  /** The lane's result if nothing changes; null while no claim has a vote. */
  leading: leadingSchema.nullable(),
  /** Votes for the leading claim, and how many are currently needed to accept it. */
  votes: z.number().int(),
  needed: z.number().int(),
  wave: z.number().int(),
  awaited: z.array(z.number().int()),
  until: timeText.nullable(),
  bound: z.string(),
});

/** The provisional result of a job. Nothing of it is final; each block may change it. */
const provisionalSchema = z.object({
  /** The probability that it is wrong, or the assumption that it depends on. */
  bound: z.string(),
  /** Number of lanes with a leading claim, and of items in them, each with the total. */
  coverage: z.object({
    lanes: z.number().int(),
    lanesAll: z.number().int(),
    items: z.number().int(),
    itemsAll: z.number().int(),
  }),
  lanes: z.array(laneSchema),
});

/** The state of a job as its node knows it: those of the chain, and two before that. */
export const jobViewStates = ['pending', 'cancelled', ...jobStates] as const;

export const jobSchema = z
  .object({
    id: digestText,
    /** The submitter's name for the job, if it was submitted to this node. */
    name: z.string().nullish(),
    submittedAt: timeText.nullish(),
    /** Content id, and the program's own name if the node has the program. */
    program: z.object({ cid: z.string(), name: z.string().nullable() }).nullish(),
    /** The start of the parameters, as text. */
    parameters: z.string().nullish(),
    state: z.enum(jobViewStates),
    reason: reasonSchema.nullable(),
    /**
     * What the job waits for, from which seats, until when, in one sentence; null after its end.
     */
    awaits: z.string().nullable(),
    submitter: hexText.nullable(),
    items: z.number().int().nullable(),
    subtasks: z.number().int().nullable(),
    /** Tokens for a million units of fuel of one execution. */
    fee: bigText.nullable(),
    /** The fuel limit of an item, and the fuel that one execution of all accepted lanes used. */
    fuelItem: bigText.nullable(),
    mapFuel: bigText.nullable(),
    /** Only if the job pays for its combines: the limit of one. Then mapFuel has the folds too. */
    fuelCombine: bigText.optional(),
    includedHeight: z.number().int().nullable(),
    endedHeight: z.number().int().nullable(),
    /** Only for running jobs. It is not the result; that is proved by a receipt. */
    provisional: provisionalSchema.nullable(),
    /** Height of the final block that this view is based on. */
    at: z.number().int(),
  })
  .openapi('Job');
export type JobView = z.infer<typeof jobSchema>;

export const acceptedJobSchema = z
  .object({ id: digestText, state: z.enum(jobViewStates), known: z.boolean() })
  .openapi('AcceptedJob');
export type AcceptedJob = z.infer<typeof acceptedJobSchema>;

/** An event in a job's stream; its SSE id is the height of the final block at that time. */
export const jobEventSchema = z
  .object({ kind: z.enum(['seen', 'ended']), job: jobSchema })
  .openapi('JobEvent');
export type JobEvent = z.infer<typeof jobEventSchema>;

/** A transaction as its node knows it, by the last final block. */
export const transactionSchema = z
  .object({
    id: digestText,
    account: digestText,
    /** `gone`: none of its actions counts, or ever will. If it has a height, it failed there and paid. */
    state: z.enum(['pending', 'ordered', 'gone']),
    /** Height of the block that ordered it. */
    height: z.number().int().nullable(),
    /** Why it is gone. */
    reason: reasonSchema.nullable(),
    /** Tokens that it costs, once it is ordered. */
    price: bigText,
    /** Chain time after which no block orders it. */
    latest: timeText,
  })
  .openapi('Transaction');
export type TransactionView = z.infer<typeof transactionSchema>;

export const bondSchema = z
  .object({
    /** Key of the seat that it is staked for. */
    key: digestText,
    tokens: bigText,
    /** `held`: the seat has left, and evidence against it can still take the bond. */
    state: z.enum(['joining', 'staked', 'leaving', 'held']),
    /** When the account has the tokens again; null unless the seat leaves or has left. */
    returns: turnSchema,
  })
  .openapi('Bond');
export type BondView = z.infer<typeof bondSchema>;

export const accountSchema = z
  .object({
    key: digestText,
    tokens: bigText,
    /** Numbers of the seats that it owns in this epoch. */
    seats: z.array(z.number().int()),
    /** These seats, and those that it will have; missing in older nodes. */
    owns: z.array(epochSeatSchema).optional(),
    /** What it has at stake, beside its tokens; missing in older nodes. */
    bonds: z.array(bondSchema).optional(),
    /** `entryPrice` of the status, without this account's own transactions; missing in older nodes. */
    entryPrice: bigText.optional(),
    /** Height of the final block that this view is based on. */
    at: z.number().int(),
  })
  .openapi('Account');
export type AccountView = z.infer<typeof accountSchema>;

export const blobSchema = z.object({ cid: z.string(), bytes: z.number().int() }).openapi('Blob');
export type BlobView = z.infer<typeof blobSchema>;

export const outputsSchema = z.object({ kept: z.boolean() }).openapi('Outputs');

export const headerSchema = z
  .object({
    height: z.number().int(),
    hash: digestText,
    parent: digestText,
    view: z.number().int(),
    epoch: z.number().int(),
    proposer: z.number().int(),
    time: timeText,
    timeMs: z.number().int(),
    beacon: digestText,
    itemsRoot: digestText,
    historyRoot: digestText,
    stateRoot: digestText,
    seatSetHash: digestText,
    /** Of the rules; a header without it has the version of the genesis. */
    version: z.number().int().optional(),
  })
  .openapi('Header');
export type HeaderView = z.infer<typeof headerSchema>;

export const blockSchema = z
  .object({
    header: headerSchema,
    /** Seats that signed the Final certificate; null where a later block finalized this one. */
    signers: z.array(z.number().int()).nullable(),
    items: z.array(
      z.object({
        kind: z.string(),
        job: digestText.nullable(),
        seat: z.number().int().nullable(),
        lane: z.number().int().nullable(),
        bytes: z.number().int(),
      }),
    ),
  })
  .openapi('Block');
export type BlockView = z.infer<typeof blockSchema>;

export const stateEntrySchema = z
  .object({
    key: z.string(),
    /** The value's canonical bytes; null: proved absent. */
    value: hexText.nullable(),
    height: z.number().int(),
    stateRoot: digestText,
  })
  .openapi('StateEntry');
export type StateEntry = z.infer<typeof stateEntrySchema>;

/** The outcome of one draw of the node's seat, and the reason. */
export const dutySchema = z
  .object({
    job: digestText,
    lane: z.number().int(),
    wave: z.number().int(),
    seat: z.number().int(),
    drawnHeight: z.number().int(),
    state: z.enum(dutyStates),
    why: z.string(),
    paid: bigText,
    closedHeight: z.number().int().nullable(),
  })
  .openapi('Duty') satisfies z.ZodType<DutyView>;

/**
 * A summary of the latest draws, which shows whether it is normal that the node's seat was not
 * drawn.
 */
export const dutySummarySchema = z
  .object({
    seat: z.number().int().nullable(),
    jobs: z.number().int(),
    fromHeight: z.number().int(),
    toHeight: z.number().int(),
    firstSlots: z.number().int(),
    laterSlots: z.number().int(),
    drawn: z.number().int(),
    states: z.record(z.string(), z.number().int()),
    paid: bigText,
    chance: z.string(),
    text: z.string(),
  })
  .openapi('DutySummary') satisfies z.ZodType<DutySummaryView>;

/** A page of a list; `next` is the cursor of the next one, null at the end. */
export function pageOf<T extends z.ZodType>(item: T) {
  return z.object({ data: z.array(item), next: z.string().nullable() });
}

// Machines, and what they and accounts hold.

const capabilitySchema = z.object({
  to: digestText,
  context: z.string(),
  use: z.enum(['many', 'once', 'linear']),
  methods: z.array(z.string()).nullable(),
  expiresMs: z.number().int().nullable(),
  /** Its maker, then those who passed it on. */
  through: z.array(digestText),
  revoked: z.boolean(),
});

export const entrySchema = z
  .object({
    key: z.string(),
    text: z.string(),
    capabilities: z.array(capabilitySchema),
    /** Of a received or returned message. */
    envelope: z
      .object({ from: digestText, method: z.string(), context: z.string(), tokens: bigText })
      .nullable(),
    /** The entry as the state has it, in hexadecimal. */
    bytes: z.string(),
  })
  .meta({ id: 'Entry' });
export type EntryView = z.infer<typeof entrySchema>;

export const holderSchema = z
  .object({ holder: digestText, key: z.string(), capabilities: z.array(capabilitySchema) })
  .meta({ id: 'Holder' });
export type HolderView = z.infer<typeof holderSchema>;

export const machineSchema = z
  .object({
    address: digestText,
    program: z.string(),
    suspended: z.boolean(),
    /** Whether its turns share no lane by its administrator's wish. Older nodes lack these two. */
    alone: z.boolean().optional(),
    deleted: z.boolean().optional(),
    published: z.array(z.string()),
    loss: z.string(),
    tokens: bigText,
    /** Turns and edits so far. */
    revision: z.number().int(),
    /** Batches in its inbox. */
    waiting: z.number().int(),
    /** The job of the running turn. */
    turn: digestText.nullable(),
    lastFailure: z.object({ code: z.string(), detail: z.string() }).nullable(),
  })
  .meta({ id: 'Machine' });
export type MachineView = z.infer<typeof machineSchema>;

export const waitingSchema = z
  .object({
    from: digestText,
    /** Of its messages, in order. */
    methods: z.array(z.string()),
    budget: bigText,
    /** Whether it is in the running turn. */
    running: z.boolean(),
  })
  .meta({ id: 'WaitingBatch' });
export type WaitingView = z.infer<typeof waitingSchema>;

export const machineTurnSchema = z
  .object({
    job: digestText,
    /** That of its job. A settled turn can have batches that failed. */
    state: z.string(),
    height: z.number().int(),
    endedHeight: z.number().int().nullable(),
  })
  .meta({ id: 'Turn' });
export type TurnView = z.infer<typeof machineTurnSchema>;
