// Goal: a schema has no exact pattern if it would change a value that the pattern matches.
// Method: unions whose first option converts a value of the second, each next to a twin that converts nothing.
import * as v from 'valibot';
import { expect, test } from 'vitest';
import * as z from 'zod';
import { patternsOf } from '../../../node/definition/patterns.ts';
import { probe } from '../../../node/definition/schemas.ts';
import type { StandardSchema } from '../../../node/definition/types.ts';

test.each<[string, unknown, StandardSchema, StandardSchema]>([
  ['coerces', 5, z.union([z.coerce.string(), z.number()]), z.union([z.string(), z.number()])],
  [
    'coerces inside a wrapper',
    '',
    z.union([z.coerce.number().optional(), z.literal('')]),
    z.coerce.number().optional(),
  ],
  [
    'has a fallback',
    'a',
    v.union([v.fallback(v.number(), 0), v.string()]),
    v.fallback(v.number(), 0),
  ],
  [
    'has a default for null',
    null,
    v.union([v.nullable(v.string(), 'a'), v.null()]),
    v.nullable(v.string(), 'a'),
  ],
])('a union is not exact if an option %s', (_, value, union, twin) => {
  expect(Object(probe(union, value)).value).not.toBe(value);
  expect(patternsOf(union).exact).toBeNull();
  expect(patternsOf(twin).exact).not.toBeNull();
});
