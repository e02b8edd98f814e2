/** The form that cases have in the files of spec/vectors. */
import { hex } from '../../../protocol/bytes.ts';

export type Json =
  | string
  | number
  | boolean
  | null
  | readonly Json[]
  | { readonly [name: string]: Json };
/** The cases for one function, and the specification lines that define it. */
export type Vectors = {
  readonly lines: string;
  readonly cases: readonly { readonly given: Json; readonly gives: Json }[];
};

/** Converts bytes to hexadecimal, and integers that JSON parsers might round to strings. */
export function plain(value: unknown): Json {
  if (value instanceof Uint8Array) return hex(value);
  if (typeof value === 'bigint' || typeof value === 'number')
    return value <= Number.MAX_SAFE_INTEGER ? Number(value) : `${value}`;
  if (Array.isArray(value)) return value.map(plain);
  if (typeof value !== 'object' || value === null) return value as Json;
  const fields = Object.entries(value).map(([name, one]) => [name, plain(one)]);
  return Object.fromEntries(fields) as Json;
}

export function vectors<G>(
  lines: string,
  given: readonly G[],
  gives: (given: G) => unknown,
): Vectors {
  return { lines, cases: given.map((one) => ({ given: plain(one), gives: plain(gives(one)) })) };
}
