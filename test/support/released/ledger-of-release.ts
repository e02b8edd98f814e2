/** A ledger on four validators of release 0.5.0, with a mirror and a stream of payments, ready to upgrade. */
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { storeDirectoryOf } from '../../../node/validator/runtime/resources.ts';
import manifest from '../../../package.json' with { type: 'json' };
import { newPlace, script } from '../cli/anwansi-process.ts';
import { founders } from '../nodes/consortium.ts';
import { newLedgerNetwork, table, timed } from '../tables/ledger-network.ts';
import { newPayments } from '../tables/payments.ts';
import { installCommit } from './commit-sources.ts';

export const commit = 'ee227384';

export async function startReleasedLedger(accountCount: number, genesisFlags = '') {
  const checkout = newPlace();
  onTestFinished(checkout.remove, 60_000);
  installCommit(commit, checkout.directory);
  const releases = {
    old: { version: '0.5.0', script: join(checkout.directory, 'node/anwansi.mjs') },
    current: { version: manifest.version, script },
  };
  const network = newLedgerNetwork(accountCount);
  onTestFinished(network.remove, 60_000);
  const { firms, path, start, stop, status, cli } = network;
  await network.found(`--rules 5 ${genesisFlags}`);
  await Promise.all(founders.map((name) => start(name, { script: releases.old.script })));
  await network.advances(...founders);
  await timed(`${accountCount} rows are loaded`, network.createTable);
  const { version: loaded } = await (await network.tablesAt('a')).status(table);
  const mirror = network.startMirror('b', path('pay.db'));
  const awaitMirror = () =>
    timed('the mirror is current', () => network.awaitMirror(mirror, path('pay.db')));
  const payments = newPayments(network);
  const stream = await payments.stream(20, founders);
  await stream.progress(100);

  /** Gets a row's statement through a node, and verifies it with the trust file of the genesis. */
  const expectStatement = async (name: string): Promise<void> => {
    const get = `table get ${table} account/a1 --key-file jobs.key --trust trust.json`;
    await cli(name, `${get} --statement a1.statement`);
    await cli('auditor', 'verify a1.statement --trust trust.json');
    rmSync(path('a1.statement'));
  };
  /** Stops a validator with SIGTERM, and starts a release on its data directory. */
  const install = (name: string, which: keyof typeof releases, { losesStore = false } = {}) => {
    const release = releases[which];
    const what = `${name} runs ${release.version}${losesStore ? ' without its store' : ''}`;
    return timed(what, async () => {
      await stop(name);
      expect((await firms[name]!.process!.ended).exitCode).toBe(0);
      if (losesStore) rmSync(storeDirectoryOf(path(name)), { recursive: true });
      await start(name, { script: release.script });
      const { software, warnings = [] } = await status(name);
      expect(software).toContain(release.version);
      expect(warnings.map(({ code }) => code)).toEqual(losesStore ? ['NODE_RESTORING'] : []);
      await network.awaitProposal(name);
      await stream.progress(40);
      await expectStatement(name);
    });
  };
  /** Ends the stream. Compares the table and the mirror with it, and the validators with each other. */
  const expectEveryPayment = async (): Promise<void> => {
    await stream.finish();
    await network.advances(...founders);
    await awaitMirror();
    await timed('every payment is checked', async () =>
      payments.expectMirror(path('pay.db'), await payments.expectRows('d')),
    );
    await cli('d', `table audit ${table} --since ${loaded} --key-file jobs.key --trust trust.json`);
    await network.expectAgreement();
  };
  return { network, stream, install, awaitMirror, expectStatement, expectEveryPayment };
}
