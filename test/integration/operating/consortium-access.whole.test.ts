// Goal: four firms change who has access without a restart, and the commands tell them what is left.
// Method: a closed network of processes, with a fifth node that is first a guest and then admitted.
import { appendFileSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { commandsFor } from '../../../node/cli/commands.ts';
import { createClient } from '../../../node/client/index.ts';
import { packageRoot, startAnwansi } from '../../support/cli/anwansi-process.ts';
import { runWords } from '../../support/cli/command-line.ts';
import { founders, newConsortium } from '../../support/nodes/consortium.ts';
import { says, scriptedServer } from '../../support/nodes/scripted-server.ts';
import { until } from '../../support/until.ts';

const { firms, place, path, client, cli, json, init, start, stop, advances, found, remove } =
  newConsortium();
const url = () => `http://127.0.0.1:${firms.a!.apiPort}`;
const tokenOf = (name: string) => readFileSync(path(name, 'api-token'), 'utf8').trim();
const isConnected = async (name: string) => (await client(name).status()).peers > 0;
let supply: string;

beforeAll(async () => {
  supply = (await found('--closed --least-fee 0')).err;
  await Promise.all(founders.map((name) => start(name)));
  await init('e');
  await start('e');
  await advances(...founders);
});
afterAll(remove);

test('genesis new says how long the tokens last, and what a fee of 0 still charges', () => {
  expect(supply).toMatch(/about 47,619,047 single transfers in a table, which is 13 h/);
  expect(supply).toMatch(/--least-fee 0 makes only jobs free/);
});

test('commands find the port in the settings', async () => {
  const words = ['account', 'show', firms.a!.key];
  const world = { directory: place.directory, environment: { ANWANSI_DATA_DIR: path('b') } };
  expect((await runWords(await commandsFor(words), words, world)).out).toMatch(/seats +0/);
});

test('probes need no token, and reveal nothing else', async () => {
  const get = (route: string, headers = {}) => fetch(url() + route, { headers });
  expect(await (await get('/livez')).text()).toBe('live\n');
  expect(await (await get('/readyz')).json()).toEqual({ state: 'ready', findings: [] });
  const full = await get('/readyz', { authorization: `Bearer ${tokenOf('a')}` });
  expect(await full.text()).toContain('members');
  expect((await get('/v1/health')).status).toBe(401);
});

test('a guest comes and goes with its entry, and is not urged to get a seat', async () => {
  const before = readFileSync(path('a', 'config.toml'), 'utf8');
  expect(await isConnected('e')).toBe(false);
  const guests = `[network]\nguests = ["${firms.e!.peerId}"]`;
  writeFileSync(path('a', 'config.toml'), before.replace('[network]', guests));
  await advances('a', 'e');
  expect((await cli('e', 'node status')).out).toMatch(/this node observes.*a guest needs none/);
  writeFileSync(path('a', 'config.toml'), before);
  await until('the guest is disconnected', async () => !(await isConnected('e')));
});

test('deleting api-token rotates it', async () => {
  const old = client('c');
  rmSync(path('c', 'api-token'));
  await expect
    .poll(() => old.status().catch(({ code }) => code), { timeout: 60_000 })
    .toBe('API_UNAUTHORIZED');
  await client('c').status();
});

test('a low balance, a missing address and an unapplied setting are reported', async () => {
  const { key } = await json('a', 'account new --key-file poor.key');
  await cli('a', `account send --to ${key} --tokens 100000 --key-file jobs.key`);
  const low = /has only \d+ tokens/;
  for (const line of ['account show', 'table create small --program none'])
    expect((await cli('a', `${line} --key-file jobs.key`)).err).not.toMatch(low);
  await cli('a', 'table create small --program none --key-file poor.key');
  writeFileSync(path('row.jsonl'), '{"key":"k","value":1}\n');
  for (const line of [
    'account show',
    'table apply small row.jsonl --edit',
    `account send --to ${firms.a!.key} --tokens 1`,
  ])
    expect((await cli('a', `${line} --key-file poor.key`)).err, line).toMatch(low);
  appendFileSync(path('a', 'config.toml'), '\n[log]\nlevel = "debug"\n');
  await until('the node has noticed', async () =>
    (await client('a').health()).findings.some(({ name }) => name === 'settings'),
  );
  const { out } = await cli('a', 'node doctor --key-file poor.key', 'any');
  expect(out).toMatch(/WARN {2}balance: account/);
  expect(out).toMatch(/WARN {2}attestation: .*seats 0, 1, 2, 3/);
  expect(out).toMatch(/WARN {2}node settings: a change of log.level needs a restart/);
  expect((await cli('a', 'node doctor --key-file lost.key', 'any')).out).toContain('attestation');
});

test('job forget counts the validators itself', async () => {
  writeFileSync(path('words.txt'), 'secret words');
  await cli('a', 'run wordcount --input words.txt --receipt job.receipt --key-file jobs.key');
  const liar = await scriptedServer();
  onTestFinished(liar.stop);
  liar.on('POST /v1/job-deletions', says({ nodes: [] }));
  const forward = (route: string) =>
    liar.on(`GET ${route}`, async (request, response) => {
      const headers = { authorization: `Bearer ${tokenOf('a')}` };
      const real = await fetch(url() + request.url, { headers });
      response.writeHead(real.status, { 'content-type': real.headers.get('content-type')! });
      response.end(Buffer.from(await real.arrayBuffer()));
    });
  for (const route of ['/v1/genesis', '/v1/status']) forward(route);
  const line = 'job forget job.receipt --key-file jobs.key --trust trust.json';
  const unproved = await cli('a', `${line} --api ${liar.url}`, 6);
  expect(unproved.err).toMatch(/has not proved who the validators are/);
  forward(liar.asked.at(-1)!.replace(/^GET |\?.*/g, ''));
  const { confirmed, nodes } = await json('a', `${line} --api ${liar.url}`, 6);
  expect([confirmed, nodes.length]).toEqual([false, 4]);
  expect((await json('a', line)).confirmed).toBe(true);
});

async function admitAndConnect(): Promise<void> {
  for (const name of ['a', 'b', 'c']) await cli(name, 'node admit e/validator.json');
  await start('e');
  await advances('a', 'e');
}

test('a vote disconnects an admitted key, and lists what its firm may still hold', async () => {
  const { key } = firms.e!;
  await cli('a', `table create shared --program none --writers ${key} --key-file jobs.key`);
  await cli('a', 'node token firm-e --scope read');
  await admitAndConnect();
  const { out } = await cli('a', `node expel ${key.slice(0, 12)}`);
  expect(out).toContain('has 1 of the 3 votes that it needs');
  expect(out).toMatch(/API tokens +firm-e.*\nown token .*a\/api-token/);
  expect(out).toMatch(/shared .*HAS A KEY OF THIS FIRM\n +small /);
  await cli('b', `node expel ${key}`);
  await advances('a', 'e');
  expect((await cli('c', `node expel ${key}`)).out).toContain('it has lost its admissions');
  await until('it is disconnected', async () => !(await isConnected('e')));
});

test('an operator without a vote refuses an admitted key for good, and is told if it joins', async () => {
  const { key } = firms.e!;
  await admitAndConnect();
  for (const name of founders) {
    const { out } = await cli(name, `node expel ${key} --key-file other.key`);
    expect(out).toMatch(/refuses it for good\n.*until every partner/);
  }
  await until('it is disconnected', async () => !(await isConnected('e')));
  await stop('e');
  await start('a');
  const refusal = async () =>
    (await client('a').health()).findings.find(({ name }) => name === 'refused key')!;
  expect(await refusal()).toMatchObject({ state: 'ok', cause: expect.stringContaining(key) });

  // A member can still send the request to join.
  await advances(...founders);
  await cli('a', `account send --to ${key} --tokens 1000 --key-file jobs.key`);
  await cli('e', `node join --api ${url()} --token-file a/api-token`);
  expect(await refusal()).toMatchObject({
    state: 'warning',
    remedy: expect.stringContaining(`node expel ${key}`),
  });
  expect((await cli('a', `node expel ${key}`)).out).toContain('has 1 of the 3 votes that it needs');
});

test('the data directory of another network gets no refusal', async () => {
  const { key } = await init('f');
  for (const name of ['a', 'b', 'c']) await cli(name, 'node admit f/validator.json');
  await advances(...founders);
  const validators = ['a', 'b', 'c', 'f'].map((name) => `${name}/validator.json`).join(' ');
  await cli(
    'f',
    `genesis new --closed --validator ${validators} --out f/genesis.cbor --trust f/trust.json`,
  );
  const line = `node expel ${key} --api ${url()} --token-file a/api-token`;
  expect((await cli('f', line, 'any')).err).toContain('on the computer of each node');
  expect(readdirSync(path('f'))).not.toContain('expelled');
});

test('the documented backup restores the settings, the tokens and the refusals', async () => {
  const named = (await cli('b', 'node token reports --scope read')).out.trim();
  const tokens = [named, tokenOf('b')];
  await stop('b');
  const page = readFileSync(`${packageRoot}/docs/operating/keys-and-backup.md`, 'utf8');
  const listed = page
    .match(/^\| `[^|]*/gm)!
    .join()
    .match(/[\w.-]+/g)!;
  const archived = /--ignore-failed-read ([^>]*)/.exec(page)![1]!.match(/[\w.-]+/g)!;
  expect(archived.sort()).toEqual(listed.sort());
  const lost = readdirSync(path('b')).filter((name) => !listed.includes(name));
  expect(lost).toContain('store');
  for (const name of lost) rmSync(path('b', name), { recursive: true });
  firms.b!.process = startAnwansi(['node', 'restore', '--data-dir', 'b'], { place });
  await advances('a', 'b');
  for (const token of tokens) {
    const { findings } = await createClient({ url: client('b').url, token }).health();
    expect(findings.map(({ name }) => name)).toContain('refused key');
  }
});
