// Goal: a PostgreSQL mirror of release 0.5.0 (commit ee227384) proves its history and continues, and
// `demo --json` keeps the fields of that release.
// Method: restore the release's dump into a new server, and mirror the release's network into it with the
// current code. Compare with what the release printed.
// Needs: postgres
import { execFileSync } from 'node:child_process';
import { afterAll, expect, onTestFinished, test } from 'vitest';
import { clockAfter } from '../fixtures/release-0.4/resumed.ts';
import { mirroredVersion, readMirror } from '../fixtures/release-0.5/files.ts';
import { releasedAnswers, unpackRelease } from '../fixtures/release-0.5/unpack.ts';
import { newPlace, packageRoot } from '../support/cli/anwansi-process.ts';
import { commandLine } from '../support/released/command-line.ts';
import { online } from '../support/released/recording.ts';
import { changed } from '../support/released/released.ts';
import { lacksPostgres, startPostgres } from '../support/tables/postgres.ts';

const { directory, remove } = newPlace();
const { stoppedMs, history } = releasedAnswers(directory);
afterAll(remove);

// It needs Debian's package postgresql.
test.skipIf(lacksPostgres)('the PostgreSQL mirror continues, unless it was changed', async () => {
  unpackRelease(directory);
  const postgres = await startPostgres();
  onTestFinished(postgres.remove);
  const psql = (...words: string[]) =>
    execFileSync('psql', ['-v', 'ON_ERROR_STOP=1', ...words, postgres.url], { cwd: directory });
  psql('--file', 'bank.sql');
  const { ask, run, dev } = commandLine(packageRoot, directory, clockAfter(stoppedMs));
  const expectHistory = async (latest: number): Promise<void> => {
    for (const [at, released] of history.slice(0, latest).entries()) {
      const { documents } = await ask(readMirror(postgres.url, at + 1));
      expect(changed(released.documents, documents)).toEqual([]);
    }
  };
  await expectHistory(mirroredVersion);

  const { api, close } = await dev('net');
  onTestFinished(close);
  const mirror = online(`table mirror bank ${postgres.url} --once`);
  expect(await run(mirror, api)).toMatchObject({ version: history.length });
  await expectHistory(history.length);

  psql('--command', `update bank_rows set value = '{"cents":9}'`);
  expect((await ask(mirror, api)).documents).toMatchObject([
    { errors: [{ code: 'MIRROR_DAMAGED' }] },
  ]);
});
