/** Kills processes of a fleet at random while jobs are submitted, and checks how each job ended. */
import { wait } from '../../../node/base/async.ts';
import { nativeSuite } from '../../../node/base/crypto.ts';
import { auditReceipt } from '../../../protocol/receipt/job/audit.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { chance } from '../../simulation/random.ts';
import type { Fleet } from './process-network.ts';

export type HavocPlan = {
  readonly seed: number;
  /** The number of rounds in which processes are killed and restarted. */
  readonly rounds: number;
  /** The number of processes killed in each round. */
  readonly victims: number;
  /** The interval between job submissions. */
  readonly everyMs: number;
};

export type HavocReport = {
  readonly kills: number;
  /** The acknowledged job ids, each with the seat that acknowledged it. */
  readonly acknowledged: ReadonlyMap<string, number>;
  /** The number of submissions that were not acknowledged because the node's process died. */
  readonly refused: number;
};

/** The time in which all nodes must catch up with each other. */
const caughtUpMsMax = 60_000;

/** Submits jobs continuously while killing processes. Returns when all processes are running again. */
export async function wreakHavoc(fleet: Fleet, plan: HavocPlan): Promise<HavocReport> {
  const random = chance(plan.seed, 'havoc');
  const acknowledged = new Map<string, number>();
  let [refused, kills, going] = [0, 0, true];
  const stream = async (): Promise<void> => {
    for (let count = 0; going; count++) {
      const up = fleet.running();
      const seat = up[random.below(up.length)];
      if (seat !== undefined)
        await fleet.submit(seat, count % 10).then(
          (id) => acknowledged.set(id, seat),
          () => (refused += 1),
        );
      await wait(plan.everyMs);
    }
  };
  const streaming = stream();
  try {
    for (let round = 0; round < plan.rounds; round++) {
      await wait(500 + random.below(2_000));
      const seats = [...fleet.layout.seats.keys()];
      const victims = Array.from({ length: plan.victims }, () => {
        const [victim] = seats.splice(random.below(seats.length), 1);
        return victim!;
      });
      await Promise.all(victims.map((seat) => fleet.kill(seat)));
      kills += victims.length;
      await wait(random.below(1_500));
      await Promise.all(victims.map((seat) => fleet.start(seat)));
    }
  } finally {
    going = false;
    await streaming;
  }
  return { kills, acknowledged, refused };
}

/** Counts how the acknowledged jobs ended. Throws if a job is unknown or does not end in time. */
export async function endsOf(
  fleet: Fleet,
  { acknowledged }: HavocReport,
  msMax: number,
): Promise<ReadonlyMap<string, number>> {
  const deadline = Date.now() + msMax;
  const ends = new Map<string, number>();
  for (const [id, seat] of acknowledged) {
    for (;;) {
      const { state, reason } = await fleet.client(seat).job(id);
      if (['settled', 'failed', 'expired', 'voided'].includes(state)) {
        if (reason === null) throw new Error(`job ${id} is ${state} without a reason`);
        const end = `${state} ${reason.code}`;
        ends.set(end, (ends.get(end) ?? 0) + 1);
        if (state === 'settled') await checkReceipt(fleet, seat, id);
        break;
      }
      if (Date.now() > deadline) throw new Error(`job ${id} is still ${state}: ${reason?.code}`);
      await wait(200);
    }
  }
  return ends;
}

async function checkReceipt(fleet: Fleet, seat: number, id: string): Promise<void> {
  // Get the receipt from another node, as soon as that node has also seen the job end.
  const other = (seat + 1) % fleet.layout.seats.length;
  const deadline = Date.now() + caughtUpMsMax;
  const heightOf = async (at: number): Promise<number> =>
    (await fleet.client(at).status()).final.height;
  // A node that has just restarted may not know the job yet.
  const height = await heightOf(seat);
  while (
    (await heightOf(other)) < height ||
    (await fleet.client(other).job(id)).state !== 'settled'
  ) {
    if (Date.now() > deadline) throw new Error(`seat ${other} has not seen the end of ${id}`);
    await wait(100);
  }
  const { findings } = auditReceipt(await fleet.client(other).receipt(id), devTrust, {
    suite: nativeSuite,
  });
  const wrong = findings.filter(({ status }) => status !== 'ok' && status !== 'skipped');
  if (wrong.length > 0) throw new Error(`the receipt of ${id}: ${JSON.stringify(wrong)}`);
}
