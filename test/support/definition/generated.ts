/** Seeded schemas in Valibot and Zod, in several versions of one definition. A program can import this file. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';
import * as z from 'zod';
import type { Untyped } from './untyped.ts';

/** `normalized` has a transform that accepts its own output, and `scaled` one that changes it again. */
const modes = ['absent', 'required', 'optional', 'default', 'normalized', 'scaled'] as const;
type FieldMode = (typeof modes)[number];
type FieldPlan = { readonly name: string; readonly mode: FieldMode } & (
  | { readonly kind: 'number' | 'string' }
  | { readonly kind: 'object' | 'list'; readonly fields: readonly FieldPlan[] }
);
export type SchemaPlan = readonly FieldPlan[];

export const versionCount = 3;
export const collectionNames = ['valibot0', 'zod0', 'valibot1', 'zod1', 'valibot2', 'zod2'];
export const defaults = { number: 7, string: 'seven' };

/** A whole number below `count`, which depends only on the label. */
export function drawn(label: string, count: number): number {
  let hash = 0;
  for (const letter of label)
    hash = Math.imul(hash ^ (hash >>> 15) ^ letter.charCodeAt(0), 0x2c1b3c6d);
  return ((hash ^ (hash >>> 15)) >>> 0) % count;
}

/** A field keeps its kind in all versions, and changes its mode. */
export function planOf(label: string, version: number, depth = 0): SchemaPlan {
  return ['a', 'b', 'c'].slice(depth).map((name): FieldPlan => {
    const own = `${label}.${name}`;
    const kind = (['number', 'string', 'object', 'list'] as const)[drawn(own, depth < 1 ? 4 : 2)]!;
    const isLeaf = kind === 'number' || kind === 'string';
    // The modes that fail calls are rarer, so that most calls still run.
    const choices: FieldMode[] = isLeaf
      ? [...modes, 'absent', 'optional', 'optional', 'default', 'default', 'default']
      : ['absent', 'optional', 'optional', 'required'];
    const mode = choices[drawn(`${own}@${version}`, choices.length)]!;
    return isLeaf ? { name, kind, mode } : { name, kind, mode, fields: planOf(own, version, 1) };
  });
}

const present = (plan: SchemaPlan) => plan.filter(({ mode }) => mode !== 'absent');
const scale = (value: Untyped) => (typeof value === 'number' ? value * 100 : `${value}!`);

function valibotFields(plan: SchemaPlan): v.ObjectEntries {
  const schemaOf = (field: FieldPlan): Untyped => {
    if ('fields' in field) {
      const object = v.object(valibotFields(field.fields));
      const whole = field.kind === 'list' ? v.array(object) : object;
      return field.mode === 'optional' ? v.optional(whole) : whole;
    }
    const base: Untyped = field.kind === 'number' ? v.number() : v.string();
    if (field.mode === 'required') return base;
    if (field.mode === 'optional') return v.optional(base);
    if (field.mode === 'default') return v.optional(base, defaults[field.kind]);
    const normalize: Untyped = field.kind === 'number' ? v.transform(Math.round) : v.trim();
    const piped: Untyped = v.pipe(base, field.mode === 'scaled' ? v.transform(scale) : normalize);
    return v.optional(piped);
  };
  return Object.fromEntries(present(plan).map((field) => [field.name, schemaOf(field)]));
}

function zodFields(plan: SchemaPlan): z.ZodRawShape {
  const schemaOf = (field: FieldPlan): Untyped => {
    if ('fields' in field) {
      const object = z.object(zodFields(field.fields));
      const whole = field.kind === 'list' ? z.array(object) : object;
      return field.mode === 'optional' ? whole.optional() : whole;
    }
    const base: Untyped = field.kind === 'number' ? z.number() : z.string();
    if (field.mode === 'required') return base;
    if (field.mode === 'optional') return base.optional();
    if (field.mode === 'default') return base.default(defaults[field.kind]);
    if (field.mode === 'scaled') return base.transform(scale).optional();
    return (field.kind === 'number' ? base.transform(Math.round) : base.trim()).optional();
  };
  return Object.fromEntries(present(plan).map((field) => [field.name, schemaOf(field)]));
}

/** Every operation but `put` changes only `count`, and the order of a row's lists. */
export function generatedDefinition(seed: number, version: number) {
  const schemaOf = (name: string): Untyped => {
    const plan = planOf(`${seed}.${name}`, version);
    return name.startsWith('zod')
      ? z.object({ ...zodFields(plan), count: z.number() })
      : v.object({ ...valibotFields(plan), count: v.number() });
  };
  const rows = collectionNames.map((name) => [name, collection(schemaOf(name), { all: {} })]);
  const data: Untyped = defineData({ rows: Object.fromEntries(rows) });
  const reversed = (value: unknown) => (Array.isArray(value) ? value.toReversed() : value);
  const changed = (row: Untyped) => ({
    ...Object.fromEntries(Object.entries(row).map(([name, value]) => [name, reversed(value)])),
    count: row.count + 1,
  });
  const bulk = (over: string, run: (row: Untyped) => unknown) =>
    data.bulk({ over, allow: () => true, run: ({ row }: Untyped) => run(row) });
  const onRow = (run: (rows: Untyped, input: Untyped) => unknown) =>
    data.transaction(v.any(), ({ db }: Untyped, input: Untyped) => run(db[input.name], input));
  return defineTable(data, {
    put: onRow((rows, { id, row }) => rows.set(id, row)),
    get: onRow((rows, { id }) => rows.get(id)),
    list: onRow(
      (rows, { id }) => rows.list('all').rows.find((one: Untyped) => one.id === id).value,
    ),
    update: onRow((rows, { id }) => void rows.update(id, changed)),
    replace: onRow((rows, { id }) => rows.set(id, changed(rows.get(id)))),
    ...Object.fromEntries(
      collectionNames.flatMap((name) => [
        [`${name}Change`, bulk(name, changed)],
        [`${name}Mutate`, bulk(name, (row) => Object.assign(row, changed(row)))],
        [`${name}Skip`, bulk(name, (row) => row)],
      ]),
    ),
  });
}
