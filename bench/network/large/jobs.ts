/** Takes a job through a simulated network, with the real node inside or outside its lanes. */

import { nativeKeys } from '../../../node/base/crypto.ts';
import { type LaneDeps, runLane } from '../../../node/validator/runtime/lanes/execute.ts';
import { hex } from '../../../protocol/bytes.ts';
import { signedMessage } from '../../../protocol/crypto/signature.ts';
import { jobCodec, jobId, type SignedJob, signedJobCodec } from '../../../protocol/job/job.ts';
import {
  claimName,
  claimProof,
  nameCommit,
  type SignedStatement,
  type Statement,
  signedStatementCodec,
  statementMessage,
} from '../../../protocol/job/statement.ts';
import type { BlockItem } from '../../../protocol/ledger/block.ts';
import { planOf } from '../../../protocol/ledger/jobs/draw.ts';
import { laneEntry } from '../../../protocol/ledger/jobs/lane-entry.ts';
import { StateCursor } from '../../../protocol/ledger/state.ts';
import { devAccountSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { isOrdered } from '../../../protocol/replica/block-content.ts';
import { waitViews } from '../../../protocol/replica/statement-routing.ts';
import { drawSeats } from '../../../protocol/sampling/draw.ts';
import { signPrimes } from '../../../test/support/nodes/in-process.ts';
import { primesItemWidth } from '../../jobs/job.ts';
import { realSeat, type SimulatedPeers } from './peers.ts';
import type { SimulatedSeats } from './seats.ts';

/** Enough for every lane of 1,000 seats. */
export const jobSubtasks = 64;
/** A block has room for the statements of at least this many seats. */
const seatsPerBlockMin = 40;
const terms = { adversary: '1/5', lossExponent: 9, tier: 'exact' } as const;
const submitter = nativeKeys(devAccountSeed(0));

/** The lanes of a job with the default assurance. */
export const defaultPlan = (seats: number, subtasks = jobSubtasks) =>
  planOf({ ...terms, subtasks }, seats, 0);

/** What the simulated seats need to compute the same claim as the real node. */
export type ClaimSource = Pick<LaneDeps, 'blobs' | 'executor'> & { readonly program: Uint8Array };

/** Returns the node's processor time from the job's announcement until it is settled, and the blocks. */
export async function playJob(
  seats: SimulatedSeats,
  source: ClaimSource,
  { subtasks, isMember }: { readonly subtasks: number; readonly isMember: boolean },
): Promise<{ readonly ms: number; readonly blocks: number }> {
  const {
    peers,
    keys,
    rules: { network },
  } = seats;
  const { lanes, perLane } = defaultPlan(keys.length, subtasks);
  await seats.jump((view) => {
    if (seats.leads(view + 1, 3 + Math.ceil((lanes * perLane) / seatsPerBlockMin))) return false;
    const { header } = seats.chain;
    const ordered = seats.seal(seats.seal(header.beacon, view).beacon, view + 1);
    const { beacon } = seats.seal(ordered.beacon, view + 2);
    const order = drawSeats({
      network,
      height: header.height + 2,
      wave: 0,
      beacon,
      seats: keys.length,
    });
    return order.slice(0, lanes * perLane).includes(realSeat) === isMember;
  });
  const before = peers.report!;
  const anchor = { ...seats.chain.header, hash: seats.chain.hash };
  const input = { items: jobSubtasks, to: jobSubtasks * primesItemWidth };
  const job = {
    ...signPrimes({ network, program: source.program, anchor, ...input }).job,
    ...terms,
    subtasks,
  };
  const signed = {
    job,
    signature: submitter.sign(signedMessage('job', network, jobCodec.encode(job))),
  };
  await peers.gossip('jobs', signedJobCodec.encode(signed));
  await seats.block([{ kind: 'job', signed }]);
  await seats.block([]);
  let waiting = await exchangeStatements(seats, source, signed);
  const cursor = () => new StateCursor(seats.chain.map);
  for (let views = 0; waiting.length > 0; views++) {
    // Statements that full blocks have left out are sent again, to the next leaders.
    if (peers.isDirected && views > 0 && views % waitViews === 0)
      for (const one of waiting.filter(({ statement }) => statement.seat !== realSeat))
        await deliver(peers, one, { leaders: waitViews, members: 0, isMember: false });
    await seats.block(waiting.map((one): BlockItem => ({ kind: 'statement', signed: one })));
    const after = cursor();
    waiting = waiting.filter((one) => !isOrdered(after, one));
  }
  const id = jobId(job);
  if (cursor().job(id)!.state !== 'settled') throw new Error('the job was not settled');
  if (peers.statements.has(`publish/${hex(id)}`) !== isMember)
    throw new Error('the node had another role than planned');
  const after = peers.report!;
  return { ms: after.cpuMs - before.cpuMs, blocks: after.height - before.height };
}

/** Delivers the statements that the real node would get, and returns those of all seats. */
async function exchangeStatements(
  seats: SimulatedSeats,
  source: ClaimSource,
  signed: SignedJob,
): Promise<readonly SignedStatement[]> {
  const { peers, keys, rules, chain } = seats;
  const job = jobId(signed.job);
  const cursor = new StateCursor(chain.map);
  const { lanes, perLane } = cursor.job(job)!.plan!;
  const slots = Array.from({ length: lanes }, (_, lane) => {
    const { waves, slots } = laneEntry(cursor, job, lane).existing();
    return slots.map(({ seat }) => ({ seat, job, lane, wave: 0, drawId: waves[0]!.drawId }));
  }).flat();
  const own = slots.find(({ seat }) => seat === realSeat);
  const salt = new Uint8Array(32);
  // The node cannot check the claims of other lanes, so all lanes use the true claim of one.
  const outcome = await runLane(
    {
      ...(own ?? slots[0]!),
      key: '',
      signed,
      lanes,
      beacon: chain.header.beacon,
      saltKey: salt,
      fetchTimeoutMs: 1_000,
    },
    {
      ...source,
      fetch: async () => undefined,
      progress: () => undefined,
      keep: () => undefined,
      lie: false,
      refused: null,
    },
    AbortSignal.timeout(60_000),
  );
  if (outcome.kind !== 'done') throw new Error(`the lane failed: ${outcome.class}`);
  const { claim, inlineValue: value } = outcome;
  const all: SignedStatement[] = [];
  for (const kind of ['commit', 'name', 'publish'] as const) {
    if (own) all.push(await peers.until(kind, () => peers.statements.get(`${kind}/${hex(job)}`)));
    for (const slot of slots.filter((one) => one !== own)) {
      const named = {
        ...slot,
        salt,
        name: claimName(job, slot.lane, claim),
        proof: claimProof(slot, claim),
      };
      const fields = {
        commit: { digest: nameCommit(named) },
        name: named,
        publish: { claim, value },
      };
      const statement = { kind, ...slot, ...fields[kind] } as Statement;
      const signature = keys[slot.seat]!.sign(statementMessage(statement, rules.network));
      all.push({ statement, signature });
      const recipients = {
        leaders: waitViews + 1,
        members: perLane - 1,
        isMember: slot.lane === own?.lane,
      };
      await deliver(peers, { statement, signature }, recipients);
    }
  }
  return all;
}

/** The real node gets a directed statement as a member of its lane, or in its turn as leader or relay. */
async function deliver(
  peers: SimulatedPeers,
  signed: SignedStatement,
  to: { readonly leaders: number; readonly members: number; readonly isMember: boolean },
): Promise<void> {
  const bytes = signedStatementCodec.encode(signed);
  if (!peers.isDirected) return peers.gossip('statements', bytes);
  if (to.isMember || peers.isTurn('leads soon', to.leaders))
    await peers.send('statements', bytes, realSeat);
  if (peers.isTurn('relays a statement', (to.leaders + to.members) * peers.relayCount()))
    await peers.send('statements', bytes, signed.statement.seat);
}
