// Goal: tables, machines, joins and a change of rules work together under faults and with full pools.
// Method: seeded worlds of real replicas, compared with sequential models. Each invariant has a planted
// bug that must violate it.

import { beforeAll, describe, expect, test } from 'vitest';
import { machineStore } from '../../protocol/ledger/machines/store.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import type { Duty } from '../../protocol/replica/effect.ts';
import { pooledTransactionCountMax } from '../../protocol/replica/transaction-pool.ts';
import { isLong, rounds } from '../support/effort.ts';
import { realMachine } from './machine.ts';
import {
  type Build,
  type MixedCase,
  mixedCaseOf,
  runMixed,
  runMixedSeeds,
  smallPoolBuild,
} from './mixed.ts';
import { loadMachine } from './mutant.ts';

let build: Build;
beforeAll(async () => {
  build = await smallPoolBuild();
});

test('mixed worlds have no violation', () => {
  const worlds = rounds(2_000, 10);
  const { violations, counts } = runMixedSeeds(0, worlds, build);
  expect(violations).toEqual([]);
  // Owners seal a table in every seventh world, starting with the first.
  expect(counts).toMatchObject({ worlds, switches: worlds, seals: Math.ceil(worlds / 7) });
  const minimumsIn40Worlds = {
    seatChanges: 40,
    messages: 60,
    groupedOrders: 120,
    certificates: 40,
    'batches done': 36,
    'batches TABLE_SENT_REFUSED': 1,
    jobs: 6,
    expulsions: 2,
    crashes: 12,
    partitions: 4,
    lies: 20,
    convictions: 2,
    rebids: 20,
    paidIntoFullPool: 80,
    freeIntoFullPool: 80,
  };
  for (const [name, minimum] of Object.entries(minimumsIn40Worlds))
    expect(counts[name], name).toBeGreaterThanOrEqual((minimum * worlds) / 40);
  expect(counts['batches TABLE_NOT_STORED']).toBeUndefined();
});

test.runIf(isLong)('a world of unmodified replicas with full-size pools has no violation', () => {
  const one = { ...mixedCaseOf(1), role: 'lying', crashes: true } as const;
  const real = { machine: realMachine, capacity: pooledTransactionCountMax };
  const { violations, counts } = runMixed(one, real);
  expect(violations).toEqual([]);
  expect(counts['batches done']).toBeGreaterThan(1);
  expect(counts.paidIntoFullPool).toBeGreaterThan(0);
  expect(counts.freeIntoFullPool).toBeGreaterThan(0);
});

describe('planted bugs are caught', () => {
  const calm: MixedCase = {
    seed: 1,
    version: 3,
    target: 6,
    weather: 'calm',
    role: 'none',
    crashes: false,
    partition: false,
    isLarge: false,
    hasDecisions: true,
  };

  test('without a planted bug, the same world has no violation and is reproducible', () => {
    const outcome = runMixed(calm, build);
    expect(outcome.violations).toEqual([]);
    expect(runMixed(calm, build)).toEqual(outcome);
  });

  test.each([
    ['step', /^rows: batch \d+ has another result/],
    ['group', /^rows: (group|batch) \d+ has another result/],
    ['turn', /^messages: /],
  ])('all seats lie in each task of kind %s', (kind, pattern) => {
    const isOfKind = ({ task, job }: Duty): boolean =>
      machineStore(new StateCursor(task!.map)).task(job).get()!.kind === kind;
    expect(runMixed(calm, build, isOfKind).violations[0]).toMatch(pattern);
  });

  test.each([
    {
      bug: "a token of a table's deposit disappears",
      file: 'ledger/tables/tables.ts',
      text: 'ledger.credit(owner, -due);',
      by: 'ledger.credit(owner, -due - 1n);',
      pattern: /^tokens: -1 /,
    },
    {
      bug: 'a batch gets its budget for free',
      file: 'ledger/tables/tables.ts',
      text: 'ledger.credit(writer, -(fee + request.budget));',
      by: 'ledger.credit(writer, -fee);',
      pattern: /^tokens: 1000000 /,
    },
    {
      bug: 'an order pays nothing for its work',
      file: 'ledger/tables/order-outcomes.ts',
      text: 'budget - work - deposit',
      by: 'budget - deposit',
      pattern: /^tokens: /,
    },
    {
      bug: 'the head moves before the pages are stored',
      file: 'ledger/tables/storing.ts',
      text: 'store.run(table).set({ ...run, stage });',
      by: 'store.run(table).set({ ...run, stage }); store.head(table).set({ ...head, root: size.root });',
      pattern: /^rows: the head/,
    },
    {
      bug: 'a transaction does not use up its nonce',
      file: 'ledger/accounts/transactions.ts',
      text: 'cursor.useNonce(account, nonce, latestMs);',
      by: '',
      pattern: /^nonces: /,
    },
    {
      bug: 'one owner can seal a shared table',
      file: 'ledger/tables/owners.ts',
      text: 'pending.length >= threshold',
      by: 'pending.length >= 1',
      pattern: /^owners: /,
    },
    {
      bug: 'two votes pass a motion',
      file: 'ledger/epochs/motions.ts',
      text: '>= quorum(cursor.members().length)',
      by: '>= 2',
      pattern: /^motions: /,
    },
    {
      bug: 'a new table is refused',
      file: 'ledger/tables/tables.ts',
      text: 'ledger.cursor.tokens(owner) < due',
      by: 'true',
      pattern: /^users: /,
    },
  ])('$bug', async ({ pattern, ...cut }) => {
    const { violations } = runMixed(calm, { machine: await loadMachine([cut]), capacity: 0 });
    expect(violations).toContainEqual(expect.stringMatching(pattern));
  });

  test.each([
    {
      bug: 'a full pool evicts nothing',
      text: 'const displaced = lowestBelow(pool, rankOfNew(trial, account));',
      by: 'const displaced = null;',
      pattern: /^progress: /,
    },
    {
      bug: 'confirmations have no reserved room',
      text: 'stored: 512',
      by: 'stored: 0',
      pattern: /^reserved: /,
    },
  ])('$bug', async ({ pattern, text, by }) => {
    const twin = await smallPoolBuild([{ file: 'replica/transaction-pool.ts', text, by }]);
    expect(runMixed(calm, twin).violations[0]).toMatch(pattern);
  });
});

test('a world runs to its end although its first node crashes while it boots', () => {
  expect(runMixedSeeds(35_033, 1, build)).toMatchObject({ violations: [], counts: { worlds: 1 } });
});
