/** Seeded schemas near the border of what has a pattern, and values near theirs. A program can import this file. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';
import * as z from 'zod';
import { drawn } from './generated.ts';
import type { Untyped } from './untyped.ts';

/** Creates one schema in either library, and draws a value that it probably accepts. */
type SampledSchema = {
  readonly valibot: () => Untyped;
  readonly zod: () => Untyped;
  readonly sample: (label: string) => unknown;
};

const schemaCount = 20;
const pick = <T>(label: string, choices: readonly T[]): T => choices[drawn(label, choices.length)]!;
const texts = ['', 'a', 'ab', ' b', 'abc', 'abcd', 'é', '\u{1f600}', '\u{1f600}\u{1f600}', '"\n'];
const numbers = [-1, 0, 1, 1.5, 2, 3, 4, 2 ** 31, 2 ** 53 - 1];
const strays = [null, true, 1, 'a', [], {}];

const leaves: [valibot: () => unknown, zod: () => unknown, values: readonly unknown[]][] = [
  [v.string, z.string, texts],
  [
    () => v.pipe(v.pipe(v.string(), v.minLength(2)), v.maxLength(3)),
    () => z.string().min(2).max(3),
    texts,
  ],
  [() => v.pipe(v.string(), v.length(2)), () => z.string().length(2), texts],
  [
    () => v.pipe(v.string(), v.nonEmpty(), v.brand('a')),
    () => z.string().nonempty().brand(),
    texts,
  ],
  [() => v.pipe(v.string(), v.trim()), () => z.string().trim(), texts],
  [() => v.pipe(v.string(), v.regex(/^a/)), z.email, texts],
  [() => v.pipe(v.string(), v.minValue('ab')), z.coerce.string, texts],
  [v.number, z.number, numbers],
  [
    () => v.pipe(v.number(), v.integer(), v.minValue(0), v.maxValue(3)),
    () => z.int().min(0).max(3),
    numbers,
  ],
  [
    () => v.pipe(v.number(), v.gtValue(0), v.ltValue(3)),
    () => z.number().positive().lt(3),
    numbers,
  ],
  [() => v.pipe(v.number(), v.multipleOf(2)), z.int32, numbers],
  [v.boolean, z.boolean, [true, false]],
  [() => v.picklist(['a', 'é', '\u{1f600}']), () => z.enum(['a', 'é', '\u{1f600}']), texts],
  [() => v.literal(1.5), () => z.literal([1.5, null]), [1.5, 1.5, 1, null]],
];
const objects: Untyped[][] = [
  [v.object, z.object],
  [v.strictObject, z.strictObject],
  [v.looseObject, z.looseObject],
];
const wrappers: ((inner: Untyped, given: Untyped) => unknown)[][] = [
  [(inner) => v.optional(inner), (inner) => inner.optional()],
  [(inner) => v.nullable(inner), (inner) => inner.nullable()],
  [(inner) => v.nullish(inner), (inner) => inner.nullish()],
  [(inner, given) => v.optional(inner, given), (inner, given) => inner.default(given)],
  [(inner, given) => v.nullable(inner, given), (inner, given) => inner.default(given).optional()],
  [(inner, given) => v.fallback(v.optional(inner), given), (inner) => inner.optional().nullable()],
];

function objectAt(label: string, depth: number): SampledSchema {
  const names = pick(label + 'names', ['ba', 'céa', 'a', 'ba', 'ca', 'b1']);
  const fields = [...names].map((name) => [name, schemaAt(label + name, depth + 1)] as const);
  const of = (library: 'valibot' | 'zod') =>
    Object.fromEntries(fields.map(([name, one]) => [name, one[library]()]));
  const [valibot, zod] = pick(label + 'kind', objects);
  return {
    valibot: () => valibot(of('valibot')),
    zod: () => zod(of('zod')),
    sample: (at) => ({
      ...Object.fromEntries(fields.map(([name, one]) => [name, sampleOf(one, at + name)])),
      other: drawn(at + 'other', 8) === 0 ? 1 : undefined,
    }),
  };
}

function schemaAt(label: string, depth: number): SampledSchema {
  const kinds = ['leaf', 'leaf', 'leaf', 'object', 'array', 'union', 'wrapper', 'wrapper'];
  const kind = depth > 2 ? 'leaf' : pick(label, kinds);
  if (kind === 'object') return objectAt(label, depth);
  if (kind === 'leaf') {
    const [valibot, zod, values] = pick(label + 'leaf', leaves);
    return { valibot, zod, sample: (at) => pick(at, values) };
  }
  const inner = schemaAt(label + 'inner', depth + 1);
  if (kind === 'array')
    return {
      valibot: () => v.pipe(v.array(inner.valibot()), v.maxLength(2)),
      zod: () => z.array(inner.zod()).max(2),
      sample: (at) =>
        Array.from({ length: drawn(at, 4) }, (_, n) => sampleOf(inner, at + n) ?? null),
    };
  if (kind === 'union') {
    const other = schemaAt(label + 'other', depth + 1);
    return {
      valibot: () => v.union([inner.valibot(), other.valibot()]),
      zod: () => z.union([inner.zod(), other.zod()]),
      sample: (at) => pick(at + 'side', [inner, other]).sample(at),
    };
  }
  const given = inner.sample(label) ?? 'a';
  const [valibot, zod] = pick(label + 'wrapper', wrappers);
  return {
    valibot: () => valibot!(inner.valibot(), given),
    zod: () => zod!(inner.zod(), given),
    sample: (at) => pick(at + 'absence', [undefined, null, inner.sample(at), inner.sample(at)]),
  };
}

function sampleOf({ sample }: SampledSchema, label: string): unknown {
  return drawn(label + 'stray', 16) === 0 ? pick(label, strays) : sample(label);
}

export const sampledSchemas = (seed: number): SampledSchema[] =>
  Array.from({ length: schemaCount }, (_, at) => objectAt(`${seed}.${at}`, 0));

/** What an operation can make of a value, although JSON cannot express it. */
export const twists: Readonly<Record<string, (row: Untyped) => unknown>> = {
  none: (row) => row,
  frozen: Object.freeze,
  inherited: (row) => Object.create(row),
  undefinedField: (row) => ({ ...row, a: undefined }),
  notANumber: (row) => ({ ...row, a: Number.NaN }),
  negativeZero: (row) => ({ ...row, a: -0 }),
  hole: (row) => ({ ...row, a: new Array(1) }),
  getter: (row) => Object.defineProperty({ ...row }, 'a', { get: () => row.a, enumerable: true }),
  hidden: (row) => Object.defineProperty(row, 'a', { enumerable: false }),
  deleted: (row) => Reflect.deleteProperty(row, 'a') && row,
};

/** Replies are JSON text, so that they show the order of fields. Without a library, rows have no type. */
export function simpleDefinition(seed: number, library: 'valibot' | 'zod' | null) {
  const schemas = sampledSchemas(seed).map((one) => (library === null ? v.any() : one[library]()));
  const rows = Object.fromEntries(schemas.map((schema, at) => [`rows${at}`, collection(schema)]));
  const data: Untyped = defineData({ rows });
  const onRows = (run: (rows: Untyped, input: Untyped) => unknown) =>
    data.transaction(v.any(), ({ db }: Untyped, input: Untyped) =>
      JSON.stringify(run(db[`rows${input.at}`], input)),
    );
  const echo = (_: unknown, input: unknown) => JSON.stringify(input);
  return defineTable(data, {
    get: onRows((own, { id }) => own.getMany([id, 'none'])),
    insert: onRows((own, { id, row }) => [own.insert(id, row), own.get(id)]),
    update: onRows((own, { id, row, twist }) => {
      const given = twists[twist]!(row);
      const stored = own.update(id, () => given);
      return [stored, stored === given, own.get(id)];
    }),
    ...Object.fromEntries(
      schemas.map((schema, at) => [`echo${at}`, data.transaction(schema, echo)]),
    ),
  });
}
