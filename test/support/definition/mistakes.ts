/** A definition whose operations make the mistakes that must fail a call, and their correct twins. */

import { collection, defineData, defineTable } from 'anwansi/table';
import * as v from 'valibot';
import * as z from 'zod';
import type { Untyped } from './untyped.ts';

const data = defineData({
  rows: { totals: collection(v.number(), { all: {} }) },
  settings: v.object({}),
  events: { noted: { schema: v.number(), lifetimeMs: 1 } },
  refusals: ['declined'],
});
const isAllowed = async () => false;
const ignoring = (work: () => unknown) => {
  try {
    work();
  } catch {}
};
const surplus = { merge: true };

export const mistakes: Record<string, (context: Untyped) => unknown> = {
  'an async check': () => Boolean(isAllowed()),
  'an async callback': ({ db }) =>
    ['a'].forEach(async (id) => {
      db.totals.set(id, await db.totals.get(id));
      throw new Error('late');
    }),
  'a promise': () => void Promise.resolve().then(),
  'the clock': () => Date.now(),
  'a date without a time': () => new Date().toISOString(),
  'a hidden use of the clock': () => ignoring(Date.now),
  randomness: () => Math.random(),
  'a random id': () => crypto.randomUUID(),
  'a timer': () => void setTimeout(() => undefined),
  'a locale': () => (1.5).toLocaleString('de'),
  'get with options': ({ db }) => db.totals.get('a', surplus),
  'set with options': ({ db }) => db.totals.set('a', 1, surplus),
  'insert with options': ({ db }) => db.totals.insert('b', 1, surplus),
  'update with options': ({ db }) => db.totals.update('a', () => 1, surplus),
  'delete with options': ({ db }) => db.totals.delete('a', surplus),
  'list with more options': ({ db }) => db.totals.list('all', {}, surplus),
  'settings with options': ({ db }) => db.settings.set({}, surplus),
  'emit with options': ({ emit }) => emit('noted', 1, surplus),
  'refuse with options': ({ refuse }) => refuse('declined', 'text', surplus),
};

const correct = ({ db }: Untyped) => [
  ['a'].map(db.totals.get),
  new Date(0).getTime(),
  'a'.localeCompare('b') < 0,
  db.totals.set('b', 1, undefined) ?? null,
];

const echo = (schema: Untyped) => data.transaction(schema, (_, input) => ({ input }));
const NullableSize = z.number().nullable().default(20);

export default defineTable(data, {
  run: data.transaction(v.string(), (context, name) => {
    context.db.totals.set('a', 5);
    return (mistakes[name] ?? correct)(context);
  }),
  each: data.bulk({
    over: 'totals',
    allow: () => true,
    input: v.optional(v.nullable(v.string()), 'correct'),
    run: (context, name) => (name === 'correct' ? 6 : Number(mistakes[name!]!(context)) || 0),
  }),
  parse: echo(z.string().transform((text) => JSON.parse(text))),
  coerced: echo(z.coerce.number().default(20)),
  coercedOptional: echo(z.coerce.number().optional()),
  nullable: echo(NullableSize),
  valibotNullable: echo(v.optional(v.nullable(v.number()), 20)),
  size: data.query(NullableSize, (_, size) => size),
  signedCoerced: data.signed(z.coerce.number().default(20), (_, size) => size),
  signedNullable: data.signed(NullableSize, (_, size) => size),
});
