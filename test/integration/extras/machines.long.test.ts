// Goal: docs/extras/machines.md works as written, and nothing is lost in notes, in jobs started by machines,
// or after kill -9.
// Method: use the command line and the client against four real processes, with real
// TypeScript programs.
import { execFileSync } from 'node:child_process';
import { cpSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { openAccount } from '../../../node/client/index.ts';
import { makeCut } from '../../../node/extras/collections/cuts.ts';
import { latest, openPeer } from '../../../node/extras/collections/index.ts';
import { cutInput } from '../../../node/extras/collections/prove.ts';
import { formatCid } from '../../../protocol/merkle/cid.ts';
import { devAccount } from '../../../protocol/receipt/trust/dev-keys.ts';
import { anwansi, packageRoot } from '../../support/cli/anwansi-process.ts';
import { startDev } from '../../support/cli/dev-process.ts';
import { commandsOf, devFlags, readPage } from '../../support/manual/page.ts';
import { Terminal } from '../../support/manual/terminal.ts';
import { type Fleet, startFleet } from '../../support/nodes/process-network.ts';

const terminal = new Terminal();
const { place } = terminal;
let fleet: Fleet;
beforeAll(async () => {
  fleet = await startFleet(4);
});
afterAll(async () => {
  await fleet.remove();
  await terminal.close();
});

async function run(words: readonly string[], seat: number | string = 0) {
  const url = typeof seat === 'string' ? seat : fleet.client(seat).url;
  const api = words[0] === 'machine' ? ['--api', url] : [];
  const { exitCode, out, err } = await anwansi([...words, ...api], { place });
  return { exitCode, out: new TextDecoder().decode(out), err };
}

/** Builds and tests an example from `programs/`, and returns its module. */
async function example(name: string): Promise<Uint8Array> {
  cpSync(join(packageRoot, 'programs/machines', name), join(place.directory, name), {
    recursive: true,
  });
  for (const verb of ['build', 'test']) {
    const { exitCode, out, err } = await run(['program', verb, `./${name}`]);
    expect(exitCode, out + err).toBe(0);
  }
  return readFileSync(join(place.directory, name, `${name}.wasm`));
}

test('each command on the page prints what its comment says', async ({ onTestFinished }) => {
  const page = 'docs/extras/machines.md';
  const { api, stop } = await startDev(devFlags(page), { place });
  onTestFinished(async () => void (await stop()));
  terminal.env.ANWANSI_API = api;
  terminal.exitCodes = {
    'error STEP_': 8,
    'error MESSAGE_METHOD': 7,
    'error CAPABILITY_REVOKED': 7,
  };
  await example('registry');
  await terminal.follow(page);
  expect(terminal.history.length).toBeGreaterThan(20);
  for (const [at, { text, comment }] of commandsOf(page).entries())
    if (/^\d+$/.test(comment)) expect(terminal.history[at]!.out, text).toBe(`${comment}\n`);
  expect(await terminal.find('--files notes').exitCode).toBe(0);
  expect(readFileSync(join(place.directory, 'notes/a.txt'), 'utf8')).toBe('hello');
  expect(
    (await run(['machine', 'ask', 'counter', 'add', '1', '--account', 'dev1'], api)).err,
  ).toContain('CAPABILITY_REVOKED');
  expect(readPage(page)).toContain(
    readFileSync(join(place.directory, 'counter/source/program.ts'), 'utf8'),
  );
  expect((await run(['machine', 'ask', 'counter', 'other'], api)).err).toContain('program.ts:6');
});

test('a machine starts a job over its readings, and answers with the result', async () => {
  const node = fleet.client(1);
  const account = await openAccount({ node, keys: devAccount(2) });
  const program = formatCid(await node.putBlob(await example('sensor-mean')));
  await account.create('sensors', await example('sensors'));
  const peer = openPeer();
  const order = await peer.publicKey();
  const readings = peer.collection('readings', latest, { order });
  for (const reading of [20, 22, 27]) await readings.put(`${reading}`, reading);
  await makeCut(readings);
  const cut = await cutInput(readings, { node });
  await peer.close();
  const terms = { program, collection: readings.id, pay: 5, budget: 5_000, witnesses: 1 };
  const setup = { ...terms, compute: { $capability: 'compute' } };
  await account.send('sensors', 'setup', setup, { capabilities: 'any', keep: ['witness'] });
  const sensors = { [order]: { $capability: order } };
  await account.send('sensors', 'enrol', sensors, { capabilities: 'any' });
  expect(await account.send('witness', 'cut', cut)).toMatchObject({ mean: 23, paid: 1 });
  await account.sweep();
  expect((await node.entries(account.address, { prefix: 'inbox/' })).data).toEqual([]);
});

test('a note changes hands, and a turn completes exactly once after all nodes are killed', async () => {
  const node = fleet.client(1);
  const issuer = await openAccount({ node: fleet.client(0), keys: devAccount(3) });
  const payee = await openAccount({ node, keys: devAccount(4) });
  await issuer.create('purse', await example('purse'));
  const purse = await issuer.locate('purse');
  await issuer.send('purse', 'issue', 10, { keep: ['ten'] });
  await issuer.give('ten', payee.address);
  await expect(issuer.send('ten', 'split', 1)).rejects.toMatchObject({ code: 'MACHINE_NAME' });
  const [gift] = (await fleet.client(0).entries(payee.address)).data;
  await expect.poll(() => payee.entry(gift!.key), { timeout: 60_000 }).not.toBe(null);
  await payee.accept(gift!.key, ['ten']);
  let isOver = false;
  const split = payee.send('ten', 'split', 3, { keep: ['three', 'seven'] }).finally(() => {
    isOver = true;
  });
  await expect
    .poll(async () => isOver || (await node.machine(purse)).turn !== null, {
      interval: 5,
      timeout: 60_000,
    })
    .toBe(true);
  await Promise.all([0, 1, 2, 3].map((seat) => fleet.kill(seat)));
  // Restart without the node that the program was uploaded to.
  await Promise.all([1, 2, 3].map((seat) => fleet.start(seat)));
  await split;
  const held = (await node.holders(purse)).data.flatMap(({ key, capabilities: [one] }) =>
    one!.use === 'linear' ? [`${key} ${one!.context}`] : [],
  );
  expect(held).toEqual(['seven 7', 'three 3']);
  expect((await node.entries(purse)).data).toMatchObject([{ key: 'issued', text: '10' }]);
});

test('a program test can advance time, and plain data is never accepted as a reply capability', async () => {
  await run(['program', 'new', 'alarm', '--template', 'machine']);
  const write = (file: string, text: string) =>
    writeFileSync(join(place.directory, 'alarm', file), text);
  write(
    'source/program.ts',
    `export function step(_, { value, takeReply }) {
    value.clock.send('wake', { timeMs: 5000 }, { reply: value.reply ?? takeReply() });
  }`,
  );
  const clock = { $capability: 'clock' };
  const [sound, forged] = [{ clock }, { clock, reply: { source: { context: 'owner' } } }].map(
    (value) => JSON.stringify(value),
  );
  write('tests/adding.input', `\ufeffset ${sound}\r\n+4\r\nset ${forged}\r\n+3`);
  await run(['program', 'build', 'alarm']);
  expect((await run(['program', 'test', 'alarm'])).exitCode).toBe(4);
  write('tests/adding.expected', 'STEP_REFUSED: the reply is no capability\n7000');
  expect((await run(['program', 'test', 'alarm'])).out).toContain('1 passed');
});

test('jobs have receipts that the second implementation also accepts', async () => {
  const job = ['primes', '--params', '{"from":0,"to":100}', '--receipt', 'a.receipt'];
  expect((await run(['run', ...job, '--api', fleet.client(1).url])).out).toBe('25');
  for (const file of ['a.receipt', 'count.proof'])
    execFileSync('python3', [
      join(packageRoot, 'spec/check.py'),
      join(place.directory, file),
      '--trust',
      'dev',
    ]);
  const { data: duties } = await fleet.client(1).duties();
  expect(duties.length).toBeGreaterThan(1);
  const turn = duties.at(-1)!.job;
  expect(await fleet.client(1).job(turn)).toMatchObject({ state: 'settled' });
  await expect(fleet.client(1).receipt(turn)).rejects.toMatchObject({
    code: 'RECEIPT_OF_MACHINE',
  });
});

test('data cannot pass a capability implicitly, and concurrently given copies are all revoked', async () => {
  const node = fleet.client(1);
  const account = await openAccount({ node, keys: devAccount(5) });
  const other = devAccount(6).publicKey;
  await Promise.all([account.give('clock', other), account.give('clock', other)]);
  await account.revoke('clock', other);
  await account.give('clock', other);
  const { data } = await node.entries(other);
  expect
    .soft(data.map(({ capabilities }) => capabilities[0]!.revoked).sort())
    .toEqual([false, true, true]);
  await expect(account.send('null', 'a', { $capability: 'create' })).rejects.toMatchObject({
    code: 'MESSAGE_INVALID',
  });
  const sent = await run(['machine', 'send', 'null', 'a', '{"$capability":"create"}'], 1);
  expect(sent.out, 'what a person types is meant').toBe('null\n');
});

test.each(['auction', 'archivist'])(
  'the example %s passes its tests',
  async (name) => void (await example(name)),
);

test('a state proof is available for a 128-byte key', async () => {
  await expect(fleet.client(1).stateProof(new Uint8Array(128))).resolves.toBeDefined();
});
