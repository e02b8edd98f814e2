// Goal: the fuel of a claim does not depend on where a seat splits its fold, and a seat spends only
// limited fuel on a job that does not pay for its combines.
// Method: seeded lanes on an executor whose values encode the cost of combining them, and a simple
// model.
import { expect, test } from 'vitest';
import type { Executor } from '../../../../../node/base/interfaces.ts';
import { laneFold } from '../../../../../node/validator/runtime/lanes/fold.ts';
import { Abstention } from '../../../../../node/validator/runtime/lanes/supply.ts';
import type { DoneOutcome } from '../../../../../node/validator/storage/lane-journal.ts';
import { total } from '../../../../../protocol/big-integers.ts';
import { foldValues, type Step } from '../../../../../protocol/execution/evaluate.ts';
import { fuelCallMax, fuelFoldMax } from '../../../../../protocol/params.ts';
import { chance } from '../../../../simulation/random.ts';

/** Folding in the one-byte value n costs 2^n units of fuel. The value 255 traps. */
const trap = 255;
const executor: Pick<Executor, 'fold'> = {
  fold: async (_path, values, fuel) => {
    const folded = foldValues(values, fuel, (_, [power], limit): Step => {
      if (power === trap) return { ok: false, class: 'trap' };
      const used = 2n ** BigInt(power!);
      if (used > limit) return { ok: false, class: 'out-of-fuel' };
      return { ok: true, value: Uint8Array.of(0), fuel: used };
    });
    return folded.ok
      ? { kind: 'ok', value: folded.value, fuel: folded.fuel, wallMs: 0 }
      : { kind: 'failed', class: folded.class, reason: '', fuel: folded.limit };
  },
};

type Lane = {
  readonly version: number;
  /** Null for a subtask that failed. */
  readonly powers: readonly (number | null)[];
  readonly fuelFold?: bigint;
  readonly fuelCombine?: bigint;
  readonly isRationed?: true;
  /** The map fuel of each subtask. */
  readonly mapFuel?: bigint;
  readonly spent?: Partial<DoneOutcome['spent']>;
};

async function claimOf({ powers, mapFuel = 1n, spent, isRationed, ...terms }: Lane) {
  const job = { fuelCombine: fuelCallMax, fuelFold: fuelFoldMax, ...terms };
  const duty = {
    signed: { job } as never,
    job: new Uint8Array(32),
    ...(isRationed && { isRationed }),
  };
  const fold = laneFold('', duty, executor, new AbortController().signal);
  try {
    for (const power of powers) {
      const value = power === null ? null : Uint8Array.of(power);
      await fold.add({ value, mapFuel, spent: { combineSum: 0n, ...spent } } as DoneOutcome);
    }
    return await fold.end();
  } catch (error) {
    if (error instanceof Abstention) return error.reason;
    throw error;
  }
}

test("a claim counts the fold's fuel up to the first failed subtask, or the whole fold limit", async () => {
  const seen = new Set<string>();
  for (let seed = 0; seed < 200; seed++) {
    const { below, percent } = chance(seed, 'fold');
    const powers: (number | null)[] = Array.from({ length: 1 + below(700) }, () => below(8));
    if (percent(30)) powers[below(powers.length)] = trap;
    if (percent(40)) powers[below(powers.length)] = null;
    const fuelFold = BigInt(1 + below(30_000));
    const lacksValue = powers.includes(null);
    const folded = powers.slice(1, Math.max(1, [...powers, null].indexOf(null)));
    const used = powers[0] === null ? 0n : total(folded.map((power) => 2n ** BigInt(power!)));
    const fails = used > fuelFold;
    seen.add(`${lacksValue} ${fails}`);
    const items = BigInt(powers.length);
    const told = { hasFailed: fails && !lacksValue };
    // The combine limit is too low for almost every combine here, but does not apply to the fold.
    const paid = await claimOf({ version: 2, powers, fuelFold, fuelCombine: 1n });
    expect(paid).toMatchObject({ ...told, mapFuel: items + (fails ? fuelFold : used) });
    expect(paid).toHaveProperty('value', lacksValue || fails ? null : expect.any(Uint8Array));
    expect(await claimOf({ version: 1, powers, fuelFold })).toMatchObject({
      ...told,
      mapFuel: items,
    });
  }
  expect(seen.size).toBe(4);
});

test('a rationed lane gets 2^36 units plus eight times its map fuel for folds and combines', async () => {
  const [lane, done] = [{ version: 1, isRationed: true } as const, { hasFailed: false }];
  const powers = [0, 35, 35, 35];
  expect(await claimOf({ ...lane, powers, mapFuel: 2n ** 30n })).toMatchObject(done);
  expect(await claimOf({ ...lane, powers, mapFuel: 2n ** 30n - 1n })).toBe('timeout');
  expect(await claimOf({ version: 1, powers })).toMatchObject(done);
  const spent = { combineSum: 2n ** 35n };
  expect(await claimOf({ ...lane, powers: [0], spent })).toMatchObject(done);
  expect(await claimOf({ ...lane, powers: [0, 35, 4], spent: { combineSum: 2n ** 34n } })).toBe(
    'timeout',
  );
  expect(await claimOf({ ...lane, powers: [null, null, null], spent })).toBe('timeout');
});

test('a rationed lane still fails if the job itself is at fault', async () => {
  const [lane, failed] = [{ version: 1, isRationed: true } as const, { hasFailed: true }];
  expect(await claimOf({ ...lane, powers: [0, 35, trap] })).toMatchObject(failed);
  expect(await claimOf({ ...lane, powers: [0, 35], fuelCombine: 2n ** 34n })).toMatchObject(failed);
  expect(await claimOf({ ...lane, powers: [0, 35], fuelFold: 2n ** 34n })).toMatchObject(failed);
  // Combines that trap immediately.
  const spent = { combineSum: 2n ** 35n, used: 100_000n };
  expect(await claimOf({ ...lane, powers: [null, null, null], spent })).toHaveProperty(
    'value',
    null,
  );
});
