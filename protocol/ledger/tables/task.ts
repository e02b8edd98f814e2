/** The jobs of a transition, with their fuel limits and deadlines. */

import { mark } from '../../assert.ts';
import { minBigInt } from '../../big-integers.ts';
import type { Job } from '../../job/job.ts';
import { blobCid } from '../../merkle/blob.ts';
import { batchFuelMax, fuelMax, slowItemMsMax, tableRewriterVersion } from '../../params.ts';
import type { GroupTerms } from '../../table/encoding/orders.ts';
import {
  callBaseFuel,
  type Gathered,
  type GatherInput,
  listEntryCost,
  pageCountMax,
  partCountMax,
  roundBytesMax,
  roundTermsOf,
} from '../../table/encoding/rounds.ts';
import type { ScanInput } from '../../table/encoding/schedule.ts';
import { byteFuel } from '../../table/limits.ts';
import { sliceLimits } from '../../table/schedule/scan.ts';
import { quotientUp, scanItemCount } from '../../table/schedule/slices.ts';
import { groupRules } from '../../table/terms.ts';
import type { ScanTask, TableTask, TaskLedger } from '../tasks/store.ts';
import { batchMs, taskJob } from '../tasks/task.ts';
import type { TableHead, TableRun } from './store.ts';

/** The placeholder program id for jobs that run no program. */
const noProgram = blobCid(new Uint8Array(0));
/** Deadlines allow one millisecond per this many bytes. */
const msBytes = 2_048;

/** @param work - For the whole job: the bytes that it handles, and the fuel of its program. */
function tableJob(
  ledger: TaskLedger,
  { lossExponent, adversary }: TableHead,
  own: Pick<Job, 'program' | 'subtasks' | 'fuelItem'>,
  work: { readonly bytes: number; readonly fuel: bigint },
): Job {
  const ms =
    BigInt(Math.floor(work.bytes / msBytes)) + (work.fuel * BigInt(batchMs)) / batchFuelMax;
  const slowItemMs = Number(
    minBigInt(BigInt(batchMs) + ms / BigInt(own.subtasks), BigInt(slowItemMsMax)),
  );
  return taskJob(ledger, {
    ...own,
    ...(ledger.rules.features.tableTransactions && { rewriter: tableRewriterVersion }),
    input: { kind: 'generated', items: own.subtasks },
    lossExponent,
    adversary,
    slowItemMs,
    fee: ledger.price,
  });
}

/**
 * @param bytes - The approximate size of the messages to sort. The ledger knows it only for a batch.
 * @see spec/protocol/table.md Z38
 */
export function gatherTask(
  ledger: TaskLedger,
  table: Uint8Array,
  head: TableHead,
  input: GatherInput,
  bytes: number,
): TableTask {
  mark('Z38');
  const listed = listEntryCost * head.pages;
  const most =
    input.values.length === 0 ? listed + bytes : listEntryCost * pageCountMax + 2 * roundBytesMax;
  const own = { program: noProgram, subtasks: 1, fuelItem: callBaseFuel + byteFuel * BigInt(most) };
  return {
    kind: 'gather',
    job: tableJob(ledger, head, own, { bytes: listed + bytes, fuel: 0n }),
    table,
    input,
  };
}

/** @see spec/protocol/table.md Z39 */
export function stepTask(
  ledger: TaskLedger,
  table: Uint8Array,
  head: TableHead,
  { writer, timeMs, round, each, isEdit, fuel, program }: Omit<TableRun, 'stage'>,
  gathered: Extract<Gathered, { kind: 'done' }>,
): Extract<TableTask, { kind: 'step' }> {
  mark('Z39');
  const { parts, messages, partBytes } = gathered;
  const allowed = (isEdit ? byteFuel * BigInt(each?.length ?? 0) : fuel) * BigInt(messages);
  const share = (allowed + 2n * byteFuel * BigInt(partBytes)) / BigInt(parts.length);
  const fuelItem = minBigInt(2n * callBaseFuel + share, fuelMax / BigInt(partCountMax));
  const own = { program: program ?? noProgram, subtasks: parts.length, fuelItem };
  const job = tableJob(ledger, head, own, { bytes: partBytes, fuel: allowed });
  const input = { table, writer, timeMs, round, each: round === 1 ? each : null, isEdit, fuel };
  return { kind: 'step', job, table, input: { ...input, ...roundTermsOf(gathered) }, parts };
}

/** The most capable kind of order that a group on this table can run. */
export function allowedOrders({ rules }: TaskLedger, { format }: TableHead): GroupTerms['allows'] {
  if (!rules.features.largeOrders) return 'small';
  return format === 1 ? 'large' : 'transactions';
}

export function groupTask(ledger: TaskLedger, table: Uint8Array, head: TableHead): TableTask {
  const { fuel } = groupRules[allowedOrders(ledger, head)].limits;
  const own = { program: head.program ?? noProgram, subtasks: 1, fuelItem: 2n * fuel };
  const job = tableJob(ledger, head, own, { bytes: listEntryCost * head.pages, fuel: 0n });
  return { kind: 'group', job: { ...job, fee: 0n }, table };
}

/** Deadlines allow for this much fuel in each slice, which is a quarter of its limit. */
const timedSliceFuel = 2n ** 26n;

function scanItems(slices: number): { readonly items: number; readonly fuelItem: bigint } {
  const items = scanItemCount(slices);
  return { items, fuelItem: BigInt(quotientUp(slices, items)) * sliceLimits.limit };
}

/** The tokens that the job of a scan holds until it has ended. */
export function scanEscrow({ rules, price }: TaskLedger, slices: number): bigint {
  return rules.contracts.escrow({ ...scanItems(slices), fee: price, seats: rules.seats.length });
}

export function scanTask(
  ledger: TaskLedger,
  head: TableHead,
  input: ScanInput,
  slices: number,
): ScanTask {
  const { items, fuelItem } = scanItems(slices);
  const own = { program: head.program ?? noProgram, subtasks: items, fuelItem };
  const job = tableJob(ledger, head, own, { bytes: 0, fuel: BigInt(slices) * timedSliceFuel });
  return { kind: 'scan', job, table: input.table, input, slices };
}
