/** The scan of `anwansi demo`, which adds up the accounts of a bank. */
import { collection, defineData, defineTable } from 'anwansi/table';
import * as z from 'zod/mini';

const data = defineData({
  rows: { accounts: collection(z.number(), {}, { idParts: ['string', 'string'] }) },
});

export default defineTable(data, {
  deposits: data.scan(z.string(), {
    allow: ({ isOwner }) => isOwner,
    over: (bank) => ({ rows: 'accounts', prefix: [bank] }),
    map: ({ row, total }) => total.add('cents', row),
    finish: (_, { totals }) => Number(totals.get('cents') ?? 0n),
  }),
});
