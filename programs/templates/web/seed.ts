/** Adds the first rows. `npm run dev` runs this script once, after it has created the table. */
import { createClient, devAccount, openTable } from 'anwansi/client';
import definition from './source/program.ts';

const wallet = await openTable(definition, {
  node: createClient({ url: process.env.ANWANSI_API! }),
  table: process.env.ANWANSI_TABLE!,
  trust: 'dev',
  keys: devAccount(0),
});
await Promise.all([
  wallet.addShop({ id: 'cafe', name: 'Café' }),
  wallet.addShop({ id: 'bookshop', name: 'Bookshop' }),
]);
await wallet.$close();
