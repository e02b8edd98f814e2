// Goal: requests that wait for a batch that nobody has do not keep other clients out of a node.
// Method: the real routes and backlog, over a node whose fetches of batches never succeed.
import { expect, test } from 'vitest';
import { batchMissingCode } from '../../../../node/validator/tables/batch-gate.ts';
import { signedTransactionCodec } from '../../../../protocol/account/transaction.ts';
import { reject } from '../../../../protocol/errors.ts';
import { ask, testApi } from '../../../support/nodes/api.ts';
import { viewNode } from '../../../support/nodes/view-node.ts';
import { TableWorld } from '../../../support/tables/world.ts';
import { until } from '../../../support/until.ts';

test('80 requests that wait for their batches leave room for the next request', async () => {
  const world = new TableWorld();
  const { promise: fetched, resolve: giveUp } = Promise.withResolvers<boolean>();
  let fetches = 0;
  const node = {
    ...viewNode({ rules: world.rules, chain: world.tip }),
    transaction: () => null,
    submitTransaction: () => reject(batchMissingCode),
    fetchInputs: () => {
      fetches++;
      return fetched;
    },
  };
  const { app } = testApi({ node } as never);
  const change = world.request(new Uint8Array(32), [['a', 1]], { isEdit: true });
  const { signed } = world.signed(world.keys.account(0), { kind: 'table', change });
  const headers = { 'content-type': 'application/vnd.ipld.dag-cbor', prefer: 'wait=0' };
  const body = signedTransactionCodec.encode(signed);
  const answers: Promise<Response>[] = [];
  let isAnswered = false;
  while (answers.length < 80 && !isAnswered) {
    const answer = ask(app, '/v1/transactions', { method: 'POST', headers, body });
    answers.push(answer.finally(() => (isAnswered = true)));
    await until(
      'the request fetches or is refused',
      () => fetches === answers.length || isAnswered,
    );
  }
  giveUp(false);
  expect((await Promise.all(answers)).map(({ status }) => status)).toEqual(Array(80).fill(422));
});
