// Goal: a call is shown in the terms of a definition only if those terms have every field of it.
// Method: draw messages and replies from the fields that definitions use, and rebuild each recognized call.
import { expect, test } from 'vitest';
import { callWords } from '../../../node/verifier/tables/call-words.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { stream } from '../../../protocol/crypto/stream.ts';
import { valueText } from '../../../protocol/table/row.ts';

const signer = 'ab'.repeat(32);
const wordsOf = (message: unknown, reply?: unknown) =>
  callWords({
    key: 'pay',
    message: valueText(message),
    reply: reply === undefined ? null : valueText(reply),
  });

test('a recognized transaction can be rebuilt from its terms', () => {
  const chance = stream(hash('dev', 'call words', process.env.SEED ?? '1'));
  const values = [null, true, false, 7, 1.5, 'a', [], { input: 1 }];
  const draw = (usual: Readonly<Record<string, unknown>>) =>
    Object.fromEntries(
      Object.entries({ ...usual, other: 1 })
        .filter(([name]) => chance.below(8) < (name === 'other' ? 1 : 6))
        .map(([name, value]) => [
          name,
          chance.below(6) === 0 ? values[chance.below(values.length)] : value,
        ]),
    );
  let recognized = 0;
  for (let round = 0; round < 2_000; round++) {
    const message = draw({ input: { cents: 1 }, id: 'x', createdMs: 5 });
    const reply = chance.below(4) === 0 ? undefined : draw({ reply: 3, repeated: true });
    const words = wordsOf(message, reply);
    if (words === null) continue;
    recognized++;
    const { input, id, createdMs, result, repeated } = words;
    expect({
      ...(input !== null && { input: JSON.parse(input) }),
      ...(id !== null && { id, createdMs }),
    }).toEqual(message);
    expect(
      result === null ? undefined : { reply: JSON.parse(result), ...(repeated && { repeated }) },
    ).toEqual(reply);
  }
  expect(recognized).toBeGreaterThan(300);
});

test('a signed request has its body as the input, and keeps its other fields', () => {
  const message = { signed: { body: '{"cents":1}', nonce: 'n' } };
  const common = { operation: 'pay', input: '{"cents":1}', signed: '{"nonce":"n"}', id: null };
  expect(wordsOf(message, { signer, reply: 3 })).toMatchObject({
    ...common,
    result: '3',
    repeated: false,
  });
  expect(wordsOf(message, { signer, refused: 'no', repeated: true })).toMatchObject({
    result: null,
    repeated: true,
  });
  expect(wordsOf(message)).toMatchObject({ ...common, result: null });
});

test.each<[string, unknown, unknown]>([
  ['a message that is not an object', [], { reply: 1 }],
  ['a bare reply', { input: 1 }, 1],
  ['a reply that is null', { input: 1 }, null],
  ['a repeat without an id', { input: 1 }, { reply: 1, repeated: true }],
  ['a field beside a request', { signed: { body: '1' }, fee: 1 }, { signer, reply: 1 }],
  ['a body that is not JSON', { signed: { body: '{' } }, undefined],
  ['a request without a signer', { signed: { body: '1' } }, { reply: 1 }],
  [
    'a further field in the reply to a request',
    { signed: { body: '1' } },
    { signer, reply: 1, fee: 1 },
  ],
])('does not recognize %s', (_, message, reply) => {
  expect(wordsOf(message, reply)).toBeNull();
});
