// Goal: real nodes prove the state of a later epoch to a verifier that knows only the genesis, whether
// they were online when the seats changed or caught up later.
// Method: run five nodes with real disks. One is offline while its seat leaves, and then returns.
import { rename, rm } from 'node:fs/promises';
import { afterAll, expect, test } from 'vitest';
import { nativeKeys, nativeSuite } from '../../../node/base/crypto.ts';
import type { AnwansiNode } from '../../../node/validator/runtime/node.ts';
import { hex } from '../../../protocol/bytes.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { StateCursor, stateKeys } from '../../../protocol/ledger/state.ts';
import { auditReceipt, concludeAudit } from '../../../protocol/receipt/job/audit.ts';
import { auditStateProof } from '../../../protocol/receipt/state/audit.ts';
import { devAccount, devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { signedTransfer } from '../../support/ledger/transactions.ts';
import { createMachines, type Machines, primesJob } from '../../support/nodes/in-process.ts';
import { rendered } from '../../support/receipt/scene.ts';
import { until } from '../../support/until.ts';

let machines: Machines;
afterAll(() => machines?.remove());

async function prove(node: AnwansiNode): Promise<void> {
  const audit = auditStateProof(await node.stateProof(stateKeys.epoch()), devTrust, {
    suite: nativeSuite,
  });
  expect(audit.findings.filter(({ status }) => status !== 'ok')).toEqual([]);
  expect(audit.verdict).toBe('verified');
  expect(audit.proof!.final.epoch).toBeGreaterThanOrEqual(3);
  expect(audit.proof!.handovers!.length).toBe(1);
}

test('after a seat leaves, nodes prove the handover to the new set of seats', async () => {
  const leaver = nativeKeys(devSeatSeed(4));
  machines = await createMachines(5, {
    changes: {
      leastFee: 0n,
      epochMs: 3_000,
      leastBond: 100n,
      accounts: [leaver, devAccount(0)].map(({ publicKey: key }) => ({
        key,
        tokens: 1_000_000n,
      })),
    },
  });
  const [first] = await machines.start([0, 1, 2, 3]);
  const epochOf = (node: AnwansiNode): number => node.state().final.header.epoch;
  await until('there are final blocks', () => first!.state().final.header.height > 0);
  const leave = signedTransfer(leaver, leaver.publicKey, first!.state().final, {
    price: 1n,
    actions: [{ kind: 'leave', key: leaver.publicKey }],
  });
  expect(first!.submitTransaction(leave).verdict).toBe('accept');
  await until('the third epoch', () => epochOf(first!) >= 3);
  expect(first!.state().rules.ledger.seats.length).toBe(4);
  await prove(first!);
  const signed = await primesJob(machines, first!);
  const id = jobId(signed.job);
  expect((await first!.submit(signed)).verdict).toBe('accept');
  const endOf = () => new StateCursor(first!.state().final.map).job(id)?.ended ?? null;
  await until('the job settles', () => endOf() !== null);
  const audit = auditReceipt(await first!.receipt(id), devTrust, { suite: nativeSuite });
  expect(concludeAudit(audit, rendered).verdict).toBe('verified');
  expect(audit.receipt!.handovers!.length).toBe(1);
  await machines.stop();
  const [again, ...others] = await machines.start([4, 0, 1, 2, 3]);
  const { epoch } = others[0]!.state().final.header;
  await until('it has caught up', () => epochOf(again!) > epoch);
  await prove(again!);

  // Starting one seat's data with another seat's key is refused, and the error names both keys.
  await machines.stop();
  await rm(machines.directoryOf(1), { recursive: true });
  await rename(machines.directoryOf(0), machines.directoryOf(1));
  const [found, given] = machines.genesis.seats.map(({ publicKey }) => hex(publicKey));
  await expect(machines.start([1])).rejects.toThrow(
    `votes of key ${found}, but the node was started as key ${given}`,
  );
});
