// Goal: the commands hide and show fields, retries stay safe, and no node or mirror learns a value.
// Method: a deal on four nodes in this process, through a proxy that records all requests. Then every
// file is searched, also inside its compression. A plain field is the control in each kind of place.
import { createHash, randomBytes } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { type AddressInfo, connect, createServer } from 'node:net';
import { dirname, join } from 'node:path';
import { inflateRawSync } from 'node:zlib';
import { ClassicLevel } from 'classic-level';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { nativeKeys } from '../../../node/base/crypto.ts';
import { removeTemporaryFolder, temporaryFolder } from '../../../node/base/temporary.ts';
import { allCommands } from '../../../node/cli/commands.ts';
import { seatDirectory } from '../../../node/validator/runtime/dev-network.ts';
import { checkOpening } from '../../../node/verifier/tables/opening.ts';
import { devGenesis } from '../../../protocol/receipt/trust/dev-keys.ts';
import { defaultRules } from '../../../protocol/versions.ts';
import { runWords, type World } from '../../support/cli/command-line.ts';
import { startTestNetwork } from '../../support/nodes/test-network.ts';

const price = 918_273_645_546;
const bid = 564_738_291_192;
const quantity = 192_837_465_564;
const program = `export function step(row: any, message: any, { refuse }: Step): unknown {
  if (message.kind === 'offer') return { ...message, offers: (row?.offers ?? 0) + 1 };
  if (message.kind === 'bid') return { bid: message.amount, bids: (row?.bids ?? 0) + 1 };
  return message.hash === row.price.hash ? { ...row, kind: 'agreed' } : refuse('another price');
}`;

const directory = temporaryFolder('private-fields');
const networkFolder = temporaryFolder('private-fields-network');
const commands = await allCommands();
const requests: Buffer[] = [];
const diagnostics: string[] = [];
const stops: (() => unknown)[] = [];
let url: string;
let table: string;

const path = (name: string): string => join(directory, name);
const readJson = (name: string) => JSON.parse(readFileSync(path(name), 'utf8'));
const writeLine = (name: string, key: string, message: object): void =>
  writeFileSync(path(name), JSON.stringify({ key, message }));

async function run(line: string, world: World = {}) {
  const isOffline = /^(program|table group-key)/.test(line);
  const words = (isOffline ? line : `${line} --api ${url} --data-dir data`).split(' ');
  const environment = { HOME: directory };
  const result = await runWords(commands, words, { directory, environment, ...world });
  diagnostics.push(result.err);
  return result;
}

async function succeed(line: string) {
  const { exitCode, document, err } = await run(`${line} --json`);
  expect(exitCode, `${line}: ${err}${JSON.stringify(document)}`).toBe(0);
  return document.data;
}

async function expectError(line: string, code: string): Promise<void> {
  const { document, out } = await run(`${line} --json`);
  diagnostics.push(out);
  expect(document.errors[0]?.code, line).toBe(code);
}

async function stopAll(): Promise<void> {
  for (const stop of stops.splice(0).reverse()) await stop();
}

beforeAll(async () => {
  const seats = 4;
  const nonce = randomBytes(32);
  const genesis = devGenesis({
    seats,
    nonce,
    timeMs: Date.now(),
    version: defaultRules,
    keysOf: nativeKeys,
  });
  const kept = { genesis, directory: networkFolder };
  const network = await startTestNetwork({ seats, nonce, kept });
  stops.push(network.stop);
  const proxy = createServer((client) => {
    const node = connect(Number(new URL(network.url).port), '127.0.0.1');
    client.on('data', (chunk: Buffer) => requests.push(chunk));
    for (const socket of [client, node]) {
      socket.on('error', () => socket.destroy());
      stops.push(() => socket.destroy());
    }
    client.pipe(node).pipe(client);
  });
  await new Promise<void>((resolve) => proxy.listen(0, '127.0.0.1', resolve));
  stops.push(() => proxy.close());
  url = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  await succeed('program new trade --template step');
  writeFileSync(path('trade/source/program.ts'), program);
  await succeed('program build trade');
  table = (await succeed('table create trade --writers dev1 --separator /')).address;
  for (const name of ['deal', 'other']) await succeed(`table group-key ${name}.key`);
  writeLine('offer', 'deal/1', { kind: 'offer', price, quantity });
  writeLine('bid', 'lot/1', { kind: 'bid', amount: bid });
}, 120_000);
afterAll(async () => {
  await stopAll();
  for (const folder of [directory, networkFolder]) await removeTemporaryFolder(folder);
});

const offer = 'table apply trade offer --private price --group-key deal.key';

test('nothing is sent if a value could stay plain, and no key is overwritten', async () => {
  writeFileSync(path('short.csv'), `key,price\ndeal/1,1\n${price}\n`);
  const key = readFileSync(path('deal.key'), 'utf8');
  for (const [line, code] of [
    ['table group-key deal.key', 'OUTPUT_EXISTS'],
    ['table apply trade offer --group-key deal.key', 'USAGE'],
    ['table apply trade offer --private price', 'USAGE'],
    [`${offer} --opening unused`, 'USAGE'],
    [`${offer} --each {}`, 'USAGE'],
    [`${offer} --private Price`, 'PRIVATE_FIELD_INVALID'],
    ['table apply trade offer --private price --private kind --opening unused', 'USAGE'],
    ['table apply trade offer --private price --opening deal.key', 'OUTPUT_EXISTS'],
    ['table apply trade offer --private price --group-key bid', 'GROUP_KEY_INVALID'],
    ['table apply trade short.csv --private price --group-key deal.key', 'INPUT_LOSS'],
  ] as const)
    await expectError(line, code);
  expect(readFileSync(path('deal.key'), 'utf8')).toBe(key);
  expect(statSync(path('deal.key')).mode & 0o777).toBe(0o600);
  expect((await succeed('table status trade')).version).toBe(0);
});

test('a buyer reads a hidden price and agrees, and the retry of the offer is applied once', async () => {
  await succeed(`${offer} --dry-run`);
  // The outcome does not reach the user, so the ticket stays.
  await run(offer, { isOutputFull: true });
  const tickets = filesIn(directory).filter((file) => /table-batches.*json$/.test(file));
  expect(tickets).toHaveLength(1);
  diagnostics.push(readFileSync(tickets[0]!, 'utf8'));
  expect((await succeed(offer)).resumed).toBe(true);

  const get = 'table get dev0/trade deal/1 --group-key other.key';
  expect((await succeed(get)).private).toEqual({});
  const row = await succeed(`${get} deal.key --private price --opening price.opening`);
  expect(row).toMatchObject({ private: { price }, value: { offers: 1, quantity } });
  expect(JSON.parse((await run(`${get} deal.key`)).out)).toEqual({ ...row.value, price });
  const place = { table, key: 'deal/1', field: 'price' };
  expect(checkOpening(place, row.value.price, readJson('price.opening'))).toBe(true);
  expect(statSync(path('price.opening')).mode & 0o777).toBe(0o600);
  await expectError(`${get} --private price --opening unused`, 'PRIVATE_FIELD_UNREADABLE');

  writeLine('accept', 'deal/1', { kind: 'accept', hash: row.value.price.hash });
  await succeed('table apply dev0/trade accept --account dev1');
  const { rows } = await succeed('table get trade deal/ --range --group-key deal.key');
  expect(rows).toMatchObject([{ private: { price }, value: { kind: 'agreed' } }]);
});

test('a committed value is bound to its final field, and a retry reuses its opening', async () => {
  const commit = 'table apply trade bid --private amount=bid --opening bid.opening --id bid-1';
  await succeed(`${commit} --dry-run`);
  expect(existsSync(path('bid.opening'))).toBe(false);
  await succeed(commit);
  expect((await succeed(commit)).repeated).toBe(true);
  writeLine('bid', 'lot/1', { kind: 'bid', amount: bid + 1 });
  await expectError(commit, 'OUTPUT_EXISTS');
  const { value } = await succeed('table get trade lot/1');
  expect(value).toEqual({ bids: 1, bid: { hash: expect.any(String) } });
  const place = { table, key: 'lot/1', field: 'bid' };
  expect(checkOpening(place, value.bid, readJson('bid.opening'))).toBe(true);
});

test('a field that was made for another row is not shown', async () => {
  writeFileSync(path('rows.csv'), `key,price\ncopy/1,${price}\n`);
  await succeed('table apply trade rows.csv --edit --private price@{key}0 --group-key deal.key');
  await expectError('table get trade copy/1 --group-key deal.key', 'PRIVATE_FIELD_MISMATCH');
});

test('an exported field stays as it is, and a copy of it does not block a range', async () => {
  const { value } = await succeed('table get trade deal/1');
  const saveRow = (key: string, row: object) =>
    writeFileSync(path('export.jsonl'), JSON.stringify({ key, value: row }));
  const load = 'table apply trade export.jsonl --edit';
  const groupKey = readFileSync(path('deal.key'), 'utf8').trim();
  writeFileSync(path('utf16.key'), `\ufeff${groupKey}\r\n`, 'utf16le');
  saveRow('deal/1', { ...value, note: 'new' });
  await expectError(`${load} --private price --group-key other.key`, 'PRIVATE_FIELD_INVALID');
  await succeed(`${load} --private price --group-key utf16.key`);
  saveRow('deal/0', { price: { hash: value.price.hash } });
  const preview = await run(`${load} --private price --group-key deal.key --dry-run`);
  expect(preview.err).toContain('committed');
  saveRow('deal/0', { '': value.price, price: value.price });
  await expectError(`${load} --private price --group-key deal.key`, 'PRIVATE_FIELD_INVALID');
  await succeed(load);
  const range = 'table get trade deal/ --range --group-key deal.key';
  expect((await succeed(range)).rows).toEqual([
    { ...readJson('export.jsonl'), private: {}, rejected: ['', 'price'] },
    { key: 'deal/1', value: { ...value, note: 'new' }, private: { price } },
  ]);
  expect((await run(range)).out).toContain('"rejected":["","price"]');
});

function filesIn(folder: string): string[] {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => join(entry.parentPath, entry.name));
}

/** The content of each gzip stream that begins anywhere in the bytes. */
function gunzipped(bytes: Buffer): Buffer[] {
  const magic = Buffer.from([0x1f, 0x8b, 8, 0]);
  const headerBytes = 10;
  const found: Buffer[] = [];
  for (let at = bytes.indexOf(magic); at >= 0; at = bytes.indexOf(magic, at + 1))
    try {
      found.push(inflateRawSync(bytes.subarray(at + headerBytes)));
    } catch {
      // Other data can have the same four bytes.
    }
  return found;
}

/** What a node stores: its files, the entries of its databases (Snappy), and its journal (gzip). */
async function storedBy(folder: string): Promise<Record<string, Buffer[]>> {
  const paths = filesIn(folder);
  const files = paths.map((file) => readFileSync(file));
  const entries: Buffer[] = [];
  for (const file of paths.filter((one) => one.endsWith('/CURRENT'))) {
    const encodings = { keyEncoding: 'buffer', valueEncoding: 'buffer' };
    const database = new ClassicLevel<Buffer, Buffer>(dirname(file), encodings);
    entries.push(...(await database.iterator().all()).flat());
    await database.close();
  }
  return { files, databases: entries, gzip: [...files, ...entries].flatMap(gunzipped) };
}

test('no validator, mirror or request has a private value or its plain hash', async () => {
  await succeed('table mirror trade mirror.db --since 0 --once');
  const offline = await succeed(
    'table get trade deal/1 --mirror mirror.db --trust dev --group-key deal.key',
  );
  expect(offline.private).toEqual({ price });
  await stopAll();

  const mirrors = filesIn(directory).filter((file) => file.includes('mirror.db'));
  const sent = Buffer.concat(requests);
  const places = new Map([
    ['mirror', mirrors.map((file) => readFileSync(file))],
    ['requests', [sent, ...gunzipped(sent)]],
  ] as [string, Buffer[]][]);
  for (const seat of [0, 1, 2, 3])
    for (const [kind, contents] of Object.entries(
      await storedBy(seatDirectory(networkFolder, seat)),
    ))
      places.set(`${kind} of seat ${seat}`, contents);
  const placesWith = (needle: string | Buffer): string[] =>
    [...places].filter(([, all]) => all.some((one) => one.includes(needle))).map(([name]) => name);
  expect(placesWith(`${quantity}`)).toEqual([...places.keys()]);

  const plainHashes = [price, bid].flatMap((value) => {
    const digest = createHash('sha256').update(`${value}`).digest();
    return [digest, digest.toString('hex'), digest.toString('base64url')];
  });
  const salts = ['price.opening', 'bid.opening'].map((name): string => readJson(name).salt);
  const groupKey = readFileSync(path('deal.key'), 'utf8').trim().slice(-64);
  places.set('errors, notes and tickets', [Buffer.from(diagnostics.join())]);
  for (const secret of [`${price}`, `${bid}`, ...plainHashes, ...salts, groupKey])
    expect(placesWith(secret)).toEqual([]);
});
