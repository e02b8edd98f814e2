// Goal: an application of a definition works on a network, Python reads what JavaScript reads, and a lying
// node can neither change an answer, hide an event, nor move a read backward.
// Method: one network runs the tracker's own scripts, and a table of notes with awkward ids. Both clients
// read the notes through a proxy, first while it is honest and then while it lies.
import { execFile } from 'node:child_process';
import { randomBytes, randomUUID } from 'node:crypto';
import { readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { buildProgram } from '../../../node/authoring/build.ts';
import { buildExample } from '../../../node/authoring/load-program.ts';
import { openProject } from '../../../node/authoring/project.ts';
import { nativeKeys } from '../../../node/base/crypto.ts';
import {
  createClient,
  devAccount,
  openRequests,
  openTable,
  openTables,
  transact,
  verify,
} from '../../../node/client/index.ts';
import { hex } from '../../../protocol/bytes.ts';
import { unpaced } from '../../../protocol/pace.ts';
import { TrieNode } from '../../../protocol/table/trie/node.ts';
import { encodeWitness, readWitness } from '../../../protocol/table/trie/witness.ts';
import notesDefinition from '../../fixtures/notes/source/program.ts';
import trackerDefinition from '../../fixtures/tracker/source/program.ts';
import { anwansi, newPlace, packageRoot } from '../../support/cli/anwansi-process.ts';
import { startDev } from '../../support/cli/dev-process.ts';
import { pythonDriver, pythonPackageEnvironment, pythonPath } from '../../support/python-client.ts';
import { lyingProxy, type NodeLie } from '../../support/tables/two-clients.ts';

const place = newPlace();
const { directory } = place;
const driver = pythonDriver();
const stops: (() => unknown)[] = [driver.stop, place.remove];
const fixture = (path: string): string => join(packageRoot, 'test/fixtures', path);
const build = async (name: string) => buildProgram((await openProject(fixture(name))).recipe);
const at = (url: string, table: string) =>
  ({ node: createClient({ url }), trust: 'dev', table }) as const;
const lacksPython = pythonPath === undefined;
const buyerSeed = randomBytes(32);
const buyer = nativeKeys(buyerSeed).publicKey;

// U+FFFD sorts below an astral character in UTF-8, and above it in UTF-16.
const oddIds = ['a', 'a b', 'a!', 'a/b', 'a%2Fb', '%', '/', ' ', '😀', '\ufffd', 'é\n"', 'secret'];
const ids = [...oddIds, 'x%2Fy', ...Array.from({ length: 35 }, (_, n) => `n${n}`)];
const topics = ['a/b %😀', '', -1.5, false];
const ranks = [-Number.MAX_SAFE_INTEGER, -10, -9, -1, 0, 7, Number.MAX_SAFE_INTEGER];
const noteOf = (n: number) => ({
  topic: topics[n % topics.length]!,
  rank: ranks[n % ranks.length]!,
});

async function startSite() {
  const [program, notesProgram, bank] = await Promise.all([
    build('tracker'),
    build('notes'),
    buildExample('bank'),
  ]);
  // A network in this process signs no statements.
  const { api: url, stop } = await startDev('--nodes 4', { place });
  stops.unshift(stop);
  const node = createClient({ url });
  const tables = await openTables({ node });
  const writers = [buyer, ...[1, 2, 3].map((n) => devAccount(n).publicKey)];
  await Promise.all([
    transact({ node, actions: [{ kind: 'transfer', to: buyer, tokens: 100_000n }] }),
    tables.create('tracker', { program, writers }),
    tables.create('notes', { program: notesProgram }),
    tables.create('plain', { program: bank, separator: '/' }),
  ]);
  const tracker = await openTable(trackerDefinition, at(url, 'tracker'));
  const notes = await openTable(notesDefinition, at(url, 'notes'));
  await Promise.all(ids.map((id, n) => notes.add({ id, note: noteOf(n) })));
  await notes.addLine('INV/1');
  return { url, program, tracker, notes };
}

let site: Awaited<ReturnType<typeof startSite>>;
beforeAll(async () => {
  site = await startSite();
});
afterAll(async () => {
  for (const stop of stops) await stop();
});

async function run(command: string, words: string[], more: object = {}, cwd = directory) {
  const own = { ANWANSI_API: site.url, TABLE: site.tracker.$address, BUYER: hex(buyer) };
  const env = { ...pythonPackageEnvironment, ...own, NO_COLOR: '1', ...more };
  return (await promisify(execFile)(command, words, { cwd, env, timeout: 240_000 })).stdout;
}

const failsWith = (work: Promise<unknown>, code: string, more = {}) =>
  expect(work).rejects.toMatchObject({ code, ...more });

describe('the tracker', () => {
  const reportOf = (file: Uint8Array) => verify(file, { trust: 'dev' });
  const saved = (name: string) => readFileSync(join(directory, name));

  test('passes its unit tests on the built module', async () => {
    const module = join(directory, 'tracker.wasm');
    writeFileSync(module, site.program);
    const words = ['node_modules/vitest/vitest.mjs', 'run', 'test/fixtures/tracker'];
    const output = await run(
      process.execPath,
      words,
      { ANWANSI_TEST_PROGRAM: module },
      packageRoot,
    );
    expect(output).toContain('3 passed');
  });

  test('imports parts, and runs its scenario', async () => {
    const file = join(directory, 'parts.csv');
    writeFileSync(file, await run(process.execPath, [fixture('tracker/app/parts.mjs'), '60']));
    await site.tracker.setRate('1.0825');
    const words = `table call tracker importParts --key part --text cost --api ${site.url} --from`;
    const { out, err } = await anwansi([...words.split(' '), file], { place });
    expect(out + err).toContain('60 rows');
    const output = await run(process.execPath, [fixture('tracker/app/scenario.ts')]);
    expect(output).toContain('wrong role only a supplier may do this\nship 2\nreceive done');
    expect(output).toContain("id: 'P000052'");
    expect(output).toContain("debt { count: 2, total: '10932938455523.74' }");
    expect(JSON.parse(`${saved('price.opening')}`).value).toBe('1249.90');
  });

  test('proves successes as such, and both kinds of refusal as failed', async () => {
    for (const name of [
      'handover-done.proof',
      'invoice.proof',
      'motors.proof',
      'shipment.statement',
    ])
      expect(await reportOf(saved(name)), name).toMatchObject({
        verdict: 'verified',
        hasFailed: false,
      });
    const unsigned = await site.tracker.pay.attempt('I1');
    expect(unsigned).toMatchObject({ refusal: 'forbidden' });
    for (const proof of [await unsigned.prove(), saved('handover-refused.proof')])
      expect(await reportOf(proof)).toMatchObject({ verdict: 'failure-proved', hasFailed: true });
  });

  test('answers a reader who has no account and may not write', async () => {
    const keys = nativeKeys(randomBytes(32));
    const reader = await openTable(trackerDefinition, {
      ...at(site.url, site.tracker.$address),
      keys,
    });
    expect((await reader.debt('motors')).value.count).toBe(2);
    await failsWith(reader.tick(), 'TABLE_NOT_WRITER');
  });

  // Needs Python with the package cryptography.
  test.skipIf(lacksPython)('has a buyer who pays once, even after losing its cursor', async () => {
    writeFileSync(join(directory, 'buyer.key'), hex(buyerSeed), { mode: 0o600 });
    const script = fixture('tracker/app/buyer.py');
    const words = [script, site.url, site.tracker.$address, 'buyer.key', '--once'];
    expect(await run(pythonPath!, words)).toBe("{'paid': '119.12'}\n");
    expect(await run(pythonPath!, words)).toBe('');
    rmSync(join(directory, 'cursor'));
    expect(await run(pythonPath!, words)).toBe("{'paid': '119.12'}\n");
    expect((await site.tracker.debt('motors')).value.count).toBe(1);
  });

  test('revalues and migrates all parts', async () => {
    await site.tracker.revalue();
    await site.tracker.migrate();
    const { value } = await site.tracker.$rows.parts.get('P000001');
    expect(value).toMatchObject({ owner: 'motors', value: '85.72', currency: 'EUR' });
  });
});

/** One table object in Python. */
function pythonTable(url = site.url, table = 'notes') {
  const shared = { client: { url, trust: 'dev' }, table, handle: randomUUID() };
  return <Value = Record<string, unknown>>(method: string, given: object, more = {}) =>
    driver.call<Value>(method, { ...shared, arguments: given, ...more });
}

type KeyReader = {
  readonly get: (key: string) => Promise<{ value?: unknown }>;
  readonly keysIn: (prefix: string) => Promise<string[]>;
};
const keyReaders: Record<string, KeyReader> = {
  JavaScript: {
    get: (key) => site.notes.$tables.get('notes', key),
    keysIn: async (prefix) =>
      (await site.notes.$tables.range('notes', prefix)).rows.map(({ key }) => key),
  },
  ...(!lacksPython && {
    Python: {
      get: (key) => pythonTable()('get', { key }),
      keysIn: async (prefix) => Object.keys((await pythonTable()('range', { prefix })).rows!),
    },
  }),
};
const lineKey = 'lines:INV%2F1/0000000000000007';

test.each(Object.entries(keyReaders))('%s takes keys as users know them', async (_, reader) => {
  const noteWith = (id: string) => noteOf(ids.indexOf(id));
  for (const [key, value] of Object.entries({
    'notes:a/b': noteWith('a/b'),
    'notes:%': noteWith('%'),
    'notes:a%2Fb': noteWith('a/b'),
    'notes:a%252Fb': noteWith('a%2Fb'),
    'notes:a/c': null,
    'lines:["INV/1",7]': 1,
    [lineKey]: 1,
    'lines:["INV/1",8]': null,
  }))
    expect((await reader.get(key)).value, key).toEqual(value);
  // The first is the stored key of the id x/y, and also the id of another row.
  for (const key of ['notes:x%2Fy', 'lines:INV/1/7'])
    await failsWith(reader.get(key), 'TABLE_KEY_UNCLEAR');
  await expect(reader.get('note:a')).rejects.toThrow('has no collection note');

  expect(await reader.keysIn('lines:INV/1/')).toEqual([lineKey]);
  expect(await reader.keysIn('lines:INV/2/')).toEqual([]);
  const group = await reader.keysIn('notes.byTopic:a%2Fb %25😀/');
  expect(group).not.toEqual([]);
  expect(await reader.keysIn(`notes.byTopic:${topics[0]}/`)).toEqual(group);
  await failsWith(reader.keysIn('notes:a/'), 'TABLE_KEY_UNCLEAR');
});

test('a reader without the program takes keys as users know them, or fails', async () => {
  const { get, range } = await openRequests(at(site.url, site.notes.$address));
  expect(await get('lines:["INV/1",7]')).toMatchObject({ value: 1 });
  expect((await range('lines:INV/2/')).rows).toEqual([]);
  await failsWith(range('lines:INV/1/'), 'TABLE_KEY_UNCLEAR');
});

test('a statement is about the stored key, and meets a requirement with the id', async () => {
  const { $tables } = site.notes;
  const verdictOf = async (given: string, rowKey: string) =>
    (await verify((await $tables.statement('notes', given)).statement, { trust: 'dev', rowKey }))
      .verdict;
  expect(await verdictOf('notes:a/b', 'notes:a/b')).toBe('verified');
  expect(await verdictOf('notes:a/b', 'notes:a%2Fb')).toBe('verified');
  expect(await verdictOf('notes:a%252Fb', 'notes:a%2Fb')).toBe('cannot-tell');
  expect(await verdictOf('notes:a/c', 'notes:a%2Fc')).toBe('verified');
  const { rows, version } = await $tables.getMany('notes', ['lines:["INV/1",7]', 'notes:a']);
  expect(rows.map(({ key }) => key).sort()).toEqual([lineKey, 'notes:a']);
  expect(await $tables.getAt('notes', 'lines:["INV/1",7]', version)).toMatchObject({ value: 1 });
  expect((await $tables.range('notes', 'lines:["INV/1"]')).rows).toMatchObject([{ key: lineKey }]);
});

// It needs Python 3.11 with `cryptography`.
describe.skipIf(lacksPython)('Python', () => {
  const collection = 'notes';

  test.concurrent.each<[string, object]>([
    ['byId', {}],
    ['byId', { limit: 23 }],
    ['byRank', { limit: 16 }],
    ['byRank', { min: -10, max: -1, limit: 9 }],
    ['byRank', { min: 0, max: 0 }],
    ['byText', { min: 'a ', max: 'a/b', limit: 2 }],
    ['byText', { min: '\ufffd', limit: 1 }],
    ['byBoth', { group: topics[0], max: -1, limit: 3 }],
    ...topics.map((group): [string, object] => ['byTopic', { group, limit: 6 }]),
  ])('lists the same pages of %s with %j', async (index, bounds) => {
    let after: string | null = null;
    do {
      const options: object = { ...bounds, after };
      const { rows, next, version } = await site.notes.$rows.notes.list(index as 'byId', options);
      const page = await pythonTable()('list', { collection, index, ...options });
      expect(rows).not.toEqual([]);
      expect(Object.entries(page.rows!)).toEqual(rows.map(({ id, value }) => [id, value]));
      expect(page).toMatchObject({ next, version });
      after = next;
    } while (after !== null);
  });

  test('reads rows, and rejects a list that does not fit its index', async () => {
    const python = pythonTable();
    const read = async (id: string) => (await python('row', { collection, id })).value;
    for (const [n, id] of oddIds.entries()) expect(await read(id)).toEqual(noteOf(n));
    for (const id of ['absent', '', 'x'.repeat(300)]) expect(await read(id)).toBeNull();
    const list = (options: object) => python('list', { collection, index: 'byId', ...options });
    for (const options of [{ index: 'byTopic' }, { group: 'a' }, { min: 1 }, { limit: 0 }])
      await failsWith(list(options), 'USAGE');
    for (const options of [
      { index: 'byRank', min: '7' },
      { index: 'byText', max: 7 },
    ])
      await failsWith(list(options), 'TABLE_CALL_REFUSED', { refusal: 'invalid-input' });
    const undeclared = { refusal: 'unknown-operation' };
    await failsWith(list({ index: 'byNew' }), 'TABLE_CALL_REFUSED', undeclared);
    await failsWith(
      python('row', { collection: 'note', id: 'a' }),
      'TABLE_CALL_REFUSED',
      undeclared,
    );
    await failsWith(python('events', { stream: 'paid' }), 'TABLE_CALL_REFUSED', undeclared);
    expect(await python('row', { collection: 'lines', id: ['INV/1', 7] })).toMatchObject({
      value: 1,
    });
    await failsWith(python('row', { collection: 'lines', id: 'INV/1' }), 'USAGE');
  });

  test('reads the same events, and follows new ones', async () => {
    const python = pythonTable();
    let after: string | null = null;
    for (const hasMore of [true, false, false]) {
      const { events, cursor, version } = await site.notes.$events.added.read({ after, limit: 30 });
      expect(await python('events', { stream: 'added', after, limit: 30 })).toMatchObject({
        events: events.map(({ emittedMs, ...event }) => ({ ...event, emitted_ms: emittedMs })),
        cursor,
        version,
        has_more: hasMore,
      });
      after = cursor as string;
    }
    const followed = python('follow', { stream: 'added', after }, { count: 2 });
    for (const id of ['one', 'two']) await site.notes.add({ id, note: noteOf(0) });
    expect(await followed).toMatchObject([{ value: 'one' }, { value: 'two' }]);
  });

  test('reports missed events with the same cursor', async () => {
    const { $events, ping } = site.notes;
    const read = (after: string) => pythonTable()('events', { stream: 'pinged', after });
    const after = (await $events.pinged.read()).cursor;
    await ping('lost');
    // Once the event has expired, its time is no longer known.
    const cursor = ((await read(after)).cursor as string).replace(/-\d+$/, '');
    await ping('kept');
    await failsWith($events.pinged.read({ after }), 'TABLE_EVENTS_MISSED', { detail: { cursor } });
    await failsWith(read(after), 'TABLE_EVENTS_MISSED', { cursor });
    expect(await read(cursor)).toMatchObject({ events: [{ value: 'kept' }] });
  });

  test('tells an omitted input from None', async () => {
    const echo = async (given: object) =>
      (await pythonTable()('call', { name: 'echo', ...given })).reply;
    expect(await Promise.all([echo({}), echo({ input: null })])).toEqual([20, null]);
  });

  test('makes two requests for a call that follows another, and reads again after a refusal', async () => {
    const paths: string[] = [];
    let refusalCount = 0;
    const python = pythonTable(
      await proxied((path, _, request) => {
        paths.push(path.split('/')[2]!.replace(/\?.*/, ''));
        if (path.includes('/orders/'))
          return fetch(site.url + path, { headers: { accept: request!.accept! } });
        if (!path.endsWith('/transactions') || refusalCount-- <= 0) return undefined;
        return Response.json({ code: 'TRANSACTION_TOKENS' }, { status: 422 });
      }),
    );
    const pathsOfCall = async (): Promise<string[]> => {
      await python('call', { name: 'echo' });
      return paths.splice(0);
    };
    await pathsOfCall();
    expect(await pathsOfCall()).toEqual(['transactions', 'tables']);
    refusalCount = 1;
    const reads = ['state', 'accounts', 'status'];
    expect(await pathsOfCall()).toEqual(['transactions', ...reads, 'transactions', 'tables']);
  });

  test('shares ids with JavaScript, and tells refusals from failures and unknown fates', async () => {
    const python = pythonTable();
    const input = { note: noteOf(2), id: 'é😀' };
    const createdMs = Date.now();
    const call = (options: object) => python('call', { name: 'add', input, ...options });
    const once = { id: 'once', created_ms: createdMs };
    expect(await call(once)).toMatchObject({ reply: input.id, repeated: false });
    const repeats = [call(once), site.notes.add.attempt(input, { id: once.id, createdMs })];
    await Promise.all([
      ...repeats.map((one) =>
        expect(one).resolves.toMatchObject({ reply: input.id, repeated: true }),
      ),
      failsWith(call({}), 'TABLE_CALL_REFUSED', { refusal: 'row-exists', mayBeApplied: false }),
      failsWith(call({ ...once, input: 1 }), 'TABLE_CALL_REFUSED', {
        refusal: 'id-reused',
        mayBeApplied: true,
      }),
      failsWith(call({ id: 'late', created_ms: 1 }), 'TABLE_FATE_UNKNOWN', { mayBeApplied: true }),
      failsWith(call({ id: 'undated' }), 'USAGE'),
      failsWith(python('call', { name: 'crash' }), 'TABLE_CALL_FAILED', { mayBeApplied: false }),
      failsWith(pythonTable(site.url, 'plain')('call', { name: 'add' }), 'TABLE_NO_DEFINITION'),
    ]);
  });
});

type Recency = { maxAgeMs?: number; minVersion?: number };
type ComparedReader = {
  /** Each one depends on the note `secret`. */
  readonly reads: readonly ((recency?: Recency) => Promise<{ version: number }>)[];
  readonly write: () => Promise<unknown>;
};

async function javascriptReader(url: string): Promise<ComparedReader> {
  const { count, ping, $rows, $events } = await openTable(notesDefinition, at(url, 'notes'));
  const reads: ComparedReader['reads'] = [
    (recency) => $rows.notes.get('secret', recency),
    (recency) => $rows.notes.list('byTopic', { group: false, ...recency }),
    (recency) => $events.added.read(recency),
    (recency) => count(null, recency),
  ];
  return { reads, write: () => ping('') };
}

async function pythonReader(url: string): Promise<ComparedReader> {
  const python = pythonTable(url);
  const reads = Object.entries({
    row: { collection: 'notes', id: 'secret' },
    list: { collection: 'notes', index: 'byTopic', group: false },
    events: { stream: 'added' },
  }).map(
    ([method, given]) =>
      ({ maxAgeMs, minVersion }: Recency = {}) =>
        python<{ version: number }>(method, {
          ...given,
          max_age_ms: maxAgeMs,
          min_version: minVersion,
        }),
  );
  return { reads, write: () => python('call', { name: 'ping', input: '' }) };
}

async function proxied(lie: NodeLie): Promise<string> {
  const { url, stop } = await lyingProxy(site.url, [lie]);
  stops.unshift(stop);
  return url;
}

/** Encodes a witness again, with a replacement for each row that mentions the note `secret`. */
function replacingSecret(replace: (row: TrieNode) => TrieNode[]) {
  const piecesOf = (node: TrieNode): TrieNode[] => {
    if (node.left) return [node.left, node.right!].flatMap(piecesOf);
    return node.line?.includes('secret') ? replace(node) : [node];
  };
  return (bytes: Buffer) => encodeWitness('/', piecesOf(unpaced(readWitness(bytes))!.top!));
}

const forgeries: Record<string, (witness: Buffer) => Uint8Array> = {
  'has an altered row': (bytes) =>
    Buffer.from(bytes.toString('latin1').replace(/false(?=\})|(?<=:")secre/g, '12345'), 'latin1'),
  'is truncated': (bytes) => bytes.subarray(0, -1),
  'omits a row': replacingSecret(() => []),
  'matches the root, but hides a row in a stub': replacingSecret((row) => [TrieNode.stub(row)]),
};

const readers = Object.entries({
  JavaScript: javascriptReader,
  ...(!lacksPython && { Python: pythonReader }),
});

describe.concurrent.each(readers)('%s behind a lying node', (_, open) => {
  const allFail = ({ reads }: ComparedReader, code: string, recency?: Recency) =>
    Promise.all(reads.map((read) => failsWith(read(recency), code)));
  const oldestRead = async ({ reads }: ComparedReader, recency?: Recency) =>
    Math.min(...(await Promise.all(reads.map(async (read) => (await read(recency)).version))));

  test.each(Object.entries(forgeries))('rejects a witness that %s', async (_, forgery) => {
    let change = replacingSecret((row) => [row]);
    const url = await proxied(async (path, forward) => {
      if (!path.includes('/witness')) return undefined;
      return new Response(change(Buffer.from(await (await forward()).arrayBuffer())));
    });
    const reader = await open(url);
    expect(await oldestRead(reader)).toBeGreaterThan(0);
    change = forgery;
    await allFail(reader, 'TABLE_ANSWER_WRONG');
  });

  test("rejects another program's bytes", async () => {
    let isLying = true;
    const url = await proxied((path) =>
      isLying && /\/(blobs|definition)\//.test(path) ? new Response(site.program) : undefined,
    );
    const use = async () => (await open(url)).write();
    await failsWith(use(), 'CLIENT_BLOB_MISMATCH');
    isLying = false;
    await use();
  });

  test('accepts a replayed proof only if nothing newer is known or required', async () => {
    let isReplaying = true;
    let recorded: Promise<ArrayBuffer> | undefined;
    const url = await proxied(async (path, forward) => {
      if (!isReplaying || !path.includes('proof=true')) return undefined;
      recorded ??= forward().then((response) => response.arrayBuffer());
      return new Response(await recorded);
    });
    const [unaware, reader, writer] = await Promise.all([open(url), open(url), open(url)]);
    const old = await oldestRead(unaware);
    const recordedMs = Date.now();
    isReplaying = false;
    await writer.write();
    expect(await oldestRead(reader, { minVersion: old + 1 })).toBeGreaterThan(old);

    isReplaying = true;
    expect(await oldestRead(unaware, { minVersion: old, maxAgeMs: 3_600_000 })).toBe(old);
    await Promise.all([
      allFail(reader, 'TABLE_READ_STALE'),
      allFail(writer, 'TABLE_READ_STALE'),
      allFail(unaware, 'TABLE_READ_STALE', { minVersion: old + 1 }),
      allFail(unaware, 'TABLE_READ_STALE', { maxAgeMs: (Date.now() - recordedMs) / 2 }),
    ]);
    isReplaying = false;
    expect(await oldestRead(writer, { maxAgeMs: Date.now() - recordedMs })).toBeGreaterThan(old);
  });
});

test('the proof of a group is of the version whose age was checked', async () => {
  let old: Promise<ArrayBuffer> | undefined;
  let honestCount = Infinity;
  const url = await proxied(async (path, forward) => {
    if (!path.includes('/row?')) return undefined;
    old ??= forward().then((response) => response.arrayBuffer());
    return honestCount-- > 0 ? undefined : new Response(await old);
  });
  const { add, $rows } = await openTable(notesDefinition, at(url, 'notes'));
  await add({ id: 'latest-note', note: { topic: 'proved', rank: 1 } });
  honestCount = 1;
  const proof = await $rows.notes.proveGroup('byTopic', 'proved');
  expect(Buffer.from(proof).includes('latest-note')).toBe(true);
});
