// Goal: owners see what they approve, and a regulator's evidence names the callers, the writers and the owners.
// Method: use the commands against four nodes in this process, and the library through a node that lies.
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { allCommands } from '../../../node/cli/commands.ts';
import { createClient } from '../../../node/client/http/http.ts';
import { provedPendingChanges } from '../../../node/client/tables/admin/decisions.ts';
import { openSession, tableAccountOf } from '../../../node/client/tables/tables.ts';
import { withTrust } from '../../../node/validator/api/page-text.ts';
import { hex } from '../../../protocol/bytes.ts';
import { blobCid, formatCid } from '../../../protocol/merkle/blob.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { parseTrust } from '../../../protocol/receipt/trust/trust.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { startTestNetwork, type TestNetwork } from '../../support/nodes/test-network.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';
import { until } from '../../support/until.ts';

const directory = temporaryFolder('named');
const keys = [0, 1, 2, 3].map((at) => hex(devAccount(at).publicKey));
const alpha = `"Alpha", ${keys[0]}`;
const beta = `"Beta", ${keys[1]}`;
const writer = `"Clearing", ${keys[3]}`;
const ids: string[] = [];
let network: TestNetwork;

/** Replies as a definition does. */
const sourceOf = (release: number): string => `
export function transact({ input, id }, db, { refuse }) {
  if (input === 'no') refuse('too-poor: it has nothing');
  if (db.get(id) !== null) return { reply: db.get(id), repeated: true };
  db.set(id, ${release});
  return { reply: ${release} };
}`;

beforeAll(async () => {
  network = await startTestNetwork();
  await until('a final block', () => network.nodes[0]!.state().final.header.height > 0);
  for (const release of [1, 2]) {
    const bytes = await buildTableProgram(sourceOf(release));
    writeFileSync(join(directory, `${release}.wasm`), bytes);
    ids.push(formatCid(blobCid(bytes)));
  }
  writeFileSync(join(directory, 'trust.json'), await createClient({ url: network.url }).trust());
});
afterAll(async () => {
  await network?.stop();
  removeTemporaryFolder(directory);
});

async function anwansi(line: string, exitCode = 0) {
  const environment = { HOME: directory, ANWANSI_API: network.url, ANWANSI_TRUST: 'trust.json' };
  const ended = await runWords(await allCommands(), line.split(' '), { directory, environment });
  expect(ended.exitCode, `${line}\n${ended.out}${ended.err}`).toBe(exitCode);
  return ended;
}

/** A session whose node changes its lists of signed decisions. */
function misled(change: (data: string[]) => string[]) {
  const lie = async (url: string, init?: RequestInit) => {
    const answer = await fetch(url, init);
    if (!url.includes('/decisions/')) return answer;
    return Response.json({ data: change(((await answer.json()) as { data: string[] }).data) });
  };
  return openSession({ node: createClient({ url: network.url, fetch: lie }) });
}

async function call(id: string, input: unknown, exitCode = 0): Promise<void> {
  writeFileSync(
    join(directory, 'call.jsonl'),
    JSON.stringify({ key: 'pay', message: { input, id, createdMs: 0 } }),
  );
  await anwansi('table apply dev0/dvp call.jsonl --account dev3 --receipt call.receipt', exitCode);
}

async function proof(exitCode = 0): Promise<string> {
  await anwansi('table log dev0/dvp --order call.receipt --position 1 --proof call.proof');
  return (await anwansi('verify call.proof', exitCode)).out;
}

test('accounts get names in the trust file, which other commands keep', async () => {
  await anwansi('account name dev0 Alpha --trust trust.json');
  await anwansi(`account name ${keys[1]} Beta --trust trust.json`);
  expect((await anwansi('account name dev3 A1pha --trust trust.json')).err).toContain(
    'resembles "Alpha"',
  );
  await anwansi('account name dev3 Clearing --trust trust.json');
  for (const wrong of ['dev2 "Alpha" --trust trust.json', 'abc Delta --trust trust.json'])
    await anwansi(`account name ${wrong}`, 2);
  await anwansi('node names --trust trust.json --accept new');
  const trust = parseTrust(readFileSync(join(directory, 'trust.json'), 'utf8'));
  expect(trust.names!.map(({ name }) => name)).toEqual(['Alpha', 'Beta', 'Clearing']);
  const page = withTrust('<meta id="built-in-trust" name="anwansi-trust" content="">', trust);
  expect(decodeURIComponent(page)).toContain('"Clearing"');
});

test('a proof says who called which operation, and tells a repeat and a refusal', async () => {
  await anwansi(
    'table create dvp --program 1.wasm --writers dev3 --owners dev0 dev1 dev2 --threshold 2',
  );
  await call('t1', { cents: 5 });
  const applied = await proof();
  expect(applied).toMatch(new RegExp(`^writer +${writer}$`, 'm'));
  expect(applied.split(writer), 'the caller is shown once').toHaveLength(2);
  expect(applied).toMatch(/Signed by \d of the 4 validators, which your trust file does not name/);
  expect(applied).toMatch(
    /^operation +"pay"\ninput +\{"cents":5\}\nid +"t1".*\noutcome +applied\nresult +1$/m,
  );
  expect((await anwansi('verify call.proof --json')).document.data.proved).toMatchObject({
    reply: { reply: 1 },
    call: { operation: 'pay', input: { cents: 5 }, id: 't1', result: 1, repeated: false },
  });
  await call('t1', { cents: 5 });
  expect(await proof()).toMatch(/transaction repeated/);
  await call('t2', 'no', 8);
  expect(await proof(8)).toMatch(/^input +"no"\n.*^reason +"too-poor: it has nothing"/ms);
});

test('an approval succeeds, and the other owners see what it is for', async () => {
  const { out, err } = await anwansi('table deploy dev0/dvp --program 2.wasm --account dev1');
  expect(out).toContain('approval 1 of 2 is recorded');
  expect(err).not.toMatch(/error|may have been applied/);
  const shown = new RegExp(
    `needs 1 more approval before .*proposed by ${beta}\n.* program ${ids[1]}\n.* writer ${writer}`,
    's',
  );
  expect(out).toMatch(shown);
  expect((await anwansi('table status dvp')).out).toMatch(shown);
  const plan = await anwansi('table deploy dvp --program 2.wasm --dry-run');
  expect(plan.err).toMatch(shown);
  expect(plan.err).not.toContain('another program');

  const other = await anwansi(
    'table configure dev0/dvp --owners dev2 --seal --account dev2 --json',
  );
  expect(other.document).toMatchObject({
    success: true,
    errors: [],
    data: { approvalPending: true },
  });
  expect(other.document.data.pending).toMatchObject([
    {
      proposer: keys[1],
      approvers: [keys[1]],
      needed: 1,
      settings: { program: ids[1], control: null },
    },
    {
      proposer: keys[2],
      settings: { program: ids[0], control: { owners: [keys[2]], threshold: null } },
    },
  ]);
  const session = await misled((data) => data.map((text) => text.replace(keys[3]!, keys[0]!)));
  const pending = await provedPendingChanges(session, tableAccountOf(session).address('dvp'));
  expect(pending).toMatchObject([{ settings: null }, { settings: null }]);

  expect((await anwansi('table deploy dvp --program 2.wasm')).out).toContain('deployed');
  expect((await anwansi('table status dvp')).out).not.toContain('pending');
});

test('an audit and the log name the writers and the owners', async () => {
  await call('t3', 1);
  await anwansi('table audit dvp --since 0 --program 1.wasm --program 2.wasm --save dvp.audit');
  const { out } = await anwansi('verify dvp.audit');
  expect(out).toContain(`${writer}, 4 versions`);
  expect(out).toMatch(
    new RegExp(
      `2 owners signed an approval of program ${ids[1]}, used from version 4\n +${beta}, in a transaction that was valid until .*\n +${alpha}, in a transaction that was valid until`,
    ),
  );
  expect(out).not.toContain('not shown');
  const saved = new Uint8Array(readFileSync(join(directory, 'dvp.audit')));
  expect(Buffer.from(saved).includes('cents')).toBe(false);

  const forging = tableAccountOf(
    await misled((data) => data.map((text) => text.replace(/.{8}$/, '00000000'))),
  );
  const { report } = await forging.audit('dvp', {
    since: 0,
    programs: [1, 2].map((at) => blobCid(readFileSync(join(directory, `${at}.wasm`)))),
  });
  expect(report.proved).toMatchObject({ approvals: [{ program: ids[1], signatures: [] }] });
  expect(
    (await forging.audit('dvp', { saved })).report.proved!.approvals[0]!.signatures,
  ).toHaveLength(2);

  expect((await anwansi('table log dvp')).out).toMatch(
    /"Beta" \w{12} {2}approve.*writers \["Clearing" "\w{64}"\]/s,
  );
  expect((await anwansi('table log dvp --at 4')).out).toMatch(
    /message +"Clearing" \w{12} to "pay"/,
  );
});

test('table prove and table history name the caller, with a node and with a mirror', async () => {
  await anwansi('table mirror dvp dvp.db --since 0 --once');
  for (const source of ['', ' --mirror dvp.db']) {
    const since = source ? '' : ' --since 0';
    expect((await anwansi(`table prove dvp --at 4 --proof p${source}`)).out).toContain(writer);
    expect((await anwansi(`table history dvp t3${since}${source}`)).out).toContain(writer);
    const unnamed = await anwansi(`table history dvp t3${since}${source} --trust dev`);
    expect(unnamed.out, 'the twin').toContain(`  ${keys[3]}`);
  }
});

test('a deployment shows a pending change once, whether or not its plan has it', async () => {
  for (const stream of ['out', 'err'] as const) {
    const printed = await anwansi('table deploy dev0/dvp --program 1.wasm --account dev1');
    expect(printed.out).toContain('approval 1 of 2 is recorded');
    expect(printed[stream]).toContain('proposed by');
    expect((printed.out + printed.err).match(/proposed by/g)).toHaveLength(1);
  }
});
