/**
 * Runs a range of mixed worlds outside the test runner, and prints one line of JSON for each 25 seeds.
 * With `upgrade`, it runs the worlds of `upgrade.ts`.
 *
 *     node test/simulation/mixed-campaign.ts FIRST COUNT [upgrade]
 */
import { failOnItemFaults } from '../support/ledger/item-faults.ts';
import { loadRuleset } from './certified.ts';
import { runMixedSeeds, smallPoolBuild } from './mixed.ts';
import { runUpgradeSeeds } from './upgrade.ts';

const chunk = 25;
const [first, count] = process.argv.slice(2).map(Number);
const kind = process.argv[4];
if (!Number.isInteger(first) || !Number.isInteger(count) || ![undefined, 'upgrade'].includes(kind))
  throw new Error('usage: node test/simulation/mixed-campaign.ts FIRST COUNT [upgrade]');

failOnItemFaults();
const build = kind === 'upgrade' ? await loadRuleset() : await smallPoolBuild();
const end = first! + count!;
for (let from = first!; from < end; from += chunk) {
  const before = process.cpuUsage();
  const seeds = Math.min(chunk, end - from);
  const { violations, counts } =
    'capacity' in build
      ? runMixedSeeds(from, seeds, build)
      : await runUpgradeSeeds(from, seeds, build);
  const { user, system } = process.cpuUsage(before);
  const cpuMs = Math.round((user + system) / 1_000);
  console.log(JSON.stringify({ from, seeds, cpuMs, violations, counts }));
  if (violations.length > 0) process.exitCode = 1;
}
