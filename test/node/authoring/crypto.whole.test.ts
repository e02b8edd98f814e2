// Goal: `anwansi:crypto` agrees with Node and with the standards, within its fuel, in every kind of program
// that imports it, and is absent from the others.
// Method: a built program checks seeded random inputs and published vectors.
import {
  createECDH,
  createHash,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  verify,
} from 'node:crypto';
import { readFileSync } from 'node:fs';
import { ed25519 } from '@noble/curves/ed25519.js';
import { beforeAll, describe, expect, test } from 'vitest';
import { hex, utf8 } from '../../../protocol/bytes.ts';
import { hash } from '../../../protocol/crypto/hash.ts';
import { type Stream, stream } from '../../../protocol/crypto/stream.ts';
import { signatureFuel } from '../../../protocol/table/transact/signatures.ts';
import { rounds } from '../../support/effort.ts';
import { memoryTable } from '../../support/tables/memory-table.ts';
import { seededSignatures, wycheproofSignatures } from '../../support/tables/signature-cases.ts';
import { buildTableProgram } from '../../support/tables/transactions.ts';

const source = `import * as crypto from 'anwansi:crypto';
const { sha256, hexToBytes, bytesToHex, utf8ToBytes } = crypto;
const atBuild = bytesToHex(sha256(utf8ToBytes('abc')));
export function transact(message, db, { key }) {
  if (key === 'evaluate') return new Function('crypto', 'atBuild', 'return ' + message)(crypto, atBuild);
  if (key === 'sha256') return bytesToHex(sha256(hexToBytes(message)));
  return crypto[key](...message.map(hexToBytes));
}`;

let program: Uint8Array;
let table: Awaited<ReturnType<typeof memoryTable>>;
beforeAll(async () => {
  program = await buildTableProgram(source);
  table = await memoryTable(program);
}, 60_000);

async function replies(key: string, messages: readonly unknown[], host = table) {
  const all = [];
  for (let at = 0; at < messages.length; at += 16)
    all.push(...(await host.run(messages.slice(at, at + 16).map((message) => ({ key, message })))));
  return all.map(({ outcome, fuel }) => {
    expect(outcome[0]).toBe('done');
    return { reply: outcome[1], fuel };
  });
}
const evaluate = (message: string) => table.send({ key: 'evaluate', message });
const drawBytes = ({ below }: Stream, length: number) =>
  Buffer.from(Array.from({ length }, () => below(256)));
const seeded = (name: string) => stream(hash('table', utf8(name)));
const vectorsOf = <Vector>(name: string): Vector[] =>
  JSON.parse(readFileSync(new URL(`../../vectors/${name}.json`, import.meta.url), 'utf8')).vectors;
const fromHex = (text: string) => Buffer.from(text, 'hex');

const schemes = [
  {
    name: 'verifyEd25519',
    digest: null,
    spki: '302a300506032b6570032100',
    pkcs8: '302e020100300506032b657004220420',
    keyBytes: 32,
    fuelMax: 2_000_000n,
  },
  {
    name: 'verifyP256',
    digest: 'sha256',
    spki: '3059301306072a8648ce3d020106082a8648ce3d030107034200',
    pkcs8: '3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420',
    keyBytes: 65,
    fuelMax: 10_000_000n,
  },
];

describe.each(schemes)('$name', ({ name, digest, spki, pkcs8, keyBytes, fuelMax }) => {
  const encoded = (key: KeyObject) => ({ key, dsaEncoding: 'ieee-p1363' }) as const;
  function nodeAccepts([signature, message, publicKey]: readonly Buffer[]): boolean {
    try {
      const der = Buffer.concat([fromHex(spki), publicKey!]);
      const key = createPublicKey({ key: der, format: 'der', type: 'spki' });
      return verify(digest, message!, encoded(key), signature!);
    } catch {
      return false;
    }
  }

  test('agrees with Node on valid and altered inputs, within its fuel', async () => {
    const random = seeded(name);
    const cases = Array.from({ length: rounds(2_000, 40) }, () => {
      const der = Buffer.concat([fromHex(pkcs8), drawBytes(random, 32)]);
      const key = createPrivateKey({ key: der, format: 'der', type: 'pkcs8' });
      const publicKey = createPublicKey(key).export({ format: 'der', type: 'spki' });
      const message = drawBytes(random, 1 + random.below(400));
      const valid = [sign(digest, message, encoded(key)), message, publicKey.subarray(-keyBytes)];
      const altered = valid.map((_, field) => {
        const copy = valid.map((bytes) => Buffer.from(bytes));
        copy[field]![random.below(valid[field]!.length)]! ^= 1 << random.below(8);
        return copy;
      });
      return [valid, ...altered];
    }).flat();
    const texts = cases.map((parts) => parts.map(hex));
    const results = await replies(name, texts);
    // Node also accepts the hybrid form of a point, which begins with 6 or 7.
    const isHybrid = ([, , key]: readonly Buffer[]) => keyBytes === 65 && key![0] !== 4;
    for (const [at, { reply, fuel }] of results.entries()) {
      expect(reply, `${texts[at]}`).toBe(nodeAccepts(cases[at]!) && !isHybrid(cases[at]!));
      expect(reply).toBe(at % 4 === 0);
      expect(fuel).toBeLessThan(fuelMax);
    }
  });
});

describe.each([
  ['inside the program', null],
  ['by the host under rules 7', 7],
])('checked %s', (_, rules) => {
  const functions = { ed25519: 'verifyEd25519', p256: 'verifyP256' } as const;

  test.each(['ed25519', 'p256'] as const)(
    'unusual %s signatures get their verdicts',
    async (kind) => {
      const cases = [...wycheproofSignatures(), ...seededSignatures()].filter(
        (one) => one.kind === kind,
      );
      const inputs = cases.map(({ signature, message, publicKey }) => [
        signature,
        message,
        publicKey,
      ]);
      const host = await memoryTable(program, new Map(), '/', { rules });
      const results = await replies(functions[kind], inputs, host);
      expect(cases.filter(({ isValid }, at) => results[at]!.reply !== isValid)).toEqual([]);
      // The first case is valid, and its message is short.
      const prices = Number(results[0]!.fuel) / signatureFuel[kind];
      expect(prices > 1 && prices < 2).toBe(rules !== null);
    },
  );

  test('a message can be as long as a request allows, or longer', async () => {
    const secret = new Uint8Array(32).fill(1);
    const host = await memoryTable(program, new Map(), '/', { rules });
    for (const length of [1_941, 1_942, 1_943, 2_049]) {
      const message = new Uint8Array(length);
      const parts = [ed25519.sign(message, secret), message, ed25519.getPublicKey(secret)].map(hex);
      const results = await replies(
        'verifyEd25519',
        [parts, parts.with(1, hex(message.with(0, 1)))],
        host,
      );
      expect(results.map(({ reply }) => reply)).toEqual([true, false]);
    }
  });
});

test('passes the vectors of RFC 8032, RFC 6979 and FIPS 180', async () => {
  const edwards = vectorsOf<Record<string, string>>('rfc8032-ed25519').map((one) => [
    one.signature,
    one.message,
    one.pk,
  ]);
  expect((await replies('verifyEd25519', edwards)).map(({ reply }) => reply)).toEqual(
    Array(4).fill(true),
  );
  const key =
    '0460FED4BA255A9D31C961EB74C6356D68C049B8923B61FA6CE669622E60F29FB6' +
    '7903FE1008B8BC99A41AE9E95628BC64F2F1B20C2D7E9F5177A3C294D4462299';
  const ofSample =
    'EFD48B2AACB6A8FD1140DD9CD45E81D69D2C877B56AAF991C34D0EA84EAF3716' +
    'F7CB1C942D657C41D436C7A1B6E29F65F3E900DBB9AFF4064DC4AB2F843ACDA8';
  const ofTest =
    'F1ABB023518351CD71D881567B1EA663ED3EFCF6C5132B354F28D3B0B7D38367' +
    '019F4113742A2B14BD25926B49C649155F267E60D3814B4C0CC84250E46F0083';
  const results = await replies('verifyP256', [
    [ofSample, hex(utf8('sample')), key],
    [ofTest, hex(utf8('test')), key],
    [ofSample, hex(utf8('test')), key],
  ]);
  expect(results.map(({ reply }) => reply)).toEqual([true, true, false]);
  expect(await evaluate('atBuild')).toEqual([
    'done',
    'ba7816bf8f01cfea414140de5dae2223b00361a396177a9cb410ff61f20015ad',
  ]);
  expect(await evaluate('crypto.bytesToHex(crypto.sha256(new Uint8Array(1e6).fill(97)))')).toEqual([
    'done',
    'cdc76e5c9914fb9281a1c7e284d73e67f1809a48a497200e046d39ccc7112cd0',
  ]);
});

test('rejects keys for which anyone can sign, and keys of other forms', async () => {
  const identity = `01${'00'.repeat(31)}`;
  const weak = await replies('verifyEd25519', [[identity + '00'.repeat(32), '', identity]]);
  const pair = createECDH('prime256v1');
  pair.generateKeys();
  const keys = ['', '00', `04${'00'.repeat(64)}`, pair.getPublicKey('hex', 'compressed')];
  const odd = await replies(
    'verifyP256',
    keys.map((key) => ['01'.repeat(64), '', key]),
  );
  expect([...weak, ...odd].map(({ reply }) => reply)).toEqual(Array(5).fill(false));
});

test('sha256 agrees with Node at every length around a block', async () => {
  const random = seeded('sha256');
  const inputs = Array.from({ length: 131 }, (_, length) => drawBytes(random, length));
  expect((await replies('sha256', inputs.map(hex))).map(({ reply }) => reply)).toEqual(
    inputs.map((bytes) => createHash('sha256').update(bytes).digest('hex')),
  );
});

test.each(['', 'a\0b', '\0\0', 'é\u{1f600}\0€', '\ud83d', 'x\udc00\ud83d\0'])(
  'utf8ToBytes encodes %j as TextEncoder does',
  async (text) => {
    const encode = `crypto.bytesToHex(crypto.utf8ToBytes(${JSON.stringify(text)}))`;
    expect(await evaluate(encode)).toEqual(['done', hex(new TextEncoder().encode(text))]);
  },
);

test('reads only the bytes of a view', async () => {
  const view = 'crypto.bytesToHex(crypto.hexToBytes("00aAfF11").subarray(1, 3))';
  expect(await evaluate(view)).toEqual(['done', 'aaff']);
});

test.each([
  ...['"0"', '"0g"', '"00\\0"', '"00\\0\\0"', '"0x00"', '"é"', '"éé"', '"@`"', '5'].map(
    (text) => `hexToBytes(${text})`,
  ),
  'sha256("abc")',
  'bytesToHex([1])',
  'utf8ToBytes(null)',
  'verifyEd25519("00", new Uint8Array(0), new Uint8Array(32))',
])('%s throws a TypeError', async (call) => {
  expect(await evaluate(`crypto.${call}`)).toEqual(['threw', expect.stringMatching(/^TypeError/)]);
});

test('is linked into a step that imports it, and not into other programs', async () => {
  const step = `import { sha256, bytesToHex } from 'anwansi:crypto';
    export const step = () => bytesToHex(sha256(new Uint8Array(0)));`;
  const hashing = await buildTableProgram(step);
  const stepping = await memoryTable(hashing);
  await stepping.run([{ key: 'a', message: null }], 'step');
  const expected = await memoryTable(hashing, new Map([['a', createHash('sha256').digest('hex')]]));
  expect(stepping.root).toEqual(expected.root);

  // The first round constants of SHA-256.
  const hasLibrary = (bytes: Uint8Array) =>
    Buffer.from(bytes).includes(fromHex('982f8a4291443771'));
  const unused = await buildTableProgram(`${step.split('\n')[0]} export const step = () => 1;`);
  expect([hashing, program, unused].map(hasLibrary)).toEqual([true, true, false]);
}, 60_000);

test('names the modules that exist', async () => {
  await expect(buildTableProgram("export { step } from 'anwansi:other';")).rejects.toThrow(
    'there is no anwansi:other, only anwansi:crypto, anwansi:private and anwansi:requests',
  );
});
