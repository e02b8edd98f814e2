/** Makes payments with ids through the definition of the template `table`, and checks every balance. */
import { randomUUID } from 'node:crypto';
import { join } from 'node:path';
import template from '../../programs/templates/table/source/program.ts';
import { createDefinitionTable, type DefinitionSite } from './definition-site.ts';
import { openingCents, partiesOf } from './writer-tables.ts';

export const paymentFlight = 4_096;
const accountCount = 10_000;
export const templateFolder = 'programs/templates/table/source';
const branchCount = 100;

/** A table under load. `call` makes the next call, and `check` checks all rows and closes the table. */
export type Workload = {
  readonly call: () => Promise<unknown>;
  readonly check: () => Promise<void>;
};

/** The accounts of the template, and the balances that they must have. */
export function expectedAccounts(count: number) {
  const balances = new Array<number>(count).fill(openingCents);
  return {
    rows: balances.map((cents, at) => ({
      id: `a${at}`,
      value: { branch: `b${at % branchCount}`, cents },
    })),
    /** Notes a payment of one cent, and returns its input. */
    payment: (from: number, to: number) => {
      balances[from]!--;
      balances[to]!++;
      return { from: `a${from}`, to: `a${to}`, cents: 1 };
    },
    balances,
  };
}

async function checkBalances(
  table: Pick<Awaited<ReturnType<typeof createDefinitionTable>>, '$tables' | '$address' | '$close'>,
  balances: readonly number[],
): Promise<void> {
  const expected = new Map(balances.map((cents, at) => [`accounts:a${at}`, cents]));
  for await (const { key, value } of await table.$tables.rows(table.$address))
    if (expected.get(key) === Object(value).cents) expected.delete(key);
  await table.$close();
  if (expected.size > 0) throw new Error(`${expected.size} balances are wrong`);
}

export async function openPayments(site: DefinitionSite): Promise<Workload> {
  const table = await createDefinitionTable(
    site,
    'shop',
    join(site.root, templateFolder),
    template,
  );
  const { rows, payment, balances } = expectedAccounts(accountCount);
  await table.setSettings({ percent: 1 });
  await table.importAccounts(rows);
  let serial = 0;
  return {
    call: () => {
      const [from, to] = partiesOf(++serial, accountCount);
      return table.pay(payment(from, to), { id: randomUUID(), createdMs: Date.now() });
    },
    check: () => checkBalances(table, balances),
  };
}
