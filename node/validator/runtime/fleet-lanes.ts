/** Runs a seat's lanes on its fleet, and identifies the worker responsible for a rejected result. */

import { laneLeafCodec } from '../../../protocol/algebra/result.ts';
import { hex } from '../../../protocol/bytes.ts';
import { itemCount } from '../../../protocol/job/job.ts';
import { laneSubtasks } from '../../../protocol/job/split.ts';
import type { LaneClaim } from '../../../protocol/job/statement.ts';
import { sameClaim } from '../../../protocol/lane/common.ts';
import type { EndedJob } from '../../../protocol/ledger/jobs/end.ts';
import { listBlobBytesMax, readListStretches } from '../../../protocol/merkle/blob.ts';
import { listCid } from '../../../protocol/merkle/cid.ts';
import type { Duty } from '../../../protocol/replica/effect.ts';
import { runInSlices } from '../../base/async.ts';
import type { Executor, SubtaskOutcome } from '../../base/interfaces.ts';
import type { Fleet, Testimony } from '../fleet/fleet.ts';
import { runLane } from './lanes/execute.ts';
import { type FleetLanes, fetch, laneDeps, type NodeDeps, tell } from './resources.ts';
import { observeEndedLanes } from './stats/lane-kinds.ts';

/** Lanes whose workers are remembered until their job ends. */
const laneCountMax = 256;
/** Maximum number of subtasks per lane that the seat reruns to find faulty workers. */
const suspectCountMax = 64;
/** Milliseconds to keep asking while peers report that they do not have the accepted leaves. */
const absentMsMax = 10_000;

type WorkedLane = {
  readonly duty: Duty;
  readonly testimonies: ReadonlyMap<number, Testimony>;
  /** The seat's own claim; null until the lane is done. */
  claim: LaneClaim | null;
};

export function fleetLanes(deps: NodeDeps, fleet: Fleet): FleetLanes {
  const lanes = new Map<string, WorkedLane>();
  const stopping = new AbortController();
  let inquiries = Promise.resolve();
  const failed = (reason: unknown): void => {
    if (!stopping.signal.aborted) tell(deps, { kind: 'failed', reason, fatal: false });
  };
  const compare = (ended: EndedJob): void => {
    for (const [key, lane] of lanes) {
      if (hex(lane.duty.job) !== hex(ended.id)) continue;
      lanes.delete(key);
      const accepted = observeEndedLanes(ended)[lane.duty.lane]?.acceptedClaim ?? null;
      if (lane.claim === null || accepted === null || sameClaim(lane.claim, accepted)) continue;
      inquiries = inquiries
        .then(() => inquire(deps, fleet, lane, accepted, stopping.signal))
        .catch(failed);
    }
  };
  deps.listeners.add((event) => {
    if (event.kind === 'final') event.ended.forEach(compare);
  });
  return {
    clearCaches: fleet.clearCaches,
    areCachesClear: fleet.areCachesClear,
    lane: (duty) => {
      const { job } = duty.signed;
      const workMs = 2 * job.slowItemMs * Math.ceil(itemCount(job) / duty.lanes);
      const { executor, testimonies } = fleet.lane({
        nameAt: (at) => subtaskName(duty, duty.lane + at * duty.lanes),
        program: job.program,
        windowMs: deps.rules.genesis.parameters.commitWindowMs + workMs,
      });
      const local = laneDeps(deps, duty);
      if (duty.task !== undefined) return local;
      lanes.set(duty.key, { duty, testimonies, claim: null });
      if (lanes.size > laneCountMax) lanes.delete(lanes.keys().next().value!);
      return { ...local, executor };
    },
    finished: (key, outcome) => {
      const lane = lanes.get(key);
      if (lane !== undefined && outcome.kind === 'done' && lane.testimonies.size > 0)
        lane.claim = outcome.claim;
      else lanes.delete(key);
    },
    stop: () => {
      stopping.abort();
      return inquiries;
    },
  };
}

function subtaskName({ job }: Duty, subtask: number): string {
  return `subtask ${subtask} of job ${hex(job).slice(0, 12)}`;
}

/** Reruns one subtask of each suspected worker on the seat itself. */
async function inquire(
  deps: NodeDeps,
  fleet: Fleet,
  { duty, testimonies }: WorkedLane,
  { laneRoot }: LaneClaim,
  signal: AbortSignal,
): Promise<void> {
  const cid = listCid(laneRoot);
  await fetch(deps, cid, listBlobBytesMax, signal, { absentMsMax }).catch(() => undefined);
  const bytes = await deps.blobs.read(cid);
  const leaves = bytes && (await runInSlices(readListStretches(cid, bytes), signal));
  const differs = ([at, { valueHash }]: readonly [number, Testimony]): boolean => {
    if (leaves === null || at >= leaves.count) return false;
    const { result } = laneLeafCodec.decode(leaves.entry(at));
    return valueHash !== (result.ok ? hex(result.valueHash) : null);
  };
  const differing = [...testimonies].filter(differs);
  // If all leaves match, the fuel must differ. Leaves do not record fuel, so sample every worker.
  const suspects = differing.length > 0 ? differing : [...testimonies];
  const byWorker = new Map(suspects.map((suspect) => [suspect[1].worker, suspect]));
  const subtasks = laneSubtasks(duty.signed.job.subtasks, duty.lanes, duty.lane);
  for (const [at, testimony] of [...byWorker.values()].slice(0, suspectCountMax)) {
    const own = await runAgain(deps, duty, subtasks[at]!, signal);
    if (own !== null) fleet.judge(testimony, own, subtaskName(duty, subtasks[at]!));
  }
}

/** The seat's own outcome for a subtask, using the same plan; null if the items are unavailable. */
async function runAgain(
  deps: NodeDeps,
  duty: Duty,
  subtask: number,
  signal: AbortSignal,
): Promise<SubtaskOutcome | null> {
  // With as many lanes as subtasks, a lane is one subtask.
  const alone = { ...duty, lanes: duty.signed.job.subtasks, lane: subtask };
  const local = laneDeps(deps, alone);
  let outcome: SubtaskOutcome | null = null;
  const runSubtask: Executor['runSubtask'] = async (run, signal) => {
    outcome = await local.executor.runSubtask(run, signal);
    if (outcome.kind === 'local') return outcome;
    // Abort the lane, so that nothing from it is stored or reported.
    return { kind: 'local', class: 'killed', reason: 'only its outcome was wanted' };
  };
  const runSubtasks: Executor['runSubtasks'] = async ([run], signal) => [
    await runSubtask(run!, signal),
  ];
  const executor = { ...local.executor, runSubtask, runSubtasks };
  await runLane(alone, { ...local, executor, journal: undefined }, signal);
  return outcome;
}
