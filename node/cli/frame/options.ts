/** Parses the options that several commands share: loss, adversary, fuel. */

import { epochMsMin, lossExponentMax, lossExponentMin } from '../../../protocol/params.ts';
import { compare, parseDecimal, ratio } from '../../../protocol/ratio.ts';
import type { Adversary } from '../../../protocol/sampling/plan.ts';
import {
  checkLimits,
  type FuelLimits,
  formatFuel,
  fuelFlags,
  fuelMaxima,
  fuelNames,
  parseFuel,
} from '../../program/fuel.ts';
import type { OptionValues } from './command.ts';
import { usageError } from './error.ts';

/** Parses `--loss` into job fields. `none` disables checking. @throws USAGE for an invalid value */
export function parseTier(text: string): {
  readonly lossExponent: number;
  readonly tier: 'none' | 'exact';
} {
  if (text === 'none') return { lossExponent: lossExponentMin, tier: 'none' };
  return { lossExponent: parseLoss(text), tier: 'exact' };
}

/** Parses a loss `1e-e` and returns e, which is from 1 to 15. @throws USAGE for anything else */
export function parseLoss(text: string): number {
  const loss = parseDecimal(text);
  for (let exponent = lossExponentMin; loss !== null && exponent <= lossExponentMax; exponent++)
    if (compare(loss, ratio(1n, 10n ** BigInt(exponent))) === 0) return exponent;
  throw usageError(
    `--loss ${text} is not a supported error probability`,
    `Expected a power of ten from 1e-${lossExponentMax} to 1e-${lossExponentMin}, such as 1e-9.`,
  );
}

/** Returns the denominator of a share such as `0.2`, `1/5` or `20%`, 0 for `max`, or `quorum`. @throws USAGE */
export function parseAdversary(text: string): Adversary {
  if (text === 'quorum') return text;
  if (text === 'max') return 0;
  const share = parseDecimal(text);
  for (const denominator of [20, 10, 5] as const)
    if (
      [`1/${denominator}`, `${100 / denominator}%`].includes(text) ||
      (share !== null && compare(share, ratio(1n, BigInt(denominator))) === 0)
    )
      return denominator;
  throw usageError(
    `--adversary ${text} is not a supported share of dishonest validators`,
    'Expected 0.05, 0.1, 0.2, max for as many as consensus tolerates, or quorum for up to two thirds.',
  );
}

/** Formats an adversary share as it is written on the command line. */
export function formatAdversary(adversary: Adversary): string {
  return { 0: 'max', 5: '0.2', 10: '0.1', 20: '0.05', quorum: 'quorum' }[adversary];
}

const unitMs = { s: 1_000, min: 60_000, h: 3_600_000, d: 86_400_000 } as const;
/** One year, the longest epoch that a genesis can specify. */
const epochMsMax = 366 * unitMs.d;

/** Parses a duration such as `90s` or `5 min` into milliseconds. Returns NaN if it is invalid. */
export function durationMs(text: string): number {
  const [, count, unit] = /^([1-9]\d{0,8}) ?(s|min|h|d)$/.exec(text.replace(/days?$/, 'd')) ?? [];
  return Number(count) * unitMs[unit as keyof typeof unitMs];
}

/** Parses the duration of an option into milliseconds. @throws USAGE */
export function parseFor(given: string, option = '--for'): number {
  const ms = durationMs(given);
  if (!Number.isNaN(ms)) return ms;
  throw usageError(`${option} ${given} is not a duration`, 'Write it like 90s, 30min, 12h or 7d.');
}

/** The length of an epoch in milliseconds: `90s`, `30min`, `12h` or `1d`. @throws USAGE */
export function parseEpoch(text: string): number {
  const ms = durationMs(text);
  if (ms >= epochMsMin && ms <= epochMsMax) return ms;
  throw usageError(
    `--epoch ${text} is not the length of an epoch`,
    'Write it like 90s, 30min, 12h or 1d; from 3s to 366d.',
  );
}

// The description of a program argument.

export const programArgument = 'Name of an example program, folder of a program, or .wasm file.';

/** Options of the commands that try a program on a sample. */
export const sampleOptions = {
  input: { kind: 'inputs', placeholder: 'PATH', describe: 'A typical input.' },
  params: { kind: 'text', placeholder: 'JSON', describe: 'Parameters of the program.' },
} as const;

// The options for fuel limits.

const option = (what: string, most: bigint, otherwise = 'default: from the measurement') =>
  ({
    kind: 'text',
    placeholder: 'UNITS',
    describe: `Fuel limit of ${what}, at most ${formatFuel(most)} (${otherwise}).`,
  }) as const;

/** Options of the commands that set a job's limits. */
export const fuelOptions = {
  fuel: option('an item', fuelMaxima.item),
  fuelCombine: option('one combine', fuelMaxima.combine),
  fuelFold: option('all combines of a fold', fuelMaxima.fold),
  fuelRender: option('the rendering', fuelMaxima.render),
} as const;

export type FuelValues = OptionValues<typeof fuelOptions>;

/** Returns the fuel limits that the user set. @throws USAGE, ClientError FUEL_OUT_OF_RANGE */
export function fuelLimitsOf(values: FuelValues): Partial<FuelLimits> {
  const texts = {
    item: values.fuel,
    combine: values.fuelCombine,
    fold: values.fuelFold,
    render: values.fuelRender,
  };
  const requested: { -readonly [K in keyof FuelLimits]?: bigint } = {};
  for (const name of fuelNames) {
    const text = texts[name];
    if (text === undefined) continue;
    const fuel = parseFuel(text);
    if (fuel === null)
      throw usageError(
        `${fuelFlags[name]} ${text} is not a number of units of fuel`,
        'Write it like 1000000, 64M or 1.5G: k, M, G and T are thousands, millions and so on.',
      );
    requested[name] = fuel;
  }
  checkLimits(requested);
  return requested;
}

/** The values of `--param`. @throws CliError USAGE */
export function paramsOf(pairs: readonly string[]): Readonly<Record<string, string>> {
  const params = new Map<string, string>();
  for (const pair of pairs) {
    const [, name, value] = /^\$?([^=]+)=(.*)$/s.exec(pair) ?? [];
    if (name === undefined || params.has(name))
      throw usageError(
        `--param ${pair}: expected NAME=VALUE, once for each name`,
        'For $city, write --param city=Leipzig.',
      );
    params.set(name, value!);
  }
  return Object.fromEntries(params);
}
