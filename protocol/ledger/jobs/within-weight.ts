/** Draws, advances and ends jobs within a block's weight limit, and voids jobs that hit a bug. */

import { mark } from '../../assert.ts';
import { hex } from '../../bytes.ts';
import type { LedgerRules } from '../chain.ts';
import type { BlockContext } from '../context.ts';
import { jobFaultCode, survives } from '../item-fault.ts';
import type { LaneRef, StateCursor } from '../state.ts';
import { backlogLimit, behind, catchUp, jobWeight, laneWeight, lookWeight } from '../weight.ts';
import { duePage, tickMs } from './agenda.ts';
import { type EndedJob, endedLaneFields, removeLanes } from './end.ts';
import { drawJobs, endJobs, type JobPace, retire } from './jobs.ts';
import { laneEntry } from './lane-entry.ts';

/** The weight of a stale deadline that an ended lane left in the agenda. */
const staleWeight = 5;

const limitedPace: JobPace = {
  due: (cursor, block) => {
    mark('F25');
    const load = cursor.load!;
    const limit = backlogLimit(cursor);
    const before = Math.floor(block.parent.runningMs / tickMs);
    const now = Math.floor(block.runningMs / tickMs);
    const due: LaneRef[] = [];
    catchUp(behind(cursor, 'lanes'), before + 1, now + 1, (tick) => {
      for (let page = duePage(cursor, tick); page.length > 0; page = duePage(cursor, tick)) {
        let taken = 0;
        for (; taken < page.length && load.weight < limit; taken++) {
          const ref = page[taken]!;
          load.weight += staleWeight + lookWeight(cursor, load, ref);
          load.weighed.add(hex(ref.job));
          due.push(ref);
        }
        cursor.setDue(tick, page.slice(taken));
        if (taken < page.length) return false;
      }
      return true;
    });
    return due;
  },
  work: <T>(cursor: StateCursor, job: Uint8Array, work: () => T): T | null => {
    const { faulted } = cursor.load!;
    let result: T | null = null;
    const run = (): void => {
      result = work();
    };
    if (!faulted.has(hex(job)) && survives(cursor, run)) return result;
    faulted.set(hex(job), job);
    return null;
  },
};

export function drawJobsWithinWeight(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
): void {
  const ordered = cursor.ordered();
  const further = cursor.undrawn();
  drawJobs(cursor, block, rules, limitedPace);
  const load = cursor.load!;
  for (const { plan } of ordered.map((id) => cursor.job(id)!))
    load.weight += plan ? jobWeight(plan) : 0;
  for (const { job, lane } of further)
    load.weight += laneWeight(laneEntry(cursor, job, lane).existing());
}

export function endJobsWithinWeight(
  cursor: StateCursor,
  block: BlockContext,
  rules: LedgerRules,
): readonly EndedJob[] {
  const ended = endJobs(cursor, block, rules, limitedPace);
  const voided = [...cursor.load!.faulted.values()].map((id) => voidJob(cursor, id, block.height));
  retire(cursor, voided, block.height);
  return [...ended, ...voided];
}

/**
 * Voids a job. It calls no contract and records nothing about the lanes, so that it cannot fail itself.
 */
function voidJob(cursor: StateCursor, id: Uint8Array, ended: number): EndedJob {
  const before = cursor.job(id)!;
  const { submitter, escrow, plan } = before;
  const entries = Array.from({ length: plan?.lanes ?? 0 }, (_, lane) =>
    laneEntry(cursor, id, lane),
  );
  const lanes = entries.flatMap((entry) => entry.get() ?? []);
  removeLanes(cursor, id, before);
  cursor.setTokens(submitter, cursor.tokens(submitter) + escrow);
  const record = { ...before, state: 'voided', reason: jobFaultCode, escrow: 0n, ended } as const;
  cursor.setJob(id, record);
  return { id, record, ...endedLaneFields(lanes), payments: [] };
}
