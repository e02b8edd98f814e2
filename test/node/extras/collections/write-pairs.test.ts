// Goal: only `put` and `remove` discard a key's value; every other write keeps it or fails.
// Method: a matrix of each way to write a key, followed by each way to change it, on real peers.
import { describe, expect, test } from 'vitest';
import { storeVersion } from '../../../../node/extras/collections/folder/versions.ts';
import { patchValue } from '../../../../node/extras/collections/history.ts';
import {
  type Algebra,
  type Collection,
  latest,
  putBlob,
  sum,
} from '../../../../node/extras/collections/index.ts';
import { editDocument, readDocument } from '../../../../node/extras/collections/merge.ts';
import { utf8 } from '../../../../protocol/bytes.ts';
import { hand, testPeer } from '../../../support/network/collection-peers.ts';

const key = '/k';
const old = { language: 'de' };
const both = { language: 'de', dark: true };
/** An algebra whose `add` keeps the earlier fields, so that any loss is visible. */
const fields: Algebra<unknown, unknown> = {
  name: 'fields',
  map: (value) => value,
  merge: (a, b) => (a instanceof Uint8Array ? a : { ...Object(a), ...Object(b) }),
};

type Write = (things: Collection) => Promise<unknown>;
const file = (things: Collection, text: string) => putBlob(things, utf8(text));

const firstWrites = {
  put: (things) => things.put(key, old),
  add: (things) => things.add(key, old),
  patch: (things) => patchValue(things, key, [{ op: 'add', path: '', value: old }]),
  document: (things) => editDocument(things, key, () => old),
  bytes: (things) => things.put(key, Uint8Array.of(1, 2)),
  jsonFile: async (things) => things.put(key, { blob: await file(things, JSON.stringify(old)) }),
  otherFile: async (things) => things.put(key, { blob: await file(things, 'not JSON') }),
  namedFile: async (things) => things.put(key, { blob: await file(things, '{}'), name: 'a' }),
  folderFile: async (things) => {
    const version = { blob: await file(things, '{}'), executable: false, device: '', lineage: [] };
    await storeVersion(things, 'k', [], version);
  },
} satisfies Record<string, Write>;

const changes = {
  add: (things) => things.add(key, { dark: true }),
  patch: (things) => patchValue(things, key, [{ op: 'add', path: '/dark', value: true }]),
  document: (things) =>
    editDocument<object>(things, key, ({ value }) => ({ ...value, dark: true })),
} satisfies Record<string, Write>;

/**
 * `kept` means that the result includes the key's earlier value. Anything else is the expected error
 * code.
 */
const expected: Record<keyof typeof firstWrites, Record<keyof typeof changes, string>> = {
  put: { add: 'kept', patch: 'kept', document: 'kept' },
  add: { add: 'kept', patch: 'kept', document: 'kept' },
  patch: { add: 'kept', patch: 'kept', document: 'kept' },
  document: { add: 'OTHER_KIND', patch: 'OTHER_KIND', document: 'kept' },
  bytes: { add: 'kept', patch: 'ENTRY_INVALID', document: 'OTHER_KIND' },
  jsonFile: { add: 'kept', patch: 'kept', document: 'kept' },
  otherFile: { add: 'kept', patch: 'kept', document: 'OTHER_KIND' },
  namedFile: { add: 'kept', patch: 'kept', document: 'OTHER_KIND' },
  folderFile: { add: 'OTHER_KIND', patch: 'OTHER_KIND', document: 'OTHER_KIND' },
};

const open = (algebra: Algebra<unknown, unknown> = fields): Collection =>
  testPeer().collection('things', algebra);

describe.each(Object.keys(firstWrites) as (keyof typeof firstWrites)[])('after %s', (first) => {
  test.each(Object.keys(changes) as (keyof typeof changes)[])(
    '%s keeps the existing value or fails',
    async (second) => {
      const things = open();
      await firstWrites[first](things);
      const before = (await things.get(key))!.value;
      const change = changes[second](things);
      const outcome = expected[first][second];
      if (outcome !== 'kept') {
        await expect(change).rejects.toMatchObject({ code: `COLLECTION_${outcome}` });
        expect((await things.get(key))!.value).toEqual(before);
        return;
      }
      await change;
      if (second === 'document') expect((await readDocument(things, key)).value).toEqual(both);
      else expect((await things.get(key))!.value).toEqual(fields.merge(before, { dark: true }));
    },
  );

  test('put and remove replace the value, for both get and readDocument', async () => {
    const things = open();
    const read = async (one: Collection) => [
      (await one.get(key))?.value,
      (await readDocument(one, key)).value,
    ];
    await firstWrites[first](things);
    await things.put(key, { n: 1 });
    expect(await read(things)).toEqual([{ n: 1 }, { n: 1 }]);
    const removed = open();
    await firstWrites[first](removed);
    await removed.remove(key);
    expect(await read(removed)).toEqual([undefined, undefined]);
  });
});

test('two peers that edit a plain value offline use it as their common ancestor', async () => {
  const a = open(latest);
  const b = open(latest);
  await a.put(key, { x: 0, y: 0 });
  await hand(a, b);
  await editDocument<object>(a, key, ({ value }) => ({ ...value, x: 1 }));
  await editDocument<object>(b, key, ({ value }) => ({ ...value, y: 1 }));
  await hand(a, b);
  expect(await readDocument(b, key)).toEqual({ value: { x: 1, y: 1 }, conflicts: [] });
});

test('a put and a concurrent edit both survive the next edit', async () => {
  const a = open(latest);
  const b = open(latest);
  await a.put(key, old);
  await editDocument(b, key, () => ({ size: 2 }));
  await hand(a, b);
  await changes.document(b);
  expect((await readDocument(b, key)).value).toEqual({ ...both, size: 2 });
});

test('a sum that is read as a document includes the additions of all peers', async () => {
  const a = open(sum);
  const b = open(sum);
  await a.add(key, 2);
  await b.add(key, 3);
  await hand(a, b);
  expect((await readDocument(b, key)).value).toBe(5);
});
