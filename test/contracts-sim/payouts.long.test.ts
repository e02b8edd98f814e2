// Goal: the example that `npm run contracts` runs pays a claim, and pays it only once.
// Method: run it with three recipients, and read what it prints.
import { expect, test } from 'vitest';
import { runPayouts } from '../../contracts-sim/simulation/payouts.ts';

test('the simulation runs from the query to a claim', async () => {
  const lines: string[] = [];
  await runPayouts(3, (line) => lines.push(line));
  expect(lines.join('\n')).toMatch(
    /with 0.0006 ether.*claim +[\d,]+ gas.*has 0.000[123] ether.*AlreadyPaid/s,
  );
});
