// Goal: users can choose the adversary quorum for jobs and tables, and require it when they read.
// Method: the library against four nodes in this process, of which one lies.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { run, sql, verify } from '../../../node/client/index.ts';
import { openTables } from '../../../node/client/tables/tables.ts';
import { localNode } from '../../../node/embedded/local-node.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { checkpointOf, devPolicy } from '../../../protocol/receipt/trust/trust.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';

let network: TestNetwork;
afterAll(() => network?.stop());

async function started() {
  network = await startTestNetwork({ faulty: 1, fault: 'wrong-result' });
  const { node } = localNode(network);
  const trust = checkpointOf(await node.genesis(), { ...devPolicy, adversary: 'quorum' });
  return { node, trust };
}

let on: Awaited<ReturnType<typeof started>>;
beforeAll(async () => {
  on = await started();
});

const adversary = 'quorum';
const condition = 'more than 2 of 4 collude';
const input = utf8('to be or not to be');

test('a program and a query in stages need three of four validators', async () => {
  const counted = await run('wordcount', { ...on, input, adversary });
  expect([counted.condition, JSON.parse(counted.text()).be]).toEqual([condition, 2]);
  const tables = { t: utf8('id,v\n1,5\n2,6\n'), u: utf8('id,w\n2,7\n3,8\n') };
  const joined = await sql('select v, w from t join u using (id)', { ...on, tables, adversary });
  expect(joined).toMatchObject({ condition, rows: [{ v: 6, w: 7 }] });
  expect(joined.jobs.length).toBeGreaterThan(1);
  await expect(run('wordcount', { ...on, input })).rejects.toMatchObject({ code: 'AUDIT_POLICY' });
});

test('a table is written, proved and audited under a policy that requires quorum', async () => {
  const { node, trust } = on;
  const tables = await openTables({ node, trust });
  const program = await buildExample('bank');
  const rows = ['a', 'b'].map((key) => ({ key, value: { cents: 100 } }));
  expect(await tables.create('bank', { program, rows, adversary })).toMatchObject({ adversary });
  await tables.apply('bank', { messages: [{ key: 'a', message: { to: 'b', cents: 1 } }] });
  const { proof, value } = await tables.get('bank', 'b');
  expect(value).toMatchObject({ cents: 101 });
  expect((await verify(proof, { trust })).verdict).toBe('verified');
  expect((await tables.audit('bank', { since: 1 })).report.verdict).toBe('verified');
  await (await openTables({ node })).create('usual', { rows });
  await expect(tables.get('usual', 'a')).rejects.toMatchObject({ code: 'AUDIT_POLICY' });
});
