// Goal: a private field opens only for its group, place and value, and is the same in every retry.
// Method: seeded places and values. Dishonest boxes are built from the specification with node:crypto.
import { createCipheriv, createHash, createHmac } from 'node:crypto';
import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  committedField,
  createGroupKey,
  createOpening,
  hideField,
  openField,
} from '../../../../node/client/tables/private-fields.ts';
import { checkOpening, type FieldPlace } from '../../../../node/verifier/tables/opening.ts';
import { valueText } from '../../../../protocol/table/row.ts';
import { rounds } from '../../../support/effort.ts';

const runs = { numRuns: rounds(300) };
const groupKey = `anwansi-group-1:${'11'.repeat(32)}`;
const otherKey = `anwansi-group-1:${'22'.repeat(32)}`;
const here: FieldPlace = { table: 'ab'.repeat(32), key: 'deal-1', field: 'price' };

const name = fc.string({ unit: fc.constantFrom(...'ab"\\\n, é😀'), minLength: 1 });
const places = fc.record({ table: fc.constant(here.table), key: name, field: name });
const leaves = fc.oneof(fc.double({ min: -1e15, max: 1e15, noNaN: true }), name, fc.constant(null));
const values = fc.oneof(leaves, fc.array(leaves), fc.dictionary(name, leaves));
const elsewhere = (place: FieldPlace): FieldPlace[] => [
  { ...place, table: 'cd'.repeat(32) },
  { ...place, key: `${place.key}x` },
  { ...place, field: `${place.field}x` },
  { ...place, key: `${place.key}","${place.field}`, field: 'x' },
];
const failure = (code: string) => expect.objectContaining({ code });

test('a hidden value opens with its key, at its place and for its value only', async () => {
  const property = fc.asyncProperty(places, values, async (place, value) => {
    const field = await hideField(groupKey, place, value);
    const opening = await openField([otherKey, groupKey], place, field);
    expect(valueText(opening.value)).toBe(valueText(value));
    expect(checkOpening(place, field, JSON.parse(JSON.stringify(opening)))).toBe(true);
    expect(checkOpening(place, field, { ...opening, value: [value] })).toBe(false);
    expect(checkOpening(place, field, { ...opening, salt: '00'.repeat(16) })).toBe(false);
    await expect(openField(otherKey, place, field)).rejects.toEqual(
      failure('PRIVATE_FIELD_UNREADABLE'),
    );
    for (const other of elsewhere(place)) {
      expect(checkOpening(other, field, opening)).toBe(false);
      expect(checkOpening(other, field, { ...opening, ...other })).toBe(false);
      await expect(openField(groupKey, other, field)).rejects.toEqual(
        failure('PRIVATE_FIELD_MISMATCH'),
      );
    }
  });
  await fc.assert(property, runs);
});

test('equal arguments give an equal field, and any other gives a new hash and key stream', async () => {
  const property = fc.asyncProperty(places, values, async (place, value) => {
    const field = await hideField(groupKey, place, value);
    expect(await hideField(`${groupKey}\n`, place, JSON.parse(valueText(value)))).toEqual(field);
    const fields = await Promise.all([
      field,
      hideField(otherKey, place, value),
      hideField(groupKey, place, [value]),
      hideField(groupKey, place, value, { variant: 'second' }),
      ...elsewhere(place).map((other) => hideField(groupKey, other, value)),
    ]);
    expect(new Set(fields.map(({ hash }) => hash)).size).toBe(fields.length);
    // Most of these plaintexts are equal after the salt, so a reused key would repeat this part.
    const middles = fields.map(({ box }) => box.slice(80, 104));
    expect(new Set(middles).size).toBe(fields.length);
  });
  await fc.assert(property, runs);
});

test('a field shows the length of its value only in units of 64 bytes', async () => {
  const sizeOf = async (value: unknown) =>
    JSON.stringify(await hideField(groupKey, here, value)).length;
  expect(await Promise.all([0, 'x'.repeat(62), 'x'.repeat(63)].map(sizeOf))).toEqual([
    212, 212, 298,
  ]);
  expect(JSON.stringify(committedField(createOpening(here, 'x'.repeat(999))))).toHaveLength(75);
});

test('a committed value has a random salt, and its saved opening gives the same field', async () => {
  const opening = createOpening(here, { cents: 5 });
  const field = committedField(opening);
  expect(committedField(JSON.parse(JSON.stringify(opening)))).toEqual(field);
  expect(committedField(createOpening(here, { cents: 5 }))).not.toEqual(field);
  expect(checkOpening(here, field, opening)).toBe(true);
  for (const other of elsewhere(here))
    expect(checkOpening(other, field, { ...opening, ...other })).toBe(false);
  expect(checkOpening(here, { ...field, value: 6 }, opening)).toBe(false);
  await expect(openField(groupKey, here, field)).rejects.toEqual(
    failure('PRIVATE_FIELD_UNREADABLE'),
  );
});

test('a box of a dishonest member is rejected unless it has exactly the hashed value', async () => {
  const salt = '07'.repeat(16);
  const place = JSON.stringify(['anwansi private 1', here.table, here.key, here.field]);
  const hash = createHash('sha256').update(`${place}\n${salt}\n5`).digest('hex');
  const key = createHmac('sha256', Buffer.alloc(32, 0x11)).update(`box\n${hash}`).digest();
  const open = (text: string) => {
    const cipher = createCipheriv('aes-256-gcm', key, Buffer.alloc(12));
    const parts = [
      cipher.update(salt, 'hex'),
      cipher.update(text),
      cipher.final(),
      cipher.getAuthTag(),
    ];
    return openField(groupKey, here, { hash, box: Buffer.concat(parts).toString('base64url') });
  };
  expect(await open('5'.padEnd(64))).toEqual({ ...here, salt, value: 5 });
  for (const text of ['6'.padEnd(64), '5.0'.padEnd(64), '5'.padEnd(128), '5', '', '{', '1e999'])
    await expect(open(text), text).rejects.toEqual(failure('PRIVATE_FIELD_MISMATCH'));
  for (const box of ['', 'A', '!!!!'])
    await expect(openField(groupKey, here, { hash, box })).rejects.toEqual(
      failure('PRIVATE_FIELD_UNREADABLE'),
    );
});

test('bad arguments get a typed error that quotes no secret', async () => {
  const cases: [string, () => Promise<unknown>][] = [
    ['GROUP_KEY_INVALID', () => hideField('77'.repeat(32), here, 7777)],
    ['GROUP_KEY_INVALID', () => hideField(`${createGroupKey()}7777`, here, 7777)],
    ['PRIVATE_FIELD_INVALID', () => hideField(groupKey, { ...here, table: 'deals' }, 7777)],
    ['PRIVATE_FIELD_INVALID', () => hideField(groupKey, { ...here, field: '' }, 7777)],
    ['PRIVATE_FIELD_INVALID', () => hideField(groupKey, here, 7777n)],
    ['PRIVATE_FIELD_INVALID', () => hideField(groupKey, here, undefined)],
    ['PRIVATE_FIELD_INVALID', () => hideField(groupKey, here, '7777\ud800')],
    ['PRIVATE_FIELD_INVALID', () => hideField(groupKey, here, 7777, 'variant' as never)],
    ['PRIVATE_FIELD_INVALID', () => openField(groupKey, here, 7777)],
    ['PRIVATE_FIELD_INVALID', async () => committedField({ ...here, salt: '7777', value: 7777 })],
  ];
  for (const [code, call] of cases)
    await expect(call()).rejects.toMatchObject({
      code,
      message: expect.not.stringContaining('7777'),
    });
});

test('a field is not hidden twice, but data that resembles one is hidden', async () => {
  const stored = await hideField(groupKey, here, 1);
  await expect(hideField(groupKey, here, stored)).rejects.toEqual(failure('PRIVATE_FIELD_INVALID'));
  expect(() => createOpening(here, stored)).toThrow(failure('PRIVATE_FIELD_INVALID'));
  for (const value of [{ hash: stored.hash }, { ...stored, box: 'A7' }]) {
    const field = await hideField(groupKey, here, value);
    expect((await openField(groupKey, here, field)).value).toEqual(value);
  }
});
