// Goal: a table of format 2 loses no acknowledged transfer, and applies none twice, when validators are
// killed during every kind of write, lose their disks, have damaged files, or leave.
// Method: real processes that either keep all rows or only their shares. Each transfer pays one cent to a
// row of its own. At the end, the repaired validators must have exactly the rows of a model.
import { appendFileSync, existsSync, globSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { wait } from '../../../node/base/async.ts';
import { accountSend } from '../../../node/cli/account/account.ts';
import { nodeLeave } from '../../../node/cli/node/seat.ts';
import { openTables } from '../../../node/client/tables/tables.ts';
import { hex } from '../../../protocol/bytes.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { someOf } from '../../support/effort.ts';
import { all } from '../../support/nodes/client-answers.ts';
import { startFleet } from '../../support/nodes/process-network.ts';
import { until } from '../../support/until.ts';

const accountCount = 2_000;
const onlyShares = ['--import', join(import.meta.dirname, '../../support/nodes/only-shares.ts')];
const range = (count: number): number[] => [...Array(count).keys()];

const setups = [
  { count: 4, holds: 'shares' },
  { count: 4, holds: 'all rows' },
  { count: 7, holds: 'shares' },
  { count: 7, holds: 'all rows' },
];

test.each(someOf(setups, 2))('$count validators that hold $holds lose nothing', async (setup) => {
  const { count, holds } = setup;
  const seats = range(count);
  const tolerated = (count - 1) / 3;
  const nodeOptions = holds === 'shares' ? onlyShares : [];
  // One more validator, which leaves.
  const fleet = await startFleet(count + 1, { epochMs: 6_000, started: [], nodeOptions });
  onTestFinished(fleet.remove, 60_000);
  for (const { paths } of fleet.machines)
    appendFileSync(paths.config, '\n[blobs]\npage_scrub_seconds = 3\n');
  await Promise.all(range(count + 1).map(fleet.start));
  const tables = await openTables({ node: fleet.client(0) });
  const folderOf = (seat: number): string => join(fleet.machines[seat]!.directory, 'tables');
  const trieOf = (seat: number): string => join(folderOf(seat), 'tries', hex(tables.address('t')));
  const untilComplete = () =>
    until('all holders are complete', async () =>
      (await tables.holdings('t')).every(({ due, held }) => held === due),
    );
  const metric = async (seat: number, name: string): Promise<number> => {
    const response = await fetch(`http://127.0.0.1:${fleet.machines[seat]!.ports.metrics}/metrics`);
    return Number(new RegExp(`^anwansi_table_${name} (.*)$`, 'm').exec(await response.text())![1]);
  };

  const model = new Map(range(accountCount).map((at) => [`a${at}`, 1_000]));
  const rows = [...model].map(([key, cents]) => ({ key, value: { cents } }));
  await tables.create('t', { tableFormat: 1, program: await buildExample('bank'), rows });
  let transferCount = 0;
  const transfers = (length: number) =>
    range(length).map(() => {
      const key = `a${transferCount % accountCount}`;
      const to = `t${transferCount++}`;
      model.set(key, model.get(key)! - 1).set(to, 1);
      return { key, message: { to, cents: 1 } };
    });
  const writer = tables.writer('t');
  const orders = async (length: number): Promise<void> => {
    for (const { refusal } of await Promise.all(transfers(length).map((one) => writer.send(one))))
      expect(refusal).toBeNull();
  };
  /** Sends small and large orders until some work has ended. */
  const duringOrders = async (work: () => Promise<unknown>): Promise<void> => {
    let isOver = false;
    const send = async (): Promise<void> => {
      for (let turn = 0; !isOver && turn < 200; turn++)
        await orders(turn % 2 === 0 ? 100 : 1).then(() => wait(300));
    };
    await Promise.all([send(), work().finally(() => (isOver = true))]);
  };
  const restart = async (killed: readonly number[], meanwhile = (_: number): void => {}) => {
    await Promise.all(killed.map(fleet.kill));
    killed.forEach(meanwhile);
    await Promise.all(killed.map(fleet.start));
  };
  /** Kills validators as soon as a write runs. More than K, so that it cannot end without them. */
  const killedDuring = async (killed: readonly number[], write: Promise<unknown>, delayMs = 0) => {
    let isOver = false;
    const kill = async (): Promise<void> => {
      await until('it runs', async () => isOver || (await tables.status('t')).run !== null);
      expect(isOver).toBe(false);
      await wait(delayMs);
      await restart(killed);
    };
    await Promise.all([kill(), write.finally(() => (isOver = true))]);
  };
  const front = seats.slice(1, tolerated + 2);
  const back = seats.slice(-tolerated - 1);

  await killedDuring(front, tables.convert('t'), 200);
  await duringOrders(async () => {
    const run = async (seat: number, words: string): Promise<void> => {
      const environment = { ANWANSI_DATA_DIR: fleet.machines[seat]!.directory };
      const { exitCode, err } = await runWords([accountSend, nodeLeave], words.split(' '), {
        environment,
      });
      expect(exitCode, err).toBe(0);
    };
    await until('it has its share', () => existsSync(trieOf(count)));
    const key = hex(fleet.layout.genesis.seats[count]!.publicKey);
    await run(0, `account send --to ${key} --tokens 100 --api ${fleet.client(0).url}`);
    await run(count, 'node leave');
    await until('it has handed over its share', () => !existsSync(trieOf(count)));
    await fleet.kill(count);
  });

  await killedDuring(back, tables.apply('t', { messages: transfers(1_500) }), 300);
  const added = range(1_500).map((at) => ({ key: `e${at}`, message: { cents: 7 } }));
  for (const { key } of added) model.set(key, 7);
  await killedDuring(front, tables.apply('t', { messages: added, isEdit: true }), 100);
  await duringOrders(() => wait(1_000).then(() => restart(seats)));

  // Those with the last numbers lose their disks. Once they are complete, others are damaged.
  await duringOrders(() =>
    restart(seats.slice(-tolerated), (seat) => rmSync(folderOf(seat), { recursive: true })),
  );
  await untilComplete();
  const damaged = seats.slice(1, tolerated + 1);
  for (const file of damaged.flatMap((seat) => globSync(`${trieOf(seat)}/*.trie`))) {
    const bytes = readFileSync(file).map((byte, at) => (at % 20_000 === 99 ? byte ^ 1 : byte));
    writeFileSync(file, bytes, { flag: 'r+' });
  }
  await orders(100);
  const sinceMs = Date.now();
  for (const seat of damaged) {
    // The first scrub that ends may have begun before the damage.
    let endedMs = sinceMs;
    for (const _ of range(2)) {
      const scrubbedMs = async () => 1_000 * (await metric(seat, 'scrub_timestamp_seconds'));
      await until('a scrub ends', async () => (await scrubbedMs()) > endedMs);
      endedMs = await scrubbedMs();
    }
    expect(await metric(seat, 'pages_damaged_total')).toBeGreaterThan(0);
  }
  await untilComplete();

  // Only the validators that were repaired, and the client's own, remain.
  const repaired = [0, ...damaged, ...seats.slice(-tolerated)];
  await Promise.all(seats.filter((seat) => !repaired.includes(seat)).map(fleet.kill));
  const found = await all(await tables.rows<{ cents: number }>('t'));
  expect(new Map(found.map(({ key, value }) => [key, value.cents]))).toEqual(model);
});
