/** Finds out which validators computed the parts of one job. */
import { hex, unhex } from '../../../protocol/bytes.ts';
import { tryDecode } from '../../../protocol/codec/codec.ts';
import { claimName } from '../../../protocol/job/statement.ts';
import {
  checkLaneProof,
  laneProofCodec,
  type ProvedLanes,
} from '../../../protocol/receipt/job/lane-proof.ts';
import { groupResultCodec } from '../../../protocol/table/encoding/orders.ts';
import { stepOfTask } from '../../api-schema/lane-views.ts';
import { routes } from '../../api-schema/routes/routes.ts';
import { cidView } from '../../api-schema/table-views.ts';
import { TableError } from '../../verifier/tables/error.ts';
import { download } from '../http/json-request.ts';
import { retryWhileDown } from '../http/retry.ts';
import { transportOf } from '../http/transport.ts';
import type { ReadSession } from '../tables/session.ts';
import type { CallConflicts, JobSplit } from './shapes.ts';

/** @throws TableError with the code of the check that the node's proof has failed */
export async function provedLanes(
  { node, trust, suite, signal }: Pick<ReadSession, 'node' | 'trust' | 'suite' | 'signal'>,
  id: string,
): Promise<ProvedLanes> {
  const bytes = await retryWhileDown(
    () =>
      download(
        transportOf(node),
        routes.jobLaneProof,
        { params: { id } },
        laneProofCodec.bytesMax,
        { signal },
      ),
    { signal },
  );
  const { value, code, because } = checkLaneProof(unhex(id)!, bytes, {
    trust,
    suite,
    nowMs: Date.now(),
  });
  if (value === null)
    throw new TableError(code!, `the node has not proved who computed this: ${because}`);
  return value;
}

export function verifiedSplit(id: string, { record, seats, lanes, task }: ProvedLanes): JobSplit {
  const profile = task?.kind === 'group' ? profileOf(lanes[0]!) : null;
  return {
    job: id,
    step: task && stepOfTask(task),
    state: record.state,
    verified: true,
    parts: record.subtasks,
    lanes: lanes.map(({ closed, seats: drawn, log }) => {
      const names = signedNames(log);
      const valueCid = closed.claim?.valueCid ?? null;
      return {
        result: valueCid && cidView(valueCid),
        drawn: drawn.map(({ seat, wave, verdict }) => ({
          validator: seat,
          status: verdict,
          key: hex(seats[seat]!.publicKey),
          signed: names.get(`${seat}/${wave}`) ?? null,
        })),
      };
    }),
    ...(profile && { profile }),
  };
}

/** A valid certificate contains the value that its votes are for. */
function profileOf({ log }: ProvedLanes['lanes'][number]): CallConflicts | null {
  const statement = log[0]?.signed.statement;
  if (statement?.kind !== 'certify' || statement.result.kind !== 'claim') return null;
  const { value } = statement.result;
  const profile = value && tryDecode(groupResultCodec, value)?.profile;
  if (!profile) return null;
  const { calls, conflicts, keys } = profile;
  return { calls, conflicts, keys };
}

/** The hash of the result that each validator signed, by seat and wave. */
function signedNames(log: ProvedLanes['lanes'][number]['log']): ReadonlyMap<string, string> {
  const names = new Map<string, string>();
  for (const { signed } of log) {
    const { statement } = signed;
    const { seat, wave, job, lane } = statement;
    if (statement.kind === 'name') names.set(`${seat}/${wave}`, hex(statement.name));
    if (statement.kind === 'reveal')
      names.set(`${seat}/${wave}`, hex(claimName(job, lane, statement.claim)));
    if (statement.kind === 'certify' && statement.result.kind === 'claim') {
      const { claim, voters, dissents } = statement.result;
      const accepted = hex(claimName(job, lane, claim));
      for (const voter of voters) names.set(`${voter.seat}/${wave}`, accepted);
      for (const dissent of dissents) names.set(`${dissent.seat}/${wave}`, hex(dissent.name));
    }
  }
  return names;
}
