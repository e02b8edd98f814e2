/** The routes that show how a job or a transition was divided among validators. */

import { hex, unhex } from '../../../protocol/bytes.ts';
import { acceptedClaim } from '../../../protocol/lane/lane.ts';
import { legacySlotVerdict } from '../../../protocol/lane/legacy/lane.ts';
import { slotVerdicts } from '../../../protocol/lane/votes.ts';
import type { NetworkParameters } from '../../../protocol/ledger/genesis.ts';
import { hidesClaims, type JobRecord, rulesOfLane } from '../../../protocol/ledger/job-record.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { legacyLaneEntry } from '../../../protocol/ledger/legacy/jobs.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { tableStore } from '../../../protocol/ledger/tables/store.ts';
import { tableTaskOf } from '../../../protocol/ledger/tasks/store.ts';
import { type DrawnStatus, type JobLanesView, stepOfTask } from '../../api-schema/lane-views.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { cborType } from '../../api-schema/schemas.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { places } from './body.ts';
import type { ApiParts } from './dependencies.ts';
import { ApiServerError } from './error.ts';
import { unknownJob } from './job-view.ts';
import { requireReceiptState } from './results.ts';
import { missedDeadline } from './round-progress.ts';
import { bytesResponse, json, type Route, route } from './route.ts';

/** Maximum number of proofs in progress. Each reads the blocks of its job. */
const proofCountMax = 8;

export function laneRoutes(parts: ApiParts): readonly Route[] {
  const { node } = parts;
  const proofs = places(proofCountMax, 'proofs of lanes');
  return [
    route(routes.jobLanes, async ({ params }) => {
      const id = unhex(params.id)!;
      const cursor = new StateCursor(node.state().final.map);
      const record = cursor.job(id) ?? (await node.endedRecord(id));
      if (record === null) throw unknownJob(node, params.id);
      const indexed = await node.tableJob(id);
      const laneCount = record.state === 'running' ? record.plan!.lanes : 0;
      const job = { cursor, id, record, parameters: node.rules.genesis.parameters };
      return json({
        state: record.state,
        parts: record.subtasks,
        table: indexed && {
          address: hex(indexed.table),
          version: indexed.version,
          step: stepOfTask(tableTaskOf(indexed.proved.task)!),
        },
        lanes: Array.from({ length: laneCount }, (_, lane) =>
          hidesClaims(record) ? laneView(job, lane) : legacyLaneView(job, lane),
        ),
      });
    }),
    route(routes.jobLaneProof, ({ params }) =>
      proofs(async () => {
        const id = unhex(params.id)!;
        await requireReceiptState(parts, id);
        return bytesResponse(await node.laneProof(id), cborType);
      }),
    ),
    route(routes.tableJobs, async ({ params, query }) => {
      const table = unhex(params.address)!;
      const store = tableStore(new StateCursor(node.state().final.map));
      if (store.head(table).get() === null)
        throw new ApiServerError({
          code: 'API_TABLE_UNKNOWN',
          what: `no table at ${params.address}`,
        });
      const { sinceMs = store.run(table).get()?.timeMs, beforeHeight = Infinity } = query;
      const ids =
        sinceMs === undefined ? [] : await node.tableJobs(table, { sinceMs, beforeHeight });
      return json({ data: ids.map(hex), historyStart: node.history.start() });
    }),
  ];
}

type JobInState = {
  readonly cursor: StateCursor;
  readonly id: Uint8Array;
  readonly record: JobRecord;
  readonly parameters: NetworkParameters;
};
type ReportedLane = JobLanesView['lanes'][number];

function laneView({ cursor, id, record, parameters }: JobInState, number: number): ReportedLane {
  const lane = laneEntry(cursor, id, number).existing();
  const verdicts = slotVerdicts(lane, rulesOfLane(id, record, parameters, number));
  const result = acceptedClaim(lane)?.valueCid ?? null;
  return {
    result: result && cidView(result),
    drawn: lane.slots.map((slot, at) => {
      const verdict = verdicts[at]!;
      const isDecided =
        lane.accepted !== null || (verdict === 'silent' && missedDeadline(lane, slot));
      return {
        validator: slot.seat,
        status: isDecided ? verdict : openStatus(verdict, slot.commit),
      };
    }),
  };
}

function legacyLaneView({ cursor, id }: JobInState, number: number): ReportedLane {
  const { slots, claims, accepted } = legacyLaneEntry(cursor, id, number).existing();
  const result = accepted === null ? null : claims[accepted]!.valueCid;
  return {
    result: result && cidView(result),
    drawn: slots.map((slot) => {
      const verdict = legacySlotVerdict(slot, accepted);
      return {
        validator: slot.seat,
        status: accepted === null ? openStatus(verdict, slot.commit) : verdict,
      };
    }),
  };
}

/** Until a result is accepted, nobody has agreed with it or been outvoted. */
function openStatus(verdict: DrawnStatus, commit: Uint8Array | null): DrawnStatus {
  if (verdict === 'abstaining' || verdict === 'equivocating') return verdict;
  return commit === null ? 'working' : 'answered';
}
