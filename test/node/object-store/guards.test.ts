// Goal: no object name escapes a store's prefix, only the signed item reaches a program, and any
// misbehavior of a store is tolerated or reported.
// Method: names and settings as data; subtasks with stored items against a mock on loopback.
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { zstdCompressSync } from 'node:zlib';
import fc from 'fast-check';
import { afterAll, afterEach, beforeAll, describe, expect, test } from 'vitest';
import type {
  Executor,
  StoredPlace,
  StoredSource,
  SubtaskRun,
} from '../../../node/base/interfaces.ts';
import {
  allowedStores,
  type StoreAccess,
  selectStore,
} from '../../../node/object-store/allowed.ts';
import { StoreError } from '../../../node/object-store/error.ts';
import { decodePlaces, encodePlaces } from '../../../node/object-store/places.ts';
import { withStores } from '../../../node/object-store/stores.ts';
import { utf8 } from '../../../protocol/bytes.ts';
import { blobCid } from '../../../protocol/merkle/blob.ts';
import {
  atFirst,
  type Misbehaviour,
  type MockStore,
  mockStore,
  quickRetries,
  refuses,
} from '../../support/object-store/mock-store.ts';

const scratch = mkdtempSync(join(tmpdir(), 'anwansi-stores-'));
const never = new AbortController().signal;
const url = 's3://lake/logs/a.txt';
const text = utf8('first\nsecond\nthird\n');
let mock: MockStore;
let stores: readonly StoreAccess[];

beforeAll(async () => {
  mock = await mockStore();
  stores = await mock.allow();
  mock.objects.set('lake/logs/a.txt', text);
});
afterEach(() => {
  mock.reset();
  mock.objects.set('lake/logs/a.txt', text);
  expect(readdirSync(scratch).filter((name) => name.startsWith('items-'))).toEqual([]);
});
afterAll(async () => {
  await mock.stop();
  rmSync(scratch, { recursive: true });
});

function stored(item: string, place: Partial<StoredPlace>): StoredSource {
  const usual = { url, start: 0, bytes: item.length, plainBytes: null, head: utf8('') };
  return { kind: 'stored', cid: blobCid(utf8(item)), place: { ...usual, ...place } };
}
const second = stored('second\n', { start: 6 });

/**
 * An executor that returns the contents of its item files. It runs only one subtask of a group at a
 * time.
 */
const reader = {
  runSubtask: async ({ items }: SubtaskRun) => {
    const parts = items.map((item) => {
      if (item.kind !== 'file') throw new Error('the sandbox takes files');
      const { start, bytes } = item.part!;
      return readFileSync(item.path).subarray(start, start + bytes);
    });
    return { kind: 'done', value: utf8(parts.join('|')) };
  },
} as unknown as Executor;

/** Returns the items that a program would see, or the reason why they are unavailable. */
async function seen(items: StoredSource[], allowed = stores, signal = never): Promise<string> {
  const run = { items } as unknown as SubtaskRun;
  const outcome = await withStores(reader, { stores: allowed, scratch }).runSubtask(run, signal);
  return outcome.kind === 'done'
    ? Buffer.from(outcome.value!).toString()
    : `${outcome.class}: ${outcome.reason}`;
}

describe('an object name', () => {
  test.each([
    ...['../private/a', './a', 'a//b', 'a/', '', '%2e%2e/a', '..;/a', '..\\a', '.. /a', 'a\nb'].map(
      (rest) => `s3://lake/logs/${rest}`,
    ),
    ...['s3://lake/logs', 's3://lake/logs-old/a', 's3://lake/a', 's3://pond/logs/a', 'logs/a'],
  ])('such as %j causes no request', async (name) => {
    expect(await seen([stored('x', { url: name })])).toMatch(/^unavailable: OBJECT_(NAME|NOT_AL)/);
    expect(mock.requests).toEqual([]);
  });

  test('with a web URL is requested only if it is under an allowed prefix', async () => {
    const item = (rest: string) => [stored('first\n', { url: `${mock.endpoint}/lake/${rest}` })];
    expect(await seen(item('logs/a.txt'))).toMatch(/OBJECT_NOT_ALLOWED/);
    const web = await allowedStores([{ prefix: `${mock.endpoint}/lake/logs` }], '.');
    for (const rest of ['a.txt', 'logs/%2E%2E/a', 'logs/a%2Fb', 'logs/%252e', 'logs/a.txt?acl'])
      expect(await seen(item(rest), web)).toMatch(/OBJECT_(NAME|NOT_ALLOWED)/);
    expect(mock.requests).toEqual([]);
    expect(await seen(item('logs/%61.txt'), web)).toBe('first\n');
  });

  test('that is accepted stays under the prefix, however often it is URL-decoded', () => {
    const pieces = ['a', 'ü', '.', '..', '/', '%', '2e', '2f', '\\', ';', '?', '#', '@', ' ', '\t'];
    const keys = fc.array(fc.constantFrom(...pieces), { maxLength: 6 }).map((all) => all.join(''));
    let accepted = 0;
    fc.assert(
      fc.property(keys, (key) => {
        const selected = selectStore(stores, `s3://lake/logs/${key}`, null);
        if (selected instanceof StoreError) return;
        accepted += 1;
        const { origin, pathname, search, hash } = new URL(selected.target.address);
        expect([origin, search, hash]).toEqual([mock.endpoint, '', '']);
        expect(decodeURIComponent(decodeURIComponent(pathname))).toBe(`/lake/logs/${key}`);
      }),
      { seed: 26, numRuns: 1_000 },
    );
    expect(accepted).toBeGreaterThan(100);
  });

  test("selects the longest matching prefix, and only that prefix's submitters are allowed", async () => {
    const all = [...stores, ...(await mock.allow({ prefix: 's3://lake/logs/hr', submitters: [] }))];
    expect(selectStore(all, 's3://lake/logs/hr/a', 'ab')).toBeInstanceOf(StoreError);
    expect(selectStore(all, 's3://lake/logs/a', 'ab')).not.toBeInstanceOf(StoreError);
  });
});

describe('stored items', () => {
  test('are fetched in one request if adjacent, with their heads added and decompressed', async () => {
    const frame = zstdCompressSync('packed\n');
    mock.objects.set('lake/logs/b.zst', frame);
    const items = [
      stored('first\n', {}),
      stored('2\nsecond\n', { start: 6, bytes: 7, head: utf8('2\n') }),
      stored('', { start: 13 }),
      stored('packed\n', { url: 's3://lake/logs/b.zst', bytes: frame.length, plainBytes: 7 }),
    ];
    expect(await seen(items)).toBe('first\n|2\nsecond\n||packed\n');
    expect(mock.requests).toHaveLength(2);
  });

  test('of a group are fetched once, even if the sandbox runs one subtask at a time', async () => {
    const runs = [stored('first\n', {}), second].map((item) => ({ items: [item] }));
    const { runSubtasks } = withStores(reader, { stores, scratch });
    expect(await runSubtasks!(runs as unknown as SubtaskRun[], never)).toHaveLength(2);
    expect(mock.requests).toHaveLength(1);
  });

  test('are never decompressed beyond their declared size or the maximum item size', async () => {
    const bomb = zstdCompressSync(Buffer.alloc(32 * 1024 * 1024));
    mock.objects.set('lake/logs/a.txt', bomb);
    const item = (plainBytes: number) => [stored('\0\0\0', { bytes: bomb.length, plainBytes })];
    expect(await seen(item(3))).toMatch(/OBJECT_CHANGED/);
    expect(await seen(item(32 * 1024 * 1024))).toMatch(/an item has at most/);
    expect(mock.requests).toHaveLength(1);
  });

  test('are abandoned when their subtask is canceled', async () => {
    const stop = new AbortController();
    mock.misbehave = () => stop.abort();
    expect(await seen([second], stores, stop.signal)).toMatch(/^killed/);
  });

  test('are unavailable if the scratch folder is gone', async () => {
    const executor = withStores(reader, { stores, scratch: join(scratch, 'gone') });
    const outcome = await executor.runSubtask({ items: [second] } as unknown as SubtaskRun, never);
    expect(outcome).toMatchObject({
      class: 'unavailable',
      reason: expect.stringContaining('gone'),
    });
  });
});

describe('a store', () => {
  const whole: Misbehaviour = (_, response) => response.end(text);
  /** Sends one byte of a range, then breaks the connection. */
  const breaks: Misbehaviour = ({ headers }, response) => {
    const [first, last] = headers.range!.match(/\d+/g)!.map(Number) as [number, number];
    response.writeHead(206, { 'content-range': `bytes ${first}-${last}/${text.length}` });
    response.write(text.subarray(first, first + 1), () => response.destroy());
  };
  const endless: Misbehaviour = (_, response) => void response.write(text);

  test.each<[string, Misbehaviour]>([
    ['is busy at first', atFirst(2, refuses(503, 'SlowDown'))],
    ['hangs up at first', atFirst(2, (_, response) => response.destroy())],
    ['breaks off after each byte', breaks],
    ['answers slowly', (_request, _response, serve) => void setTimeout(serve, 50)],
    ['sends the whole object', whole],
    ['sends the whole object, and never ends', endless],
    ['sends the range as if it were all', (_, response) => response.end('second\n')],
  ])('that %s is tolerated', async (_, misbehave) => {
    mock.misbehave = misbehave;
    expect(await seen([second])).toBe('second\n');
  });

  test.each<[string, Misbehaviour, RegExp]>([
    ['stays busy', refuses(503, 'SlowDown'), /UNREACHABLE .* in 3 attempts: .*503, SlowDown/],
    ['has no such key', refuses(404, 'NoSuchKey'), /MISSING .*no such object/],
    ['wants keys', refuses(403, 'AccessDenied'), /DENIED .*requires credentials/],
    [
      'sends other bytes',
      (_, response) => response.end('SECOND\n'),
      /CHANGED .*7 bytes at offset 6/,
    ],
    ['has a shorter object', (_, response) => response.end('first\nse'), /CHANGED .*shorter/],
    [
      'is in another region',
      refuses(301, 'X', { 'x-amz-bucket-region': 'eu-west-1' }),
      /eu-west-1/,
    ],
    [
      'sends another range',
      refuses(206, 'X', { 'content-range': 'bytes 7-9/19' }),
      /support range requests/,
    ],
  ])('that %s causes an error that names the object', async (_, misbehave, cause) => {
    mock.misbehave = misbehave;
    const said = await seen([second]);
    expect(said).toMatch(cause);
    expect(said).toMatch(/^unavailable: OBJECT_\w+ s3:\/\/lake\/logs\/a.txt: /);
  });

  test('that redirects is not followed', async () => {
    mock.misbehave = refuses(307, 'X', { location: `${mock.endpoint}/lake/private?secret=1` });
    expect(await seen([second])).toMatch(/REDIRECTED .*\/lake\/private\?…; not followed/);
    expect(mock.requests).toHaveLength(1);
  });

  test('that ignores ranges is not read up to a distant offset', async () => {
    mock.misbehave = endless;
    expect(await seen([stored('x', { start: 2 ** 30 })])).toMatch(
      /does not support range requests/,
    );
  });

  test.each<[string, Misbehaviour]>([
    ['before its answer', () => undefined],
    ['amid its answer', (_, response) => response.writeHead(200).flushHeaders()],
  ])('that is silent %s times out', async (_, misbehave) => {
    mock.misbehave = misbehave;
    const hasty = [{ ...stores[0]!, retryPolicy: { ...quickRetries, idleMs: 30 } }];
    expect(await seen([second], hasty)).toMatch(/UNREACHABLE .*has sent nothing/);
  });

  test('that is silent times out even if each subtask is canceled before the timeout', async () => {
    mock.misbehave = () => undefined;
    const hasty = [{ ...stores[0]!, retryPolicy: { ...quickRetries, idleMs: 200 } }];
    const said: string[] = [];
    while (said.length < 20 && !said.at(-1)?.startsWith('unavailable'))
      said.push(await seen([second], hasty, AbortSignal.timeout(100)));
    expect(said.at(-1)).toMatch(/has sent nothing/);
  });

  test('gets requests signed with the region and token, and an expired token is reported', async () => {
    const file = join(scratch, 'lake.key');
    writeFileSync(file, 'aws_access_key_id=ID\naws_secret_access_key=SECRET\naws_session_token=T');
    mock.misbehave = refuses(400, 'ExpiredToken');
    const said = await seen([second], await mock.allow({ credentials_file: file, region: 'eu-1' }));
    expect(said).toMatch(/DENIED .*have expired: renew them/);
    expect(mock.requests[0]!.headers).toMatchObject({
      authorization: expect.stringMatching(/Credential=ID\/\d{8}\/eu-1\/s3\//),
      'x-amz-security-token': 'T',
    });
  });
});

describe('pages of places', () => {
  const place = fc.record(
    {
      url: fc.constantFrom(url, 'https://example.org/größe'),
      start: fc.nat().map((start) => start * 1_000),
      bytes: fc.nat(2 ** 23),
      plainBytes: fc.option(fc.nat(2 ** 23)),
      head: fc.uint8Array({ maxLength: 9 }),
    },
    { noNullPrototype: true },
  );

  test('round-trip, with 1,024 places per page', () => {
    fc.assert(
      fc.property(fc.array(fc.option(place), { minLength: 1 }), (some) => {
        const places = Array.from({ length: 1_030 }, (_, at) => some[at % some.length]!);
        const [first, last] = encodePlaces(places);
        expect([...decodePlaces(first!, 1_024)!, ...decodePlaces(last!, 6)!]).toEqual(places);
      }),
      { seed: 26, numRuns: 5 },
    );
  });

  test('are rejected for a wrong count, an oversized item or malformed bytes', () => {
    const page = (changes: Partial<StoredPlace>) =>
      [...encodePlaces([{ ...second.place, ...changes }])][0]!;
    expect(decodePlaces(page({ bytes: 2 ** 24 }), 1)).toHaveLength(1);
    expect(decodePlaces(page({ bytes: 2 ** 24, head: utf8('1') }), 1)).toBeNull();
    expect(decodePlaces(page({}), 2)).toBeNull();
    expect(decodePlaces(page({}).subarray(1), 1)).toBeNull();
  });
});
