// Goal: rows, messages and signatures have Ethereum's encodings, and no cell is changed to make it fit.
// Method: compare seeded random values with viem; list the cells at the edges of each type.
import fc from 'fast-check';
import {
  encodeAbiParameters,
  formatUnits,
  getAddress,
  hashTypedData,
  recoverAddress,
} from 'viem/utils';
import { expect, test } from 'vitest';
import { abiType, encodeAbiRow, evmHex } from '../../../protocol/attest/abi.ts';
import { paramsHash, statementDigest, statementJson } from '../../../protocol/attest/messages.ts';
import { evmSigner, isEvmSignature } from '../../../protocol/attest/signatures.ts';
import { concatBytes, hex } from '../../../protocol/bytes.ts';
import { devSeatSeed } from '../../../protocol/receipt/trust/dev-keys.ts';
import { typedResult } from '../../support/attest/typed-result.ts';

const bytes = (length: number) => fc.uint8Array({ minLength: length, maxLength: length });
const plain = (type: string) => (value: string | boolean) => ({
  type,
  name: type,
  value,
  cell: `${value}`,
});
const integer = fc
  .tuple(fc.boolean(), fc.integer({ min: 1, max: 32 }), fc.nat(30), fc.bigInt())
  .map(([isSigned, width, places, drawn]) => {
    const type = `${isSigned ? '' : 'u'}int${8 * width}`;
    const value = (isSigned ? BigInt.asIntN : BigInt.asUintN)(8 * width, drawn);
    return {
      type,
      name: places ? `${type}:${places}` : type,
      value,
      cell: { digits: formatUnits(value, places) },
    };
  });
const anyCell = fc.oneof(
  integer,
  fc.boolean().map(plain('bool')),
  fc.string({ unit: 'grapheme', maxLength: 40 }).map(plain('string')),
  bytes(32).map(evmHex).map(plain('bytes32')),
  bytes(20).map((one) => plain('address')(getAddress(evmHex(one)))),
);

test('a row is encoded as abi.encode does', () => {
  fc.assert(
    fc.property(fc.array(anyCell, { minLength: 1 }), (row) => {
      const types = row.map(({ name }) => abiType(name));
      const values = row.map(({ cell }, at) => types[at]!.read(cell)!);
      expect(evmHex(encodeAbiRow(types, values))).toBe(
        encodeAbiParameters(
          row,
          row.map(({ value }) => value),
        ),
      );
    }),
  );
});

const checksummed = getAddress(`0x${'ab'.repeat(20)}`);

test.each([
  ['uint8', '255', '256'],
  ['uint8', '0', '-1'],
  ['int8', '-128', '128'],
  ['uint64', '2.0', '2.5'],
  ['uint64:2', '1e-2', '1e-3'],
  ['uint64', '16', '0x10'],
  ['uint64', '0', ''],
  ['bool', '1', '2'],
  ['string', 'NULL', { unusable: 'NULL' }],
  ['string', '1', { digits: '1' }],
  ['string', '😀', '\ud83d'],
  ['address', checksummed, checksummed.replace('A', 'a')],
  ['address', `0x${'1'.repeat(40)}`, `0x${'1'.repeat(39)}`],
  ['bytes32', `0x${'1'.repeat(64)}`, checksummed],
])('%s takes %j, but not %j', (name, good, bad) => {
  expect(abiType(name).read(good)).not.toBeNull();
  expect(abiType(name).read(bad)).toBeNull();
});

test.each(['uint', 'uint7', 'uint264', 'uint08', 'uint8:0', 'Address', 'constructor', ''])(
  '%j is not a type',
  (name) => {
    expect(() => abiType(name)).toThrow('not a supported type');
  },
);

test('a statement is an EIP-712 message, and its signature recovers the address', async () => {
  const id = bytes(32);
  const number = fc.maxSafeNat();
  const statements = fc.record({
    question: id,
    params: id,
    data: id,
    rows: id,
    count: number,
    time: number,
    source: id,
  });
  await fc.assert(
    fc.asyncProperty(id, id, statements, async (seed, network, statement) => {
      const digest = statementDigest(network, statement);
      const hash = hashTypedData(typedResult(evmHex(network), statementJson(statement)));
      expect(evmHex(digest)).toBe(hash);
      const signed = evmSigner(seed).sign(digest);
      const signature = concatBytes(signed.signature.subarray(1), signed.signature.subarray(0, 1));
      expect(await recoverAddress({ hash, signature })).toBe(getAddress(evmHex(signed.address)));
      expect([digest, network].map((one) => isEvmSignature(one, signed))).toEqual([true, false]);
    }),
    { numRuns: 10 },
  );
});

test('the derivation of keys is frozen', () => {
  expect(hex(evmSigner(devSeatSeed(0)).address)).toBe('816e1cbbe2ab8d42a221345632615f9dd1e69ea5');
});

test('the hash of parameters ignores their order, and nothing else', () => {
  expect(paramsHash({ a: 1, b: 2 })).toEqual(paramsHash({ b: 2, a: 1 }));
  const all = [
    {},
    { a: '' },
    { a: 'b' },
    { ab: '' },
    { a: '', b: '' },
    { a: 'b', b: '' },
    { a: '', b: 'b' },
  ];
  expect(new Set(all.map((one) => hex(paramsHash(one)))).size).toBe(all.length);
});
