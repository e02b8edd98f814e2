/** Issues a bond with a coupon each minute. `npm run dev` runs this script once, after it has created the table. */
import { createClient, devAccount, openTable } from 'anwansi/client';
import definition from './source/program.ts';

const house = await openTable(definition, {
  node: createClient({ url: process.env.ANWANSI_API! }),
  table: process.env.ANWANSI_TABLE!,
  trust: 'dev',
  keys: devAccount(0),
});
await house.found(house.$writer!);
await house.admit({ key: house.$writer!, bank: 'north' });
await house.addIssuer({ id: 'acme', agent: 'north' });
await house.fund({ account: 'acme', amount: 10n ** 12n });
const datesMs = [1, 2, 3, 4, 5].map((minutes) => Date.now() + minutes * 60_000);
const terms = { issuer: 'acme', face: 100_000n, couponBps: 250, datesMs };
await house.issue({ isin: 'B1', account: 'north.0', units: 1_000, ...terms });
await house.$close();
