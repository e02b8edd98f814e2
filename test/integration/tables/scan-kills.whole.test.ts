// Goal: a coupon is paid once and in full, and a scheduled call runs once, if validators are killed in the middle
// of a scan while writers go on.
// Method: four real processes under rules 8. Kill -9 one seat during one scan, and all seats during another.
import { afterAll, expect, test } from 'vitest';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';
import { isin, openCouponTable } from '../../support/tables/coupon-table.ts';
import { until } from '../../support/until.ts';

let fleet: Fleet;
afterAll(() => fleet?.remove());

test('scans and scheduled calls survive kill -9', async () => {
  fleet = await startFleet(4);
  const shape = { name: 'bonds', holdings: 10_000 };
  const { table, fund, rings, check } = await openCouponTable(fleet.client(0), shape);
  const scanOf = async () => (await table.$tables.status(table.$address)).schedule?.scan;
  await fund();
  for (const [paid, seats] of [[3], [0, 1, 2, 3]].entries()) {
    const coupon = table.payCoupon({ isin, turns: 1_000 });
    await until('the scan runs', async () => (await scanOf())?.ended === false);
    const alarm = `after ${seats}`;
    // The scanned version is then no longer the head.
    await table.setAlarm({ name: alarm, atMs: Date.now() + 1_000, count: 2 });
    expect(await scanOf()).toMatchObject({ ended: false });
    await Promise.all(seats.map(fleet.kill));
    if (seats.length > 1) await Promise.all(seats.map(fleet.start));
    expect(await coupon).toBe(paid + 1);
    await until(
      'the calls have run',
      async () => (await table.$schedule.list()).calls.length === 0,
    );
    expect([await rings(alarm), (await table.$schedule.failures()).calls]).toEqual([2, []]);
    await check(paid + 1);
  }
  await table.$close();
});
