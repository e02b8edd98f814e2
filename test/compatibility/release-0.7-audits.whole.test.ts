// Goal: users get the same values from the audits of tables as in release 0.7, without any internal tag.
// Method: give valid and forged proofs of both table formats to the released entry points and to the current
// ones, and compare the results, including the order of the fields in a report's JSON.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../node/base/temporary.ts';
import { verify } from '../../node/client/verify.ts';
import * as audits from '../../protocol/verify.ts';
import { extractCommit, hasCommit } from '../support/released/commit-sources.ts';
import { partScene } from '../support/tables/part-proofs.ts';
import { tableScene } from '../support/tables/scene.ts';
import { trieScene } from '../support/tables/trie-scene.ts';

const commit = '63ef2038';
const load = createRequire(import.meta.url);
const rules = 6;
const scenes = {
  'format 1': () => tableScene('1/5', rules),
  'format 2': () => trieScene(rules),
  transactions: () => partScene(rules),
};

function audit(entry: typeof audits, bytes: Uint8Array) {
  const auditProof = entry.isRowsProof(bytes) ? entry.auditRowsProof : entry.auditTableProof;
  const { findings, verdict, code, proved } = auditProof(bytes, entry.devTrust);
  return { findings, verdict, code, proved };
}

// These tests need the repository's git history.
describe.skipIf(!hasCommit(commit))('the audits of release 0.7', () => {
  let directory: string;
  let released: { readonly audits: typeof audits; readonly verify: typeof verify };
  beforeAll(() => {
    directory = temporaryFolder('release');
    extractCommit(commit, directory);
    released = {
      audits: load(join(directory, 'protocol/verify.ts')),
      verify: load(join(directory, 'node/client/verify.ts')).verify,
    };
  });
  afterAll(() => removeTemporaryFolder(directory));

  test.each(Object.entries(scenes))('return the same values for %s', async (_, scene) => {
    const { honest, forged } = scene();
    for (const [name, bytes] of [...Object.entries<Uint8Array>(honest), ...forged])
      expect(audit(audits, bytes), name).toStrictEqual(audit(released.audits, bytes));
    for (const [name, bytes] of Object.entries<Uint8Array>(honest)) {
      const expected = await released.verify(bytes, { trust: 'dev' });
      const report = await verify(bytes, { trust: 'dev' });
      expect(report.verdict, name).toBe('verified');
      expect(report.proved, name).toStrictEqual(expected.proved);
      expect(JSON.stringify(report), name).toBe(JSON.stringify(expected));
    }
  });
});
