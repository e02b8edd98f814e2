// Goal: validators that return after a week have current chain time within a few blocks.
// Writes then run once with a current date, and proofs from before and after the outage verify.
// Method: four validator processes with keys of their own. Before the outage, all clocks are set back.
import { afterAll, expect, test, vi } from 'vitest';
import { founders } from '../../support/nodes/consortium.ts';
import { newLedgerNetwork, table, timed } from '../../support/tables/ledger-network.ts';
import { newPayments } from '../../support/tables/payments.ts';
import { wrongClock } from '../../support/wrong-clock.ts';

const outageMs = 7 * 86_400_000;
const signer = '--key-file jobs.key --trust trust.json';

const network = newLedgerNetwork(100);
const { cli, start, stop, status, advances, tablesAt } = network;
const payments = newPayments(network);
afterAll(network.remove);

test('after a week without blocks, chain time jumps and each write runs once', async () => {
  const { now } = Date;
  const past = vi.spyOn(Date, 'now').mockImplementation(() => now() - outageMs);
  await network.found('--open');
  await Promise.all(founders.map((name) => start(name, { nodeOptions: wrongClock(-outageMs) })));
  await advances(...founders);
  await network.createTable();
  const earlier = { id: 'earlier', firstSentMs: Date.now(), messages: [payments.next()] };
  const { version } = await (await tablesAt('a')).apply(table, earlier);
  await advances(...founders);
  const { height } = (await status('a')).final;
  await Promise.all(founders.map((name) => stop(name, 'SIGKILL')));
  past.mockRestore();

  const returnMs = Date.now();
  await Promise.all(founders.map((name) => start(name)));
  const tables = await tablesAt('a');
  const later = { id: 'later', messages: [payments.next()] };
  const outcome = await timed('the first write', () => tables.apply(table, later));
  const { data } = await tables.log(table);
  const entry = data.find(({ after }) => after?.version === outcome.version)!;
  expect(entry.timeMs).toBeGreaterThan(returnMs);
  expect((await status('a')).final.height - height).toBeLessThan(200);

  const other = await tablesAt('c');
  expect(await other.apply(table, earlier)).toMatchObject({ version, repeated: true });
  expect(await other.apply(table, later)).toMatchObject({ repeated: true });
  await advances(...founders);
  await payments.expectRows('d');
  await cli('b', `table audit ${table} --since 1 ${signer}`);
  await network.expectAgreement();
});
