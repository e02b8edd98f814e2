/** Adds the first rows. `npm run dev` runs this script once, after it has created the table. */
import { createClient, devAccount, openTable } from 'anwansi/client';
import definition from './source/program.ts';

const shop = await openTable(definition, {
  node: createClient({ url: process.env.ANWANSI_API! }),
  table: process.env.ANWANSI_TABLE!,
  trust: 'dev',
  keys: devAccount(0),
});
await shop.setSettings({ percent: 10 });
await shop.open({ name: 'ama', branch: 'north', cents: 100 });
await shop.open({ name: 'jonas', branch: 'north', cents: 0 });
await shop.$close();
