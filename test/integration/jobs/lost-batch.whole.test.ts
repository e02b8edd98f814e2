// Goal: after one batch request is lost, a seat does not fall back to fetching all items one by one.
// Method: run a network of four in this process, and fail the first batch request to each peer.
import { expect, test } from 'vitest';
import type { Network } from '../../../node/base/interfaces.ts';
import { runJob } from '../../../node/client/jobs/generator.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { isBatchRequest } from '../../../node/validator/network/fetch/blob-batch.ts';
import { eightByteProgram } from '../../fixtures/programs/lawless.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';

test('items are fetched in batches again after a lost request', async ({ onTestFinished }) => {
  let [lost, single] = [0, 0];
  const wrap = (inner: Network): Network => {
    const failed = new Set<string>();
    const request: Network['request'] = async (peer, protocol, body, signal) => {
      if (protocol === 'blob' && !isBatchRequest(body)) single += 1;
      else if (protocol === 'blob' && !failed.has(peer)) {
        failed.add(peer);
        throw new Error(`lost request ${++lost}`);
      }
      return inner.request(peer, protocol, body, signal);
    };
    return { ...inner, request };
  };
  const network = await startTestNetwork({ wrap });
  onTestFinished(network.stop);
  const input = new Uint8Array(BigUint64Array.from({ length: 600 }, (_, at) => BigInt(at)).buffer);
  let last: unknown;
  for await (const event of runJob({ program: eightByteProgram('sum'), input }, localNode(network)))
    last = event;
  expect(last).toMatchObject({ verdict: 'verified' });
  expect(lost).toBeGreaterThan(0);
  expect(single).toBeLessThan(150);
});
