// Goal: Python encodes a batch byte for byte as the library does, and refuses the same messages.
// Method: give both the same JSON text, which is drawn at random or chosen for a known difference between
// the languages.
import fc from 'fast-check';
import { afterAll, describe, expect, test } from 'vitest';
import { parseRequest } from '../../../node/client/requests/parse.ts';
import { oneBatch, type TableMessage } from '../../../node/verifier/tables/batch.ts';
import { hex } from '../../../protocol/bytes.ts';
import { parseJson } from '../../../protocol/json.ts';
import { rounds } from '../../support/effort.ts';
import { pythonDriver, pythonPath } from '../../support/python-client.ts';

const python = pythonDriver();
afterAll(python.stop);

const codeOf = (error: { code?: string }) => error.code ?? Promise.reject(error);

/** Returns the batch in hexadecimal, or the code of the error. */
async function encodedByBoth(message: string, key = '"k"'): Promise<string> {
  const json = `[{"key":${key},"message":${message}},{"key":"last","message":0}]`;
  const batch = oneBatch(parseJson(json) as TableMessage[]);
  const expected = await batch.then((made) => hex(made!.bytes), codeOf);
  expect(await python.call('encode', { json }).catch(codeOf), json).toBe(expected);
  return expected;
}

const letters = [...'a0"\\/\n\t\0\x1f\x7f\x80é\u2028\ufeff\uff5e\uffff😀𐀀'];
const strings = fc.oneof(
  { weight: 20, arbitrary: fc.string({ unit: fc.constantFrom(...letters), maxLength: 4 }) },
  { weight: 10, arbitrary: fc.string({ unit: 'binary' }) },
  { weight: 10, arbitrary: fc.nat(120).map(String) },
  { weight: 1, arbitrary: fc.constantFrom('\ud83d', 'a\ude00', '__proto__') },
);
const texts = strings.map((text) => JSON.stringify(text));
const numbers = fc.oneof(
  fc.double({ min: -(2 ** 53), max: 2 ** 53, noNaN: true }).map((one) => one.toExponential()),
  fc.tuple(fc.integer(), fc.integer({ min: -18, max: 7 })).map((parts) => parts.join('e')),
  fc.bigInt({ min: -(2n ** 53n) - 9n, max: 2n ** 53n + 9n }).map(String),
  fc.integer().map((whole) => `${whole}.0`),
);
const { value: values } = fc.letrec<{ value: string }>((tie) => ({
  value: fc.oneof(
    { maxDepth: 3 },
    numbers,
    texts,
    fc.constantFrom('true', 'false', 'null'),
    fc.array(tie('value'), { maxLength: 4 }).map((items) => `[${items}]`),
    fc
      .array(fc.tuple(texts, tie('value')))
      .map((fields) => `{${fields.map((field) => field.join(':'))}}`),
  ),
}));

const nested = (depth: number): string => '['.repeat(depth) + ']'.repeat(depth);

// It needs Python 3.11 with `cryptography`.
describe.skipIf(pythonPath === undefined)('Python and the library', () => {
  test('random messages have the same bytes', async () => {
    const samples = fc.sample(fc.tuple(values, texts), rounds(10_000));
    const results: string[] = [];
    for (const [message, key] of samples) results.push(await encodedByBoth(message, key));
    const refused = results.filter((result) => result === 'TABLE_BATCH').length;
    expect(refused).toBeGreaterThan(0);
    expect(refused).toBeLessThan(samples.length / 2);
  });

  test.each([
    ['[1.0,-0.0,1e2,0.1,1e-6,1e-7,1.5e-7,5e-324]', '[1,0,100,0.1,0.000001,1e-7,1.5e-7,5e-324]'],
    ['[true,1,false,0,9007199254740991]', '[true,1,false,0,9007199254740991]'],
    ['{"10":0,"9":0,"a":0,"-1":0}', '{"-1":0,"10":0,"9":0,"a":0}'],
    ['{"～":0,"😀":0,"é":"\\u00e9\\u001f"}', '{"é":"é\\u001f","😀":0,"～":0}'],
    [nested(32), nested(32)],
  ])('%s becomes %s', async (given, written) => {
    const lines = `["k",${written}]\n["last",0]\n`;
    expect(await encodedByBoth(given)).toBe(Buffer.from(lines).toString('hex'));
  });

  test('both have the same limits', async () => {
    const text = (bytes: number): string => `"${'é'.repeat(bytes >> 1)}${'a'.repeat(bytes & 1)}"`;
    const huge = ['9007199254740992', '-9007199254740992', '1e400', '9'.repeat(400)];
    for (const message of [...huge, '"\\ud83d"', '{"\\ude00":0}', nested(33), text(16_383)])
      expect(await encodedByBoth(message)).toBe('TABLE_BATCH');
    for (const key of ['""', '7', '"\\ud83d"', text(201)])
      expect(await encodedByBoth('0', key)).toBe('TABLE_BATCH');
    expect(await encodedByBoth(text(16_382), text(200))).not.toBe('TABLE_BATCH');
  });

  test('both accept the same signed requests, and drop other fields', async () => {
    const signed = {
      kind: 'ed25519',
      publicKey: 'ab'.repeat(32),
      nonce: 'n-1',
      body: '{}',
      signature: 'cd'.repeat(64),
      deadlineMs: 5,
    };
    const passkey = { kind: 'passkey', authenticatorData: 'ef'.repeat(37), clientData: '{\n}' };
    const valid = [{}, passkey, { admin: true }];
    const invalid = [
      { kind: 'passkey' },
      { kind: 'ed25519\n' },
      { nonce: 'é' },
      { body: 'a\nb' },
      { signature: 7 },
      ...[true, 1.5, -1, '5', 2 ** 53].map((deadlineMs) => ({ deadlineMs })),
    ];
    const requestWith = (fields: object) => ({
      key: 'k',
      id: 'x',
      message: { mint: 1, signed: { ...signed, ...fields } },
    });
    for (const request of valid.map(requestWith))
      expect(await python.call('parse_request', { request })).toEqual(parseRequest(request));
    const unchecked = { ...requestWith({}), key: '$describe' };
    for (const request of [
      ...invalid.map(requestWith),
      unchecked,
      null,
      'text',
      { key: 'k', message: 1 },
    ]) {
      const error = expect.objectContaining({ code: 'REQUEST_INVALID' });
      expect(() => parseRequest(request)).toThrow(error);
      await expect(python.call('parse_request', { request })).rejects.toEqual(error);
    }
  });
});
