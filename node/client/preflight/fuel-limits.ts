/** Chooses the fuel limits of a job, based on a measurement. */
import { minBigInt } from '../../../protocol/big-integers.ts';
import { fuelCallMax, fuelFoldMax } from '../../../protocol/params.ts';
import {
  checkLimits,
  type FuelLimits,
  fuelMaxima,
  itemFuelMin,
  valueFuelMin,
} from '../../program/fuel.ts';
import type { Measured } from '../../program/measure.ts';

/**
 * Ratio of a limit to the largest usage that was measured: for items, and for combine and
 * rendering.
 */
const itemRoom = 16n;
const valueRoom = 256n;
/** How many combines at their limit a fold must allow, and the minimum limit of a fold. */
const foldRoom = 16n;
const foldFuelMin = 2n ** 38n;

/**
 * The fuel limits of a job: the user's if given, otherwise derived from a measurement. If an item
 * failed, the item limit is at least the measurement's, so that all seats see the same failure.
 * @throws ClientError FUEL_OUT_OF_RANGE
 */
export function chooseLimits(requested: Partial<FuelLimits>, measured: Measured): FuelLimits {
  checkLimits(requested);
  const { items, combine, render, limits, unrun } = measured;
  const most = (some: Measured['items']): bigint =>
    some.reduce((sum, { fuel }) => largest(sum, fuel), 0n);
  const returned = items.filter((item) => item.class === null);
  const failed = items.filter((item) => item.class !== null);
  const unseen = unrun === null ? 0n : limits.item;
  // A step that ran out of fuel gets at least the limit that it had in the measurement.
  const had = (failure: string | null | undefined, limit: bigint): bigint =>
    failure === 'out-of-fuel' ? limit : 0n;
  const rendered = render?.class === null ? render.fuel : 0n;
  const bounded = (used: bigint, room: bigint, least: bigint): bigint =>
    minBigInt(fuelCallMax, powerOfTwo(largest(used * room, least)));
  const combined =
    requested.combine ??
    largest(
      bounded(combine?.most ?? 0n, valueRoom, valueFuelMin),
      had(combine?.class, limits.combine),
    );
  return {
    item:
      requested.item ??
      measured.paidItem ??
      largest(bounded(most(returned), itemRoom, itemFuelMin), largest(most(failed), unseen)),
    combine: combined,
    // Less than the maximum, because a combine that never ends uses all of it on every seat.
    fold: requested.fold ?? minBigInt(fuelFoldMax, largest(combined * foldRoom, foldFuelMin)),
    render:
      requested.render ??
      largest(bounded(rendered, valueRoom, valueFuelMin), had(render?.class, limits.render)),
  };
}

/**
 * A higher limit to try after a failure.
 * @param needed - Fuel that is known to be used, or that is charged before anything runs.
 */
export function raisedLimit(name: keyof FuelLimits, limit: bigint, needed: bigint): bigint {
  return minBigInt(fuelMaxima[name], largest(limit, needed) * itemRoom);
}

function powerOfTwo(least: bigint): bigint {
  let power = 1n;
  while (power < least) power *= 2n;
  return power;
}

function largest(a: bigint, b: bigint): bigint {
  return a > b ? a : b;
}
