// Goal: pages present a row's fields in a useful order and one style, and never show a refused signed request
// as a success.
// Method: examples, each beside a similar one that must be treated differently.
import { expect, test } from 'vitest';
import { valueText } from '../../node/base/text.ts';
import { messagesOf } from '../../node/client/feed/watch.ts';
import { callParts, claimedRequest, columnsOf, shownOutcome } from '../../pages/explorer/values.ts';
import { linesOf } from '../support/tables/model.ts';

test('a string has quotes only if it could pass for something else', () => {
  for (const plain of ['north', '2026-12-29', '2026-12', '-', 'true story', 'a "b"'])
    expect(valueText(plain)).toBe(plain);
  for (const odd of ['', ' a', 'a ', '12', '-1.5e3', '007', 'null', '[1]', '{}', '"a"', 'a\nb'])
    expect(valueText(odd)).toBe(JSON.stringify(odd));
  expect([12, null, [1]].map(valueText)).toEqual(['12', 'null', '[1]']);
});

test('columns that most rows fill come first, and short ones before long ones', () => {
  const usual = { empty: null, holder: 'a'.repeat(64), state: 'active', wh: 0 };
  const records = [{ avoided: 1, ...usual }, usual, usual].map(
    (one) => new Map(Object.entries(one)),
  );
  expect(columnsOf(records)).toEqual(['state', 'wh', 'holder', 'avoided', 'empty']);
  expect(columnsOf(records.slice(0, 1))).toEqual(['avoided', 'state', 'wh', 'holder', 'empty']);
});

const signed = { body: '{"to":"ama"}', deadlineMs: 5 };

test('only a message in the form of a signed request is shown as one', () => {
  expect(claimedRequest(JSON.stringify({ signed }))).toEqual(signed);
  const others = [
    null,
    'signed',
    { signed: null },
    { signed, pay: 'a field that would be hidden' },
    { signed: { ...signed, body: '{' } },
    { signed: { ...signed, body: {} } },
    { signed: { ...signed, deadlineMs: 2 ** 53 - 1 } },
  ];
  for (const other of others) expect(claimedRequest(JSON.stringify(other))).toBeNull();
});

test.each([
  [{ signed }, { reply: { refused: 'a field of the reply' } }, 'settled', 'applied'],
  [{ signed }, null, 'settled', 'applied'],
  [{ signed }, { refused: '' }, 'failed', 'request refused: '],
  [{ signed }, { failed: 'TypeError' }, 'failed', 'request failed: TypeError'],
  [{ signed, more: 1 }, { refused: 'no' }, 'failed', 'request refused: no'],
  [{ signed }, { refused: 'no', repeated: true }, 'failed', 'repeated request refused: no'],
  [{ signed }, { reply: 1, repeated: true }, 'repeat', 'repeated request, not applied again'],
  [{ pay: 1 }, { refused: 'no' }, 'settled', 'applied'],
])('the message %j with the reply %j is shown as %s', (message, reply, tone, text) => {
  const lines = linesOf([['k', message]]);
  const outcomes = linesOf([['done', reply && { signer: 'a'.repeat(64), ...reply }]]);
  const [read] = messagesOf({ lines, outcomes, each: null, refusals: [] });
  const sent = { ...read!, failure: null };
  expect(shownOutcome(sent)).toEqual({ tone, text });
  expect(shownOutcome({ ...sent, failure: 'TABLE_NOT_SMALL' }).tone).toBe('failed');
  expect(shownOutcome({ ...sent, cause: 'refused', refusal: 'expired' }).tone).toBe('failed');
});

test('takes a call apart, and shows any other message whole', () => {
  const message = '{"createdMs":1,"id":"a","input":{"cents":3}}';
  expect(callParts({ message, reply: '{"reply":7}' })).toEqual({
    input: { cents: 3 },
    id: 'a',
    reply: 7,
  });
  for (const [other, input] of [
    ['{"input":1,"step":2}', { input: 1, step: 2 }],
    ['{"not JSON', '{"not JSON'],
  ] as const)
    expect(callParts({ message: other, reply: '{' })).toEqual({ input, reply: null });
});
