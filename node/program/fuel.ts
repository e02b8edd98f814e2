/** The fuel limits of a job, its price, and the notation of fuel (`64M`). */

import { fuelUnit } from '../../contracts-sim/contracts.ts';
import { callFuel } from '../../protocol/execution/fuel.ts';
import type { Job } from '../../protocol/job/job.ts';
import { fuelCallMax, fuelFoldMax, valueBytesMax } from '../../protocol/params.ts';
import { ClientError } from './error.ts';

/** The four limits of a job, in units of fuel. */
export type FuelLimits = {
  /** Limit of one item. Its usage is paid for. */
  readonly item: bigint;
  /**
   * Limits of one combine, of all combines of a fold together, and of rendering. These are free, but
   * under rules 4 each combine within a subtask is paid at its limit, and the fold of a lane as used.
   */
  readonly combine: bigint;
  readonly fold: bigint;
  readonly render: bigint;
};

/** Default fee of a job: tokens for a million units of fuel. */
export const defaultFee = 1n;

/** The maximum limits of a job. */
export const fuelMaxima: FuelLimits = {
  item: fuelCallMax,
  combine: fuelCallMax,
  fold: fuelFoldMax,
  render: fuelCallMax,
};

/** The options for the limits. */
export const fuelFlags = {
  item: '--fuel',
  combine: '--fuel-combine',
  fold: '--fuel-fold',
  render: '--fuel-render',
} as const satisfies Readonly<Record<keyof FuelLimits, string>>;

export const fuelNames = Object.keys(fuelFlags) as readonly (keyof FuelLimits)[];

/** Minimum limit of an item. */
export const itemFuelMin = 2n ** 24n;
/** Minimum limit of combine and rendering: 1024 units for each byte of the largest value. */
export const valueFuelMin = 1_024n * BigInt(valueBytesMax);

/** @throws ClientError FUEL_OUT_OF_RANGE */
export function checkLimits(wished: Partial<FuelLimits>): void {
  for (const name of fuelNames) {
    const fuel = wished[name];
    if (fuel !== undefined && (fuel < 1n || fuel > fuelMaxima[name]))
      throw new ClientError({
        code: 'FUEL_OUT_OF_RANGE',
        flag: fuelFlags[name],
        fuel: String(fuel),
        most: formatFuel(fuelMaxima[name]),
      });
  }
}

/** The minimum fuel of a call of any program. */
export function leastCallFuel(argumentBytes: number): bigint {
  return callFuel(argumentBytes, 0);
}

/** The limits of a signed job. */
export function limitsOf({ fuelItem, fuelCombine, fuelFold, fuelRender }: Job): FuelLimits {
  return { item: fuelItem, combine: fuelCombine, fold: fuelFold, render: fuelRender };
}

/** The price of fuel for one execution, rounded down as contracts do. */
export function priceOf(fuel: bigint, fee: bigint): bigint {
  return (fuel * fee) / fuelUnit;
}

const suffixes = { k: 10n ** 3n, M: 10n ** 6n, G: 10n ** 9n, T: 10n ** 12n } as const;

/** Parses fuel such as `1000000`, `64M` or `1.5G`; null if it is malformed. */
export function parseFuel(text: string): bigint | null {
  const match = /^(\d{1,19})(?:\.(\d{1,12}))?([kMGT]?)$/.exec(text);
  if (match === null) return null;
  const [, whole, fraction = '', suffix] = match;
  const factor = suffix === '' ? 1n : suffixes[suffix as keyof typeof suffixes];
  const scale = 10n ** BigInt(fraction.length);
  const scaled = BigInt(`${whole}${fraction}`) * factor;
  return scaled % scale === 0n ? scaled / scale : null;
}

/**
 * Formats fuel with three significant digits, rounded down, so that a formatted maximum is a valid
 * option.
 */
export function formatFuel(fuel: bigint): string {
  if (fuel < 10_000n) return String(fuel);
  const [suffix, factor] = Object.entries(suffixes).findLast(([, each]) => fuel >= each)!;
  const whole = String(fuel / factor);
  const fraction = String((fuel * 1_000n) / factor).slice(whole.length, 3);
  const behind = fraction.replace(/0+$/, '');
  return `${whole}${behind === '' ? '' : `.${behind}`}${suffix}`;
}
