// Goal: on a real network, a transition leads to a proof that verifies offline.
// Method: four validators over libp2p, and a client over HTTP. A changed proof must not verify.
import { expect, onTestFinished, test } from 'vitest';
import { buildExample } from '../../node/authoring/load-program.ts';
import { createClient, openTables, verify } from '../../node/client/index.ts';
import { startTestNetwork } from '../support/nodes/test-network.ts';

test('a payment changes a row, whose proof verifies without the network', async () => {
  const network = await startTestNetwork();
  onTestFinished(network.stop);
  const tables = await openTables({ node: createClient({ url: network.url }) });
  const rows = ['payer', 'payee'].map((key) => ({ key, value: { cents: 1_000 } }));
  await tables.create('bank', { program: await buildExample('bank'), rows });
  await tables.apply('bank', {
    messages: [{ key: 'payer', message: { to: 'payee', cents: 250 } }],
  });
  const { value, proof } = await tables.get('bank', 'payee');
  expect(value).toEqual({ cents: 1_250 });
  expect((await verify(proof, { trust: 'dev' })).verdict).toBe('verified');

  const forged = Buffer.from(proof);
  forged.write('"cents":9250', forged.indexOf('"cents":1250'));
  expect((await verify(forged, { trust: 'dev' })).verdict).toBe('refuted');
});
