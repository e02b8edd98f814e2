/**
 * Finds out how a table's transition was split among validators, for people to read.
 *
 * A bulk batch is a sequence of jobs: a *split* sorts its messages into parts, a *run* computes the parts
 * on several lanes, and a *merge* combines their results. Each further round adds a run and a merge. A
 * *group* of small writes is one job. From rules 7, it can have further lanes, which run its parts.
 * From rules 8, a group can finish a *scan*, whose job is listed before the group's own.
 *
 * The node lists the jobs, and `job.ts` verifies the lanes of each. A job belongs to the transition if its
 * proved task names the table, and if it was ordered while the transition ran, because a table runs one
 * transition at a time. The transition's receipt says how many jobs there must be. `shapes.ts` has the result.
 */
import { hex, sameBytes } from '../../../protocol/bytes.ts';
import { featuresOfJob } from '../../../protocol/ledger/job-record.ts';
import type { TransitionRecord } from '../../../protocol/ledger/tables/store.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import {
  type GroupLog,
  groupLogCodec,
  scheduleTermsOf,
} from '../../../protocol/table/encoding/orders.ts';
import type { ScheduleTerms } from '../../../protocol/table/encoding/schedule.ts';
import { divide } from '../../../protocol/table/parts/division.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { confidenceSentences } from '../../verifier/confidence.ts';
import { nullIfCode, nullIfFailed } from '../http/error.ts';
import { call } from '../http/json-request.ts';
import { transportOf } from '../http/transport.ts';
import { stateProofIn } from '../tables/read/many-rows.ts';
import { provedRecord, wrongAnswer } from '../tables/read/read.ts';
import type { ReadSession } from '../tables/session.ts';
import { provedLanes, verifiedSplit } from './job.ts';
import {
  hasLaneProof,
  isSplitGroup,
  type JobSplit,
  reportedSplit,
  type TransitionSplit,
} from './shapes.ts';

const caveats = {
  pruned: 'This node lacks the blocks of this transition. It has pruned them, or it joined later.',
  incomplete:
    'This node does not list all jobs of this transition. It may have run an earlier release at the time, and it keeps the job of a group for 30 days.',
  unproved: 'This node has not proved all jobs of this transition.',
  failed: 'The transition failed, so its receipt does not show whether it had further jobs.',
} as const;

/** @throws TableError if a proof is invalid, or about something else */
export async function transitionSplit(
  session: ReadSession,
  table: Uint8Array,
  number: number,
): Promise<TransitionSplit> {
  const { record, receipt } = await provedRecord(session, table, number);
  const found = await jobsOf(session, table, record).catch(nullIfCode('HISTORY_NOT_KEPT'));
  const { jobs, caveat } = found ?? { jobs: [], caveat: caveats.pruned };
  const { lossExponent, adversary, root, outcome } = record;
  const history = stateProofCodec.decode(stateProofIn(receipt));
  const terms = { lossExponent, adversary, rules: history.version, subject: 'the root' };
  return {
    rootBefore: cidView(root),
    jobs,
    rootAfter: outcome.kind === 'done' ? cidView(outcome.root) : null,
    guarantee: confidenceSentences({ kind: 'state', terms }, history).join(' '),
    verified: caveat === null,
    caveat,
  };
}

async function jobsOf(
  session: ReadSession,
  table: Uint8Array,
  record: TransitionRecord,
): Promise<Pick<TransitionSplit, 'jobs' | 'caveat'>> {
  const { node, signal } = session;
  const transport = transportOf(node);
  const query = { sinceMs: record.timeMs, beforeHeight: record.endedHeight };
  const listed = await call(
    transport,
    routes.tableJobs,
    { params: { address: hex(table) }, query },
    { signal },
  );
  const jobs: JobSplit[] = [];
  let log: GroupLog | null = null;
  let previousHeight = 0;
  for (const id of listed.data) {
    const view = await call(transport, routes.jobLanes, { params: { id } }, { signal });
    if (!hasLaneProof(view)) {
      jobs.push(reportedSplit(id, view));
      continue;
    }
    const proved = await provedLanes(session, id);
    const height = proved.record.includedHeight;
    const isOfTable = proved.task !== null && sameBytes(proved.task.table, table);
    const isDuring = proved.orderedMs >= record.timeMs && height < record.endedHeight;
    if (!isOfTable || !isDuring || proved.task?.kind === 'scan')
      throw wrongAnswer('a job of another transition');
    if (height <= previousHeight) throw wrongAnswer('jobs that are repeated or out of order');
    previousHeight = height;
    const job = verifiedSplit(id, proved);
    const mayFinishScan = job.step === 'group' && featuresOfJob(proved.record).schedule;
    if (isSplitGroup(job) || mayFinishScan) log = await logOf(session, table, record);
    const division = log !== null && isSplitGroup(job) ? divide(log.orders) : null;
    jobs.push(division === null ? job : { ...job, groupParts: division.sizes.length });
  }
  const caveat = caveatOf(record, jobs, listed.historyStart);
  const scanned = log && scheduleTermsOf(log.terms)?.scanned;
  if (!scanned) return { jobs, caveat };
  const scan = await scanOf(session, table, scanned).catch(nullIfCode('HISTORY_NOT_KEPT'));
  if (scan === null) return { jobs, caveat: caveat ?? caveats.incomplete };
  return {
    jobs: [{ ...scan, step: 'scan', scanned: scanned.version }, ...jobs],
    caveat: caveat ?? (scan.verified ? null : caveats.unproved),
  };
}

/** A node can delete the log of a group before the blocks of its lanes. */
async function logOf(
  { ask, signal }: ReadSession,
  table: Uint8Array,
  { number, batch }: TransitionRecord,
): Promise<GroupLog | null> {
  const bytes = batch && (await ask.batch(table, number, batch.bytes).catch(nullIfFailed(signal)));
  if (batch === null || bytes === null) return null;
  if (!sameBytes(blobCid(bytes), batch.cid)) throw wrongAnswer('the log of another group');
  return groupLogCodec.decode(bytes);
}

/** The job whose proved task has the input that a group's terms name. Null if the node does not list it. */
async function scanOf(
  session: ReadSession,
  table: Uint8Array,
  { version, input }: NonNullable<ScheduleTerms['scanned']>,
): Promise<JobSplit | null> {
  const { node, signal } = session;
  const transport = transportOf(node);
  const request = { params: { address: hex(table) }, query: { scanned: version } };
  const [id] = (await call(transport, routes.tableJobs, request, { signal })).data;
  if (id === undefined) return null;
  const view = await call(transport, routes.jobLanes, { params: { id } }, { signal });
  if (!hasLaneProof(view)) return reportedSplit(id, view);
  const proved = await provedLanes(session, id);
  const own = proved.task?.kind === 'scan' ? proved.task.input : null;
  const isSame = own?.key === input.key && own.timeMs === input.timeMs;
  if (!isSame || !sameBytes(own.table, table) || !sameBytes(own.root, input.root))
    throw wrongAnswer('the job of another scan');
  return verifiedSplit(id, proved);
}

function caveatOf(
  { outcome, round, endedHeight }: TransitionRecord,
  jobs: readonly JobSplit[],
  historyStart: number,
): string | null {
  if (jobs.length === 0 && endedHeight < historyStart) return caveats.pruned;
  if (outcome.kind === 'failed') return caveats.failed;
  const jobCount = jobs[0]?.step === 'group' ? 1 : 1 + 2 * round;
  const mayBePruned = jobs.length > 0 && historyStart > 1;
  if (jobs.length !== jobCount) return mayBePruned ? caveats.pruned : caveats.incomplete;
  return jobs.every(({ verified }) => verified) ? null : caveats.unproved;
}
