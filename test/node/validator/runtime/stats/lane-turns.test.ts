// Goal: under rules 7, a seat that never works or that lies is reported, and one that loses some races is not.
// Method: a table on a bare ledger with scripted seats, read through the doctor's findings, the log and the
// metrics. The seats' roles are the oracle.
import { Registry } from '@prometheus-io/client';
import { expect, test } from 'vitest';
import { describeLanes } from '../../../../../node/validator/api/lane-metrics.ts';
import { differingMs, laneFindings } from '../../../../../node/validator/operator/lane-findings.ts';
import { laneLines, openLog } from '../../../../../node/validator/operator/log.ts';
import { dutyChanges } from '../../../../../node/validator/runtime/stats/duty-history.ts';
import {
  createTurnCounter,
  strikeCountMin,
  strikePauseMs,
} from '../../../../../node/validator/runtime/stats/lane-turns.ts';
import {
  bookOf,
  endedIn,
  everyHeight,
  rowsOf,
  runOf,
} from '../../../../support/nodes/duty-oracle.ts';
import { TableWorld } from '../../../../support/tables/world.ts';

/** Every seat is among the first of about half of these lanes. */
const writeCount = 4 * strikeCountMin;

function scene(version = 7) {
  const world = new TableWorld(4, 1, { version });
  const table = world.create({ separator: '/' });
  /** Sends writes one after another, each after a pause. */
  const write = (count: number, pauseMs: number, before = (_at: number): void => {}): void => {
    for (let at = 0; at < count; at++) {
      before(at);
      const untilMs = world.tip.header.timeMs + pauseMs;
      while (world.tip.header.timeMs < untilMs)
        world.block([], { stepMs: world.genesis.parameters.stepMaxMs });
      world.step([0, world.order(table, [['a', 'x']], { fuelMax: 2n ** 20n, entry: 'transact' })]);
      world.settle(table);
    }
  };
  /** A node that applies the chain so far, in ranges that end at the given heights. */
  const nodeOf = (seat: number | null, heights = everyHeight(runOf(world))) => {
    const run = runOf(world);
    const { seats } = run.rules;
    const counter = createTurnCounter(run.rules, seat === null ? null : seats[seat]!.publicKey);
    for (const [at, to] of heights.entries()) {
      const from = heights[at - 1] ?? 0;
      const before = run.chains[from]!;
      const chain = run.chains[to]!;
      counter.count({ before, chain, ended: endedIn(run, from, to) });
    }
    return { seat, turns: () => counter.view(seats), counter };
  };
  const checks = (seat: number | null, laterMs = 0): string[] =>
    laneFindings(nodeOf(seat), world.tip.header.timeMs + laterMs).map(({ name }) => name);
  return { world, write, nodeOf, checks };
}

async function metricsOf(node: Parameters<typeof describeLanes>[0]): Promise<string[]> {
  const registry = new Registry();
  describeLanes(node, registry);
  await registry.metrics();
  return (await registry.metrics()).split('\n').filter((line) => line.startsWith('anwansi'));
}

test('a silent seat and a liar are told apart, until they recover', async () => {
  const { world, write, nodeOf, checks } = scene();
  world.roles.set(2, 'silent').set(3, 'lie');
  write(writeCount, strikePauseMs);
  expect([0, 2, 3, null].map((seat) => checks(seat))).toEqual([
    ['other votes', 'other results'],
    ['own votes', 'other results'],
    ['own results', 'other votes'],
    ['other votes', 'other results'],
  ]);
  const node = nodeOf(0);
  expect(laneFindings(node, world.tip.header.timeMs).map(({ cause }) => cause)).toEqual([
    expect.stringMatching(/^Certificates always pass over seat 2\. /),
    expect.stringMatching(`^Certificates have outvoted seat 3\\. .* in ${writeCount} lanes`),
  ]);
  expect(nodeOf(0, [world.tip.header.height]).turns()).toEqual(node.turns());

  const passedOver = node.turns().seats[2]!.missed;
  expect(await metricsOf(nodeOf(2))).toEqual([
    'anwansi_lane_turns_total{seat="own",outcome="agreed"} 0',
    `anwansi_lane_turns_total{seat="own",outcome="passed_over"} ${passedOver}`,
    'anwansi_lane_turns_total{seat="own",outcome="outvoted"} 0',
    `anwansi_lane_turns_total{seat="other",outcome="agreed"} ${2 * writeCount}`,
    'anwansi_lane_turns_total{seat="other",outcome="passed_over"} 0',
    `anwansi_lane_turns_total{seat="other",outcome="outvoted"} ${writeCount}`,
    'anwansi_validators_passed_over{seat="own"} 1',
    'anwansi_validators_passed_over{seat="other"} 0',
    'anwansi_results_differing_total 0',
  ]);
  expect(await metricsOf(node)).toContain('anwansi_validators_passed_over{seat="other"} 1');

  const run = runOf(world);
  const rows = await rowsOf(await bookOf(run, everyHeight(run), dutyChanges));
  expect(new Set(rows.map(({ seat, state }) => `${seat} ${state}`))).toEqual(
    new Set(['0 counted', '1 counted', '2 late', '3 dissenting']),
  );
  expect(rows.filter(({ seat }) => seat === 2)).toHaveLength(passedOver);

  // Time does not clear a seat that has not voted, because a network may be idle for long.
  expect(checks(0, differingMs + 1)).toEqual(['other votes']);
  world.roles.clear();
  write(strikeCountMin, 0);
  expect([checks(0), checks(0, differingMs + 1)]).toEqual([['other results'], []]);
});

test('a seat that loses most races, or all of them for a moment, causes no warning', () => {
  const { world, write, nodeOf, checks } = scene();
  write(2 * writeCount, strikePauseMs, (at) => {
    if (at % 3 === 0) world.roles.clear();
    else world.roles.set(2, 'silent');
  });
  expect(nodeOf(0).turns().seats[2]!.counts.passed_over).toBeGreaterThanOrEqual(strikeCountMin);
  expect(checks(0)).toEqual([]);
  world.roles.set(1, 'silent').delete(2);
  write(writeCount, 0);
  expect(nodeOf(0).turns().seats[1]!.missed).toBeGreaterThanOrEqual(strikeCountMin);
  expect(checks(0)).toEqual([]);
});

test('hidden lanes are not counted', () => {
  const { world, write, checks } = scene(6);
  world.roles.set(3, 'lie');
  write(4, 0);
  expect(checks(0)).toEqual([]);
});

test('a differing result that no certificate shows is reported, and logged once', async () => {
  const node = scene().nodeOf(0);
  const lines: { level: string; check: string }[] = [];
  const poll = laneLines(openLog('info', { write: (text) => lines.push(JSON.parse(text)) }), node);
  poll();
  for (const timeMs of [Date.now(), Date.now(), 0]) {
    node.counter.noteDiffering('ab', timeMs);
    poll();
  }
  expect(lines.map(({ level, check }) => `${level} ${check}`)).toEqual([
    'warn own results',
    'info own results',
  ]);
  expect(await metricsOf(node)).toContain('anwansi_results_differing_total 3');
});
