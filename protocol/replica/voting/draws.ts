/** Finds the certificate lanes of a block, and our seat's part in each. */
import { saltInput } from '../../algebra/execution-order.ts';
import { present } from '../../assert.ts';
import type { CertifiedDraw } from '../../lane/certified/lane.ts';
import type { ChainState } from '../../ledger/chain.ts';
import { machinePrice } from '../../ledger/contract-calls.ts';
import { seatsOf } from '../../ledger/epochs/epoch-change.ts';
import { certifiedTermsOf, type JobRecord } from '../../ledger/job-record.ts';
import { certifiedDrawOf, certifiedRulesOf, earlyDraws } from '../../ledger/jobs/certified-draw.ts';
import { certifiedEntry } from '../../ledger/jobs/lane-entry.ts';
import { type LaneRef, StateCursor } from '../../ledger/state.ts';
import { type TableTask, taskStore } from '../../ledger/tasks/store.ts';
import { signatureBytes } from '../../params.ts';
import { dutyKey } from '../duty.ts';
import { seatIndex } from '../epoch.ts';
import type { ReplicaState } from '../state.ts';
import type { OwnRole, Voting } from './state.ts';

/** A seat looks for a blob for this long, unless its task has more time or a short life. */
const fetchMs = { usual: 10_000, max: 120_000 };

type FoundLane = LaneRef &
  Pick<Voting, 'earlyBlock'> & { readonly record: JobRecord; readonly draw: CertifiedDraw };

/**
 * The lanes that a block has drawn early, and those of `refs` that are open certificate lanes in its state.
 * Lanes that we already follow are left out.
 */
export function newVotings(
  state: ReplicaState,
  chain: ChainState,
  refs: Iterable<LaneRef>,
): readonly Voting[] {
  const { ledger } = state.rules;
  const cursor = new StateCursor(chain.map);
  const found: FoundLane[] = [];
  for (const { id, record } of earlyDraws(cursor, { ...chain.header, hash: chain.hash }, ledger)) {
    const draw = certifiedDrawOf(record, chain.hash, ledger.network);
    for (let lane = 0; lane < present(record.plan, 'the plan of a drawn job').lanes; lane++)
      found.push({ job: id, lane, record, draw, earlyBlock: chain.hash });
  }
  for (const ref of refs) {
    const lane = certifiedEntry(cursor, ref.job, ref.lane).get();
    if (lane?.outcome !== 'open') continue;
    const record = present(cursor.job(ref.job), 'the record of a job with an open lane');
    found.push({
      ...ref,
      record,
      draw: { base: lane.base, drawId: lane.drawId },
      earlyBlock: null,
    });
  }
  return found
    .filter(({ draw, job, lane }) => !state.votings.lanes.has(dutyKey(draw.drawId, job, lane)))
    .map((lane) => votingOf(state, chain, lane));
}

function votingOf(state: ReplicaState, chain: ChainState, found: FoundLane): Voting {
  const { job, lane, record, draw, earlyBlock } = found;
  const { ledger } = state.rules;
  const cursor = new StateCursor(chain.map);
  const task = taskStore(cursor).task(job).existing() as TableTask;
  const seats = seatsOf(cursor, present(record.plan, 'the plan of a drawn job'), ledger);
  const voting = {
    key: dutyKey(draw.drawId, job, lane),
    table: task.table,
    isScan: task.kind === 'scan',
    rules: certifiedRulesOf(job, record, lane, { ...ledger, id: ledger.network, seats }),
    draw,
    seats,
    height: chain.header.height,
    view: chain.header.view,
    earlyBlock,
    votes: new Map(),
    refused: new Set<number>(),
    certificate: null,
  };
  return { ...voting, own: ownPartOf(state, voting, { chain, record, task }) };
}

function ownPartOf(
  { rules: { ledger, keys }, now }: ReplicaState,
  { key, rules, draw: { drawId }, seats }: Omit<Voting, 'own'>,
  {
    chain,
    record,
    task,
  }: { readonly chain: ChainState; readonly record: JobRecord; readonly task: TableTask },
): OwnRole | null {
  const seat = seatIndex(seats, keys);
  if (seat === null || keys === null) return null;
  const { job, lane, lanes, order, perLane, commitWindowMs } = rules;
  const { lifeMs } = present(certifiedTermsOf(record), 'the terms of certificate lanes');
  const partners = order.slice(0, perLane).filter((one) => one !== seat);
  const halfWindowMs = Math.floor(commitWindowMs / 2);
  const duty = {
    key,
    signed: { job: task.job, signature: new Uint8Array(signatureBytes) },
    job,
    lane,
    lanes,
    wave: 0,
    seat,
    partners: partners.map((one) => seats[one]!.publicKey),
    drawId,
    beacon: present(record.beacon, 'the beacon of a drawn job'),
    saltKey: keys.keyedHash(saltInput(drawId, job, lane)),
    // Rows that no seat can find must end the task by abstentions, before it expires and its order pays.
    fetchTimeoutMs: Math.min(
      Math.max(fetchMs.usual, commitWindowMs),
      fetchMs.max,
      Math.floor(lifeMs / 2),
    ),
    task: { map: chain.map, price: machinePrice(ledger) },
    ...(task.kind === 'scan' && { isScan: true as const }),
  };
  return {
    duty,
    place: order.indexOf(seat),
    lifeMs,
    execution: 'unstarted',
    result: null,
    extra: 0,
    waitMs: null,
    hasAllVotes: false,
    pauseMs: halfWindowMs,
    at: { drawn: now, extend: now + halfWindowMs, restart: null, certify: null, send: null },
  };
}
