// Goal: the typed client, the command line and Python agree about every bigint of a table on a network.
// Method: each of them writes numbers beyond 2^53, and the others read them. A wrong type is the twin.
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { testSigner } from '../../../node/authoring/test-signers.ts';
import { tableCommands } from '../../../node/cli/table/table.ts';
import { createClient, openTable, openTables, verify } from '../../../node/client/index.ts';
import { runWords } from '../../support/cli/command-line.ts';
import definition from '../../support/definition/large-numbers.ts';
import { buildDefinition } from '../../support/definition/model.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { pythonPackageEnvironment, pythonPath } from '../../support/python-client.ts';

const large = 2n ** 70n + 1n;
let network: TestNetwork;
const open = () =>
  openTable(definition, { node: createClient({ url: network.url }), trust: 'dev', table: 'bank' });
let bank: Awaited<ReturnType<typeof open>>;

beforeAll(async () => {
  network = await startTestNetwork();
  const tables = await openTables({ node: createClient({ url: network.url }) });
  await tables.create('bank', { program: await buildDefinition('large-numbers.ts') });
  bank = await open();
  await bank.put({ id: 'a', row: { balance: 1n } });
});
afterAll(async () => {
  await bank?.$close();
  await network?.stop();
});

test('a signed call has a verified reply and outcome', async () => {
  const input = { id: 'a', amount: large };
  const request = await bank.deposit.sign(input, { signer: testSigner('ama') });
  const outcome = await bank.$submit(request);
  expect(outcome).toMatchObject({ ok: true, reply: large + 1n });
  expect(await bank.deposit.outcome(request)).toMatchObject({ reply: large + 1n });
  const report = await verify(await outcome.prove(), { trust: 'dev' });
  expect(JSON.stringify(report)).toContain(`${large + 1n}`);
});

test('table call takes digits, and prints the stored form', async () => {
  const run = (line: string) =>
    runWords(
      tableCommands,
      `table ${line} --api ${network.url} --data-dir ${network.scratch}`.split(' '),
    );
  const row = `{"balance":${large},"limit":"-5","either":"7"}`;
  const stored = { balance: { $bigint: `${large}` }, limit: { $bigint: '-5' }, either: '7' };
  expect(JSON.parse((await run(`call bank put {"id":"b","row":${row}}`)).out)).toEqual(stored);
  expect((await run('get bank accounts:b')).out).toContain(`"${large}"`);
  expect(JSON.parse((await run('call bank sumFrom 0')).out)).toEqual({
    $bigint: `${2n * large + 1n}`,
  });
  expect((await run('call bank sumFrom 1.5')).err).toContain('invalid-input');
  expect((await run('call bank sumFrom 1e30')).exitCode).not.toBe(0);
});

const script = `
import sys
from anwansi.client import Client, RefusalError
bank = Client(sys.argv[1], trust="dev").table("bank")
large, note = ${large}, {"$bigint": "7"}
row = {"balance": -large, "limit": 3, "parts": [["5", large]], "byName": {"x": 4}, "either": 6, "note": note}
assert bank.call("put", {"id": "c", "row": row}).reply == row
assert bank.row("accounts", "c").value == row
assert bank.row("accounts", "a").value == {"balance": large + 1, "limit": 10**20}
assert bank.call("echo", note).reply == note
assert bank.events("deposited").events[0].value == {"id": "a", "amount": large}
ids = lambda index, **options: list(bank.list("accounts", index, **options).rows)
print(ids("byBalance", min=-large, max=large), ids("byBalance", min=1 - large), ids("byLimit", group=10**20))
for wrong in (lambda: bank.call("setFee", "5"), lambda: ids("byBalance", min="5")):
    try:
        wrong()
    except RefusalError as error:
        print(error.refusal)
`;

// It needs Python with the package cryptography.
test.skipIf(pythonPath === undefined)('Python takes and returns an int', async () => {
  const words = ['-c', script, network.url];
  const { stdout } = await promisify(execFile)(pythonPath!, words, {
    env: pythonPackageEnvironment,
  });
  expect(stdout).toBe("['c', 'b'] ['b', 'a'] ['a']\ninvalid-input\ninvalid-input\n");
  expect((await bank.$rows.accounts.get('c')).value).toEqual({
    balance: -large,
    limit: 3n,
    parts: [['5', large]],
    byName: { x: 4n },
    either: 6,
    note: { $bigint: '7' },
  });
});
