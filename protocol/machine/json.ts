/** Strict readers for the JSON that programs return and that is sent to built-in machines. */

import { CodecError } from '../codec/error.ts';
import type { Shape } from '../codec/schema.ts';
import { parseJson } from '../json.ts';

/**
 * Thrown for JSON of the wrong shape. `detail` becomes part of a failure in the state, so
 * its wording is sealed, including the names that callers pass (test/compatibility/sealed-strings.test.ts).
 */
export class Unexpected extends Error {
  readonly detail: string;

  constructor(detail: string) {
    super(detail);
    this.detail = detail;
  }
}

export type JsonFields = Readonly<Record<string, unknown>>;

export function expected(what: string): never {
  throw new Unexpected(`expected ${what}`);
}

export function parseFields(text: string): JsonFields {
  let data: unknown;
  try {
    data = parseJson(text);
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  return asFields(data, 'the JSON');
}

export function asFields(data: unknown, name: string): JsonFields {
  const isObject = typeof data === 'object' && data !== null && !Array.isArray(data);
  return isObject ? (data as JsonFields) : expected(`${name} to be an object`);
}

export function asList(data: unknown, name: string): readonly unknown[] {
  return Array.isArray(data) ? data : expected(`${name} to be a list`);
}

export function asText(data: unknown, name: string): string {
  return typeof data === 'string' && data.isWellFormed() ? data : expected(`${name} to be a text`);
}

export function asTexts(data: unknown, name: string): readonly string[] {
  return asList(data, name).map((one) => asText(one, `each of ${name}`));
}

export function asWord<W extends string>(data: unknown, name: string, words: readonly W[]): W {
  return words.find((word) => word === data) ?? expected(`${name} to be ${words.join(' or ')}`);
}

export function asWhole(data: unknown, name: string, max: number, min = 0): number {
  const fits = typeof data === 'number' && Number.isSafeInteger(data) && data >= min && data <= max;
  // `Math.abs` turns -0 into 0.
  return fits ? Math.abs(data) : expected(`${name} to be a whole number from ${min} to ${max}`);
}

/** Token amounts are decimal strings, because JSON has no large integers. */
export function asTokens(data: unknown, name: string): bigint {
  const text = asText(data, name);
  return /^\d{1,19}$/.test(text) ? BigInt(text) : expected(`${name} to be a number of tokens`);
}

/** Returns the value after checking that it is within the limits of a shape. */
export function within<T>(shape: Shape<T>, value: T, name: string): T {
  try {
    shape.write(value);
    return value;
  } catch (error) {
    if (error instanceof CodecError) return expected(`${name} to be within its limits`);
    throw error;
  }
}
