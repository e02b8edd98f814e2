// Goal: rules 2 are frozen. Data stored under them must always open, resume and verify.
// Method: fixtures/rules-2 holds the data of four validators after all kinds of transactions and
// several epochs, with one open job. A fresh node applies all their blocks with the current code.
import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { verify } from '../../node/cli/verify/verify.ts';
import { genesisCodec } from '../../protocol/ledger/genesis.ts';
import { StateCursor } from '../../protocol/ledger/state.ts';
import { runWords } from '../support/cli/command-line.ts';
import { createMachines } from '../support/nodes/in-process.ts';
import { until } from '../support/until.ts';

const directory = join(import.meta.dirname, '../fixtures', 'rules-2');

test.each(['early.receipt', 'late.receipt', 'members.proof'])('%s is verified', async (file) => {
  const exitWith = async (trust: string): Promise<number> =>
    (await runWords([verify], ['verify', file, '--trust', trust], { directory })).exitCode;
  expect(await exitWith('trust.json')).toBe(0);
  expect(await exitWith('../release-0.1/trust.json')).toBe(5);
});

test('the validators resume and settle the open job, and a new node applies all their blocks', async () => {
  const changes = genesisCodec.decode(
    new Uint8Array(readFileSync(join(directory, 'genesis.cbor'))),
  );
  const machines = await createMachines(changes.seats.length, { changes });
  onTestFinished(machines.remove);
  execFileSync('tar', ['-xzf', join(directory, 'folders.tar.gz')], { cwd: machines.root });
  const [alone] = await machines.start([0]);
  const open = new StateCursor(alone!.state().final.map).open();
  expect(open).toHaveLength(1);
  await machines.stop();
  const [newcomer] = await machines.start([5, 0, 1, 2, 3]);
  const record = () => new StateCursor(newcomer!.state().final.map).job(open[0]!);
  await until('the job ends', () => record()?.ended != null);
  expect(record()!.state).toBe('settled');
});
