// Goal: no version of a table is lost or wrong when seats are killed at any moment of a transition.
// Method: run four real processes. During each of several batches, kill -9 three or all of them after a
// varying delay. Afterward, every row must reflect exactly the completed batches.
import { afterAll, expect, test } from 'vitest';
import { loadProgram } from '../../../node/authoring/load-program.ts';
import { wait } from '../../../node/base/async.ts';
import { openTables } from '../../../node/client/tables/tables.ts';
import { all } from '../../support/nodes/client-answers.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';

const count = 5_000;
const delaysMs = [100, 400, 700, 1_000, 1_400];
let fleet: Fleet;
afterAll(() => fleet?.remove());

test('transitions and their pages survive kill -9', {
  timeout: 600_000,
}, async () => {
  fleet = await startFleet(4);
  const tables = await openTables({ node: fleet.client(0) });
  const program = (await loadProgram('bank', () => '/nowhere')).bytes;
  const rows = Array.from({ length: count }, (_, at) => ({
    key: `a${at}`,
    value: { cents: 1_000 },
  }));
  await tables.create('bank', { program, rows });
  const messages = rows.map(({ key }) => ({ key, message: { to: `to-${key}`, cents: 1 } }));
  for (const [turn, delayMs] of delaysMs.entries()) {
    const sent = Promise.withResolvers<void>();
    const applying = tables.apply('bank', {
      messages,
      onProgress: ({ stage }) => stage === 'sending' && sent.resolve(),
    });
    await Promise.race([sent.promise, applying]);
    await wait(delayMs);
    // The client's own node is killed only in every second round.
    const seats = turn % 2 === 0 ? [1, 2, 3] : [0, 1, 2, 3];
    await Promise.all(seats.map(fleet.kill));
    await Promise.all(seats.map(fleet.start));
    expect((await applying).version).toBe(turn + 2);
  }
  await fleet.kill(3);
  const cents = (await all(await tables.rows('bank'))).map(({ key, value }) => [
    key[0],
    (value as { cents: number }).cents,
  ]);
  expect(cents.length).toBe(2 * count);
  expect(new Set(cents.map(String))).toEqual(
    new Set([`a,${1_000 - delaysMs.length}`, `t,${delaysMs.length}`]),
  );
});
