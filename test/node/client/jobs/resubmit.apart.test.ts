// Goal: a client resubmits a valid job that expired, under a new id, but never while the previous job
// can still be ordered, so that nothing runs twice.
// Method: a property test over random networks that lag, forget and roll back, with two careless clients
// as controls, and tests of the retry limits. resubmit.long.test.ts does this with four real nodes.

import fc from 'fast-check';
import { describe, expect, test, vi } from 'vitest';
import { immediate } from '../../../../node/base/async.ts';
import { nativeKeys } from '../../../../node/base/crypto.ts';
import { ApiError } from '../../../../node/client/http/error.ts';
import {
  followJob,
  type Renewal,
  renewalCountMax,
  submitRenewing,
} from '../../../../node/client/jobs/follow.ts';
import type { Gateway, JobSnapshot } from '../../../../node/client/jobs/gateway.ts';
import { type PreparedJob, renewJob } from '../../../../node/client/jobs/prepare.ts';
import { ClientError } from '../../../../node/program/error.ts';
import { limitsOf } from '../../../../node/program/fuel.ts';
import { hex } from '../../../../protocol/bytes.ts';
import { jobId } from '../../../../protocol/job/job.ts';
import type { JobRecord } from '../../../../protocol/ledger/job-record.ts';
import { devAccountSeed, devGenesis } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../../protocol/versions.ts';
import { signPrimes } from '../../../support/nodes/in-process.ts';

const keys = nativeKeys(devAccountSeed(0));
const genesis = devGenesis({
  seats: 4,
  nonce: new Uint8Array(32),
  timeMs: 0,
  version: defaultRules,
});
const network = new Uint8Array(32);

function preparedAt(height: number, timeMs: number): PreparedJob {
  const anchor = { height, timeMs, hash: new Uint8Array(32).fill(height & 255) };
  const signed = signPrimes({ network, program: new Uint8Array(36), items: 1, to: 9, anchor });
  const { job } = signed;
  const id = jobId(job);
  const measured = {
    limits: limitsOf(job),
    items: [],
    combine: null,
    combineMs: 0,
    render: null,
    unrun: null,
  };
  return {
    signed,
    id,
    items: 1,
    inputBytes: 0,
    notes: [],
    programCid: job.program,
    measured,
    feeMax: 2n ** 20n,
    renewals: 0,
  };
}

/** The script for a random network: one entry per request, repeated cyclically. */
type Fate = readonly { readonly steps: number; readonly lag: number; readonly takes: boolean }[];

type Submitted = { readonly prepared: PreparedJob; orderedAt: number | null };

/**
 * Models a chain that advances on each request, at 4 s per block, and may or may not order jobs. Its
 * node responds from a state that lags some blocks behind the tip.
 */
function model(fate: Fate, withdrawn: boolean) {
  const jobs: Submitted[] = [];
  let height = 10;
  let questions = 0;
  const timeOf = (at: number): number => 1_000_000 + at * 4_000;
  const turn = (): number => {
    const { steps, lag, takes } = fate[questions++ % fate.length]!;
    for (let step = 0; step < steps; step++) {
      height += 1;
      const open = jobs.find(({ orderedAt }) => orderedAt === null);
      if (open === undefined || !takes) continue;
      // L22: a block may order the job if it is not past the job's deadline.
      if (timeOf(height) <= open.prepared.signed.job.includeByMs) open.orderedAt = height;
    }
    return Math.max(1, height - lag);
  };
  const seenAt = (id: Uint8Array, at: number): JobSnapshot | null => {
    const job = jobs.find(({ prepared }) => hex(prepared.id) === hex(id));
    if (job === undefined) return null;
    const isIn = job.orderedAt !== null && job.orderedAt <= at;
    const late = timeOf(at) > job.prepared.signed.job.includeByMs;
    const waiting = withdrawn ? 'cancelled' : late ? 'expired' : 'pending';
    return {
      state: isIn ? 'settled' : waiting,
      at,
      ended: isIn || waiting === 'expired',
      includedHeight: isIn ? job.orderedAt : null,
      lanes: [],
      bound: null,
    };
  };
  const gateway: Gateway = {
    genesis,
    network,
    seats: genesis.seats.length,
    anchor: async () => {
      const at = turn();
      return { height: at, hash: new Uint8Array(32), timeMs: timeOf(at), leastFee: 0n };
    },
    putBlob: () => Promise.reject(new Error('nothing is stored')),
    putBlobs: () => Promise.reject(new Error('nothing is stored')),
    putList: () => Promise.reject(new Error('nothing is stored')),
    putPlaces: () => Promise.reject(new Error('nothing is stored')),
    lacking: async (cids) => cids,
    storeRefusal: async () => null,
    storeFailure: async () => null,
    putsAtOnce: 1,
    file: () => Promise.reject(new Error('nothing is stored')),
    submit: async (signed) => {
      const at = turn();
      if (timeOf(at) >= signed.job.includeByMs)
        throw new ClientError({ code: 'JOB_REFUSED', refusal: 'JOB_NOT_INCLUDED_IN_TIME' });
      // The invariant: by the true state of the chain, no earlier submission was or can be ordered.
      for (const { prepared, orderedAt } of jobs) {
        if (orderedAt !== null) throw new Error('submitted anew, and ordered before');
        if (timeOf(height) <= prepared.signed.job.includeByMs)
          throw new Error('submitted anew, while it may still be ordered');
      }
      jobs.push({
        prepared: { ...preparedAt(0, 0), signed, id: jobId(signed.job) },
        orderedAt: null,
      });
    },
    look: async (id) => seenAt(id, turn()),
    sightings: async function* (id) {
      for (;;) {
        const seen = seenAt(id, turn());
        if (seen !== null) yield seen;
        if (seen?.ended) return;
        await immediate();
      }
    },
    pulse: async () => {
      const at = turn();
      return { height: at, timeMs: timeOf(at), heard: [0, 1, 2], seats: 4, quorum: 3 };
    },
    record: async (id) => {
      const seen = seenAt(id, turn());
      return seen?.includedHeight == null ? null : ({ state: 'settled' } as JobRecord);
    },
    provedRecord: async () => null,
    provedFate: async ({ job }) => {
      while (timeOf(height) <= job.includeByMs) turn();
      return { isUsed: seenAt(jobId(job), height)?.includedHeight != null, charge: null };
    },
    receipt: () => Promise.reject(new Error('no receipts here')),
  };
  return { gateway, jobs, anchor: () => preparedAt(height, timeOf(height)) };
}

type Ran = {
  readonly ids: readonly string[];
  readonly told: readonly string[];
  readonly end: string;
};

/** Submits one job to a model network and follows it to its end. */
async function ran(
  { gateway, jobs, anchor }: ReturnType<typeof model>,
  changed: (gateway: Gateway) => Gateway = (same) => same,
  reasons: string[] = [],
): Promise<Ran> {
  const told: string[] = [];
  const options = {
    gateway: changed(gateway),
    keys,
    signal: AbortSignal.timeout(20_000),
    renewing: ({ prepared, reason }: Renewal) => {
      told.push(hex(prepared.id));
      reasons.push(reason);
    },
    show: () => undefined,
    pulseMs: 0,
  };
  let end: string;
  try {
    const prepared = await submitRenewing(anchor(), options);
    const ending = await followJob({ ...options, prepared, renewal: options });
    end = `ended ${hex(ending.prepared.id)}`;
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    end = error.code;
  }
  return { ids: jobs.map(({ prepared }) => hex(prepared.id)), told, end };
}

const fates = fc.array(
  fc.record({
    steps: fc.constantFrom(0, 0, 1, 1, 2, 9),
    lag: fc.constantFrom(0, 0, 0, 1, 30),
    takes: fc.constantFrom(false, false, false, true),
  }),
  { minLength: 3, maxLength: 25 },
);

describe('an expired job', () => {
  /** Runs the property and returns the number of resubmissions. `changed` wraps the client's gateway. */
  const renewals = async (changed?: (gateway: Gateway) => Gateway): Promise<number> => {
    let count = 0;
    await fc.assert(
      fc.asyncProperty(fates, fc.boolean(), async (fate, withdrawn) => {
        // Make the chain advance eventually. Otherwise only the client's timeout would end the run.
        const calm = { steps: 1, lag: 0, takes: false };
        const moving = [...fate, calm, calm];
        const world = model(moving, withdrawn);
        const { ids, told, end } = await ran(world, changed);
        count += told.length;
        expect(told.length).toBeLessThanOrEqual(renewalCountMax);
        expect(new Set(ids).size).toBe(ids.length);
        // Every resubmission was reported to the caller, and the last job is the one that ended.
        for (const id of ids.slice(1)) expect(told).toContain(id);
        if (withdrawn) expect(ids.length).toBeLessThanOrEqual(1);
        if (end.startsWith('ended')) expect(end).toBe(`ended ${ids.at(-1)}`);
        else expect(['NOT_INCLUDED', 'JOB_REFUSED', 'JOB_FATE_UNKNOWN']).toContain(end);
      }),
      { numRuns: 300, seed: 11 },
    );
    return count;
  };

  test('is resubmitted, but never while the previous one can still be ordered', async () => {
    expect(await renewals()).toBeGreaterThan(50);
  });

  const believes = (gateway: Gateway): Gateway => ({
    ...gateway,
    provedFate: async () => ({ isUsed: false, charge: null }),
  });

  test('is not resubmitted based on a stale job state, as a naive client would do', async () => {
    const still = { steps: 0, lag: 0, takes: false };
    const old = { ...still, lag: 30 };
    const on = { ...still, steps: 9 };
    // The job is submitted, ordered at the next poll and past its deadline at the one after. Job lookups
    // return a state from before all that.
    const fate = [still, { ...on, takes: true }, on, old, still, old, still, still, still];
    const quiet = (): ReturnType<typeof model> => {
      const world = model(fate, false);
      const sightings = async function* () {
        await new Promise(() => {});
      };
      return { ...world, gateway: { ...world.gateway, sightings } };
    };
    expect(await ran(quiet())).toMatchObject({ told: [], end: 'JOB_FATE_UNKNOWN' });
    await expect(ran(quiet(), believes)).rejects.toThrow('submitted anew, and ordered before');
  });

  test('would be submitted twice by a client that does not use chain time', async () => {
    const hasty = (gateway: Gateway): Gateway => ({
      ...believes(gateway),
      pulse: async (signal) => ({ ...(await gateway.pulse(signal)), timeMs: 2 ** 48 }),
    });
    const told = await renewals(hasty).catch((error: Error) => error);
    expect(String((told as Error).cause)).toContain('submitted anew');
  });

  test('is resubmitted up to three times, changing only its nonce, anchor and deadline', async () => {
    const never = model([{ steps: 1, lag: 0, takes: false }], false);
    const { ids, told, end } = await ran(never);
    expect([ids.length, told.length, end]).toEqual([4, 3, 'NOT_INCLUDED']);
    const [first, second] = never.jobs.map(({ prepared }) => prepared.signed.job);
    const { nonce, anchorHeight, anchorHash, includeByMs, ...rest } = second!;
    expect(first).toMatchObject(rest);
    expect(nonce).not.toBe(first!.nonce);
    expect(anchorHeight).toBeGreaterThan(first!.anchorHeight);
    expect(includeByMs).toBeGreaterThan(first!.includeByMs);
    expect(anchorHash).toHaveLength(32);
    const error = new ClientError({ code: 'NOT_INCLUDED', includeBy: 'then', renewals: 3 });
    expect(error.message).toContain('; 3 earlier submissions also expired');
  });

  test("offers the higher of the network's minimum fee and the requested fee, up to its limit", async () => {
    const { gateway } = model([{ steps: 1, lag: 0, takes: false }], false);
    const before = preparedAt(1, 1);
    const { fee } = before.signed.job;
    const feeAt = async (leastFee: bigint): Promise<bigint> => {
      const anchor = async (signal: AbortSignal) => ({
        ...(await gateway.anchor(signal)),
        leastFee,
      });
      const signal = AbortSignal.timeout(5_000);
      return (await renewJob(before, { ...gateway, anchor }, keys, signal)).signed.job.fee;
    };
    expect(await feeAt(fee + 9n)).toBe(fee + 9n);
    expect(await feeAt(fee - 1n)).toBe(fee);
    expect(await feeAt(before.feeMax)).toBe(before.feeMax);
    await expect(feeAt(before.feeMax + 1n)).rejects.toMatchObject({
      detail: { code: 'FEE_TOO_HIGH', fee: `${before.feeMax + 1n}`, feeMax: `${before.feeMax}` },
    });
  });

  test('is re-anchored up to three times if the client or the API rejects it as too late', async () => {
    const late = [
      new ClientError({ code: 'JOB_REFUSED', refusal: 'JOB_NOT_INCLUDED_IN_TIME' }),
      new ApiError(
        { code: 'JOB_NOT_INCLUDED_IN_TIME', status: 409, title: '', remedy: '', retryable: false },
        'too late',
      ),
    ];
    const other = new ClientError({ code: 'JOB_REFUSED', refusal: 'JOB_ESCROW' });
    const signal = AbortSignal.timeout(5_000);
    const submits = async (error: Error, failing: number) => {
      let tries = 0;
      const told: PreparedJob[] = [];
      const gateway: Gateway = {
        ...model([{ steps: 1, lag: 0, takes: false }], false).gateway,
        submit: () => (++tries <= failing ? Promise.reject(error) : Promise.resolve()),
      };
      const renewing = ({ prepared }: { prepared: PreparedJob }) => void told.push(prepared);
      const options = { gateway, keys, signal, renewing };
      const job = await submitRenewing(preparedAt(1, 1), options).catch((thrown) => thrown);
      return { job, told, tries };
    };
    for (const error of late) {
      const good = await submits(error, 3);
      expect([good.tries, good.told.length, good.job]).toEqual([4, 3, good.told[2]]);
      expect(await submits(error, 4)).toMatchObject({ tries: 4, job: error });
    }
    expect(await submits(other, 1)).toMatchObject({ tries: 1, told: [], job: other });
  });

  test('is resubmitted up to three times if it was voided because its input was unavailable', async () => {
    const voidedBefore = async (count: number, reason: string) => {
      const reasons: string[] = [];
      const ordered = model([{ steps: 1, lag: 0, takes: true }], false);
      const { gateway, jobs } = ordered;
      let ended = 0;
      const record: Gateway['record'] = async (id, signal) => {
        if (ended++ >= count) return gateway.record(id, signal);
        jobs.length = 0; // The job was ordered and has ended, so a new one may replace it.
        return { state: 'voided', reason } as JobRecord;
      };
      const { told, end } = await ran(
        ordered,
        (same) => ({
          ...same,
          record,
          provedRecord: async () => ({ state: 'voided', reason }) as JobRecord,
        }),
        reasons,
      );
      return { renewals: told.length, reasons, isLast: end === `ended ${told.at(-1)}` };
    };
    const late = 'INPUT_UNAVAILABLE';
    expect(await voidedBefore(1, late)).toEqual({ renewals: 1, reasons: [late], isLast: true });
    expect(await voidedBefore(9, late)).toMatchObject({ renewals: 3, isLast: true });
    expect(await voidedBefore(9, 'PROGRAM_TOO_SLOW')).toMatchObject({ renewals: 0 });
  });

  const voided = { state: 'voided', reason: 'INPUT_UNAVAILABLE' } as JobRecord;
  const record = async () => voided;
  const late = new ClientError({ code: 'JOB_REFUSED', refusal: 'JOB_NOT_INCLUDED_IN_TIME' });
  test.each<[string, Partial<Gateway>, RegExp]>([
    ['too late', { submit: () => Promise.reject(late) }, /UNKNOWN/],
    ['not included', { record: async () => null }, /UNKNOWN/],
    ['voided', { record }, /UNKNOWN/],
    [
      'voided while it runs',
      { record, provedRecord: async () => ({ ...voided, state: 'ordered' }) },
      /UNKNOWN/,
    ],
    ['settled without input', { record: async () => ({ ...voided, state: 'settled' }) }, /ended/],
  ])('is not resubmitted if the node only claims that it is %s', async (_, lies, end) => {
    const world = model([{ steps: 1, lag: 0, takes: true }], false);
    const outcome = await ran(world, (same) => ({
      ...same,
      provedFate: async () => null,
      ...lies,
    }));
    expect(outcome).toMatchObject({ told: [], end: expect.stringMatching(end) });
  });

  test('is not resubmitted again after the caller aborts', async () => {
    const control = new AbortController();
    const { gateway, anchor } = model([{ steps: 1, lag: 0, takes: false }], false);
    const options = { gateway, keys, signal: control.signal, pulseMs: 0, show: () => undefined };
    const told: PreparedJob[] = [];
    const renewing = ({ prepared }: { prepared: PreparedJob }): void => {
      told.push(prepared);
      control.abort(new Error('enough'));
    };
    const prepared = await submitRenewing(anchor(), { ...options, renewing });
    const renewal = { keys, renewing };
    await expect(followJob({ ...options, prepared, renewal })).rejects.toThrow('enough');
    expect(told).toHaveLength(1);
    const renewed = await renewJob(prepared, gateway, keys, AbortSignal.timeout(1_000));
    expect(renewed.renewals).toBe(1);
  });
});

describe('a stalled network', () => {
  /** Follows a job on a chain that stalls for 40 polls. `stepMs` gives the time between polls. */
  async function followed(stepMs: (look: number) => number): Promise<Ran> {
    const { gateway, ...rest } = model([{ steps: 9, lag: 0, takes: true }], false);
    let [nowMs, looks] = [0, 0];
    const clock = vi.spyOn(performance, 'now').mockImplementation(() => nowMs);
    const over = Promise.withResolvers<void>();
    const still: Gateway = {
      ...gateway,
      sightings: async function* (...asked) {
        await over.promise;
        yield* gateway.sightings(...asked);
      },
      pulse: async () => {
        nowMs += stepMs(looks++);
        if (looks === 40) over.resolve();
        return { height: 1, timeMs: 0, heard: [0], seats: 4, quorum: 3 };
      },
    };
    try {
      return await ran({ ...rest, gateway: still });
    } finally {
      clock.mockRestore();
    }
  }

  test('fails the job after a timeout that excludes time spent suspended', async () => {
    const asleep = (look: number) => (look === 5 ? 28_000 : 100);
    expect((await followed(asleep)).end).toMatch(/^ended/);
    expect((await followed(() => 700)).end).toBe('NETWORK_NO_QUORUM');
  });
});

test('a lost job waits for chain time before it is signed again', async () => {
  const waits: (boolean | undefined)[] = [];
  const { told } = await ran(model([{ steps: 1, lag: 0, takes: false }], false), (same) => ({
    ...same,
    anchor: (signal, isResubmission) => {
      waits.push(isResubmission);
      return same.anchor(signal);
    },
  }));
  expect(told).toHaveLength(renewalCountMax);
  expect(waits).toEqual(told.flatMap(() => [true, undefined]));
});
