// Goal: the proofs, private fields, mirrors and trie files of release 0.6.0 (commit 70ecaf71) are read with
// the same results. Its programs build to the same bytes, and its fuel prices stay.
// Method: give the files that the release made to the current code, and compare with what the release
// reported. Each check is also tried with a change. No network runs.
// Needs: postgres
import { execFileSync } from 'node:child_process';
import { globSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { tableCommands } from '../../node/cli/table/table.ts';
import { verify } from '../../node/cli/verify/verify.ts';
import { openDatabase } from '../../node/mirror/database.ts';
import { examineEngine } from '../../node/sandbox/executor/engine-vectors.ts';
import { openTrieStore } from '../../node/validator/tables/trie/store/trie-store.ts';
import { unhex } from '../../protocol/bytes.ts';
import { parseCid } from '../../protocol/merkle/cid.ts';
import { grains, spanQuery } from '../../protocol/table/trie/view.ts';
import { costs } from '../../protocol/wasm/opcodes.ts';
import { readMirror } from '../fixtures/release-0.5/files.ts';
import {
  mirroredVersion,
  readPrice,
  verifiedFiles,
  verifyOpening,
} from '../fixtures/release-0.6/files.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.6/unpack.ts';
import { newPlace } from '../support/cli/anwansi-process.ts';
import { describeFiles, flipped } from '../support/released/checks.ts';
import { askInProcess, changed } from '../support/released/released.ts';
import { groupVectors } from '../support/spec/group-vectors.ts';
import { orderVectors } from '../support/spec/order-vectors.ts';
import { trieVectors } from '../support/spec/trie-vectors.ts';
import { lacksPostgres, startPostgres } from '../support/tables/postgres.ts';

const { directory, remove } = newPlace();
const { reports, history, disclosures } = releasedAnswers(directory);
beforeAll(() => unpackRelease(directory, 'blobs', 'store', 'home'));
afterAll(remove);
const ask = askInProcess([...tableCommands, verify], '', { directory });
const path = (...parts: string[]): string => join(directory, ...parts);
const readText = (file: string): string => readFileSync(path(file), 'utf8');

describeFiles(directory, verifiedFiles, reports);

test('private fields open with their openings and their group key, and with no others', async () => {
  for (const released of disclosures) {
    expect(JSON.stringify(released)).toMatch(/\b4200\b/);
    expect(changed(released, await ask(released.words))).toEqual([]);
  }
  expect((await ask(verifyOpening('hidden', 'committed'))).documents).toMatchObject([
    { data: { code: 'AUDIT_OPENING' } },
  ]);
  await ask(['table', 'group-key', 'other.key']);
  const unread = await ask(readPrice('other.key'));
  expect(unread.exitCode).toBe(0);
  expect(unread).not.toHaveProperty('documents.0.data.private.price');
});

describe('a mirror proves the versions before and after a conversion, unless it was changed', () => {
  async function expectMirror(address: string): Promise<void> {
    for (const [at, released] of history.slice(0, mirroredVersion).entries()) {
      const { documents } = await ask(readMirror(address, at + 1));
      expect(changed(released.documents, documents)).toEqual([]);
    }
    const database = await openDatabase(address, 'write');
    for (const table of ['bank_rows', 'bank_changes'])
      await database.query(`update ${table} set value = '{"cents":9}'`);
    await database.close();
    expect((await ask(readMirror(address, mirroredVersion))).documents).toMatchObject([
      { errors: [{ code: 'MIRROR_DAMAGED' }] },
    ]);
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
