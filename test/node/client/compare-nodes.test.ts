// Goal: one honest node is enough for the right result, and each faulty node gets the verdict that fits.
// Method: stub clients return stored proofs and receipts. Each faulty client changes one response.
import { expect, test } from 'vitest';
import { type Client, compareNodes } from '../../../node/client/index.ts';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { jobId } from '../../../protocol/job/job.ts';
import { headerHash } from '../../../protocol/ledger/header.ts';
import { receiptCodec } from '../../../protocol/receipt/job/receipt.ts';
import { stateProofCodec } from '../../../protocol/receipt/state/proof.ts';
import { devTrust } from '../../../protocol/receipt/trust/trust.ts';
import { release02 } from '../../support/released/stored-files.ts';

const { read } = release02;
const proof = read('seat.proof');
const receipt = read('job.receipt');
const { final } = stateProofCodec.decode(proof);
const block = { hash: hex(headerHash(final)), stateRoot: hex(final.stateRoot) };
const honest = {
  stateProof: async () => proof,
  header: async () => block,
  receipt: async () => receipt,
  result: async (): Promise<Uint8Array> => utf8('9592'),
};

test('finds the result among faulty nodes, and says what is wrong with each', async () => {
  const faults: readonly [Partial<typeof honest>, verdict: string, reason: string][] = [
    [{ stateProof: () => Promise.reject(new Error('offline')) }, 'unproved', 'offline'],
    [{ stateProof: async () => proof.slice(0, -1) }, 'wrong', 'proof of the state'],
    [{ header: async () => ({ ...block, stateRoot: block.hash }) }, 'wrong', 'another block'],
    [{ receipt: async () => receipt.slice(0, -1) }, 'wrong', 'receipt does not verify'],
    [{ receipt: async () => read('unchecked.receipt') }, 'unproved', 'AUDIT_POLICY'],
    [{ receipt: async () => read('failed.receipt') }, 'wrong', 'another job'],
    [{ result: async () => utf8('9593') }, 'wrong', 'result differs'],
  ];
  const nodes = [...faults.map(([changes]) => ({ ...honest, ...changes })), honest];
  const job = hex(jobId(receiptCodec.decode(receipt).job.job));
  expect(await compareNodes(nodes as unknown as Client[], { trust: devTrust, job })).toMatchObject({
    nodes: [
      ...faults.map(([, verdict, reason]) => ({
        verdict,
        reason: expect.stringContaining(reason),
      })),
      { verdict: 'agrees', reason: null, height: final.height },
    ],
    block,
    job: { result: utf8('9592') },
  });
});
