// Goal: under rules 8, with lying, slow and crashing seats, epochs and jumps of chain time, every finish has the
// totals of its version, every call runs exactly once, nothing is left waiting, and tokens are conserved.
// Method: seeded worlds of real replicas in virtual time. Each law has a planted fault that must violate it.

import { beforeAll, describe, expect, test } from 'vitest';
import { textOf, utf8 } from '../../protocol/bytes.ts';
import type { TransactCall } from '../../protocol/table/transact/message.ts';
import { rounds, seedsUpTo } from '../support/effort.ts';
import { scheduleLines, schedulingProgram } from '../support/tables/schedule-program.ts';
import { loadRuleset, type Ruleset } from './certified.ts';
import { type Actor, userAccounts } from './mixed-clients.ts';
import { calmSchedule, runSchedules, ScheduleWorld, scheduleCaseOf } from './schedules.ts';
import type { Plan } from './world.ts';

let machine: Ruleset;
/** Its scans take no escrow, and its leaders make no block for a due call. */
let twin: Ruleset;
beforeAll(async () => {
  machine = await loadRuleset();
  twin = await loadRuleset([
    { file: 'ledger/tables/scans.ts', text: 'ledger.credit(table, -escrow);', by: '' },
    { file: 'replica/propose.ts', text: 'if (!rules.ledger.features.schedule)', by: 'if (true)' },
  ]);
});

test('worlds with faulty seats, crashes, partitions, epochs and outages have no violation', () => {
  const total: Record<string, number> = {};
  for (const one of seedsUpTo(rounds(600, 11)).map(scheduleCaseOf)) {
    const { violations, counts } = runSchedules(one, machine);
    expect(violations, JSON.stringify({ ...one, balance: null })).toEqual([]);
    expect(counts.finishes).toBeGreaterThanOrEqual(2);
    for (const [name, count] of Object.entries(counts)) total[name] = (total[name] ?? 0) + count;
  }
  const duringScans = ['versionsInScan', 'epochsInScan', 'seatChangesInScan', 'jumpsInScan'];
  for (const name of ['wide', 'dissents', 'crashes', ...duringScans])
    expect(total[name], name).toBeGreaterThan(0);
});

describe('the laws catch', () => {
  test('lanes that run the same slices', () => {
    const one = { ...calmSchedule, holdings: 1_000 };
    const { violations } = runSchedules(one, machine, { duty: (duty) => ({ ...duty, lane: 0 }) });
    expect(violations[0]).toMatch(/^totals: /);
  });

  test('the false totals of two liars among four seats', () => {
    const one = { ...calmSchedule, faulty: ['lying', 'lying'] } as const;
    const { violations } = runSchedules(one, machine, { ignoresClaims: true });
    expect(violations[0]).toMatch(/^totals: .*forged/);
  });

  test.each([
    ['a call', 'count', '_schedule/0'],
    ['a finish', 'sum', '_scans/0'],
  ])('%s whose row stays', (_, repeatedKey, row) => {
    const program: TransactCall = (input, fuel, read) => {
      const { key, message } = JSON.parse(textOf(input));
      const reply = schedulingProgram(input, fuel, read);
      if (reply.kind !== 'ok' || key !== repeatedKey || message.rows) return reply;
      const write = `=${JSON.stringify([row, { key, message: { name: message.name }, ranges: [] }])}`;
      return { ...reply, value: utf8(textOf(reply.value).replace('@\n', `@\n${write}\n`)) };
    };
    expect(runSchedules(calmSchedule, machine, { program }).violations[0]).toMatch(/^once: /);
  });

  test('work that waits for tokens', () => {
    const { violations } = runSchedules({ ...calmSchedule, balance: 1n }, machine);
    expect(violations).toEqual([expect.stringMatching(/^waiting: /)]);
  });

  test('a scan that nobody pays for', () => {
    expect(runSchedules(calmSchedule, twin).violations[0]).toMatch(/^SIM7 conservation: /);
  });
});

describe('on an idle network', () => {
  const writer = userAccounts[2];
  /** That of a large network. A shorter one would hide a missing block. */
  const withLongHeartbeat = (plan: Plan): Plan => {
    const parameters = { ...plan.genesis!.parameters!, heartbeatMs: 2_800 };
    return { ...plan, genesis: { ...plan.genesis, parameters } };
  };

  function begin(ruleset: Ruleset): ScheduleWorld {
    const one = { ...calmSchedule, scanMs: 600_000 };
    const table = new ScheduleWorld(one, ruleset, { plan: withLongHeartbeat });
    expect(table.run([table.create()])).toBe(true);
    return table;
  }

  /** The longest time until a call's version is final, for due times all over a heartbeat. */
  function latestMs(table: ScheduleWorld, prefix: string): number {
    const { world, laws } = table;
    const delays = seedsUpTo(6).map((at) => {
      const name = `${prefix}${at}`;
      const atMs = world.now + 1_000 + 470 * at;
      laws.expectRuns(name, 1, atMs);
      const call = function* (): Actor {
        yield* table.write(writer, scheduleLines.schedule(atMs, { name }));
        while (!laws.rows.has(`ran:${name}`)) yield;
      };
      expect([table.run([call()]), world.checker.violations]).toEqual([true, []]);
      return world.now - atMs;
    });
    return Math.max(...delays);
  }

  test('a due call runs within a second, also beside a scan', () => {
    const table = begin(machine);
    expect(latestMs(table, 'idle')).toBeLessThan(1_000);
    table.run([table.write(writer, scheduleLines.scan('long'))]);
    expect(latestMs(table, 'beside')).toBeLessThan(1_000);
    expect(table.laws.isScanning).toBe(true);
  });

  test('twin: it does not if leaders wait for the heartbeat', () => {
    expect(latestMs(begin(twin), 'idle')).toBeGreaterThan(1_000);
  });
});
