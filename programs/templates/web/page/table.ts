/** The typed client of the table. It has no account, so it can only read and sign. */
import { createClient, openTable } from 'anwansi/client';
import type { Network } from '../server/network.ts';
import definition from '../source/program.ts';

/** Set by vite.config.ts. */
declare const NETWORK: Network;

export const table = await openTable(definition, {
  node: createClient({ url: NETWORK.url }),
  table: NETWORK.table,
  trust: NETWORK.trust,
});
