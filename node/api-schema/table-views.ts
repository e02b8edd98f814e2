/** The HTTP API's schemas for tables, and the conversion of ledger records to those views. */
import { z } from '@hono/zod-openapi';
import { hex } from '../../protocol/bytes.ts';
import { adversaryWords } from '../../protocol/job/job.ts';
import { isGroup } from '../../protocol/ledger/tables/order-store.ts';
import { decisionKinds } from '../../protocol/ledger/tables/owners.ts';
import {
  type TransitionRecord,
  type TransitionRequest,
  transitionCountMax,
} from '../../protocol/ledger/tables/store.ts';
import { type Cid, formatCid } from '../../protocol/merkle/cid.ts';
import { isConversion } from '../../protocol/table/encoding/change.ts';
import type { TableSize } from '../../protocol/table/encoding/rounds.ts';
import { spanText } from '../base/text.ts';
import { freshnessFields } from './schemas.ts';

const address = z.string().regex(/^[0-9a-f]{64}$/);
const amount = z.string().regex(/^\d{1,20}$/);
const cid = z.string().regex(/^b[a-z2-7]{58}$/);
const count = z.number().int().min(0);

/** `pages` is 0 in table format 2. */
const size = { root: cid, pages: count, rows: count, bytes: count };
const batch = {
  writer: address,
  tag: amount,
  batch: z.object({ cid, bytes: count }).nullable(),
  /** The message for each row, as JSON. */
  each: z.string().nullable(),
  edit: z.boolean(),
  fuel: amount,
  roundsMax: count,
  /** True for several orders that run together. `writer` is then no account, and `batch` is their log. */
  group: z.boolean().optional(),
  /** True for a conversion to table format 2, which changes no row. */
  conversion: z.boolean().optional(),
};
const requestFields = { ...batch, expected: count.nullable(), budget: amount };
const tally = { round: count, messages: count, refused: count };

/** How far the job of a bulk batch's round or gather has come. */
const roundProgressSchema = z.object({
  /** The parts whose lanes have accepted a result. */
  acceptedParts: count,
  /** The parts that this node has run, and those it was drawn for. Null unless it is running some. */
  ownParts: z.object({ done: count, total: count }).nullable(),
  /** How often a lane had to draw more seats. */
  redraws: count,
  /** The seats that missed a deadline before such a draw. */
  late: z.array(count),
});
export type RoundProgress = z.infer<typeof roundProgressSchema>;

export const stallCauses = ['program', 'tokens', 'failures'] as const;

const scheduleSchema = z.object({
  /** The tokens at the table's address, and the balance that its next call or scan needs. */
  balance: amount,
  needed: z.string().regex(/^\d{1,40}$/),
  /** The time of the first scheduled call. */
  dueMs: count.nullable(),
  /** The scan that is running, or that has ended and waits for its finish. */
  scan: z.object({ version: count, job: address, ended: z.boolean() }).nullable(),
  /** Set if work is held up: the table has no program or too few tokens, or its due orders keep failing. */
  stall: z.enum(stallCauses).nullable(),
});
export type ScheduleView = z.infer<typeof scheduleSchema>;

export const tableSchema = z
  .object({
    address,
    owner: address,
    name: z.string(),
    program: cid.nullable(),
    /** Writers in addition to the owner; null if anybody may write. */
    writers: z.array(address).nullable(),
    /** If set, these owners control the table in place of `owner`. A sealed table has no threshold. */
    control: z
      .object({
        owners: z.array(address),
        threshold: count.nullable(),
        reservesBulk: z.boolean(),
        since: count,
      })
      .optional(),
    /** The pending approvals, oldest first. Approvals of the same change have the same id. */
    approvals: z
      .array(z.object({ owner: address, kind: z.enum(decisionKinds), id: address, untilMs: count }))
      .optional(),
    loss: z.string(),
    adversary: z.enum(adversaryWords),
    tableFormat: z.number().int().min(1),
    separator: z.string().nullable(),
    version: count,
    ...size,
    deposit: amount,
    transitions: count,
    deleted: z.boolean(),
    /** The running transition. It has either a job or a count of the seats that have stored its pages. */
    run: z
      .object({
        ...requestFields,
        ...tally,
        stage: z.enum(['gather', 'step', 'storing']),
        job: address.nullable(),
        parts: count.nullable(),
        stored: count.nullable(),
        /** Set if orders are running: their number, or 0 until they are chosen. */
        orders: count.optional(),
        /** Set for a bulk batch, once the seats of its job are drawn. */
        progress: roundProgressSchema.optional(),
      })
      .nullable(),
    /** The bulk batches, and then the first of the waiting orders. */
    queue: z.array(z.object({ ...requestFields, order: z.boolean().optional() })),
    /** The number of all orders that wait for a group, if there are any. */
    waitingOrders: count.optional(),
    /** From rules 8, for a table with the separator `/`. */
    schedule: scheduleSchema.optional(),
    /** Set if versions are kept for less than a day: those replaced before `sinceMs` may be gone. */
    retention: z
      .object({
        sinceMs: count,
        limit: z.enum(['space', 'records']),
        /** Set if the space that ran out is memory: the node keeps at most this many replaced pages. */
        pageCountMax: count.optional(),
      })
      .optional(),
    /** Height of the final block that this view is based on. */
    height: count,
    timeMs: count,
    ...freshnessFields,
  })
  .openapi('Table');
export type TableView = z.infer<typeof tableSchema>;

export function retentionText(
  { sinceMs, limit, pageCountMax }: NonNullable<TableView['retention']>,
  timeMs: number,
): string {
  const spaceReason =
    pageCountMax === undefined
      ? "this node's space for replaced versions ran out (a quarter of blobs.quota_bytes)"
      : `this node keeps at most ${pageCountMax} replaced pages of all tables, to limit its memory`;
  const reason =
    limit === 'space'
      ? spaceReason
      : `the network keeps only the table's last ${transitionCountMax} transitions`;
  return `earlier versions go back ${spanText(timeMs - sinceMs)} instead of a day, because ${reason}`;
}

export function isTag(text: string): boolean {
  return /^\d{1,20}$/.test(text) && BigInt(text) < 2n ** 64n;
}

export const transitionSchema = z
  .object({
    number: count,
    ...batch,
    ...tally,
    program: cid.nullable(),
    timeMs: count,
    endedHeight: count,
    before: z.object({ version: count, root: cid }),
    /** Exactly one of `after` and `failure` is set. */
    after: z.object({ version: count, ...size }).nullable(),
    failure: z
      .object({
        code: z.string(),
        detail: z.string(),
        key: z.string().nullable(),
        line: count.nullable(),
      })
      .nullable(),
  })
  .openapi('Transition');
export type TransitionView = z.infer<typeof transitionSchema>;

/** The tokens that the writer of a transition paid, apart from the price of its transaction. */
export const transitionCostSchema = z
  .object({
    queue: amount,
    jobs: amount,
    /** Negative if the table shrank and the writer is its owner. */
    deposit: z.string().regex(/^-?\d{1,20}$/),
  })
  .openapi('TransitionCost');
export type TransitionCostView = z.infer<typeof transitionCostSchema>;

export const tableRowSchema = z
  .object({
    key: z.string(),
    version: count,
    root: cid,
    /** Null if there is no such row. */
    value: z.unknown(),
    ...freshnessFields,
  })
  .openapi('TableRow');

export const tablePageSchema = z
  .object({
    index: count,
    prefix: z.string().regex(/^[01]*$/),
    /** In table format 2, this has the digest of the page's subtree, and not that of its bytes. */
    cid,
    rows: count,
    bytes: count,
    /** Whether the page is new in this version; null if the previous version is no longer available. */
    changed: z.boolean().nullable(),
  })
  .openapi('TablePage');
export type TablePageView = z.infer<typeof tablePageSchema>;

export const tableHoldingSchema = z
  .object({
    seat: count,
    /**
     * The number of pages in the seat's buckets, or in format 2 of its buckets that have rows. `held` is
     * how many of them the seat claims to have, or null if it does not respond.
     */
    due: count,
    held: count.nullable(),
  })
  .openapi('TableHolding');
export type TableHoldingView = z.infer<typeof tableHoldingSchema>;

export const cidView = (bytes: Uint8Array): string => formatCid(bytes as Cid);

export function sizeView({ root, pages, rows, bytes }: TableSize) {
  return { root: cidView(root), pages, rows, bytes };
}

function batchView(of: Omit<TransitionRequest, 'expected' | 'budget'>) {
  return {
    writer: hex(of.writer),
    tag: `${of.tag}`,
    batch: of.batch && { cid: cidView(of.batch.cid), bytes: of.batch.bytes },
    each: of.each,
    edit: of.isEdit && !isConversion(of),
    fuel: `${of.fuel}`,
    roundsMax: of.rounds,
    ...(isConversion(of) && { conversion: true }),
    ...(isGroup(of) && { group: true }),
  };
}

export function requestView(of: TransitionRequest): TableView['queue'][number] {
  return { ...batchView(of), expected: of.expected, budget: `${of.budget}` };
}

export function transitionView(record: TransitionRecord): TransitionView {
  const { number, round, messages, refused, program, timeMs, endedHeight, version, outcome } =
    record;
  return {
    number,
    ...batchView(record),
    round,
    messages,
    refused,
    program: program && cidView(program),
    timeMs,
    endedHeight,
    before: { version, root: cidView(record.root) },
    after: outcome.kind === 'done' ? { version: version + 1, ...sizeView(outcome) } : null,
    failure: outcome.kind === 'failed' ? outcome.failure : null,
  };
}

export const restoreSchema = z.object({ state: z.enum(['available', 'restored', 'lost']) });
export type RestoreState = z.infer<typeof restoreSchema>['state'];
