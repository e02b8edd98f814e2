// Goal: every id is applied exactly once, and the money adds up, while everything around it fails.
// Method: three back end processes repeat the same payments, one of them through a lying node. They and
// the four validator processes are killed at random, and the program is replaced. The table is large
// enough to be stored as differences in format 1.
import { type ChildProcess, fork } from 'node:child_process';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { wait } from '../../../node/base/async.ts';
import { openTables } from '../../../node/client/tables/tables.ts';
import { chance } from '../../simulation/random.ts';
import { packageRoot } from '../../support/cli/anwansi-process.ts';
import { all } from '../../support/nodes/client-answers.ts';
import { startFleet } from '../../support/nodes/process-network.ts';
import { otherBank } from '../../support/tables/other-bank.ts';
import { until } from '../../support/until.ts';

const seed = Number(process.env.SEED ?? 1);
const roundCount = 6;
const idsPerRound = 20;
const richCents = 1_000_000;

type Report = { id: string; error: { code: string; mayBeApplied: boolean } | null };

test('every id is applied exactly once', { timeout: 900_000 }, async () => {
  const random = chance(seed, 'ids');
  const fleet = await startFleet(4, { readyMsMax: 120_000 });
  const backEnds: ChildProcess[] = [];
  onTestFinished(async () => {
    for (const child of backEnds) child.kill('SIGKILL');
    await fleet.remove();
  });
  const tables = await openTables({ node: fleet.client(3) });
  const programs = [await buildExample('bank'), await otherBank()];
  const filler = Array.from({ length: 40_000 }, (_, at) => ({
    key: `a${at}`,
    value: { cents: 0 },
  }));
  const rows = [...filler, { key: 'rich', value: { cents: richCents } }];
  await tables.create('bank', { tableFormat: 1, program: programs[0], rows });

  const payments: { id: string; firstSentMs: number }[] = [];
  const reports: Report[] = [];
  const restart = (at: number): void => {
    backEnds[at]?.kill('SIGKILL');
    const words = [fleet.client(at).url, `${random.below(1e6)}`, at === 0 ? '40' : '0'];
    const child = fork(join(packageRoot, 'test/support/tables/paying-process.ts'), words, {
      execArgv: [],
    });
    backEnds[at] = child
      .on('message', (report: Report) => reports.push(report))
      .on('error', () => {});
    for (const payment of payments.slice(-2 * idsPerRound)) child.send(payment);
  };
  for (const at of [0, 1, 2]) restart(at);

  for (let round = 0; round < roundCount; round++) {
    const changing = round % 3 === 1 && tables.configure('bank', { program: programs[round % 2] });
    for (let count = 0; count < idsPerRound; count++) {
      const payment = { id: `id-${payments.length}`, firstSentMs: Date.now() };
      payments.push(payment);
      for (const child of backEnds) child.send(payment);
      await wait(random.below(100));
    }
    backEnds[random.below(3)]!.kill('SIGKILL');
    await changing;
    const victims = round % 3 === 2 ? [0, 1, 2, 3] : [random.below(4)];
    await Promise.all(victims.map(fleet.kill));
    await Promise.all(victims.map(fleet.start));
    for (const [at, child] of backEnds.entries())
      if (child.killed || child.exitCode !== null) restart(at);
    const isDone = ({ id }: { id: string }) => reports.some((one) => one.id === id && !one.error);
    await until('every payment has succeeded', () => payments.every(isDone), 240_000);
  }

  // Whatever the back ends have still sent is ordered before this.
  for (const child of backEnds) child.kill('SIGKILL');
  await tables.apply('bank', { messages: [{ key: 'a0', message: { kind: 'interest' } }] });
  const found = await all(await tables.rows<{ cents: number }>('bank'));
  const paid = found
    .filter(({ value }) => value.cents !== 0)
    .map(({ key, value }) => [key, value.cents]);
  expect(Object.fromEntries(paid)).toEqual({
    rich: richCents - payments.length,
    ...Object.fromEntries(payments.map(({ id }) => [id, 1])),
  });
  const errors = reports.flatMap(({ error }) => error ?? []);
  expect(errors.filter(({ mayBeApplied }) => !mayBeApplied)).toEqual([]);
  expect(
    errors.map(({ code }) => code),
    'a lie was heard',
  ).toContain('TRANSACTION_TOKENS');
  expect(reports.length - errors.length, 'ids were repeated').toBeGreaterThan(payments.length);
});
