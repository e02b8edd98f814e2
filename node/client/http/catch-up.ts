/** Waits for a node that is behind: for its missing blocks, or for chain time to catch up with the clock. */

import { ProtocolError } from '../../../protocol/errors.ts';
import type { Genesis } from '../../../protocol/ledger/genesis.ts';
import { readerSlackMs } from '../../../protocol/receipt/chain-time.ts';
import { isDevGenesis, type Trust } from '../../../protocol/receipt/trust/trust.ts';
import { catchUpText } from '../../api-schema/catch-up-text.ts';
import { wait } from '../../base/async.ts';
import { spanText } from '../../base/text.ts';
import { ClientError } from '../../program/error.ts';
import type { Client, Status } from './http.ts';
import { type Retrier, retryWhileDown } from './retry.ts';

const pollMs = 1_000;
/** Number of polls between two reports, and number of polls without progress that end the wait. */
const reportPolls = 30;
const stuckPollsMax = 60;
/** Polls that a resubmission waits on a development network: while the gap closes, and otherwise. */
const devPollsMax = { closing: 300, otherwise: 8 } as const;

/** Milliseconds after its start during which a node may not yet know that it is behind. */
const startingMs = 60_000;
/** If the last final block is older than this many milliseconds, peers probably have newer blocks. */
const oldMs = 10_000;
const syncingPollsMax = 3_600;
/** A write waits if the last block of a stalled network is older than this many milliseconds. */
const stalledMsMax = 60_000;

type PolledNode = Pick<Client, 'status'>;

/** Returns the first status that is not behind. A node may restart meanwhile, to install a snapshot. */
async function untilCaughtUp(
  node: PolledNode,
  status: Status,
  retrier: Retrier,
  isBehind: (status: Status, poll: number) => boolean,
): Promise<Status> {
  const { signal } = retrier;
  for (let poll = 0; isBehind(status, poll); poll++) {
    await wait(pollMs, signal);
    status = await retryWhileDown(() => node.status({ signal }), retrier);
  }
  return status;
}

/** Waits for a limited time until a node has the latest blocks, and thus current balances and seats. */
export async function awaitLatestBlocks(node: PolledNode, retrier: Retrier): Promise<void> {
  const first = await node.status({ signal: retrier.signal });
  await untilCaughtUp(node, first, retrier, ({ sync, final, startedAt }, poll) => {
    const isOld = Date.now() - final.timeMs > oldMs;
    const isNew = Date.now() - Date.parse(startedAt) < startingMs;
    if (sync !== 'syncing' && !(isOld && isNew)) return false;
    if (poll === 0)
      retrier.catchingUp?.('the node has not caught up with the network yet: waiting for it');
    return poll < syncingPollsMax;
  });
}

type ChainTimeBasis = {
  readonly genesis: Genesis;
  readonly status: Status;
  /** Whether an earlier submission was lost. Only then does a development network wait. */
  readonly isResubmission?: boolean | undefined;
  /** A job is sent to a stalled network, and renewed if it expires. A write would run with an old date. */
  readonly isWrite?: boolean | undefined;
};

/**
 * Returns the first status in which chain time is current. Only the node's clock is used.
 * @throws ClientError NETWORK_NO_QUORUM, NETWORK_TIME_BEHIND; errors of the node; the signal's reason
 */
export async function awaitChainTime(
  node: PolledNode,
  { genesis, status: first, isResubmission, isWrite = false }: ChainTimeBasis,
  retrier: Retrier,
): Promise<Status> {
  // A stalled node reports no `catchUp`, so the age of its block is measured here.
  const ageMs = Date.now() - first.final.timeMs;
  const isLongStalled = isWrite && first.sync === 'stalled' && ageMs > stalledMsMax;
  if (first.catchUp === undefined && !isLongStalled) return first;
  // A development network is often resumed after days, and its dates prove nothing.
  const isDev = isDevGenesis(genesis);
  if (isDev && !isResubmission) return first;
  let best = { behindMs: first.catchUp?.behindMs ?? ageMs, poll: 0 };
  let isStalled = isLongStalled;
  let reported = { poll: -reportPolls, hasEstimate: false };
  return untilCaughtUp(node, first, retrier, (status, poll) => {
    if (status.catchUp === undefined && status.sync !== 'stalled') return false;
    const { behindMs = best.behindMs, remainingMs = null } = status.catchUp ?? {};
    const hasEstimate = remainingMs !== null;
    if (isDev && poll >= devPollsMax[hasEstimate ? 'closing' : 'otherwise']) return false;
    const hasResumed = isStalled && status.sync !== 'stalled';
    if (hasResumed || behindMs < best.behindMs) best = { behindMs, poll };
    isStalled &&= !hasResumed;
    const isStuck = poll - best.poll >= stuckPollsMax;
    const lacksQuorum = status.reason?.code === 'NETWORK_NO_QUORUM';
    // A write that finds no quorum gives it a minute to return.
    if (lacksQuorum && (isStuck || !isStalled)) throw noQuorum(status);
    if (isStuck) throw new TimeBehindError(behindMs);
    if (poll - reported.poll >= reportPolls || (hasEstimate && !reported.hasEstimate)) {
      reported = { poll, hasEstimate };
      const cause = lacksQuorum ? noQuorum(status).message : catchUpText({ behindMs, remainingMs });
      retrier.catchingUp?.(`waiting to submit: ${cause}`);
    }
    return true;
  });
}

class TimeBehindError extends ProtocolError<{ code: 'NETWORK_TIME_BEHIND'; behindMs: number }> {
  constructor(behindMs: number) {
    super(
      { code: 'NETWORK_TIME_BEHIND', behindMs },
      `chain time is ${spanText(behindMs)} behind the node's clock, and the gap is not closing`,
    );
  }
}

/** A proof of an earlier block is out of date. A development network may be weeks behind the clock. */
export function earliestCurrentMs(trust: Trust): number {
  return trust.kind === 'dev' || isDevGenesis(trust) ? 0 : Date.now() - readerSlackMs;
}

type Attendance = Pick<Status, 'quorum' | 'seats'> & { readonly heard: readonly number[] };

export function missingSeats({ heard, seats }: Attendance): readonly number[] {
  return Array.from({ length: seats }, (_, seat) => seat).filter((seat) => !heard.includes(seat));
}

/** The error that lists the missing seats. */
export function noQuorum(status: Attendance): ClientError {
  return new ClientError({
    code: 'NETWORK_NO_QUORUM',
    heard: status.heard.length,
    needed: status.quorum,
    missing: missingSeats(status),
  });
}
