// Goal: a single-process development network locks its seat keys as separate processes would, so that
// nothing else on this computer signs with them. A failed start leaves no lock behind.
// Method: a real layout on disk and real locks, first with another lock holder and then without.
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import {
  layDevNetwork,
  startDevProcesses,
  startDevTogether,
} from '../../../../node/validator/operator/dev-network.ts';
import { OperatorError } from '../../../../node/validator/operator/error.ts';
import { lockKey } from '../../../../node/validator/operator/key-lock.ts';
import { openLog } from '../../../../node/validator/operator/log.ts';
import { concatBytes } from '../../../../protocol/bytes.ts';
import { networkId } from '../../../../protocol/ledger/genesis.ts';
import { devSeatSeed } from '../../../../protocol/receipt/trust/dev-keys.ts';
import { descendants, isRunning } from '../../../support/cli/anwansi-process.ts';

const root = mkdtempSync(join(tmpdir(), 'anwansi-dev-lock-'));
afterAll(() => rmSync(root, { recursive: true, force: true }));

test('the network does not start while one of its seat keys is locked elsewhere', async () => {
  const nonce = new Uint8Array(32).fill(7);
  const layout = await layDevNetwork({ root, seats: 4, nonce, apiPort: 0 });
  const log = openLog('silent', { write: () => true });
  const copyOf = (seat: number) => join(root, `copy of ${seat}`);
  const lockSeat = (seat: number) =>
    lockKey(concatBytes(devSeatSeed(seat), networkId(layout.genesis)), copyOf(seat));

  const copy = await lockSeat(2);
  const refused = await startDevTogether(layout, log).catch((reason: unknown) => reason);
  expect(refused).toBeInstanceOf(OperatorError);
  expect((refused as OperatorError).detail).toMatchObject({
    code: 'KEY_LOCKED',
    directory: copyOf(2),
  });
  // The failed start has released the locks that it had already taken.
  await (await lockSeat(0)).release();

  await copy.release();
  const network = await startDevTogether(layout, log);
  const late = await lockSeat(2).catch((reason: unknown) => reason);
  await network.stop();
  expect(late).toBeInstanceOf(OperatorError);
  await (await lockSeat(2)).release();
});

test('aborting the start ends the processes that are still starting', async () => {
  const nonce = new Uint8Array(32).fill(8);
  const layout = await layDevNetwork({ root: join(root, 'apart'), seats: 4, nonce, apiPort: 0 });
  const enough = new AbortController();
  const before = descendants(process.pid);
  const starting = startDevProcesses(
    layout,
    openLog('silent', { write: () => true }),
    enough.signal,
  );
  const begun = descendants(process.pid).filter((pid) => !before.includes(pid));
  enough.abort(new Error('enough'));
  await expect(starting).rejects.toThrow('enough');
  expect([begun.length, begun.filter(isRunning)]).toEqual([4, []]);
});
