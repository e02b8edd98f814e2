/** The fuel that a call costs before it runs, and the wall-clock time allowed for an amount of fuel. */
import { assert, mark } from '../assert.ts';
import {
  fuelCallMax,
  guardBaseMs,
  guardPicosecondsPerFuel,
  programByteFuel,
  programBytesMax,
} from '../params.ts';

/** The basic fuel cost of a new instance. */
export const instanceFuel = 16_384n;

const picosecondsPerMs = 1_000_000_000n;

/**
 * Fuel that a call is charged before it runs: for initializing an instance, and for its arguments.
 * @param argumentBytes - Total length of the byte arguments.
 * @param setupFuel - From the admission of the program.
 * @see spec/protocol/execution.md X67
 */
export function callFuel(argumentBytes: number, setupFuel: number): bigint {
  mark('X67');
  return instanceFuel + BigInt(Math.floor((argumentBytes + 7) / 8)) + BigInt(setupFuel);
}

/**
 * Fuel that a call starts with. Null if its limit does not cover the initial charge: then the call
 * is `out-of-fuel`, and nothing runs.
 * @see spec/protocol/execution.md X68
 */
export function fuelAtStart(limit: bigint, argumentBytes: number, setupFuel: number) {
  const left = limit - callFuel(argumentBytes, setupFuel);
  if (left >= 0n) return left;
  mark('X68');
  return null;
}

/**
 * A large program takes seconds to rewrite and compile, so the timeout adds the fuel paid for its bytes.
 */
export function openingFuel(programBytes: number): bigint {
  return programBytes > programBytesMax ? BigInt(programBytes) * programByteFuel : 0n;
}

/**
 * Milliseconds after which a host gives up on a call: the maximum time that its fuel takes on the
 * reference machine. A timeout says nothing about the program.
 * @see spec/protocol/execution.md X74
 */
export function wallGuardMs(fuel: bigint): number {
  mark('X74');
  assert(fuel >= 0n, 'a limit is not negative');
  const picoseconds = fuel * guardPicosecondsPerFuel;
  return guardBaseMs + Number((picoseconds + picosecondsPerMs - 1n) / picosecondsPerMs);
}

/**
 * Unpaid fuel that a seat allows any lane: the maximum fuel of one call. Released clients choose their
 * subtasks as if combines were free, and the values of an honest job can be large.
 */
const unpaidFuelMin = fuelCallMax;
const unpaidFactor = 8n;

/**
 * The fuel that a seat allows for unpaid combines, given the amount of fuel that is paid.
 * @see spec/protocol/job.md F45
 */
export function unpaidFuelMax(paid: bigint): bigint {
  mark('F45');
  return unpaidFuelMin + unpaidFactor * paid;
}
