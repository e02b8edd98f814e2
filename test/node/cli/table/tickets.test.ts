// Goal: a command finds the ticket of its own request, also one of release 0.4, and no other.
// Method: open the ticket folder as several commands would.
import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { ticketFolder } from '../../../../node/cli/table/tickets.ts';

const ticket = (tag: string) => ({ table: '0'.repeat(64), tag, since: 0, latestMs: 0 });

test('a ticket is taken over only by the same request, after its process has ended', async () => {
  const directory = temporaryFolder('tickets');
  onTestFinished(() => removeTemporaryFolder(directory));
  const tagFor = async (name: string, expected?: number) => {
    const tickets = await ticketFolder(directory, expected);
    return Promise.resolve(tickets.get(name))
      .then(
        (found) => found?.tag ?? null,
        ({ code }) => code,
      )
      .finally(tickets.unlock);
  };
  const running = await ticketFolder(directory);
  await running.get('new');
  await running.set('new', ticket('1'));
  expect([await tagFor('new'), await tagFor('new', 5)]).toEqual(['TABLE_BATCH_UNDER_WAY', null]);
  await running.unlock();
  expect([await tagFor('new'), await tagFor('new', 5)]).toEqual(['1', null]);
  mkdirSync(join(directory, 'table-batches'), { recursive: true });
  writeFileSync(join(directory, 'table-batches/old.json'), JSON.stringify(ticket('2')));
  expect([await tagFor('old'), await tagFor('old', 5)]).toEqual(['2', '2']);
});
