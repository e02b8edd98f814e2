/** Runs seeded writes and schema changes on a table in memory, and checks each against the stored rows. */

import { expect } from 'vitest';
import {
  emptyState,
  type MemoryProgram,
  memoryAccess,
} from '../../../node/authoring/memory-table/memory-access.ts';
import { typedClient } from '../../../node/client/typed/client.ts';
import { grains, spanQuery } from '../../../protocol/table/trie/view.ts';
import {
  collectionNames,
  defaults,
  drawn,
  generatedDefinition,
  planOf,
  type SchemaPlan,
  versionCount,
} from './generated.ts';
import type { Untyped } from './untyped.ts';

/** A row that a schema accepts. Some of its values are not normalized. */
function rowFor(plan: SchemaPlan, label: string): Untyped {
  const fields = plan.flatMap((field) => {
    const own = `${label}.${field.name}`;
    if (field.mode === 'absent' || (field.mode !== 'required' && drawn(own, 3) === 0)) return [];
    const isRough = drawn(`${own}?`, 3) === 0;
    if (!('fields' in field))
      return [[field.name, field.kind === 'number' ? (isRough ? 12.5 : 3) : isRough ? ' x' : 'y']];
    const items = ['0', '1'].map((at) => rowFor(field.fields, own + at));
    return [[field.name, field.kind === 'list' ? items : items[0]]];
  });
  return Object.fromEntries(fields);
}

/** The row with the defaults that it lacks. Counts the required fields that it lacks in `missing`. */
function filled(plan: SchemaPlan, row: Untyped, missing: string[]): Untyped {
  const result = { ...row };
  for (const field of plan.filter(({ mode }) => mode !== 'absent')) {
    const value = row[field.name];
    if (value === undefined && field.mode === 'required') missing.push(field.name);
    if (!('fields' in field)) {
      if (value === undefined && field.mode === 'default')
        result[field.name] = defaults[field.kind];
    } else if (value !== undefined)
      result[field.name] = Array.isArray(value)
        ? value.map((item) => filled(field.fields, item, missing))
        : filled(field.fields, value, missing);
  }
  return result;
}

const hasTransform = (plan: SchemaPlan): boolean =>
  plan.some((field) =>
    'fields' in field ? hasTransform(field.fields) : /normalized|scaled/.test(field.mode),
  );

function changed(row: Untyped): Untyped {
  const fields = Object.entries(row).map(([name, value]) => [
    name,
    Array.isArray(value) ? value.toReversed() : value,
  ]);
  return { ...Object.fromEntries(fields), count: row.count + 1 };
}

const actions = [
  'get',
  'list',
  'client',
  'update',
  'replace',
  'Change',
  'Mutate',
  'Skip',
  'reindex',
];

/** Returns what each step did, and the rows at the end. */
export async function runSchemaChanges(
  seed: number,
  programOf: (version: number) => Promise<MemoryProgram>,
  stepCount: number,
): Promise<{ readonly steps: string[]; readonly rows: object }> {
  const owner = new Uint8Array(32);
  const state = emptyState(owner, await programOf(0), 0);
  const rows = (): Record<string, Untyped> =>
    Object.fromEntries(
      state.view.pieces(spanQuery(grains.rows)).map(({ line }) => JSON.parse(line!)),
    );
  const steps: string[] = [];
  let version = 0;
  let table: Untyped;
  for (let step = 0; step < stepCount; step++) {
    const label = `${seed} ${step}`;
    if (step % 12 === 0) {
      version = drawn(`${label} version`, versionCount);
      state.program = await programOf(version);
      table = typedClient(generatedDefinition(seed, version), memoryAccess(state, owner));
    }
    const name = collectionNames[drawn(`${label} name`, collectionNames.length)]!;
    const plan = planOf(`${seed}.${name}`, version);
    const key = `${name}:one`;
    const input = { name, id: 'one' };
    const before = rows();
    const isNew = before[key] === undefined || drawn(`${label} new`, 8) === 0;
    const action = isNew ? 'put' : actions[drawn(`${label} action`, actions.length)]!;
    const call = async (): Promise<unknown> => {
      if (action === 'put')
        return table.put({ ...input, row: { ...rowFor(plan, label), count: 0 } });
      if (action === 'client') return (await table.$rows[name].get('one')).value;
      if (action === 'reindex') return table.$reindex({ collection: name });
      return /^[A-Z]/.test(action) ? table[name + action]() : table[action](input);
    };
    const outcome: Untyped = await call().then(
      (reply) => ({ reply }),
      (error) => ({ error }),
    );
    const missing: string[] = [];
    const typed = isNew ? null : filled(plan, before[key], missing);
    const context = `seed ${seed}, step ${step}: ${action} on ${JSON.stringify(before[key])}`;
    if (outcome.error !== undefined) {
      const { message } = outcome.error;
      expect(rows(), context).toEqual(before);
      const hasUnknownList = plan.some(
        (field) => field.mode === 'absent' && Array.isArray(before[key]?.[field.name]),
      );
      const mayFail = missing.length > 0 || hasTransform(plan) || hasUnknownList;
      expect(mayFail, `${context}: ${message}`).toBe(true);
      expect(message, context).toMatch(new RegExp(`${key}|schema of ${name} must accept its own`));
      steps.push(`${action} fails with ${outcome.error.code}`);
      continue;
    }
    const isStale = !isNew && JSON.stringify(typed) !== JSON.stringify(before[key]);
    steps.push(`${action}${isStale ? ' with defaults' : ''}`);
    if (isNew) continue;
    expect(missing, context).toEqual([]);
    if (/^(get|list|client)$/.test(action)) expect(outcome.reply, context).toEqual(typed);
    const isWrite = /update|replace|Change|Mutate/.test(action);
    expect(rows(), context).toEqual(isWrite ? { ...before, [key]: changed(typed) } : before);
  }
  return { steps, rows: rows() };
}
