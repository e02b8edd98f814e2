// Goal: the statements, receipts, page differences, journal and SQLite mirror of release 0.5.0 (commit
// ee227384) are read with the same results, and its exports, commands, flags and codes still exist.
// Method: give the files that the release made to the current code, and compare with what the release
// reported. Each file is also tried with a change. No network runs.
import { copyFileSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import { verify } from '../../node/client/index.ts';
import { openDatabase } from '../../node/mirror/database.ts';
import { upgradeMirror } from '../../node/mirror/schema.ts';
import { openTableJournal } from '../../node/validator/tables/journal/journal.ts';
import { readLeasedPages } from '../../node/validator/tables/page-store/disk.ts';
import { extentEnd, PageFiles } from '../../node/validator/tables/page-store/files.ts';
import { PageLeases } from '../../node/validator/tables/page-store/leases.ts';
import { unhex } from '../../protocol/bytes.ts';
import { mirroredVersion, readMirror, verifiedFiles } from '../fixtures/release-0.5/files.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.5/unpack.ts';
import { newPlace } from '../support/cli/anwansi-process.ts';
import { describeFiles, flipped } from '../support/released/checks.ts';
import { askInProcess, changed } from '../support/released/released.ts';

const { directory, remove } = newPlace();
const { reports, history } = releasedAnswers(directory);
beforeAll(() => unpackRelease(directory, 'blobs', 'store', 'home'));
afterAll(remove);
const ask = askInProcess(tableCommands, '', { directory });
const noBlobs = { claim: () => undefined, release: () => undefined };

describeFiles(directory, verifiedFiles, reports);

test('the release signed one statement of a row, and one of an absence', () => {
  expect(reports['row.statement']).toMatchObject({ proved: { value: expect.anything() } });
  expect(reports['absence.statement']).toMatchObject({ proved: { key: 'nobody', value: null } });
});

// On the network, a peer with a full copy would hide a difference that cannot be read.
test('rebuilds each page that is stored as a difference, but not from a changed file', async () => {
  const folder = join(directory, 'net', 'node-0', 'tables');
  const leases = new PageLeases(folder, noBlobs);
  onTestFinished(() => leases.close());
  await leases.load();
  const differences = [...leases.files.values()]
    .flatMap(({ all }) => [...all])
    .filter(({ difference }) => difference !== null);
  expect(differences).not.toEqual([]);
  const fileBytes = 2 ** 26;
  const disk = { files: new PageFiles(join(folder, 'pages'), fileBytes), leases, fileBytes };
  // A page that does not match its hash is returned as null.
  expect(await readLeasedPages(disk, differences)).not.toContain(null);

  const file = join(folder, 'pages', '0000000001.pages');
  writeFileSync(file, flipped(readFileSync(file), extentEnd(differences[0]!) - 1));
  expect(await readLeasedPages(disk, differences)).toContain(null);
});

// On the network, the chain's own recent records would hide a journal that cannot be read.
test('reads the receipts and the inputs of the journal, and no later ones', async () => {
  const journal = await openTableJournal({
    directory: join(directory, 'net', 'node-0', 'journal'),
    bytesMax: 2 ** 32,
    blobs: { ...noBlobs, size: async () => null },
  });
  onTestFinished(journal.close);
  const { proved } = reports['row.statement'] as { proved: { table: string } };
  const table = unhex(proved.table)!;
  const trust = readFileSync(join(directory, 'net', 'trust.json'));
  expect(journal.next(table)).toBe(history.length);
  for (const number of history.keys())
    expect(await verify((await journal.receipt(table, number))!, { trust })).toMatchObject({
      verdict: 'verified',
    });
  const inputOf = async (number: number) => `${Buffer.from((await journal.input(table, number))!)}`;
  // The first was uploaded, and the second was an order.
  expect(await inputOf(3)).toContain('{"cents":4000}');
  expect(await inputOf(4)).toContain('{"cents":7,"to":"acct-3"}');
  expect(await journal.receipt(table, history.length)).toBeNull();
  expect(await journal.input(table, history.length)).toBeNull();
});

test('the mirror proves each version that it has, and no later one', async () => {
  for (let version = 1; version <= mirroredVersion; version++)
    expect(changed(history[version - 1], await ask(readMirror('bank.db', version)))).toEqual([]);
  expect((await ask(readMirror('bank.db', mirroredVersion + 1))).documents).toMatchObject([
    { errors: [{ code: 'TABLE_VERSION_UNKNOWN' }] },
  ]);
});

test('the mirror keeps its messages and its proofs when it gets the columns for transactions', async () => {
  copyFileSync(join(directory, 'bank.db'), join(directory, 'upgraded.db'));
  const database = await openDatabase(join(directory, 'upgraded.db'), 'write');
  const messages = () => database.query<{ refusal: string | null }>('select * from bank_messages');
  const before = await messages();
  await upgradeMirror(database, 'bank');
  const added = ({ refusal }: (typeof before)[0]) => ({
    entry: 'step',
    cause: refusal && 'refused',
    reply: null,
  });
  expect(before).not.toEqual([]);
  expect(await messages()).toEqual(before.map((one) => ({ ...one, ...added(one) })));
  await database.close();
  const read = await ask(readMirror('upgraded.db', mirroredVersion));
  expect(changed(history[mirroredVersion - 1]!.documents, read.documents)).toEqual([]);
});

test('the mirror is rejected with a changed history', async () => {
  copyFileSync(join(directory, 'bank.db'), join(directory, 'changed.db'));
  const database = await openDatabase(join(directory, 'changed.db'), 'write');
  await database.query('update bank_changes set value = ? where version = 1', ['{"cents":9}']);
  await database.close();
  expect((await ask(readMirror('changed.db', 1))).documents).toMatchObject([
    { errors: [{ code: 'MIRROR_DAMAGED' }] },
  ]);
});
