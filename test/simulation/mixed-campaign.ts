/**
 * Runs a range of mixed worlds outside the test runner, and prints one line of JSON for each 100 seeds.
 *
 *     node test/simulation/mixed-campaign.ts FIRST COUNT
 */
import { failOnItemFaults } from '../support/ledger/item-faults.ts';
import { runMixedSeeds, smallPoolBuild } from './mixed.ts';

const chunk = 100;
const [first, count] = process.argv.slice(2).map(Number);
if (!Number.isInteger(first) || !Number.isInteger(count))
  throw new Error('usage: node test/simulation/mixed-campaign.ts FIRST COUNT');

failOnItemFaults();
const build = await smallPoolBuild();
const end = first! + count!;
for (let from = first!; from < end; from += chunk) {
  const before = process.cpuUsage();
  const seeds = Math.min(chunk, end - from);
  const { violations, counts } = runMixedSeeds(from, seeds, build);
  const { user, system } = process.cpuUsage(before);
  const cpuMs = Math.round((user + system) / 1_000);
  console.log(JSON.stringify({ from, seeds, cpuMs, violations, counts }));
  if (violations.length > 0) process.exitCode = 1;
}
