// Goal: no raw message to either entry point bypasses a schema, a signature or `allow`.
// Method: hand-made and random messages, each beside the honest message that must succeed.
import fc from 'fast-check';
import { expect, test } from 'vitest';
import { testSigner } from '../../../node/authoring/test-signers.ts';
import { submitRequest } from '../../../node/client/typed/calls.ts';
import { itemsScene } from '../../support/definition/scene.ts';

const item = { tag: 'a', rank: 1 };
const loading = (key: string, settings: unknown, input: unknown = item) => ({
  key,
  message: { bulk: 'load', settings, input },
});
const ownKeys = [
  '_settings',
  '_indexes:items',
  'items.byTag:a/x',
  'firms:x',
  '_events:counted',
  'items:a/b',
  'items:%41',
  'items:',
];

test('no batch of a stranger changes a row, whatever settings it claims', async () => {
  const { table, stranger, settings, rows } = await itemsScene();
  await table.put([{ id: 'x', value: item }]);
  const before = rows();
  const forged = { ...settings, operator: stranger.table.$writer };
  const bound = fc.constantFrom(0, 100, 256, -1, 257, '0');
  const message = fc.oneof(
    fc.record({
      bulk: fc.constantFrom('load', 'shift', 'put'),
      settings: fc.constantFrom(forged, settings, null),
      input: fc.constantFrom(item, { drop: 'a' }, forged),
    }),
    fc.record({
      reindex: fc.constantFrom('items', '_settings', '__proto__'),
      from: bound,
      to: bound,
    }),
    fc.constantFrom(null, 'x', {}, JSON.stringify(settings)),
  );
  const key = fc.oneof(fc.constantFrom('items:x', 'items:y'), fc.constantFrom(...ownKeys));
  const codes = new Set();
  const property = fc.asyncProperty(
    fc.array(fc.record({ key, message }), { minLength: 1 }),
    fc.option(message, { nil: undefined, freq: 2 }),
    async (lines, each) => {
      await stranger.step(lines, each).catch(({ code }) => codes.add(code));
      expect(rows()).toEqual(before);
    },
  );
  await fc.assert(property, { numRuns: 300 });
  expect(codes).toEqual(new Set(['TABLE_SENT_REFUSED', 'TABLE_STEP_THREW']));
  await expect(stranger.table.shift({ drop: 'a' })).rejects.toMatchObject({
    refusal: 'not-allowed',
    mayBeApplied: false,
  });
  await table.shift({ drop: 'a' });
  expect(rows()).not.toEqual(before);
});

test('neither a refused line nor a true claim swallows the check of a false one', async () => {
  const { step, settings } = await itemsScene();
  const other = { ...settings, step: 9 };
  const firstLines = [
    loading('items:x', other, {}),
    loading('items:x', other, { ...item, tag: 'a'.repeat(300) }),
    loading('items:x', settings),
  ];
  for (const first of firstLines)
    await expect(step([first, loading('items:x', other)])).rejects.toMatchObject({
      code: 'TABLE_SENT_REFUSED',
    });
  expect((await step(firstLines)).refused).toBe(2);
  await expect(
    step([], { bulk: 'shift', settings: other, input: { drop: '' } }),
  ).rejects.toMatchObject({ code: 'TABLE_SENT_REFUSED' });
});

test('an allowed import reaches only its collection, and a bulk operation takes no lines', async () => {
  const { step, settings, rows } = await itemsScene();
  await step([loading('items:x', settings)]);
  const before = rows();
  const shift = { key: 'items:x', message: { bulk: 'shift', settings, input: { drop: '' } } };
  const lines = [shift, ...ownKeys.map((key) => loading(key, settings))];
  expect((await step(lines)).refused).toBe(lines.length);
  expect(rows()).toEqual(before);
});

test('a refusal in a bulk operation undoes it for all rows, even if it is caught', async () => {
  const { table, rows } = await itemsScene();
  await table.load([
    { id: 'x', value: item },
    { id: 'y', value: { ...item, tag: 'frozen' } },
  ]);
  await expect(table.shift({ drop: '' })).rejects.toThrow(/"items:y".*refused with declined/);
  expect(rows()['items:x']).toEqual(item);
});

test('a transaction is refused unless its message has exactly the declared form', async () => {
  const { table, access, rows } = await itemsScene();
  await table.put([{ id: 'x', value: item }]);
  const before = rows();
  const request = await table.take.sign('x', { signer: testSigner('ama') });
  const { signed } = request.message;
  const cases: [string, unknown, string][] = [
    ['take', { input: 'x' }, 'invalid-request'],
    ['take', {}, 'expected a signed request'],
    ['take', { signed: { ...signed, body: '"y"' } }, 'the signature is wrong'],
    ['join', { signed }, 'invalid-input'],
    ['count', { input: '1' }, 'invalid-input: input: '],
    ['count', { input: 1, ID: 'a' }, 'invalid-input'],
    ['count', { input: 1, id: 'a' }, 'needs createdMs'],
    ['count', { input: 1, id: 'a/b', createdMs: 1 }, 'an id has'],
    ['count', [], 'invalid-input'],
    ['shift', { input: { drop: 'a' } }, 'invalid-input'],
    ['constructor', {}, 'unknown-operation'],
    ['sneak', { query: null }, 'not a function'],
    ['put', { input: [{ id: '', value: item }] }, 'invalid-row'],
    ['put', { input: [{ id: 'x', value: { ...item, tag: 'é'.repeat(95) } }] }, 'invalid-row'],
  ];
  for (const [key, message, reason] of cases)
    expect((await access.send({ key, message }, {})).refusal).toContain(reason);
  await expect(table.$submit({ key: 'count', message: { input: 1 } })).rejects.toMatchObject({
    code: 'REQUEST_INVALID',
  });
  expect(rows()).toEqual(before);
  expect(await table.$submit(request)).toMatchObject({ ok: true });
});

test('a request whose signature the program has not checked is never reported as a success', async () => {
  const { table, access } = await itemsScene();
  const request = await table.take.sign('x', { signer: testSigner('ama') });
  const forged = { ...request, key: '$describe' };
  await expect(table.$submit(forged)).rejects.toMatchObject({ code: 'REQUEST_INVALID' });
  const careless: typeof access = { ...access, send: () => access.send(forged, {}) };
  expect(await submitRequest(careless, request)).toMatchObject({
    ok: false,
    refusal: 'invalid-request',
  });
});
