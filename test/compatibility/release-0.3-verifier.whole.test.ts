// Goal: the verifier of release 0.3.0 accepts queries of its versions, and never refutes those of later versions.
// Method: the sources of that release are taken from git, and verify receipts that honest seats signed.
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { currentVersions } from '../../node/engines/sql/features.ts';
import { utf8 } from '../../protocol/bytes.ts';
import { newPlace } from '../support/cli/anwansi-process.ts';
import { singleJobWith, stagedWith, tableFile } from '../support/receipt/future-query.ts';
import { extractCommit, hasCommit } from '../support/released/commit-sources.ts';

const released = { version: 2, planner: 2, reader: 2 } as const;
const { directory, remove } = newPlace();
afterAll(remove);

// This test needs the repository's git history.
describe.skipIf(!hasCommit('a4aa3fdc'))('the verifier of 0.3.0', () => {
  let client: typeof import('../../node/client/index.ts');
  beforeAll(() => {
    extractCommit('a4aa3fdc', directory);
    client = createRequire(import.meta.url)(join(directory, 'node/client/index.ts'));
  });
  const reportOf = async (receipt: Promise<Uint8Array>, copies = {}) =>
    client.verify(await receipt, { trust: 'dev', ...copies });
  const input = [{ name: 't', data: utf8(tableFile) }];

  test('verifies the queries of the versions that it has', async () => {
    for (const receipt of [stagedWith(released), singleJobWith(released)])
      expect(await reportOf(receipt)).toMatchObject({ verdict: 'verified', sql: { version: 2 } });
    expect((await reportOf(singleJobWith(released), { input })).verdict).toBe('verified');
  });

  describe.each([currentVersions, { ...released, planner: 3 }, { ...released, reader: 3 }])(
    'with %j',
    (later) => {
      test('gives CANNOT TELL for a query in stages', async () => {
        expect(await reportOf(stagedWith(later))).toMatchObject({
          verdict: 'cannot-tell',
          code: 'AUDIT_UNKNOWN_ENGINE',
        });
      });

      test('twin: it refutes that query if the engine keeps its bytes', async () => {
        expect((await reportOf(stagedWith(later, released))).verdict).toBe('refuted');
      });

      test('shows no query for one job, and gives CANNOT TELL for its input', async () => {
        expect(await reportOf(singleJobWith(later))).toMatchObject({
          verdict: 'verified',
          sql: null,
        });
        expect((await reportOf(singleJobWith(later), { input })).verdict).toBe('cannot-tell');
      });
    },
  );
});
