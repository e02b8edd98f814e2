// Goal: the consortium guide works as written. On its network, a regulator who arrives 90 days after the trades of
// a bond ledger proves one of them, and lists every change of a cash account, with the network stopped.
// Method: four validator processes, and a terminal for each party. For the jump, all clocks are set ahead.
import { readFileSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nativeKeys } from '../../node/base/crypto.ts';
import { createClient, openTable } from '../../node/client/index.ts';
import bonds from '../support/definition/bonds.ts';
import { buildDefinition } from '../support/definition/model.ts';
import { rounds } from '../support/effort.ts';
import { Consortium, type Party, partners } from '../support/manual/consortium.ts';
import { blocksOf, codeBlock } from '../support/manual/page.ts';
import { query } from '../support/tables/ledger-network.ts';
import { wrongClock } from '../support/wrong-clock.ts';

const guide = 'docs/guides/consortium.md';
const blocks = blocksOf(guide);
const setupCount = blocks.findIndex(({ text }) => text.includes('program new'));
const consortium = new Consortium();
const { terminals, values, text } = consortium;
afterAll(consortium.close);
beforeAll(async () => {
  await consortium.prepare(blocks);
  await consortium.follow(blocks.slice(0, setupCount));
});

test('partners share a table and deploy a change, and a regulator proves a payment', async () => {
  expect(await consortium.follow(blocks.slice(setupCount))).toBe(10);
  expect(await query(terminals.r.at('shop.db'), codeBlock(guide, 'sql'))).toEqual([
    { branch: 'north', cents: 70 },
    { branch: 'south', cents: 30 },
  ]);
  for (const name of ['"Birch Bank"', '"Board of Birch"'])
    expect(terminals.r.find('table audit').printed).toContain(name);
});

/** A is the clearing house. */
const banks = ['b', 'c', 'd'] as const;
const table = 'OWNER_A/dvp';
const jumpMs = 90 * 86_400_000;
const funding = 10n ** 20n + 1n;
const holdings = Array.from({ length: rounds(3_000, 120) }, (_, at) => ({
  id: [`XS${at % 4}`, `${banks[at % 3]}.${Math.floor(at / 12)}`] as [string, string],
  value: { custodian: banks[at % 3]!, units: 1_000 + at },
}));
const issuerOf = (isin: string): string => (isin < 'XS2' ? 'north' : 'south');
const trades = Array.from({ length: rounds(1_000, 60) }, (_, at) => ({
  deal: { id: `trade-${at}`, isin: `XS${at % 4}`, units: 2, price: `${2n ** 53n + BigInt(at)}` },
  seller: banks[at % 3]!,
  buyer: banks[(at + 1) % 3]!,
}));

const run = async (party: Party, line: string, exitCode = 0) =>
  terminals[party].run(`anwansi ${line}`, exitCode);
const clientOf = (party: Party) =>
  openTable(bonds, {
    node: createClient({
      url: terminals[party].env.ANWANSI_API!,
      token: text(party, 'data/api-token'),
    }),
    keys: nativeKeys(Buffer.from(text(party, 'jobs.key'), 'hex')),
    trust: text(party, 'trust.json'),
    table: `${values.OWNER_A}/dvp`,
  });

async function createLedger(): Promise<void> {
  writeFileSync(terminals.a.at('first.wasm'), await buildDefinition('bonds.ts'));
  writeFileSync(terminals.a.at('second.wasm'), await buildDefinition('bonds-in-euros.ts'));
  consortium.share(['first.wasm', 'second.wasm']);
  const create = /table create shop --program shop (.*\n.*)/.exec(codeBlock(guide, 'sh', 'create'));
  await run('a', `table create dvp --program first.wasm ${create![1]}`);
  await run('a', `table call dvp found '"KEY_A"' --key-file owner.key`);
  const house = await clientOf('a');
  await Promise.all([
    ...banks.map((bank) => house.admit({ key: values[`KEY_${bank.toUpperCase()}`]!, bank })),
    ...banks.map((account) => house.fund({ account, amount: `${funding}` })),
    ...['XS0', 'XS1', 'XS2', 'XS3'].map((isin) => house.issue({ isin, issuer: issuerOf(isin) })),
  ]);
  await house.importHoldings(holdings);
  await house.$close();
}

/** Many at a time, so that the trades of one account share orders. */
async function settleTrades(): Promise<void> {
  const clients = { b: await clientOf('b'), c: await clientOf('c'), d: await clientOf('d') };
  const settle = async ({ deal, seller, buyer }: (typeof trades)[number]) => {
    await clients[seller].offer({ ...deal, seller, buyer, from: `${seller}.0` });
    const once = { id: `accept-${deal.id}`, createdMs: Date.now() };
    await clients[buyer].accept({ ...deal, to: `${buyer}.0` }, once);
  };
  for (let first = 0; first < trades.length; first += 200)
    await Promise.all(trades.slice(first, first + 200).map(settle));
  await Promise.all(Object.values(clients).map((client) => client.$close()));
}

/** The rows of the report, from the import and the trades. */
function expectedReport() {
  const sums = new Map<string, number>();
  const add = (isin: string, bank: string, units: number) => {
    const key = `${issuerOf(isin)} ${bank}`;
    sums.set(key, (sums.get(key) ?? 0) + units);
  };
  for (const { id, value } of holdings) add(id[0], value.custodian, value.units);
  for (const { deal, seller, buyer } of trades) {
    add(deal.isin, seller, -deal.units);
    add(deal.isin, buyer, deal.units);
  }
  return [...sums.keys()].sort().map((key) => [...key.split(' '), sums.get(key)]);
}

const report = (prefix: string): string =>
  `select b.issuer, h.custodian, sum(h.units) as units from ${prefix}holdings h
   join ${prefix}bonds b on b.id = h.id_1 group by 1, 2 order by 1, 2`;

/** What each call with an id has added to the cash of B. */
const changesOfB = new Map(
  trades
    .filter(({ seller, buyer }) => seller === 'b' || buyer === 'b')
    .map(({ deal, seller }) => [
      `accept-${deal.id}`,
      (seller === 'b' ? 1n : -1n) * BigInt(deal.price),
    ]),
);
const balanceOfB = [...changesOfB.values()].reduce((sum, change) => sum + change, funding);

test('after 90 days, a new mirror proves a trade and lists each change of an account', async () => {
  await createLedger();
  const fundedAt = new Date().toISOString();
  await settleTrades();
  const past = await run('c', `table call ${table} balance '"b"' --at ${fundedAt}`);
  expect(past.out).toBe(`"${funding}"\n`);
  expect((await run('c', `table get ${table} cash:b --at ${fundedAt}`)).out).toContain(funding);
  const deploy = `table deploy ${table} --program second.wasm --key-file owner.key`;
  await Promise.all([run('a', deploy), run('b', deploy)]);
  await run('d', deploy);

  await consortium.stopNodes();
  for (const { env } of Object.values(terminals)) env.NODE_OPTIONS = wrongClock(jumpMs).join(' ');
  await Promise.all(partners.map((party) => consortium.startNode(party)));
  await run('a', `table call ${table} fund '{"account":"b","amount":"5"}'`);
  const verified = await run('d', `sql "${report('')}" --table ${table} --format csv`);
  expect(verified.out.trim().split(/\r?\n/).slice(1)).toEqual(expectedReport().map(String));
  // A node also removes old data when it starts.
  await consortium.stopNodes();
  await Promise.all(partners.map((party) => consortium.startNode(party)));

  await terminals.a.run('umask 077; anwansi node token late --scope read > late.token');
  consortium.share(['late.token'], ['r']);
  const api = '--api https://node.example --token-file late.token --trust trust.json';
  await run('r', `table mirror ${table} dvp.db --since 0 --once ${api}`);
  const programs = '--program first.wasm --program second.wasm';
  await run('r', `table audit ${table} --since 0 ${programs} --save dvp.audit ${api}`);
  await consortium.stopNodes();

  const offline = '--mirror dvp.db --trust trust.json';
  const listed = await run('r', `table history ${table} cash:b ${offline} --json`);
  const history = listed.out
    .trim()
    .split('\n')
    .slice(0, -1)
    .map((line) => JSON.parse(line));
  expect(history.map(({ before }) => before)).toEqual([
    null,
    ...history.slice(0, -1).map(({ after }) => after),
  ]);
  const changeOf = ({ before, after }: (typeof history)[number]): bigint =>
    BigInt(after.balance) - BigInt(before?.balance ?? 0);
  const accepted = history.filter(({ operation }) => operation === 'accept');
  expect(new Map(accepted.map((one) => [one.id, changeOf(one)]))).toEqual(changesOfB);
  expect(history.map(({ operation }) => operation)).toEqual([
    'fund',
    ...Array(changesOfB.size).fill('accept'),
    '$migrate',
    'fund',
  ]);
  expect(history.at(-1).after).toEqual({ balance: `${balanceOfB + 5n}`, currency: 'EUR' });
  expect(history.at(-1).timeMs - history.at(-2).timeMs).toBeGreaterThan(jumpMs);

  // A purchase of B that shares its order with an earlier call.
  const { id, message } = accepted.find((one) => one.line > 1 && changeOf(one) < 0n);
  await run('r', `table prove ${table} --id ${id} ${offline} --proof trade.proof`);
  const { printed } = await run('r', 'verify trade.proof --trust trust.json');
  for (const part of ['VERIFIED', '"Birch Bank"', 'accept', JSON.stringify(message.input)])
    expect(printed).toContain(part);
  const proof = readFileSync(terminals.r.at('trade.proof'), 'latin1');
  expect(new Set(proof.match(/trade-\d+/g))).toEqual(new Set([message.input.id]));
  const forged = proof.replace('"units":2', '"units":3');
  writeFileSync(terminals.r.at('forged.proof'), forged, 'latin1');
  await run('r', 'verify forged.proof --trust trust.json', 4);

  const audit = await run('r', `verify dvp.audit --trust trust.json ${programs}`);
  for (const name of ['KEY_A', 'KEY_B', 'KEY_C', 'KEY_D'])
    expect(audit.printed).toContain(values[name]);
  expect(audit.printed).not.toContain('not shown');
  const rows = await query<object>(terminals.r.at('dvp.db'), report('dvp_'));
  expect(rows.map((row) => Object.values(row))).toEqual(expectedReport());
});
