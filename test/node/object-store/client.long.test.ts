// Goal: the client lists, reads and writes the objects of a real S3 server, and reports failures
// clearly.
// Method: rclone serves a folder; what the client returns is compared with the files.
// Needs: s3
import { randomBytes } from 'node:crypto';
import { readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { type ObjectStore, openStore } from '../../../node/object-store/client.ts';
import { lacksS3, type S3Server, startS3 } from '../../support/object-store/s3.ts';

const signal = new AbortController().signal;

// Requires rclone.
describe.skipIf(lacksS3).each([true, false])('a server whose hasEtags is %s', (hasEtags) => {
  let s3: S3Server;
  let store: ObjectStore;
  beforeAll(async () => {
    s3 = await startS3({ hasEtags });
    store = await openStore('s3://lake/', { environment: s3.environment });
  });
  afterAll(() => s3.stop());

  test('lists more than 1,000 keys in order, and none from a folder with a similar name', async () => {
    const urls = Array.from({ length: 2_100 }, (_, at) => s3.write(`lake/many/${at}.txt`, `${at}`));
    s3.write('lake/many-more/other.txt', 'x');
    const listed = await store.list('s3://lake/many', signal);
    expect(listed.map(({ url }) => url)).toEqual(urls.sort());
    expect(listed.filter(({ etag, bytes }) => etag === '' || bytes === 0)).toEqual([]);
  });

  test('writes, lists and reads keys with special characters', async () => {
    const keys = [
      '007',
      'a b+c.txt',
      'dt=1/x&y<z>.csv',
      "it's (1)*!",
      'q?#.txt',
      'größe 日本',
      '5%25',
    ];
    for (const key of keys) await store.put(`s3://lake/odd/${key}`, Buffer.from(key), signal);
    for (const key of keys)
      expect(readFileSync(join(s3.folder, 'lake/odd', key), 'utf8')).toBe(key);
    const listed = await store.list('s3://lake/odd/', signal);
    expect(listed).toHaveLength(keys.length);
    for (const object of listed)
      expect(`s3://lake/odd/${await buffer(store.read(object, signal))}`).toBe(object.url);
  });

  test('reads ranges and empty objects', async () => {
    const bytes = randomBytes(3_000_000);
    const [object] = await store.list(s3.write('lake/large', bytes), signal);
    const range = await buffer(store.read(object!, signal, { start: 5, end: 2_000_000 }));
    expect(range.equals(bytes.subarray(5, 2_000_000))).toBe(true);
    const [empty] = await store.list(s3.write('lake/empty', ''), signal);
    expect(await buffer(store.read(empty!, signal))).toHaveLength(0);
  });

  test('reports an object that has changed or is gone', async () => {
    const [object] = await store.list(s3.write('lake/one', 'first'), signal);
    for (const text of ['longer text', 'one', ...(hasEtags ? ['other'] : [])]) {
      s3.write('lake/one', text);
      await expect(buffer(store.read(object!, signal))).rejects.toThrow(/one: it has changed/);
    }
    rmSync(join(s3.folder, 'lake/one'));
    await expect(buffer(store.read(object!, signal))).rejects.toThrow(/one: there is no such obj/);
    for (const url of ['s3://lake/none', 's3://lake/none/'])
      await expect(store.list(url, signal)).rejects.toMatchObject({ code: 'OBJECT_MISSING' });
  });

  test('reports wrong or missing credentials', async () => {
    const url = s3.write('lake/private', 'x');
    const wrong = { ...s3.environment, AWS_SECRET_ACCESS_KEY: 'another' };
    const cases = [
      [wrong, /refuses these credentials/],
      [{ AWS_ENDPOINT_URL: s3.endpoint }, /requires credentials/],
    ] as const;
    for (const [environment, message] of cases)
      await expect((await openStore(url, { environment })).list(url, signal)).rejects.toThrow(
        message,
      );
  });
});
