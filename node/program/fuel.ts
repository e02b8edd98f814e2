/** The fuel limits of a job, its price, and the notation of fuel (`64M`). */

import { fuelUnit } from '../../contracts-sim/contracts.ts';
import { callFuel } from '../../protocol/execution/fuel.ts';
import type { Job } from '../../protocol/job/job.ts';
import { fuelCallMax, fuelFoldMax, valueBytesMax } from '../../protocol/params.ts';
import { wholeNumber } from '../base/printed-values.ts';
import { ClientError } from './error.ts';

/** The four limits of a job, in units of fuel. */
export type FuelLimits = {
  /** Limit for one item. The fuel that an item uses is paid for. */
  readonly item: bigint;
  /**
   * Limits for one combine, for all combines of a fold together, and for rendering. This fuel is free,
   * except under rules 4: there, each combine within a subtask is charged at its limit, and a lane's
   * fold is charged for the fuel that it uses.
   */
  readonly combine: bigint;
  readonly fold: bigint;
  readonly render: bigint;
};

/** Default fee of a job, in tokens per million units of fuel. */
export const defaultFee = 1n;

/** The maximum limits of a job. */
export const fuelMaxima: FuelLimits = {
  item: fuelCallMax,
  combine: fuelCallMax,
  fold: fuelFoldMax,
  render: fuelCallMax,
};

/** The command-line flag for each limit. */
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
export function checkLimits(requested: Partial<FuelLimits>): void {
  for (const name of fuelNames) {
    const fuel = requested[name];
    if (fuel !== undefined && (fuel < 1n || fuel > fuelMaxima[name]))
      throw new ClientError({
        code: 'FUEL_OUT_OF_RANGE',
        flag: fuelFlags[name],
        fuel: String(fuel),
        most: formatFuel(fuelMaxima[name]),
      });
  }
}

/** The minimum fuel that any call costs, whatever the program. */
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
  if (match === null) return wholeNumber(text);
  const [, whole, fraction = '', suffix] = match;
  const factor = suffix === '' ? 1n : suffixes[suffix as keyof typeof suffixes];
  const scale = 10n ** BigInt(fraction.length);
  const scaled = BigInt(`${whole}${fraction}`) * factor;
  return scaled % scale === 0n ? scaled / scale : null;
}

/**
 * Formats fuel with three significant digits. It rounds down, so that a formatted maximum is still a
 * valid option value.
 */
export function formatFuel(fuel: bigint): string {
  if (fuel < 10_000n) return String(fuel);
  const [suffix, factor] = Object.entries(suffixes).findLast(([, each]) => fuel >= each)!;
  const whole = String(fuel / factor);
  const fraction = String((fuel * 1_000n) / factor).slice(whole.length, 3);
  const decimals = fraction.replace(/(?<!0)0+$/, '');
  return `${whole}${decimals === '' ? '' : `.${decimals}`}${suffix}`;
}
