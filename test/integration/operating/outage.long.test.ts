// Goal: writes wait after a day's outage until a quorum has returned, and then run once
// with a current date. Wrong clocks, new observers and a large file do not disturb the network afterward.
// Method: four validator processes with keys of their own. Before the outage, all clocks are set back. The
// tests share the network.
import { randomBytes } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test, vi } from 'vitest';
import { rounds } from '../../support/effort.ts';
import { founders } from '../../support/nodes/consortium.ts';
import { newLedgerNetwork, table, timed } from '../../support/tables/ledger-network.ts';
import { newPayments } from '../../support/tables/payments.ts';
import { until } from '../../support/until.ts';
import { wrongClock } from '../../support/wrong-clock.ts';

const minuteMs = 60_000;
/** The ledger refuses a `createdMs` that is more than 24 hours ahead of chain time. */
const outageMs = rounds(25 * 60, 90) * minuteMs;
const observers = Array.from({ length: rounds(10) }, (_, at) => `observer${at}`);
const signer = '--key-file jobs.key --trust trust.json';

const network = newLedgerNetwork(2_000);
const { path, cli, json, start, stop, status, advances, tablesAt } = network;
const payments = newPayments(network);
let earlier: { id: string; firstSentMs: number; messages: ReturnType<typeof payments.next>[] };
let earlierVersion: number;

/** The statement and the audit cover versions from before and after the outage. */
async function expectProofs(name: string, file: string): Promise<void> {
  const { key } = earlier.messages[0]!;
  await cli(name, `table get ${table} ${key} --statement ${file} ${signer}`);
  expect((await cli('auditor', `verify ${file} --trust trust.json`)).out).toContain('"settled"');
  await cli(name, `table audit ${table} --since 1 ${signer}`);
}

beforeAll(async () => {
  const { now } = Date;
  const past = vi.spyOn(Date, 'now').mockImplementation(() => now() - outageMs);
  await network.found('--open');
  await Promise.all(founders.map((name) => start(name, { nodeOptions: wrongClock(-outageMs) })));
  await advances(...founders);
  await network.createTable();
  earlier = { id: 'earlier', firstSentMs: Date.now(), messages: [payments.next()] };
  earlierVersion = (await (await tablesAt('a')).apply(table, earlier)).version;
  await advances(...founders);
  await Promise.all(founders.map((name) => stop(name, 'SIGKILL')));
  past.mockRestore();
});
afterAll(network.remove);

test('writes are held back until chain time has caught up, and then run once', async () => {
  await Promise.all(['a', 'b'].map((name) => start(name)));
  const tables = await tablesAt('a');
  const writer = tables.writer(table);
  const [first, second, third, fourth] = Array.from({ length: 4 }, payments.next);
  // The first write is made at once, before the node can know that it will find no quorum.
  const refused = [writer.send(first!).catch((error: unknown) => error)];
  await until('the node reports the stall', async () => (await status('a')).sync === 'stalled');
  const withId = { id: 'held', messages: [second!] };
  refused.push(tables.apply(table, withId).catch((error: unknown) => error));
  // With an id, the field also covers calls that other computers may have made.
  expect
    .soft(await timed('writes fail without a quorum', () => Promise.all(refused)))
    .toMatchObject([
      { code: 'NETWORK_NO_QUORUM', mayBeApplied: false },
      { code: 'NETWORK_NO_QUORUM', mayBeApplied: true },
    ]);

  const returnMs = Date.now();
  const held = Promise.all([writer.send(first!), tables.apply(table, withId)]);
  held.catch(() => undefined);
  await Promise.all(['c', 'd'].map((name) => start(name)));
  await advances(...founders);
  const other = await tablesAt('c');
  const outcomes = await timed('writes wait for chain time', async () => {
    const [repeat, ...later] = await Promise.all([
      other.apply(table, earlier),
      other.apply(table, withId),
      other.apply(table, { id: 'dated', firstSentMs: Date.now(), messages: [third!] }),
      other.writer(table).send(fourth!),
    ]);
    expect.soft(repeat).toMatchObject({ version: earlierVersion, repeated: true });
    return [...(await held), ...later];
  });
  console.log(`the chain has ${(await status('a')).final.height} blocks`);
  expect(outcomes[2]!.version, 'both calls with one id').toBe(outcomes[1]!.version);
  await advances(...founders);
  const { data } = await tables.log(table);
  const versions = outcomes.map(({ version }) => version);
  const times = data.filter(({ after }) => versions.includes(after!.version));
  expect(Math.min(...times.map(({ timeMs }) => timeMs))).toBeGreaterThan(returnMs - minuteMs);
  expect(await tables.apply(table, withId)).toMatchObject({ version: versions[1], repeated: true });

  await cli('b', `table mirror ${table} pay.db --since 0 --once ${signer}`);
  await payments.expectMirror(path('pay.db'), await payments.expectRows('d'));
  await expectProofs('b', 'outage.statement');
});

test.each([10, -10])(
  'a clock that is off by %i minutes is reported, and stops nothing',
  async (minutes) => {
    const stream = await payments.stream(8, ['a', 'b', 'c']);
    await start('d', { nodeOptions: wrongClock(minutes * minuteMs) });
    const { seat } = await status('d');
    await until('a peer reports the clock', async () =>
      (await status('a')).clock!.apart.some((one) => one.seat === seat),
    );
    await timed(`payments with a clock off by ${minutes} minutes`, () => stream.progress(40));
    const { clock, catchUp } = await status('d');
    expect(Math.round(clock!.aheadMs / minuteMs)).toBe(minutes);
    expect(catchUp, 'the chain is not blamed').toBeUndefined();
    await start('d');
    await network.awaitProposal('d');
    await stream.finish();
    await advances(...founders);
    await payments.expectRows('d');
  },
);

test('observers that fetch the whole chain and a large file stay within the peer budget', async () => {
  const stream = await payments.stream(8, ['b', 'c']);
  const { height } = (await status('a')).final;
  for (const name of observers) await network.init(name);
  await timed(`${observers.length} observers fetch ${height} blocks`, async () => {
    // They know only one validator, which knows none of them.
    const joining = { flags: ['--observer'], peers: ['a'] };
    await Promise.all(observers.map((name) => start(name, joining)));
    for (const name of observers)
      await until(`${name} is current`, async () => (await network.height(name)) > height, 600_000);
  });
  const bytes = randomBytes(rounds(200_000_000));
  writeFileSync(path('large'), bytes);
  const { cid } = await timed('200 MB are uploaded', () => json('a', 'data put large'));
  const readers = ['d', ...observers.slice(0, 2)];
  await timed('a validator and two observers fetch them', () =>
    Promise.all(readers.map((name) => cli(name, `data get ${cid} --out ${name}.copy`))),
  );
  for (const name of readers) expect(readFileSync(path(`${name}.copy`)).equals(bytes)).toBe(true);
  await stream.progress(20);
  await stream.finish();
  await advances(...founders, ...observers);
  for (const name of [...founders, ...observers])
    expect.soft(await network.metric(name, 'anwansi_peer_budget_exceeded_total'), name).toBe(0);
  await payments.expectRows(observers[0]!);
  await expectProofs('a', 'observers.statement');
  await network.expectAgreement();
});
