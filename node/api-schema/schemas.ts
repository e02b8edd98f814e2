/**
 * The schemas of the HTTP API, shared by routes, clients and the OpenAPI document.
 *
 * The validator and the client both import this folder, and neither imports the other.
 *
 * - A *schema* is a zod type. Routes declare their responses with schemas, and the client checks them.
 * - A *view* is the type of a response. Amounts are decimal strings, since JSON has no 64-bit numbers.
 * - `routes/` declares each route: its method, path, parameters and responses.
 * - `bids.ts` prices and signs a transaction from a node's status. Both sides send transactions.
 * - `blob-set.ts` is the format for uploading many small blobs; `duty-view.ts` has a seat's duties.
 *
 * Never change or remove a released field. Add a new field instead.
 */
import { z } from '@hono/zod-openapi';
import { jobStates } from '../../protocol/ledger/job-record.ts';
import { type DutySummaryView, type DutyView, dutyStates } from './duty-view.ts';

/** After this many milliseconds without a new final header, a missing quorum is reported. */
export const stallMs = 20_000;

/** Media type of canonical bytes: jobs, genesis, receipts, state proofs. */
export const cborType = 'application/vnd.ipld.dag-cbor';
/** Media type of blobs and results. */
export const bytesType = 'application/octet-stream';
/** Media type of server-sent events. */
export const eventsType = 'text/event-stream';

const hexText = z.string().regex(/^([0-9a-f]{2})*$/);
export const digestText = z.string().regex(/^[0-9a-f]{64}$/);
/** Amounts and other 64-bit numbers, as decimal strings. */
export const bigText = z.string().regex(/^\d{1,20}$/);
const timeText = z.iso.datetime();
/** A content id: `b` and base32. */
const cidText = z.string().regex(/^b[a-z2-7]{58}$/);

/** A stable code with its meaning. */
const reasonSchema = z.object({ code: z.string(), meaning: z.string(), remedy: z.string() });

/** The fields of every read of the latest state. In a list, the page has them. */
export const freshnessFields = {
  blockTimeMs: z
    .number()
    .int()
    .optional()
    .describe('The time of the block that was read. The items of a list omit it.'),
  staleWarning: z
    .string()
    .nullable()
    .optional()
    .describe('Set if that block is more than 20 s old, or the node is not current.'),
};
/** The time of a read and its warning, as reported by a node. */
export type ReportedFreshness = z.infer<z.ZodObject<typeof freshnessFields>>;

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
/** A problem that a node's health check found. */
export type Finding = z.infer<typeof findingSchema>;

export const headSchema = z
  .object({ height: z.number().int(), hash: digestText, time: timeText, timeMs: z.number().int() })
  .openapi('Head');

const clockSchema = z.object({
  /** Milliseconds ahead of most clocks, negative if behind; 0 if no difference is known. */
  aheadMs: z.number().int(),
  /** Seats whose clocks differ, and how much they are ahead of this one. */
  apart: z.array(z.object({ seat: z.number().int(), aheadMs: z.number().int() })),
  /** A description of the clock problem; null if there is none. */
  text: z.string().nullable(),
});

const tableSpaceSchema = z.object({
  /** The total size of all tables. */
  usedBytes: z.number().int(),
  /** The limit on that size. */
  limitBytes: z.number().int(),
  /** The recent growth; null until the node has measured it for a day. */
  bytesPerDay: z.number().int().nullable(),
  /** Days until the limit is reached; null if the growth is zero or not known. */
  daysLeft: z.number().int().nullable(),
  /** A complete sentence if the space is running out; otherwise null. */
  warning: z.string().nullable(),
});
export type TableSpace = z.infer<typeof tableSpaceSchema>;

export const statusSchema = z
  .object({
    protocol: z.literal('anwansi/1'),
    software: z.string(),
    network: digestText,
    /** Rules version of the last final block. */
    rules: z.number().int(),
    /** The current minimum price of a transaction; from rules 4 on, per part of its weight. */
    transactionPrice: bigText,
    /** The minimum fee of a job now, in tokens per million units of fuel. */
    leastFee: bigText,
    /** The price per part that puts a transaction ahead of the pending ones. */
    entryPrice: bigText,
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
    /** The seats with recent votes, including the node's own. */
    heard: z.array(z.number().int()),
    /** The number of votes that finalize a block. */
    quorum: z.number().int(),
    /** How this node's clock compares with those of the seats. */
    clock: clockSchema,
    /** Present while chain time at this node catches up with its clock. The time left is an estimate. */
    catchUp: z
      .object({ behindMs: z.number().int(), remainingMs: z.number().int().nullable() })
      .optional(),
    /** Warnings that do not stop the node. */
    warnings: z.array(reasonSchema),
    /** The space for all tables. */
    tableSpace: tableSpaceSchema,
    openJobs: z.number().int(),
    /** Estimated time for the pending work; 0 on an idle network. */
    backlogMs: z.number().int(),
    /** The height from which the node has every block and job; missing if it has all. */
    historyStart: z.number().int().optional(),
    /** The snapshot that the node is downloading, if any. */
    snapshot: z.object({ height: z.number().int(), percent: z.number().int() }).optional(),
    startedAt: timeText,
    /** True if this client may only read, because it gave no token. */
    readOnly: z.boolean().optional(),
  })
  .openapi('Status');
/** The status of a node and its network. */
export type Status = z.infer<typeof statusSchema>;

/** The epoch in which a change takes effect, and its estimated start; each is null while unknown. */
const turnSchema = z
  .object({ epoch: z.number().int().nullable(), time: timeText.nullable() })
  .nullable();

/** A seat that votes in this epoch or will vote in a later one. */
export const epochSeatSchema = z
  .object({
    /** Its number in this epoch; null if it has none yet. */
    seat: z.number().int().nullable(),
    key: digestText,
    /** The account that controls the seat; null if the seat has other keys from the next epoch on. */
    owner: digestText.nullable(),
    /** Tokens that are slashed if the seat signs conflicting messages. */
    bond: bigText,
    /** When the seat starts voting, or resumes after having left; null if that is not scheduled. */
    joins: turnSchema,
    /** When it stops voting; null if it stays. */
    leaves: turnSchema,
  })
  .openapi('EpochSeat');
/** A seat that votes in this epoch or will vote in a later one. */
export type EpochSeat = z.infer<typeof epochSeatSchema>;

/** Which seats are ready for new rules, as far as this node knows. */
const readinessSchema = z.object({
  /** The rules version of the last final block. */
  version: z.number().int(),
  /** The highest version that the node's software supports. */
  latest: z.number().int(),
  /** The first epoch that could use new rules. If it is the current one, they can begin in any block. */
  epoch: z.number().int(),
  /** The number of seats in that epoch. */
  seats: z.number().int(),
  /** The number of seats that must be ready. */
  needed: z.number().int(),
  /** The version that the operator of this node is ready for. */
  own: z.number().int().nullable(),
  /** The keys of the ready seats by version, starting with the version that has the most. */
  ready: z.array(z.object({ version: z.number().int(), keys: z.array(digestText) })),
});
export type ReadinessView = z.infer<typeof readinessSchema>;

export const epochSchema = z
  .object({
    number: z.number().int(),
    /** The estimated end of the epoch; null if the seats of this network never change. */
    ends: timeText.nullable(),
    lengthMs: z.number().int(),
    /** The minimum bond for a new seat, in tokens. */
    leastBond: bigText,
    /** The fewest seats that could break consensus, and the lowest total stake of that many seats. */
    stake: z.object({ seats: z.number().int(), tokens: bigText }),
    seats: z.array(epochSeatSchema),
    /** Only if new seats need admission: how many seats must admit a key, and how many each key has. */
    admissions: z
      .object({
        needed: z.number().int(),
        keys: z.array(z.object({ key: digestText, seats: z.number().int() })),
      })
      .optional(),
    /** From rules 5: how many seats a motion needs, and how many support each open one. */
    motions: z
      .object({
        needed: z.number().int(),
        requireAdmission: z.number().int(),
        /** `keys` are all keys of one seat, starting with its key as a member. */
        expel: z.array(z.object({ keys: z.array(digestText).min(1), seats: z.number().int() })),
        /** The keys of expelled seats, until two epochs after their last use. */
        expelled: z.array(digestText),
      })
      .optional(),
    /** The key with which this node signs; null for an observer. */
    own: digestText.nullable(),
    /** A node of 0.8 leaves this out where there are no epochs. */
    rules: readinessSchema.optional(),
    /** Height of the final block that this view is based on. */
    at: z.number().int(),
  })
  .openapi('Epoch');
/** An epoch and its seats, as reported by a node. */
export type EpochView = z.infer<typeof epochSchema>;

export const healthSchema = z
  .object({ state: z.enum(['ready', 'syncing', 'unready']), findings: z.array(findingSchema) })
  .openapi('Health');
/** Whether a node is ready, and the problems that it has found. */
export type Health = z.infer<typeof healthSchema>;

export const peerSchema = z
  .object({
    id: z.string(),
    addresses: z.array(z.string()),
    connected: z.boolean(),
    /** Why it is not connected; null when it is. */
    reason: z.string().nullable(),
    score: z.number(),
    /** In a closed network: what it is, the seat key that it proved, and other peers that it is connected to. */
    role: z.enum(['member', 'guest', 'stranger', 'refused']).optional(),
    key: z.string().nullable().optional(),
    servedBy: z.array(z.string()).optional(),
  })
  .openapi('Peer');
/** A peer of a node. */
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
  /** Votes for the leading claim. */
  votes: z.number().int(),
  /** Votes that are currently needed to accept it. */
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

/** The states of a job on a node: the on-chain states, and two that precede them. */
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
    /** One sentence on what the job waits for, from which seats, and until when; null once ended. */
    awaits: z.string().nullable(),
    submitter: hexText.nullable(),
    items: z.number().int().nullable(),
    subtasks: z.number().int().nullable(),
    /** Tokens for a million units of fuel of one execution. */
    fee: bigText.nullable(),
    /** The fuel limit of an item. */
    fuelItem: bigText.nullable(),
    /** The fuel that one execution of all accepted lanes used. */
    mapFuel: bigText.nullable(),
    /** The fuel limit of a combine, only if the job pays for combines. mapFuel then includes folds. */
    fuelCombine: bigText.optional(),
    includedHeight: z.number().int().nullable(),
    endedHeight: z.number().int().nullable(),
    /** Only for running jobs. This is not the final result, which a receipt proves. */
    provisional: provisionalSchema.nullable(),
    /** Height of the final block that this view is based on. */
    at: z.number().int(),
  })
  .openapi('Job');
/** The status of a job, as reported by a node. It is not verified. */
export type JobView = z.infer<typeof jobSchema>;

export const acceptedJobSchema = z
  .object({ id: digestText, state: z.enum(jobViewStates), known: z.boolean() })
  .openapi('AcceptedJob');
/** A node's response to the submission of a job. */
export type AcceptedJob = z.infer<typeof acceptedJobSchema>;

/** An event in a job's stream; its SSE id is the height of the final block at that time. */
export const jobEventSchema = z
  .object({ kind: z.enum(['seen', 'ended']), job: jobSchema })
  .openapi('JobEvent');
/** An update in the event stream of a job. */
export type JobEvent = z.infer<typeof jobEventSchema>;

/** A transaction as the node knows it, as of the last final block. */
export const transactionSchema = z
  .object({
    id: digestText,
    account: digestText,
    /** `gone`: none of its actions was or will be applied. If it has a height, it failed there and paid. */
    state: z.enum(['pending', 'ordered', 'gone']),
    /** Height of the block that ordered it. */
    height: z.number().int().nullable(),
    /** Why it is gone. */
    reason: reasonSchema.nullable(),
    /** Tokens that it costs, once it is ordered. */
    price: bigText,
    /** Chain time after which it can no longer be ordered. */
    latest: timeText,
  })
  .openapi('Transaction');
/** The status of a transaction, as reported by a node. */
export type TransactionView = z.infer<typeof transactionSchema>;

export const bondSchema = z
  .object({
    /** Key of the seat that it is staked for. */
    key: digestText,
    tokens: bigText,
    /** `held`: the seat has left, but evidence against it can still slash the bond. */
    state: z.enum(['joining', 'staked', 'leaving', 'held']),
    /** When the tokens return to the account; null unless the seat is leaving or has left. */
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
    /** Those seats and the account's future seats. */
    owns: z.array(epochSeatSchema),
    /** The account's bonds, which are not included in `tokens`. */
    bonds: z.array(bondSchema),
    /** `entryPrice` of the status, without this account's own transactions. */
    entryPrice: bigText,
    /** Height of the final block that this view is based on. */
    at: z.number().int(),
    ...freshnessFields,
  })
  .openapi('Account');
/** An account, as reported by a node. */
export type AccountView = z.infer<typeof accountSchema>;

export const blobSchema = z.object({ cid: z.string(), bytes: z.number().int() }).openapi('Blob');
/** The content id and size of a stored blob. */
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
    /** The rules version. A header without it has the version of the genesis. */
    version: z.number().int().optional(),
  })
  .openapi('Header');
/** A block header, as reported by a node. */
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
/** A block, as reported by a node. */
export type BlockView = z.infer<typeof blockSchema>;

export const stateEntrySchema = z
  .object({
    key: z.string(),
    /** The value's canonical bytes; null if the key does not exist. */
    value: hexText.nullable(),
    height: z.number().int(),
    stateRoot: digestText,
    ...freshnessFields,
  })
  .openapi('StateEntry');
/** An entry of the ledger state, as reported by a node. */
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

/** A page of a list. `next` is the cursor of the next page, or null on the last page. */
export function pageOf<T extends z.ZodType>(item: T) {
  return z.object({ data: z.array(item), next: z.string().nullable() });
}

/** A page of a list that is read from the latest state. */
export function latestPageOf<T extends z.ZodType>(item: T) {
  return pageOf(item).extend(freshnessFields);
}

// Machines, and the entries of machines and accounts.

const capabilitySchema = z.object({
  to: digestText,
  context: z.string(),
  use: z.enum(['many', 'once', 'linear']),
  methods: z.array(z.string()).nullable(),
  expiresMs: z.number().int().nullable(),
  /** The capability's creator, followed by everyone who passed it on. */
  through: z.array(digestText),
  revoked: z.boolean(),
});

export const entrySchema = z
  .object({
    key: z.string(),
    text: z.string(),
    capabilities: z.array(capabilitySchema),
    /** Set for a received or returned message. */
    envelope: z
      .object({ from: digestText, method: z.string(), context: z.string(), tokens: bigText })
      .nullable(),
    /** The entry as encoded in the state, in hexadecimal. */
    bytes: z.string(),
  })
  .meta({ id: 'Entry' });
/** A stored entry of a machine or an account, as reported by a node. */
export type EntryView = z.infer<typeof entrySchema>;

export const holderSchema = z
  .object({ holder: digestText, key: z.string(), capabilities: z.array(capabilitySchema) })
  .meta({ id: 'Holder' });
/** The capabilities that a holder stores under one key. */
export type HolderView = z.infer<typeof holderSchema>;

export const machineSchema = z
  .object({
    address: digestText,
    program: z.string(),
    suspended: z.boolean(),
    /** Whether the administrator opted out of shared lanes. */
    alone: z.boolean(),
    deleted: z.boolean(),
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
    ...freshnessFields,
  })
  .meta({ id: 'Machine' });
/** A machine, as reported by a node. */
export type MachineView = z.infer<typeof machineSchema>;

export const waitingSchema = z
  .object({
    from: digestText,
    /** The methods of the batch's messages, in order. */
    methods: z.array(z.string()),
    budget: bigText,
    /** Whether it is in the running turn. */
    running: z.boolean(),
  })
  .meta({ id: 'WaitingBatch' });
/** A message that is waiting in an inbox. */
export type WaitingView = z.infer<typeof waitingSchema>;

export const machineTurnSchema = z
  .object({
    job: digestText,
    /** The state of the turn's job. A settled turn can contain failed batches. */
    state: z.string(),
    height: z.number().int(),
    endedHeight: z.number().int().nullable(),
  })
  .meta({ id: 'Turn' });
/** One turn of a machine, as reported by a node. */
export type TurnView = z.infer<typeof machineTurnSchema>;
