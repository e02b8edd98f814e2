/** The routes that show how a job or a transition was divided among validators. */

import { hex, unhex } from '../../../protocol/bytes.ts';
import type { LedgerRules } from '../../../protocol/ledger/chain.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { tableTaskOf } from '../../../protocol/ledger/tasks/store.ts';
import { type DrawnStatus, type JobLanesView, stepOfTask } from '../../api-schema/lane-views.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { cborType } from '../../api-schema/schemas.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { observeRunningLanes } from '../runtime/stats/lane-kinds.ts';
import type { ObservedLane } from '../runtime/stats/observed-lane.ts';
import { places } from './body.ts';
import type { ApiDeps } from './dependencies.ts';
import { unknownJob } from './job-view.ts';
import { requireReceiptState } from './results.ts';
import { bytesResponse, json, type Route, route } from './route.ts';
import { tableAt } from './table-pages.ts';

/** Maximum number of proofs in progress. Each reads the blocks of its job. */
const proofCountMax = 8;

export function laneRoutes(deps: ApiDeps): readonly Route[] {
  const { node } = deps;
  const proofs = places(proofCountMax, 'proofs of lanes');
  return [
    route(routes.jobLanes, async ({ params }) => {
      const id = unhex(params.id)!;
      const cursor = new StateCursor(node.state().final.map);
      const record = cursor.job(id) ?? (await node.endedRecord(id));
      if (record === null) throw unknownJob(node, params.id);
      const indexed = await node.tableJob(id);
      return json({
        state: record.state,
        parts: record.subtasks,
        table: indexed && {
          address: hex(indexed.table),
          version: indexed.version,
          step: stepOfTask(tableTaskOf(indexed.proved.task)!),
        },
        lanes: observeRunningLanes(cursor, id, record).map((lane) => laneView(lane, node.rules)),
      });
    }),
    route(routes.jobLaneProof, ({ params }) =>
      proofs(async () => {
        const id = unhex(params.id)!;
        await requireReceiptState(deps, id);
        return bytesResponse(await node.laneProof(id), cborType);
      }),
    ),
    route(routes.tableJobs, async ({ params, query }) => {
      const { store, table } = tableAt(node, params.address);
      const { sinceMs = store.run(table).get()?.timeMs, beforeHeight = Infinity, scanned } = query;
      const span = sinceMs === undefined ? null : { sinceMs, beforeHeight };
      const wanted = scanned === undefined ? span : { scanned };
      const ids = wanted === null ? [] : await node.tableJobs(table, wanted);
      return json({ data: ids.map(hex), historyStart: node.history.start() });
    }),
  ];
}

function laneView(lane: ObservedLane, rules: LedgerRules): JobLanesView['lanes'][number] {
  const verdicts = lane.verdicts(rules.genesis.parameters);
  const result = lane.acceptedClaim?.valueCid ?? null;
  const named = lane.state.slots.map((slot, at) => {
    const verdict = verdicts[at]!;
    const isDecided = lane.acceptedClaim !== null || (verdict === 'silent' && lane.isOverdue(slot));
    return {
      validator: slot.seat,
      status: isDecided ? verdict : openStatus(verdict, slot.commit),
    };
  });
  const expected = (lane.firstSeats?.(rules) ?? []).map((validator) => ({
    validator,
    status: 'working' as const,
  }));
  return { result: result && cidView(result), drawn: [...named, ...expected] };
}

/** Until a result is accepted, nobody has agreed with it or been outvoted. */
function openStatus(verdict: DrawnStatus, commit: Uint8Array | null): DrawnStatus {
  if (['abstaining', 'equivocating', 'passed-over'].includes(verdict)) return verdict;
  return commit === null ? 'working' : 'answered';
}
