// Goal: the validators of release 0.5.0 are upgraded one at a time while payments continue. One of them
// returns to that release, first with its data and then as after a lost disk, and is upgraded again.
// Method: stop each process with SIGTERM, and start the other release on its data directory. Afterward,
// compare the table and a mirror with the payments, and the validators' databases with each other.
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { storeDirectoryOf } from '../../node/validator/runtime/resources.ts';
import manifest from '../../package.json' with { type: 'json' };
import { newPlace, script } from '../support/cli/anwansi-process.ts';
import { founders } from '../support/nodes/consortium.ts';
import { hasCommit, installCommit } from '../support/released/commit-sources.ts';
import { newLedgerNetwork, table, timed } from '../support/tables/ledger-network.ts';
import { newPayments } from '../support/tables/payments.ts';

const commit = 'ee227384';

// A shallow clone lacks the release.
test.skipIf(!hasCommit(commit))('payments continue through upgrades and downgrades', async () => {
  const checkout = newPlace();
  onTestFinished(checkout.remove, 60_000);
  installCommit(commit, checkout.directory);
  const old = { version: '0.5.0', script: join(checkout.directory, 'node/anwansi.mjs') };
  const current = { version: manifest.version, script };
  // This table is large enough to be stored as differences.
  const network = newLedgerNetwork(20_000);
  onTestFinished(network.remove, 60_000);
  const { firms, path, start, stop, status, cli } = network;
  await network.found('');
  await Promise.all(founders.map((name) => start(name, { script: old.script })));
  await network.advances(...founders);
  await network.createTable();
  const mirror = network.startMirror('b', path('pay.db'));
  await network.awaitMirror(mirror, path('pay.db'));
  const payments = newPayments(network);
  const stream = await payments.stream(20, founders);
  await stream.progress(100);

  const install = (name: string, release: typeof old, { losesStore = false } = {}) =>
    timed(`${name} runs ${release.version}${losesStore ? ' without its store' : ''}`, async () => {
      await stop(name);
      expect((await firms[name]!.process!.ended).exitCode).toBe(0);
      if (losesStore) rmSync(storeDirectoryOf(path(name)), { recursive: true });
      await start(name, { script: release.script });
      const { software, warnings = [] } = await status(name);
      expect(software).toContain(release.version);
      expect(warnings.map(({ code }) => code)).toEqual(losesStore ? ['NODE_RESTORING'] : []);
      await network.awaitProposal(name);
      await stream.progress(40);
      const get = `table get ${table} account/a1 --key-file jobs.key --trust trust.json`;
      await cli(name, `${get} --statement a1.statement`);
      await cli('auditor', 'verify a1.statement --trust trust.json');
      rmSync(path('a1.statement'));
    });
  for (const name of founders) await install(name, current);
  await install('d', old);
  await install('d', current);
  await install('d', old, { losesStore: true });
  await install('d', current);

  await stream.finish();
  await network.advances(...founders);
  await network.awaitMirror(mirror, path('pay.db'));
  await payments.expectMirror(path('pay.db'), await payments.expectRows('d'));
  await cli('d', `table audit ${table} --since 1 --key-file jobs.key --trust trust.json`);
  await network.expectAgreement();
});
