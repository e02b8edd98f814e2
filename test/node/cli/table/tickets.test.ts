// Goal: a command finds every abandoned ticket of its batch, also those of releases 0.4 and 0.5.
// Method: open the ticket folder as several commands would.
import { mkdirSync, utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../../node/base/temporary.ts';
import { ticketFolder } from '../../../../node/cli/table/tickets.ts';

const ticket = (tag: string) => ({ table: '0'.repeat(64), tag, since: 0, latestMs: 0 });

function newDirectory(): string {
  const directory = temporaryFolder('tickets');
  onTestFinished(() => removeTemporaryFolder(directory));
  return directory;
}

/** The tag of the command's own ticket, and those of the abandoned tickets of its batch. */
async function seenBy(directory: string, name: string, batch = name) {
  const tickets = await ticketFolder(directory);
  const look = async () => {
    const own = await tickets.get(name);
    return [own?.tag ?? null, (await tickets.abandoned!(batch)).map(({ tag }) => tag)];
  };
  return look()
    .catch(({ code }) => code)
    .finally(tickets.unlock);
}

test.each([true, false])(
  'the first time of an id is kept if it was applied: %s',
  async (isApplied) => {
    const directory = newDirectory();
    const first = await ticketFolder(directory);
    await first.get('id-a');
    await first.set('id-a', { ...ticket('1'), batch: 'batch', firstSentMs: 7 });
    await first.forget(isApplied);
    await first.unlock();
    const later = await ticketFolder(directory);
    onTestFinished(later.unlock);
    expect((await later.get('id-a'))?.firstSentMs).toBe(isApplied ? 7 : undefined);
    expect([await later.isEmpty(), await later.abandoned!('batch')]).toEqual([true, []]);
  },
);

test.each([
  [9, false],
  [11, true],
])('a ticket that was abandoned %i minutes ago is old: %s', async (minutes, isOld) => {
  const directory = newDirectory();
  const first = await ticketFolder(directory);
  await first.get('batch');
  await first.set('batch', ticket('1'));
  await first.unlock();
  utimesSync(first.file(), 0, Date.now() / 1_000 - 60 * minutes);
  const retry = await ticketFolder(directory);
  onTestFinished(retry.unlock);
  await retry.get('batch');
  // The time for which the retry itself waits does not count.
  utimesSync(first.file(), 0, 0);
  expect([first.isOld(), retry.isOld()]).toEqual([false, isOld]);
});

test('a ticket counts as abandoned only after its process has ended', async () => {
  const directory = newDirectory();
  const running = await ticketFolder(directory);
  await running.get('batch');
  await running.set('batch', ticket('1'));
  expect(await seenBy(directory, 'batch')).toBe('TABLE_BATCH_UNDER_WAY');
  expect(await seenBy(directory, 'id-a', 'batch')).toEqual([null, []]);
  await running.unlock();
  expect(await seenBy(directory, 'batch')).toEqual(['1', ['1']]);
  expect(await seenBy(directory, 'id-a', 'batch')).toEqual([null, ['1']]);
  expect(await seenBy(directory, 'other')).toEqual([null, []]);
});

test('the ticket of an id is found by that id, and by an equal batch without one', async () => {
  const directory = newDirectory();
  const running = await ticketFolder(directory);
  await running.get('id-a');
  await running.set('id-a', { ...ticket('1'), batch: 'batch' });
  expect(await seenBy(directory, 'id-a', 'batch')).toEqual(['1', []]);
  expect(await seenBy(directory, 'batch')).toEqual([null, []]);
  await running.unlock();
  expect(await seenBy(directory, 'batch')).toEqual([null, ['1']]);
  expect(await seenBy(directory, 'id-b', 'batch')).toEqual([null, []]);
  expect(await seenBy(directory, 'other')).toEqual([null, []]);
});

test('reads the names and terms of earlier releases', async () => {
  const directory = newDirectory();
  mkdirSync(join(directory, 'table-batches'));
  const files = { four: ticket('4'), 'five-7': { ...ticket('5'), expected: 7 } };
  for (const [name, content] of Object.entries(files))
    writeFileSync(join(directory, `table-batches/${name}.json`), JSON.stringify(content));
  expect(await seenBy(directory, 'four')).toEqual(['4', ['4']]);
  const tickets = await ticketFolder(directory);
  onTestFinished(tickets.unlock);
  expect(await tickets.get('five')).toEqual({ ...ticket('5'), terms: { expected: '7' } });
  await tickets.set('five', ticket('6'));
  expect(await tickets.abandoned!('five')).toEqual([ticket('6')]);
});

test('only a write with an id goes on without a usable folder', async () => {
  const directory = newDirectory();
  writeFileSync(join(directory, 'table-batches'), '');
  const warnings: string[] = [];
  const tickets = await ticketFolder(directory, (text) => warnings.push(text));
  expect(await tickets.get('id-a')).toBeUndefined();
  await tickets.set('id-a', ticket('1'));
  expect(warnings).toEqual([expect.stringContaining('only five minutes')]);
  await expect(tickets.get('batch')).rejects.toThrow();
});

test('equal calls run together, and each retry takes over one abandoned ticket', async () => {
  const directory = newDirectory();
  const start = async (batch = 'pay') => {
    const folder = await ticketFolder(directory);
    onTestFinished(folder.unlock);
    const keeper = folder.ofCall(batch);
    return { ...folder, keeper, earlier: (await keeper.get())?.tag };
  };
  const first = await start();
  await first.keeper.set(ticket('1'));
  const second = await start();
  await second.keeper.set(ticket('2'));
  expect(second.earlier).toBeUndefined();
  expect(await first.abandonedCall('other')).toBeUndefined();
  await Promise.all([first.unlock(), second.unlock()]);
  expect(await (await ticketFolder(directory)).abandonedCall('pay')).toMatch(/call-pay-.*json$/);
  expect((await start('other')).earlier).toBeUndefined();
  const retries = [await start(), await start()];
  expect(retries.map(({ earlier }) => earlier).sort()).toEqual(['1', '2']);
  // A third retry would pay again.
  await expect(start()).rejects.toMatchObject({ code: 'TABLE_BATCH_UNDER_WAY' });
  for (const retry of retries) await retry.forget();
  expect(await first.isEmpty()).toBe(true);
});

test('of many simultaneous retries, only one goes on', async () => {
  const directory = newDirectory();
  const interrupted = await ticketFolder(directory);
  await interrupted.ofCall('pay').get();
  await interrupted.ofCall('pay').set(ticket('1'));
  await interrupted.unlock();
  const retry = async () => {
    const folder = await ticketFolder(directory);
    onTestFinished(folder.unlock);
    return (await folder.ofCall('pay').get())?.tag ?? 'a new call';
  };
  const outcomes = await Promise.all(
    Array.from({ length: 6 }, () => retry().catch(({ code }) => code)),
  );
  expect(outcomes.sort()).toEqual(['1', ...Array(5).fill('TABLE_BATCH_UNDER_WAY')]);
});

test('a call whose ticket cannot be stored goes on with a warning, and names no ticket', async () => {
  const directory = newDirectory();
  writeFileSync(join(directory, 'table-batches'), '');
  const warnings: string[] = [];
  const folder = await ticketFolder(directory, (text) => warnings.push(text));
  expect(await folder.ofCall('pay').get()).toBeUndefined();
  await folder.ofCall('pay').set(ticket('1'));
  expect([folder.file(), warnings]).toEqual(['', [expect.stringContaining('apply it twice')]]);
});
