// Goal: the collections, folders, page differences, journals, trie files, private fields and mirrors of every
// release are read with the same results, and the fuel prices of rules 6 stay.
// Method: give the stored files to the current code, and compare with what the release reported. Each check is
// also tried with a change. No network runs.
// Needs: postgres
import { execFileSync } from 'node:child_process';
import { copyFileSync, globSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, onTestFinished, test } from 'vitest';
import { verify } from '../../node/client/index.ts';
import { openDatabase } from '../../node/mirror/database.ts';
import { findEntry, upgradeMirror } from '../../node/mirror/schema.ts';
import { examineEngine } from '../../node/sandbox/executor/engine-vectors.ts';
import { openTableJournal } from '../../node/validator/tables/journal/journal.ts';
import { readLeasedPages } from '../../node/validator/tables/page-store/disk.ts';
import { extentEnd, PageFiles } from '../../node/validator/tables/page-store/files.ts';
import { PageLeases } from '../../node/validator/tables/page-store/leases.ts';
import { openTrieStore } from '../../node/validator/tables/trie/store/trie-store.ts';
import { unhex } from '../../protocol/bytes.ts';
import { parseCid } from '../../protocol/merkle/cid.ts';
import { grains, spanQuery } from '../../protocol/table/trie/view.ts';
import { costs } from '../../protocol/wasm/opcodes.ts';
import { flipped } from '../support/released/recorded-files.ts';
import { type Answer, changed, codeOf } from '../support/released/released.ts';
import { useFixture } from '../support/released/stored-fixture.ts';
import { groupVectors } from '../support/spec/group-vectors.ts';
import { orderVectors } from '../support/spec/order-vectors.ts';
import { trieVectors } from '../support/spec/trie-vectors.ts';
import { lacksPostgres, startPostgres } from '../support/tables/postgres.ts';

type Answers = {
  readonly reports: Readonly<Record<string, unknown>>;
  /** What the mirror proved for each version from 1 on. */
  readonly history: readonly Answer[];
  /** The commands that disclose a private field. */
  readonly disclosures: readonly Answer[];
};

const unused = ['blobs', 'store', 'home'];
const trust = '--trust net/trust.json';

/** A recorded read of a mirror, directed at another database. */
const inMirror = ({ words }: Answer, address: string): string[] =>
  words.with(words.indexOf('--mirror') + 1, address);

describe('release-0.2-first', () => {
  const { directory, answers, run, replayAll } = useFixture<{ offline: Answer[] }>(
    'release-0.2-first',
    'node-*',
  );

  test('the collections keep their values, and the folders keep syncing', async () => {
    await replayAll(answers.offline.filter(({ words }) => words[0] !== 'verify'));
    const votes = await run('collection get votes yes --data-dir phone');
    expect(votes).toMatchObject({ value: 2 });
    writeFileSync(join(directory, 'notes', 'a.txt'), 'ONE\ntwo\nthree\nfour\n');
    writeFileSync(join(directory, 'copy', 'a.txt'), 'one\ntwo\nthree\nFOUR\n');
    writeFileSync(join(directory, 'notes', '.a.txt.swp'), 'still synchronized\n');
    const here = 'notes --data-dir peer';
    const there = 'copy --data-dir phone --peer peer --name notes';
    for (const line of [here, there, here, 'third --data-dir new --peer peer --name notes'])
      await run(`folder sync ${line}`);
    const read = (...path: string[]): string => readFileSync(join(directory, ...path), 'utf8');
    expect(read('copy', '.a.txt.swp')).toBe('still synchronized\n');
    for (const folder of ['notes', 'copy', 'third']) {
      expect(read(folder, 'a.txt'), folder).toBe('ONE\ntwo\nthree\nFOUR\n');
      expect(read(folder, 'deep', 'large.bin'), folder).toBe('large'.repeat(40_000));
      expect(readdirSync(join(directory, folder)), folder).not.toContain('gone.txt');
    }
  });
});

describe.each([
  { name: 'release-0.5', versionCount: 3 },
  // Version 3 is a conversion.
  { name: 'release-0.6', versionCount: 4 },
])('the mirror of $name proves its versions and no later one, unless it was changed', (given) => {
  const { answers, ask, path } = useFixture<Answers>(given.name, 'node-*', 'home');
  const mirrored = answers.history.slice(0, given.versionCount);

  async function expectMirror(address: string): Promise<void> {
    for (const was of mirrored)
      expect(changed(was.documents, (await ask(inMirror(was, address))).documents)).toEqual([]);
    const later = answers.history[given.versionCount]!;
    expect(codeOf(await ask(inMirror(later, address)))).toBe('TABLE_VERSION_UNKNOWN');
    const database = await openDatabase(address, 'write');
    for (const table of ['bank_rows', 'bank_changes'])
      await database.query(`update ${table} set value = '{"cents":9}'`);
    await database.close();
    for (const was of [mirrored[0]!, mirrored.at(-1)!])
      expect(codeOf(await ask(inMirror(was, address)))).toBe('MIRROR_DAMAGED');
  }

  test('in SQLite', () => expectMirror(path('bank.db')));

  // It needs Debian's package postgresql.
  test.skipIf(lacksPostgres)('in PostgreSQL', async () => {
    const postgres = await startPostgres();
    onTestFinished(postgres.remove);
    execFileSync('psql', ['-v', 'ON_ERROR_STOP=1', '--file', path('bank.sql'), postgres.url]);
    await expectMirror(postgres.url);
  });
});

describe('release-0.5', () => {
  const { directory, answers, ask } = useFixture<Answers>('release-0.5', ...unused);
  const { reports, history } = answers;
  const noBlobs = { claim: () => undefined, release: () => undefined };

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
    const trustFile = readFileSync(join(directory, 'net', 'trust.json'));
    expect(journal.next(table)).toBe(history.length);
    for (const number of history.keys())
      expect(
        await verify((await journal.receipt(table, number))!, { trust: trustFile }),
      ).toMatchObject(
        number === 1
          ? { verdict: 'failure-proved', proved: { record: { refused: 1 } } }
          : { verdict: 'verified' },
      );
    const inputOf = async (number: number) =>
      `${Buffer.from((await journal.input(table, number))!)}`;
    // The first was uploaded, and the second was an order.
    expect(await inputOf(3)).toContain('{"cents":4000}');
    expect(await inputOf(4)).toContain('{"cents":7,"to":"acct-3"}');
    expect(await journal.receipt(table, history.length)).toBeNull();
    expect(await journal.input(table, history.length)).toBeNull();
  });

  test('the mirror keeps its messages and its proofs when it gets the columns for transactions', async () => {
    copyFileSync(join(directory, 'bank.db'), join(directory, 'upgraded.db'));
    const database = await openDatabase(join(directory, 'upgraded.db'), 'write');
    const messages = () =>
      database.query<{ refusal: string | null }>('select * from bank_messages');
    const before = await messages();
    await upgradeMirror(database, await findEntry(database, 'bank'));
    const added = ({ refusal }: (typeof before)[0]) => ({
      entry: 'step',
      cause: refusal && 'refused',
      reply: null,
      id: null,
      sent_as: null,
    });
    expect(before).not.toEqual([]);
    expect(await messages()).toEqual(before.map((one) => ({ ...one, ...added(one) })));
    await database.close();
    const read = await ask(inMirror(history[2]!, 'upgraded.db'));
    expect(changed(history[2]!.documents, read.documents)).toEqual([]);
  });
});

describe('release-0.6', () => {
  const { answers, ask, path } = useFixture<Answers>('release-0.6', ...unused);
  const { reports, history, disclosures } = answers;
  const readText = (file: string): string => readFileSync(path(file), 'utf8');

  test('private fields open with their openings and their group key, and with no others', async () => {
    for (const released of disclosures) {
      expect(JSON.stringify(released)).toMatch(/\b4200\b/);
      expect(changed(released, await ask(released.words))).toEqual([]);
    }
    expect(
      (await ask(`verify hidden.statement --opening committed.opening ${trust}`)).documents,
    ).toMatchObject([{ data: { code: 'AUDIT_OPENING' } }]);
    await ask(['table', 'group-key', 'other.key']);
    const unread = await ask(
      `table get deals deal/1 --mirror deals.db --group-key other.key ${trust}`,
    );
    expect(unread.exitCode).toBe(0);
    expect(unread).not.toHaveProperty('documents.0.data.private.price');
  });

  // On the network, a node would rebuild a version that it cannot read, from patches or from its peers.
  describe('trie files', () => {
    /** The rows of a stored version; null if any is missing. */
    async function linesIn(
      folder: string,
      table: string,
      separator: string | null,
      root: Uint8Array,
    ) {
      const store = await openTrieStore({
        directory: path(folder),
        retiredBytesMax: Infinity,
        damaged: () => undefined,
      });
      try {
        const versions = await store.open(unhex(table)!, separator);
        const version = versions.get(root);
        const view = version && versions.view(version);
        const all = spanQuery(grains.rows);
        return view?.gaps([all]).length === 0 ? view.pieces(all).map(({ line }) => line) : null;
      } finally {
        await store.close();
      }
    }

    test('of a node have each version since the conversion, and no later one', async () => {
      const { table } = (reports['row.proof'] as { proved: { table: string } }).proved;
      const rowAt = (version: number) =>
        history[version - 1]!.documents[0]!.data as { root: string; key: string; value: unknown };
      const linesAt = (version: number) =>
        linesIn('net/node-0/tables/tries', table, null, parseCid(rowAt(version).root)!);
      for (const version of [3, 4, 5]) {
        const { key, value } = rowAt(version);
        expect(await linesAt(version)).toContain(JSON.stringify([key, value]));
      }
      expect(await linesAt(6)).toBeNull();
    });

    test('have the versions that compaction has kept, but not with a changed byte', async () => {
      const { table, removed, kept } = JSON.parse(readText('compacted.json'));
      const linesAt = (root: string) => linesIn('compacted', table, '/', unhex(root)!);
      for (const { root, lines } of kept) expect(await linesAt(root)).toEqual(lines);
      expect(await linesAt(removed)).toBeNull();
      const last = globSync(path('compacted/*/*.trie')).sort().at(-1)!;
      writeFileSync(last, flipped(readFileSync(last), -1));
      expect(await linesAt(kept.at(-1).root)).toBeNull();
    });
  });

  // `UPDATE_VECTORS` rewrites spec/vectors, but not these copies. A new price needs new rules.
  describe('the fuel prices of rules 6', () => {
    test.each([
      ['groups', groupVectors, /"fuel": /g],
      ['trie', trieVectors, /"fuel": /g],
      ['orders', orderVectors, /"gives": \[\s+\d+,\s+(?=\d)/g],
    ])('give the frozen vectors of %s, and no others', (name, compute, field) => {
      const frozen = readText(`vectors/${name}.json`);
      const found = compute();
      expect(changed(JSON.parse(frozen), found)).toEqual([]);
      expect(changed(JSON.parse(frozen.replace(field, '$&1')), found)).not.toEqual([]);
    });

    test('give the frozen vectors of execution, and no others', () => {
      const frozen = readText('vectors/execution.json');
      expect(examineEngine(JSON.parse(frozen)).fault).toBeNull();
      expect(examineEngine(JSON.parse(frozen.replace('"used": "', '$&1'))).fault).not.toBeNull();
    });

    test('are the same for each instruction', () => {
      expect([...costs]).toEqual(JSON.parse(readText('vectors/instructions.json')));
    });
  });
});
